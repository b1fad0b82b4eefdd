//! Failover agents that could not do their work.

use super::view::{ManifestView, with_paths};
use quorate_engine::diagnostic::Finding;
use quorate_engine::manifest::{Manifest, Role};

/// Each witness pings every machine five times a second, and each agent that misses one asks all witnesses.
pub const MOST_FAILOVER_MACHINES: u64 = 250;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    avoided_providers(view, found);
    if view
        .spec
        .failover
        .is_some_and(|it| it.pods && !it.endpoints)
    {
        let path = view.spec_path("failover").field("pods");
        let message = "without `endpoints` no witness finds a node lost";
        let finding = Finding::error("failover-without-witnesses", &path, message);
        found.push(finding.fix("remove `pods`, or `endpoints: false`"));
    }
    let Some(failover) = view.spec.failover.filter(|it| it.endpoints || it.detours) else {
        return;
    };
    let path = view.spec_path("failover");
    let control_planes = view.pools_with_role(Role::ControlPlane);
    let witnesses: u64 = control_planes.map(|pool| pool.node_range().0).sum();
    if failover.endpoints && witnesses < 2 {
        let message = "failover of endpoints needs more than one control plane";
        found.push(
            Finding::error("failover-without-witnesses", &path, message)
                .why("a single witness cannot tell a lost node from a broken path of its own")
                .fix("use three control planes, or set `endpoints: false`"),
        );
    }
    let machines: u64 = view.pools().map(|(_, pool)| pool.node_range().1).sum();
    if machines > MOST_FAILOVER_MACHINES {
        let message = format!(
            "failover is for {MOST_FAILOVER_MACHINES} machines at most, and the pools can have {machines}"
        );
        found.push(
            Finding::error("failover-too-many-machines", &path, message)
                .why("during a loss, all agents ask the control planes several times a second")
                .fix("remove `failover`, or make the pools smaller"),
        );
    }
}

fn avoided_providers(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let providers = with_paths(view.spec_path("providers"), &view.spec.providers);
    for (path, provider) in providers.filter(|(_, it)| it.avoid) {
        let why = match view.spec.failover.is_some_and(|it| it.endpoints) {
            true => "its load balancers are in no name, also if all others fail",
            false => {
                "its load balancers are in no name; its pods stay in their Services, because that needs `spec.failover`"
            }
        };
        let message = format!("traffic avoids `{}`", provider.name);
        let finding = Finding::warning("provider-avoided", &path.field("avoid"), message).why(why);
        found.push(finding.fix("when it works again: `quorate traffic restore`"));
    }
}

/// What `spec.failover` would gain a cluster that could have it, and does not mention it.
#[must_use]
pub fn failover_hint(manifest: &Manifest) -> Option<&'static str> {
    let (spec, pools) = (&manifest.spec, manifest.spec.node_pools.iter());
    let machines: u64 = pools.clone().map(|pool| pool.node_range().1).sum();
    let control_planes = pools.filter(|pool| pool.roles.contains(&Role::ControlPlane));
    let witnesses: u64 = control_planes.map(|pool| pool.node_range().0).sum();
    (spec.failover.is_none() && witnesses >= 3 && machines <= MOST_FAILOVER_MACHINES).then_some(
        "with `failover: { pods: true }` in `spec`, requests avoid a lost node after seconds instead of a \
         minute, and its stateless pods move without their five minutes of waiting",
    )
}

/// The same for `failover.volumes`.
#[must_use]
pub fn volumes_hint(manifest: &Manifest) -> Option<&'static str> {
    (manifest.spec.storage.is_some() && !manifest.spec.moves_volumes_with_proof()).then_some(
        "with `volumes: true` in `spec.failover`, a volume leaves a machine that is off within two minutes, and waits \
         while its old pod may still write",
    )
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const FAILOVER: &str = "/spec/failover";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let alone = json!({
            "failover": {},
            "providers": [{"name": "own", "type": "static"}],
            "nodePools": [{"name": "own", "provider": "own", "roles": [], "hosts": [{"address": "192.0.2.1"}]}],
        });
        vec![
            case("provider-avoided", "/spec/providers/0/avoid", json!(true)),
            case(
                "failover-without-witnesses",
                FAILOVER,
                json!({"endpoints": false, "pods": true}),
            ),
            case("failover-without-witnesses", "/spec", alone).with_error(),
            case("failover-too-many-machines", FAILOVER, json!({}))
                .and_set("/spec/nodePools/5/autoscale/max", json!(241))
                .with_error(),
            case("port-clash", FAILOVER, json!({}))
                .and_set("/spec/loadBalancers/1/roles/0/port", json!(7445)),
        ]
    }

    #[test]
    fn failover_rules_report_their_codes() {
        assert_codes(cases());
        assert_codes(vec![RuleCase::clean(FAILOVER, json!({}))]);
    }
}
