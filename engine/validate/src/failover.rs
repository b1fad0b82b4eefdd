//! Reports settings with which failover agents cannot work.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Manifest;

/// The most machines that failover supports. The limit exists because witnesses ping every machine five times a second,
/// and agents that lose a peer query all witnesses.
pub const MAX_FAILOVER_MACHINES: u64 = 250;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    check_avoided_providers(view, found);
    let Some(failover) = view.spec.failover else {
        return;
    };
    if failover.pods && !failover.endpoints {
        let path = view.spec_path("failover").field("pods");
        let message = "`pods` requires `endpoints`, which detects lost nodes";
        let finding = Finding::error("failover-without-witnesses", &path, message);
        found.push(finding.fix("remove `pods`, or remove `endpoints: false`"));
    }
    if !failover.endpoints && !failover.relays {
        return;
    }
    let path = view.spec_path("failover");
    if failover.endpoints && view.control_plane_nodes() < 2 {
        let message = "endpoint failover needs more than one control plane node";
        found.push(
            Finding::error("failover-without-witnesses", &path, message)
                .why(
                    "a single control plane node cannot distinguish a lost node from a failure \
                     of its own network path",
                )
                .fix("use three control plane nodes, or set `endpoints: false`"),
        );
    }
    let machines = view.max_machines();
    if machines > MAX_FAILOVER_MACHINES {
        let message = format!(
            "failover supports at most {MAX_FAILOVER_MACHINES} machines, but the pools can have \
             {machines}"
        );
        found.push(
            Finding::error("failover-too-many-machines", &path, message)
                .why(
                    "during a failure, all agents query the control plane nodes several times \
                     per second",
                )
                .fix("remove `failover`, or make the pools smaller"),
        );
    }
}

fn check_avoided_providers(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, provider) in view.providers().filter(|(_, it)| it.avoid) {
        let why = if view.spec.failover.is_some_and(|it| it.endpoints) {
            "its load balancers are removed from all DNS records, even if all other load \
                 balancers fail"
        } else {
            "its load balancers are removed from all DNS records; its pods stay in their \
                 Services, because removing them requires `spec.failover`"
        };
        let message = format!("traffic avoids `{}`", provider.name);
        let finding = Finding::warning("provider-avoided", &path.field("avoid"), message).why(why);
        found.push(finding.fix("when the provider works again, run `quorate traffic restore`"));
    }
}

/// Returns a hint about the benefits of `spec.failover` if the cluster could use it but does not set it.
#[must_use]
pub fn failover_hint(manifest: &Manifest) -> Option<&'static str> {
    let view = ManifestView::new(manifest);
    let is_possible =
        view.control_plane_nodes() >= 3 && view.max_machines() <= MAX_FAILOVER_MACHINES;
    (view.spec.failover.is_none() && is_possible).then_some(
        "with `failover: { pods: true }` in `spec`, requests avoid a lost node in seconds \
         instead of a minute, and its stateless pods move five minutes sooner",
    )
}

/// Returns a hint about the benefits of `failover.volumes` if the cluster has storage but does not enable it.
#[must_use]
pub fn volumes_hint(manifest: &Manifest) -> Option<&'static str> {
    (manifest.spec.storage.is_some() && !manifest.spec.moves_volumes_with_fencing()).then_some(
        "with `volumes: true` in `spec.failover`, a volume moves off a powered-off machine \
         within two minutes, but never while its old pod may still write; without it, a network \
         partition can lose writes",
    )
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const FAILOVER: &str = "failover";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let alone = json!({
            "failover": {},
            "providers": [{"name": "own", "type": "static"}],
            "nodePools": [{"name": "own", "provider": "own", "roles": [], "hosts": [{"address": "192.0.2.1"}]}],
        });
        vec![
            case("provider-avoided", "providers/0/avoid", true),
            case(
                "failover-without-witnesses",
                FAILOVER,
                json!({"endpoints": false, "pods": true}),
            ),
            case("failover-without-witnesses", "/spec", alone).with_error(),
            case("failover-too-many-machines", FAILOVER, json!({}))
                .and_set("nodePools/5/autoscale/max", 241)
                .with_error(),
            case("port-clash", FAILOVER, json!({})).and_set("loadBalancers/1/roles/0/port", 7445),
        ]
    }

    #[test]
    fn failover_rules_report_their_codes() {
        assert_codes(cases());
        assert_codes(vec![RuleCase::clean(FAILOVER, json!({}))]);
    }
}
