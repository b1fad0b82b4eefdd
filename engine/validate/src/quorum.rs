//! Validates the placement of etcd members: a quorum must remain after the loss of any one failure domain.
//!
//! With n members, a quorum remains if `n - m >= n / 2 + 1` (integer division), where m is the most members in one
//! domain. Two domains can never satisfy this, because one of them has at least half of the members. Plans are not
//! checked here, but by the quorum guard.

use super::view::{ManifestView, domain_name, error_or_warning, join_with_and};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::domains::{DomainKind, FailureDomain, NodeLocation, domains_of};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// According to etcd's FAQ, more than seven members increase write latency and bring no benefit.
const VOTERS_MAX: u64 = 7;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let voters = view.control_plane_nodes();
    if voters == 0 {
        return;
    }
    let path = view.spec_path("nodePools");
    check_voter_count(&path, voters, found);
    let domains = MemberDomains::of(view);
    check_placement(view, &domains, voters, found);
    check_shared_domains(view, &domains, voters, found);
}

/// The failure domains, each with its number of etcd members.
struct MemberDomains(Vec<(FailureDomain, u64)>);

impl MemberDomains {
    /// Counts the members in each domain. A pool's members in one zone share one `NodeLocation`, because an invalid
    /// manifest may declare billions of them.
    fn of(view: ManifestView<'_>) -> Self {
        let (mut locations, mut counts) = (Vec::new(), Vec::new());
        let pools = view.spec.node_pools.iter().enumerate();
        for (at, pool) in pools.filter(|(_, pool)| pool.roles.contains(&Role::ControlPlane)) {
            let zones = view.nodes_by_zone(pool, pool.node_range().0).into_iter();
            for (zone, count) in zones.filter(|(_, count)| *count > 0) {
                counts.push(count);
                locations.push(NodeLocation {
                    name: "a node".to_owned(),
                    pool: at,
                    region: pool.region.as_deref().unwrap_or_default(),
                    zone,
                });
            }
        }
        let counted = domains_of(view.spec, &locations).into_iter().map(|domain| {
            let members = match domain.kind {
                DomainKind::Node => 1,
                _ => domain.nodes.iter().map(|at| counts[*at]).sum(),
            };
            (domain, members)
        });
        Self(counted.collect())
    }

    /// The number of members in each failure domain of this kind, omitting domains that several accounts share.
    fn by_domain(&self, domain: Domain) -> BTreeMap<&str, u64> {
        let all = self.0.iter();
        let domains = all.filter(|(it, _)| it.kind == domain.into() && !it.is_shared_location());
        domains.map(|(it, members)| (&*it.name, *members)).collect()
    }
}

fn check_voter_count(path: &Path, voters: u64, found: &mut Vec<Finding>) {
    if voters.is_multiple_of(2) {
        let (fewer, more) = (voters - 1, voters + 1);
        let message = format!("{voters} etcd members are no safer than {fewer}");
        found.push(
            Finding::warning("even-voters", path, message)
                .why(format!(
                    "both survive the loss of {}: a quorum of {voters} is {}, and there is one \
                     more member that can fail",
                    voters - quorum(voters),
                    quorum(voters)
                ))
                .fix(format!("use {fewer} or {more} members")),
        );
    }
    if voters > VOTERS_MAX {
        let message = format!("{voters} etcd members are too many");
        found.push(
            Finding::warning("too-many-voters", path, message)
                .why("each write waits for a majority; etcd advises at most 7, and 5 are usual")
                .fix("use 3 or 5 members, and workers for the rest"),
        );
    }
}

fn check_placement(
    view: ManifestView<'_>,
    domains: &MemberDomains,
    voters: u64,
    found: &mut Vec<Finding>,
) {
    let path = &view.spec_path("nodePools");
    let must_survive = view.spec.resilience.survive;
    let domain = must_survive.unwrap_or(Domain::Provider);
    // Even if `survive` is a smaller domain, warn about two providers: users may wrongly expect redundancy.
    if !check_domain_loss(domains, path, domain, must_survive.is_some(), voters, found)
        && domain < Domain::Provider
        && domains.by_domain(Domain::Provider).len() == 2
    {
        check_domain_loss(domains, path, Domain::Provider, false, voters, found);
    }
}

