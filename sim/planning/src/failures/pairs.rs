//! Pairs of failure domains that have more impact together than each alone.
//!
//! Nodes are paired only if their loss affects etcd or an entry point; the capacity section covers
//! pairs of workers. A domain is not paired with one inside it.

use super::loss::LossAnalysis;
use super::{ClusterImpact, LossRow};
use crate::design::Design;
use crate::failures::impact::{ImpactLevel, RemainingQuorum};
use crate::placement::RemainingMonitors;
use quorate_model::domains::DomainKind;

/// The maximum number of pairs to evaluate. The largest domains come first.
const MAX_PAIRS: usize = 2_000;

/// A pair of domains that causes an outage which neither domain causes alone.
struct FatalPair {
    domains: (usize, usize),
    /// The number of lost nodes.
    nodes: usize,
    /// The impact on each part of the cluster, as returned by [`impact_levels`].
    levels: Vec<ImpactLevel>,
}

/// The pairs with more impact, and how many were evaluated.
pub(super) fn pairs_with_more_impact(
    design: &Design,
    rows: &[LossRow],
    row_of: &[usize],
    analysis: &mut LossAnalysis<'_>,
) -> (Vec<LossRow>, usize) {
    let intact = analysis.intact.clone();
    let impact_alone = |at: usize| &rows[row_of[at]].impact;
    let candidates: Vec<usize> = (0..row_of.len())
        .filter(|at| is_candidate(design, *at, impact_alone(*at), &intact))
        .collect();
    let pairs = candidates
        .iter()
        .enumerate()
        .flat_map(|(i, a)| candidates[i + 1..].iter().map(move |b| (*a, *b)))
        .filter(|(a, b)| are_comparable(design, *a, *b) && are_not_nested(design, *a, *b));
    let (mut fatal, mut evaluated) = (Vec::new(), 0);
    for (a, b) in pairs.take(MAX_PAIRS) {
        evaluated += 1;
        let lost = design.lost(&[a, b]);
        let (impact, ..) = analysis.impact(&lost);
        let levels = impact_levels(&impact);
        if has_more_impact(&levels, impact_alone(a), impact_alone(b)) {
            fatal.push(FatalPair {
                domains: (a, b),
                nodes: lost.nodes.len(),
                levels,
            });
        }
    }
    // Only these pairs are shown, so only their recovery is simulated.
    let shown = without_redundant_pairs(design, &fatal);
    let shown = shown.into_iter().map(|(a, b)| analysis.row(&[a, b]));
    (shown.collect(), evaluated)
}

/// Whether a domain is paired with others. It is not if a larger domain loses the same parts, or if it is a node whose
/// loss affects neither etcd nor a load balancer.
fn is_candidate(
    design: &Design,
    at: usize,
    impact: &ClusterImpact,
    intact: &ClusterImpact,
) -> bool {
    let domain = &design.domains[at];
    let is_equivalent = |other: &quorate_model::domains::FailureDomain| {
        other.kind < domain.kind && other.has_same_losses(domain)
    };
    if domain.kind != DomainKind::Node && design.domains[..at].iter().any(is_equivalent) {
        return false;
    }
    match domain.kind {
        DomainKind::Node => affects_cluster(impact, intact),
        _ => true,
    }
}

fn affects_cluster(impact: &ClusterImpact, intact: &ClusterImpact) -> bool {
    let balancers = |impact: &ClusterImpact| -> Vec<_> {
        let entries = impact.api.iter().chain(&impact.ingress);
        entries.map(|entry| entry.load_balancers).collect()
    };
    impact.etcd.map(|etcd| etcd.left) != intact.etcd.map(|etcd| etcd.left)
        || balancers(impact) != balancers(intact)
}

/// A node is not paired with a zone, region or provider, because two nodes or two providers are more informative.
fn are_comparable(design: &Design, a: usize, b: usize) -> bool {
    let [a, b] = [a, b].map(|at| design.domains[at].kind);
    (a == DomainKind::Node) == (b == DomainKind::Node) || !a.is_location() || !b.is_location()
}

/// Whether neither domain contains the other. They may still overlap.
fn are_not_nested(design: &Design, a: usize, b: usize) -> bool {
    let (a, b) = (&design.domains[a], &design.domains[b]);
    let within = |small: &quorate_model::domains::FailureDomain,
                  large: &quorate_model::domains::FailureDomain| {
        small.nodes.is_subset(&large.nodes) && small.dns.is_subset(&large.dns)
    };
    !within(a, b) && !within(b, a)
}

/// Whether something is down that neither loss alone takes down.
fn has_more_impact(both: &[ImpactLevel], a: &ClusterImpact, b: &ClusterImpact) -> bool {
    let (a, b) = (impact_levels(a), impact_levels(b));
    let singles = a.iter().zip(&b);
    both.iter().zip(singles).any(|(both, (a, b))| {
        *both == ImpactLevel::Down && *a != ImpactLevel::Down && *b != ImpactLevel::Down
    })
}

/// The impact on every part, in manifest order. Cluster DNS is omitted, because it is down only if etcd is also down,
/// or if a zone evicts no pods.
fn impact_levels(impact: &ClusterImpact) -> Vec<ImpactLevel> {
    let etcd = impact.etcd.map(RemainingQuorum::level);
    let entries = impact
        .api
        .iter()
        .chain(&impact.ingress)
        .map(|entry| entry.level);
    let workloads = impact.workloads.iter().map(|workload| workload.level);
    let volumes = impact.volumes.iter().map(|volume| volume.level);
    etcd.into_iter()
        .chain(entries)
        .chain(workloads)
        .chain(volumes)
        .chain(impact.ceph_monitors.map(RemainingMonitors::level))
        .collect()
}

/// Removes each pair that contains a pair of smaller domains with the same impact.
fn without_redundant_pairs(design: &Design, fatal: &[FatalPair]) -> Vec<(usize, usize)> {
    let within = |small: usize, large: usize| {
        let (small, large) = (&design.domains[small], &design.domains[large]);
        small.nodes.is_subset(&large.nodes) && small.dns.is_subset(&large.dns)
    };
    let pair_within = |(a, b): (usize, usize), (c, d): (usize, usize)| {
        within(a, c) && within(b, d) || within(a, d) && within(b, c)
    };
    let is_redundant = |pair: &FatalPair| {
        fatal.iter().any(|smaller| {
            smaller.domains != pair.domains
                && smaller.nodes < pair.nodes
                && smaller.levels == pair.levels
                && pair_within(smaller.domains, pair.domains)
        })
    };
    let kept = fatal.iter().filter(|pair| !is_redundant(pair));
    kept.map(|pair| pair.domains).collect()
}
