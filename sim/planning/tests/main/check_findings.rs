//! The findings of `quorate check` about failure tolerance and capacity agree with the failure table.

use crate::random_tables::{is_short, losses_of, random_tables};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::{Domain, Resilience, Role};
use quorate_model::domains::DomainKind;
use quorate_planning::design::Design;
use quorate_planning::failures::ClusterImpact;
use quorate_planning::failures::impact::{ImpactLevel, RemainingQuorum};
use std::collections::BTreeSet;

const DOMAINS: [Domain; 4] = [Domain::Node, Domain::Zone, Domain::Region, Domain::Provider];

/// Returns the findings for a cluster that must survive the loss of any one domain of the given kind.
fn findings(design: &Design, survive: Option<Domain>) -> Vec<Finding> {
    let mut manifest = design.manifest.as_ref().clone();
    manifest.spec.resilience = Resilience {
        survive,
        ..Resilience::default()
    };
    quorate_validate::validate(&manifest)
}

fn has_no_quorum(impact: &ClusterImpact) -> bool {
    let level = impact.etcd.map(RemainingQuorum::level);
    level == Some(ImpactLevel::Down)
}

fn has_no_load_balancer(impact: &ClusterImpact) -> bool {
    let mut entries = impact.api.iter().chain(&impact.ingress);
    entries.any(|entry| entry.load_balancers.is_some_and(|(left, _)| left == 0))
}

fn has_no_worker(impact: &ClusterImpact) -> bool {
    impact.ingress.iter().any(|entry| entry.backends.0 == 0)
}

/// Error codes of `check`, and the impact that some loss must have if one of them is correct.
type Claim = (&'static [&'static str], fn(&ClusterImpact) -> bool);

const CLAIMS: [Claim; 3] = [
    (
        &["majority-in-one-location", "two-providers-give-one"],
        has_no_quorum,
    ),
    (
        &["load-balancer-single-node", "load-balancer-in-one-place"],
        has_no_load_balancer,
    ),
    (&["workers-in-one-place"], has_no_worker),
];

#[test]
fn errors_about_one_loss_are_those_of_the_table_for_random_manifests() {
    let (mut seen, mut wrong) = (BTreeSet::new(), Vec::new());
    for one in random_tables() {
        for domain in DOMAINS {
            let losses = losses_of(one, domain);
            let mut errors = findings(&one.0, Some(domain));
            errors.retain(|finding| finding.severity == Severity::Error);
            for (claim, (codes, is_down)) in CLAIMS.into_iter().enumerate() {
                let found = errors.iter().find(|error| codes.contains(&error.code));
                let down = losses.iter().any(|impact| is_down(impact));
                seen.extend(found.map(|_| claim));
                if found.is_some() != down {
                    let pools = &one.0.manifest.spec.node_pools;
                    wrong.push(format!("{domain:?} {codes:?}, {found:?}: {pools:#?}"));
                }
            }
        }
    }
    assert_eq!(seen.len(), CLAIMS.len(), "each was found: {seen:?}");
    assert!(wrong.is_empty(), "{}: {}", wrong.len(), wrong[0]);
}

#[test]
fn groups_with_a_majority_are_those_of_the_table_for_random_manifests() {
    let mut found = 0;
    for (design, table) in random_tables() {
        let all = findings(design, None);
        let reported = all
            .iter()
            .any(|one| one.code == "failure-group-holds-majority");
        let mut groups = design.domains.iter();
        let fatal = groups.any(|group| {
            let members = group.nodes.iter().map(|at| &design.nodes()[*at]);
            let members = members.filter(|node| node.has_role(Role::ControlPlane));
            let providers: BTreeSet<&str> = members.map(|node| node.provider.as_str()).collect();
            let row = table.row_of(group).expect("every domain has a row");
            // A group with a single provider is the same failure domain as that provider.
            group.kind == DomainKind::Group && providers.len() > 1 && has_no_quorum(&row.impact)
        });
        assert_eq!(reported, fatal, "{:#?}", design.manifest.spec);
        found += usize::from(reported);
    }
    assert!(found > 0, "no group had a majority");
}

/// `check` sums requests, while the table places pods. Pods whose sum exceeds the capacity cannot be placed either.
#[test]
fn pods_beyond_the_capacity_are_not_placed_for_random_manifests() {
    let mut found = 0;
    for one in random_tables() {
        let codes: Vec<&str> = findings(&one.0, Some(Domain::Provider))
            .iter()
            .map(|finding| finding.code)
            .collect();
        let losses = losses_of(one, Domain::Provider);
        for (code, has_no_place) in [
            ("workloads-exceed-capacity", is_short(&one.1.intact)),
            (
                "capacity-short-after-loss",
                losses.into_iter().any(is_short),
            ),
        ] {
            if codes.contains(&code) {
                found += 1;
                assert!(has_no_place, "{code}: {:#?}", one.0.manifest.spec);
            }
        }
    }
    assert!(found > 0, "every manifest had room for all pods");
}