/// Reports if the loss of one failure domain of the kind `domain` breaks the quorum, or, in a cluster with more than
/// three members, leaves exactly a quorum. Returns whether a finding was added.
fn check_domain_loss(
    domains: &MemberDomains,
    path: &Path,
    domain: Domain,
    is_error: bool,
    voters: u64,
    found: &mut Vec<Finding>,
) -> bool {
    let counts = domains.by_domain(domain);
    // Of several domains with the most members, this is the first.
    let largest = counts.iter().min_by_key(|(_, members)| Reverse(**members));
    let (worst_domain, &in_worst) = largest.expect("voters are in some place");
    let (remaining, needed) = (voters - in_worst, quorum(voters));
    if remaining >= needed {
        if remaining == needed && voters > 3 {
            found.push(no_failure_tolerance(path, voters, remaining, worst_domain));
            return true;
        }
        return false;
    }
    let what = domain_name(domain);
    let finding = if domain == Domain::Provider && counts.len() == 2 {
        let spread = join_with_and(counts.iter().map(|(place, n)| format!("{n} in {place}")));
        let message = format!(
            "two providers are no safer than one: the loss of {worst_domain} leaves {remaining} of {voters} \
             etcd members ({spread}), and a quorum is {needed}"
        );
        error_or_warning(is_error, "two-providers-give-one", path, message)
            .why("with two providers, one of them always holds at least half of the members")
            .fix(third_provider_fix(worst_domain, in_worst, remaining))
    } else {
        let message = format!(
            "the loss of {worst_domain} leaves {remaining} of {voters} etcd members, and a quorum is {needed}"
        );
        error_or_warning(is_error, "majority-in-one-location", path, message)
            .why(format!(
                "without a quorum etcd accepts no writes, so no {what} may hold so many members"
            ))
            .fix(match voters - needed {
                0 if domain == Domain::Node => {
                    "add control plane nodes until there are three".to_owned()
                }
                0 => format!("add control plane nodes until there are three, one per {what}"),
                max_lost => format!(
                    "spread the members so that no {what} holds more than {max_lost}: use at least {} \
                     {what}s",
                    voters.div_ceil(max_lost)
                ),
            })
    };
    found.push(finding);
    true
}

/// Advice that leads to an odd number of members, of which each provider has a minority.
fn third_provider_fix(worst_domain: &str, in_worst: u64, remaining: u64) -> String {
    let to_keep = in_worst.midpoint(remaining);
    let add = format!(
        "add a control plane pool with `count: {}` at a third provider",
        to_keep + 1 - remaining
    );
    if in_worst == to_keep {
        add
    } else {
        format!("{add}, and keep only {to_keep} of the members in {worst_domain}")
    }
}

fn no_failure_tolerance(path: &Path, voters: u64, remaining: u64, worst_domain: &str) -> Finding {
    let message = format!(
        "the loss of {worst_domain} leaves exactly a quorum: {remaining} of {voters} etcd members"
    );
    Finding::note("zero-slack-after-loss", path, message)
        .why("if one more member fails then, etcd accepts no writes")
        .fix(
            "no change is needed; one member at each of five providers would survive one more \
             failure",
        )
}

