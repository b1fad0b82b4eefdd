//! Failover agents that could not do their work.

use super::view::ManifestView;
use quorate_engine::diagnostic::Finding;
use quorate_engine::manifest::Role;

/// Each witness pings every machine five times a second, and each agent that misses one asks all witnesses.
const MOST_MACHINES: u64 = 250;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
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
    if machines > MOST_MACHINES {
        let message = format!(
            "failover is for {MOST_MACHINES} machines at most, and the pools can have {machines}"
        );
        found.push(
            Finding::error("failover-too-many-machines", &path, message)
                .why("during a loss, all agents ask the control planes several times a second")
                .fix("remove `failover`, or make the pools smaller"),
        );
    }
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
