//! Checks that an etcd quorum remains after the loss of any two failure domains at once, if the manifest requires that.
//! The other effects of two losses are evaluated by `quorate report`.

use super::view::{ManifestView, domain_name};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Domain, Role};
use quorate_manifest::quorum::quorum;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(domain) = view.spec.resilience.survive_two else {
        return;
    };
    let voters = view.control_plane_nodes();
    let lost: u64 = match domain {
        Domain::Node => voters.min(2),
        Domain::Zone | Domain::Region | Domain::Provider => {
            let domains = view.nodes_by_domain(view.pools_with_role(Role::ControlPlane), domain);
            let mut members: Vec<u64> = domains.into_values().collect();
            members.sort_unstable();
            members.iter().rev().take(2).sum()
        }
    };
    let (remaining, needed) = (voters - lost, quorum(voters));
    if voters == 0 || remaining >= needed {
        return;
    }
    let what = domain_name(domain);
    let message = format!(
        "the loss of two {what}s at once leaves {remaining} of {voters} etcd members, and a quorum is \
         {needed}"
    );
    let path = view.spec_path("resilience").field("surviveTwo");
    found.push(
        Finding::error("two-losses-break-quorum", &path, message)
            .why("without a quorum etcd accepts no writes")
            .fix(format!(
                "spread at least five members so that no two {what}s hold more than a minority"
            )),
    );
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    const SURVIVE_TWO: &str = "resilience/surviveTwo";

    /// Five members at three providers: 2, 2 and 1.
    fn five_members(one: RuleCase) -> RuleCase {
        one.and_set("nodePools/0/count", 2)
            .and_set("nodePools/1/count", 2)
            .with("zero-slack-after-loss")
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let code = "two-losses-break-quorum";
        vec![
            case(code, SURVIVE_TWO, "node").with_error(),
            case(code, SURVIVE_TWO, "provider").with_error(),
            five_members(case(code, SURVIVE_TWO, "provider")),
        ]
    }

    #[test]
    fn two_losses_report_their_code() {
        assert_codes(cases());
    }

    #[test]
    fn five_members_survive_the_loss_of_two_nodes() {
        let one = RuleCase::clean(SURVIVE_TWO, "node");
        assert_codes(vec![five_members(one)]);
    }
}