/// Reports a failure domain that several providers share, if its loss leaves no quorum.
fn check_shared_domains(
    view: ManifestView<'_>,
    domains: &MemberDomains,
    voters: u64,
    found: &mut Vec<Finding>,
) {
    let path = view.spec_path("providers");
    let by_provider = domains.by_domain(Domain::Provider);
    let survive = view.spec.resilience.survive.unwrap_or(Domain::Region);
    let largest_kind = DomainKind::from(survive).max(DomainKind::Region);
    for (domain, members) in &domains.0 {
        let providers = domain.areas.iter().map(|area| area.provider.as_str());
        let with_members = providers.clone().filter(|it| by_provider.contains_key(it));
        if with_members.count() < 2 || voters - members >= quorum(voters) {
            continue;
        }
        let (name, providers) = (&domain.name, join_with_and(providers));
        let share = format!("holds {members} of {voters} etcd members");
        if domain.kind == DomainKind::Group {
            let message = format!("the failure group `{name}` ({providers}) {share}");
            let is_error = view.must_survive(Domain::Provider);
            let why = "the providers of a failure group can fail at the same time, and then there is \
                       no quorum";
            found.push(
                error_or_warning(is_error, "failure-group-holds-majority", &path, message)
                    .why(why)
                    .fix("move a member to a provider outside of the group"),
            );
        } else if domain.kind == largest_kind {
            let word = domain.kind.word();
            let message = format!("{providers} share the {word} {name}, which {share}");
            found.push(
                Finding::warning("accounts-share-a-place", &path, message)
                    .why("accounts at one vendor use the same data centers, so they fail together")
                    .fix(format!("move members to other {word}s or vendors")),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use crate::validate;
    use serde_json::{Value, json};

    const SURVIVE: &str = "resilience/survive";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let counts = |code: &'static str, [a, b, c]: [u32; 3]| {
            case(code, "nodePools/0/count", a)
                .and_set("nodePools/1/count", b)
                .and_set("nodePools/2/count", c)
        };
        let second_account = json!({"name": "htz2", "type": "hetzner",
            "credentials": {"env": "TOKEN"}, "networkCidr": "10.77.0.0/16"});
        let second_pool = json!({"name": "control-htz2", "provider": "htz2", "region": "fsn1",
            "machineType": "cx23", "image": "debian-12", "count": 1, "roles": ["control-plane"]});
        let no_gcp = |at_htz: u32| {
            case("two-providers-give-one", "nodePools/0/count", at_htz)
                .and_set("nodePools/2", Value::Null)
        };
        vec![
            counts("even-voters", [2, 1, 1]).with("majority-in-one-location"),
            counts("even-voters", [2, 2, 2]).with("zero-slack-after-loss"),
            counts("too-many-voters", [3, 3, 3]),
            counts("majority-in-one-location", [3, 1, 1]).with_error(),
            counts("majority-in-one-location", [3, 1, 1])
                .and_set(SURVIVE, Value::Null)
                .with_warning(),
            counts("zero-slack-after-loss", [2, 2, 1]),
            counts("zero-slack-after-loss", [3, 3, 1]),
            no_gcp(2).with_error(),
            no_gcp(3).and_set("nodePools/1/count", 2),
            no_gcp(2).and_set(SURVIVE, Value::Null).with_warning(),
            no_gcp(2).and_set(SURVIVE, "node").with_warning(),
            // The cluster must survive the loss of a zone, but all members are in one: Hetzner has one per region.
            case("majority-in-one-location", SURVIVE, "zone")
                .and_set("nodePools/0/count", 3)
                .and_set("nodePools/1", Value::Null)
                .and_set("nodePools/1", Value::Null),
            case("majority-in-one-location", SURVIVE, "node")
                .and_set("nodePools/1", Value::Null)
                .and_set("nodePools/1", Value::Null),
            case(
                "failure-group-holds-majority",
                "providers/0/failureGroups",
                json!(["fra"]),
            )
            .and_set("providers/1/failureGroups", json!(["fra"]))
            .with_error(),
            case("accounts-share-a-place", "providers/-", second_account)
                .and_set("nodePools/1", second_pool)
                .with_warning(),
        ]
    }

    #[test]
    fn quorum_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn three_zones_survive_the_loss_of_one() {
        let one = RuleCase::clean(SURVIVE, "zone")
            .and_set("nodePools/1/count", 3)
            .and_set("nodePools/2", Value::Null)
            .and_set("nodePools/0", Value::Null);
        assert_codes(vec![one]);
    }

    #[test]
    fn even_voters_fix_names_both_odd_numbers() {
        let mut even = shipped_manifest("three-clouds.yaml");
        for pool in &mut even.spec.node_pools[..3] {
            pool.count = Some(2);
        }
        let found = validate(&even);
        let finding = found.iter().find(|f| f.code == "even-voters").unwrap();
        assert_eq!(finding.message, "6 etcd members are no safer than 5");
        assert!(
            finding
                .why
                .starts_with("both survive the loss of 2: a quorum of 6 is 4")
        );
        assert_eq!(finding.fix, "use 5 or 7 members");
    }

    #[test]
    fn shipped_manifests_report_expected_codes() {
        let codes = |file| -> Vec<_> {
            validate(&shipped_manifest(file))
                .iter()
                .map(|f| f.code)
                .collect()
        };
        assert_eq!(codes("two-providers.yaml"), ["two-providers-give-one"]);
        assert_eq!(codes("five-members.yaml"), ["zero-slack-after-loss"]);
        for file in ["three-clouds.yaml", "migrate-to.yaml", "burst-to.yaml"] {
            assert!(codes(file).is_empty(), "{file}: {:?}", codes(file));
        }
        let trap = &validate(&shipped_manifest("two-providers.yaml"))[0];
        assert_eq!(
            trap.message,
            "two providers are no safer than one: the loss of htz leaves 1 of 3 etcd members (1 in \
             aws and 2 in htz), and a quorum is 2"
        );
    }
}
