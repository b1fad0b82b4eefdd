//! Warns of repair limits under which every failure counts as an outage, or no failure does. Quorate suspends repairs
//! during an outage, which means that too many machines are unreachable at once.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Repair;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let repair = &view.spec.repair;
    if repair.max_concurrent == 0 {
        return;
    }
    let pools = view.spec.node_pools.iter().filter(|pool| !pool.spot);
    let machines: u64 = pools.map(|pool| pool.node_range().0).sum();
    let machines = usize::try_from(machines).unwrap_or(usize::MAX);
    let path = view.spec_path("repair");
    if machines > 0 && repair.is_outage(1, machines) {
        let message =
            format!("one unreachable machine out of {machines} already counts as an outage");
        found.push(
            Finding::warning("repair-never-begins", &path, message)
                .why(
                    "repairs are suspended during an outage, so no machine would ever be \
                     restarted or replaced",
                )
                .fix("set maxUnhealthy to at least 1, or `maxConcurrent: 0` to switch repair off"),
        );
    } else if Repair::default().is_outage(machines, machines)
        && !repair.is_outage(machines, machines)
    {
        let message =
            format!("no outage is detected even if all {machines} machines are unreachable");
        found.push(
            Finding::warning("repair-knows-no-outage", &path, message)
                .why(
                    "during a power failure or a network partition, Quorate would replace \
                     machines that would have recovered",
                )
                .fix(format!(
                    "set maxUnhealthy below {machines}, and maxUnhealthyShare below 100%"
                )),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    // The shipped manifest has 11 machines.
    const REPAIR: &str = "repair";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let strict = json!({"maxUnhealthy": 0, "maxUnhealthyShare": "9%"});
        let none = "repair-knows-no-outage";
        vec![
            case("repair-never-begins", REPAIR, strict).with_warning(),
            case(none, REPAIR, json!({"maxUnhealthy": 11})).with_warning(),
            case(none, REPAIR, json!({"maxUnhealthyShare": "100%"})),
        ]
    }

    #[test]
    fn repair_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn limits_between_the_extremes_and_no_repair_are_accepted() {
        let limits = [
            json!({"maxUnhealthy": 0, "maxUnhealthyShare": "10%"}),
            json!({"maxUnhealthy": 10}),
            json!({"maxConcurrent": 0, "maxUnhealthy": 11}),
        ];
        assert_codes(limits.map(|it| RuleCase::clean(REPAIR, it)).into());
    }
}
