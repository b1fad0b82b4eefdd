//! Validates a workload's preferred provider (`prefer`). One pod of such a workload must run at another provider, so a
//! node there must be large enough for it.

use super::largest_cluster::LargestCluster;
use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Workload;

pub(super) fn validate(
    view: ManifestView<'_>,
    mut largest: LargestCluster<'_>,
    found: &mut Vec<Finding>,
) {
    for (path, workload) in view.workloads() {
        if workload.preference_spread().is_none() || fits_elsewhere(&mut largest, workload) {
            continue;
        }
        let name = &workload.name;
        let message =
            format!("no node of the other providers is large enough for a pod of `{name}`");
        found.push(
            Finding::warning("preference-without-others", &path.field("prefer"), message)
                .why(
                    "one pod is always placed outside the preferred provider so that the \
                     workload survives its loss, and that pod would stay pending",
                )
                .fix(
                    "use a larger machine type at another provider, or allow all pods at one \
                     provider with spread: { across: provider, whenUnsatisfiable: ScheduleAnyway \
                     }",
                ),
        );
    }
}

/// Whether a pod fits at a provider other than the preferred one. Also true if all other eligible pools may be empty.
fn fits_elsewhere(largest: &mut LargestCluster<'_>, workload: &Workload) -> bool {
    let preferred = workload.prefer.as_ref().map(|prefer| &prefer.provider);
    let template = largest.add_workload(workload, 0);
    let others = || {
        largest
            .eligible(template)
            .filter(|(_, pool)| Some(&pool.provider) != preferred)
    };
    others().any(|(node, _)| largest.cluster.capacity_for(template, node) > 0)
        || others().all(|(_, pool)| pool.node_range().0 == 0)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const PREFER: &str = "workloads/0/prefer";
    const CPU: &str = "workloads/0/requests/cpu";
    const REPLICAS: &str = "workloads/0/replicas";

    /// Only the rack has nodes with more than eight cores.
    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case(
                "preference-without-others",
                PREFER,
                json!({"provider": "rack"}),
            )
            .and_set(CPU, 9)
            .and_set(REPLICAS, 2)
            .with("capacity-short-after-loss"),
        ]
    }

    #[test]
    fn preference_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn preferences_with_capacity_elsewhere_are_accepted() {
        let rack = || RuleCase::clean(PREFER, json!({"provider": "rack"})).and_set(CPU, 9);
        let anywhere = json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"});
        assert_codes(vec![
            RuleCase::clean(PREFER, json!({"provider": "rack"})),
            rack()
                .and_set(REPLICAS, 1)
                .and_set("resilience/survive", Value::Null),
            rack()
                .and_set(REPLICAS, 2)
                .and_set("workloads/0/spread", anywhere)
                .and_set("resilience/survive", Value::Null),
        ]);
    }
}
