//! Reports clusters in which Services cannot prefer backends at the calling pod's own provider.

use super::failover::MAX_FAILOVER_MACHINES;
use super::view::{ManifestView, provider_names};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Manifest, PREFER_SAME_NODE_MINOR, Role};
use quorate_model::locality::{HintObstacle, HintedNode, MAX_HINT_NAMES, hint_obstacle};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if !view.spec.prefers_same_provider() || view.spec.kubernetes.is_none() {
        return;
    }
    let (why, fix) = match obstacle(view) {
        None => return,
        Some(HintObstacle::Version) => (
            "this Kubernetes version does not support all the required topology hints".to_owned(),
            format!("use Kubernetes 1.{PREFER_SAME_NODE_MINOR} or later"),
        ),
        Some(HintObstacle::Cilium) => (
            "Cilium routes connections from pods to Services itself, even without its kube-proxy \
             replacement, and ignores topology hints that a Service has not asked for"
                .to_owned(),
            "set `trafficDistribution` on each Service and enable Cilium's \
             `loadBalancer.serviceTopology`, or use another network plugin in a new cluster"
                .to_owned(),
        ),
        Some(HintObstacle::TooManyNames(provider)) => (
            format!(
                "a topology hint can name {MAX_HINT_NAMES} zones and {MAX_HINT_NAMES} nodes, but \
                 `{provider}` can have more zones, or more nodes in zones whose names another \
                 provider also uses"
            ),
            format!(
                "give each provider its own region or zones, and at most {MAX_HINT_NAMES} zones"
            ),
        ),
    };
    let path = view.spec_path("trafficDistribution");
    let message = "Services cannot prefer the caller's provider; only load balancers do";
    found.push(
        Finding::warning("topology-hints-unsupported", &path, message)
            .why(why)
            .fix(fix),
    );
}

/// Returns the reason why topology hints cannot work, assuming that each pool is at its maximum size.
fn obstacle(view: ManifestView<'_>) -> Option<HintObstacle> {
    let (pools, mut nodes) = (view.spec.node_pools.iter(), Vec::new());
    for pool in pools.filter(|it| it.roles.iter().any(|role| *role != Role::LoadBalancer)) {
        let region = pool.region.as_deref().unwrap_or(&pool.provider);
        for (zone, count) in view.nodes_by_zone(pool, pool.node_range().1) {
            let location = [
                pool.provider.as_str(),
                region,
                if zone.is_empty() { region } else { zone },
            ];
            for _ in (0..count).take(MAX_HINT_NAMES + 1) {
                let name = nodes.len().to_string();
                nodes.push(HintedNode::at(view.manifest, name, location));
            }
        }
    }
    hint_obstacle(view.manifest, &nodes)
}

/// Suggests `spec.trafficDistribution` for a cluster that has worker nodes at several providers and can use it.
#[must_use]
pub fn locality_hint(manifest: &Manifest) -> Option<&'static str> {
    let view = ManifestView::new(manifest);
    let helps = view.spec.traffic_distribution.is_none()
        && provider_names(view.pools_with_role(Role::Worker)).len() > 1
        && view.max_machines() <= MAX_FAILOVER_MACHINES
        && obstacle(view).is_none();
    helps.then_some(
        "with `trafficDistribution: PreferSameProvider` in `spec`, load balancers and Services \
         keep requests at one provider, which reduces latency and egress costs",
    )
}

#[cfg(test)]
pub(crate) mod tests {
    use super::locality_hint;
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, from_value};

    const FIELD: &str = "trafficDistribution";
    const CNI: &str = "kubernetes/cni/name";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let unsupported = || case("topology-hints-unsupported", FIELD, "PreferSameProvider");
        vec![
            unsupported().and_set(CNI, "cilium").with_warning(),
            unsupported()
                .and_set("kubernetes/version", "1.33.5")
                .with("kubernetes-version-unsupported")
                .with("cluster-dns-on-one-node"),
            unsupported()
                .and_set("storage", Value::Null)
                .and_set("workloads", Value::Null)
                .and_set("nodePools/3/zone", "eu-central-1a")
                .and_set("nodePools/5/autoscale/max", 30),
        ]
    }

    #[test]
    fn locality_rule_reports_its_code() {
        assert_codes(cases());
        assert_codes(vec![RuleCase::clean(FIELD, "PreferSameProvider")]);
    }

    #[test]
    fn the_field_is_suggested_only_where_it_is_missing_and_works() {
        let shipped = shipped_manifest("three-clouds.yaml");
        for (path, value, expected) in [
            (CNI, "bridge", true),
            (CNI, "cilium", false),
            (FIELD, "PreferSameProvider", false),
        ] {
            let manifest = from_value(RuleCase::clean(path, value).document(&shipped));
            assert_eq!(
                locality_hint(&manifest.unwrap()).is_some(),
                expected,
                "{value}"
            );
        }
    }
}
