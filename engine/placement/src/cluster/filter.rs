//! The scheduler's filters: whether a node can take a pod, optionally after preempting some of its pods.

use super::node_rules::{NodeFit, blocking_taint};
use super::pod_groups::TermEffect;
use super::template::{Spread, Template, Term};
use super::topology::DomainCounts;
use super::{BoundPod, Cluster, NodeState, TemplateId};
use crate::label;
use crate::reason::{Reason, Unschedulable};
use std::collections::BTreeMap;

/// The first filter that fails: [`Reason`] in a form that needs no allocation. A `usize` is the index of a topology
/// key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    Deleted,
    Cordoned,
    Taint,
    NodeAffinity,
    HostPort,
    Resources,
    VolumeAffinity,
    MissingKey(usize),
    Spread(usize),
    PodAffinity,
    PodAntiAffinity,
    AntiAffinityOfOthers,
}

/// The totals of the pods that preemption would remove from one node.
#[derive(Debug, Default)]
pub(super) struct Victims {
    /// The sum of their requests, indexed by resource.
    requests: Vec<u64>,
    /// The number of victims that use a host port that the pod needs.
    on_ports: u32,
    /// For each counter (a set of pods): its index, the number of victims in it, and how many are not terminating.
    counts: Vec<(usize, u32, u32)>,
}

impl Victims {
    /// Returns the number of victims among the pods of `counts`, and how many of those are not terminating.
    fn count_among(&self, counts: &DomainCounts<'_>) -> (u32, u32) {
        let known = self.counts.iter().find(|it| it.0 == counts.counter);
        known.map_or((0, 0), |it| (it.1, it.2))
    }
}

/// The filters for one pod in one state of the cluster.
pub(super) struct Filter<'a> {
    cluster: &'a Cluster,
    pod: &'a Template,
    /// The result of the pod's node rules on each node.
    fits: &'a [NodeFit],
    /// Each constraint with its counts and its global minimum, the lowest pod count of any domain.
    spread: Vec<(&'a Spread, DomainCounts<'a>, u32)>,
    /// For each required affinity term of the pod, the counts of the pods that satisfy it.
    affinity: Vec<DomainCounts<'a>>,
    /// Whether the pod's affinity terms select the pod itself.
    matches_own_affinity: bool,
    anti_affinity: Vec<DomainCounts<'a>>,
    /// For each anti-affinity term of other pods that selects this pod, the counts of the pods that have the term.
    anti_affinity_of_others: Vec<DomainCounts<'a>>,
}

impl<'a> Filter<'a> {
    pub(super) fn new(cluster: &'a Cluster, template: TemplateId) -> Self {
        let (catalog, groups) = (&cluster.catalog, &cluster.catalog.groups);
        let pod = &*catalog.templates[template.0];
        let spread = pod.strict_spread.iter().map(|spread| {
            let counts = cluster.spread_counts(spread);
            let minimum = cluster.global_minimum(spread, &counts);
            (spread, counts, minimum)
        });
        let counts = |term: &Term| cluster.affinity_counts(*term);
        let anti_affinity_of_others = groups.terms_selecting(template.0);
        let anti_affinity_of_others =
            anti_affinity_of_others.filter(|term| term.effect == TermEffect::Forbids);
        let anti_affinity_of_others = anti_affinity_of_others.map(|term| Term {
            counter: term.owners,
            key: term.key,
        });
        let counts_itself = |term: &Term| groups.counters_of(template.0).contains(&term.counter);
        Self {
            cluster,
            pod,
            fits: &catalog.fits[pod.rules],
            spread: spread.collect(),
            affinity: pod.affinity.iter().map(counts).collect(),
            matches_own_affinity: pod.affinity.iter().all(counts_itself),
            anti_affinity: pod.anti_affinity.iter().map(counts).collect(),
            anti_affinity_of_others: anti_affinity_of_others.map(|term| counts(&term)).collect(),
        }
    }

    /// Returns why a node cannot take the pod after the `victims` are removed.
    #[inline]
    pub(super) fn refusal(&self, node: usize, victims: &Victims) -> Option<Refusal> {
        let fit = self.fits[node];
        Some(if self.cluster.states[node] == NodeState::Deleted {
            Refusal::Deleted
        } else if fit.is_cordoned {
            Refusal::Cordoned
        } else if fit.is_tainted || self.cluster.is_barred_as_unreachable(self.pod, node) {
            Refusal::Taint
        } else if !fit.is_selected {
            Refusal::NodeAffinity
        } else if self.pods_on_ports(node) > victims.on_ports {
            Refusal::HostPort
        } else if self
            .pod
            .requests
            .iter()
            .any(|it| self.is_insufficient(node, *it, victims))
        {
            Refusal::Resources
        } else if !fit.reaches_volumes {
            Refusal::VolumeAffinity
        } else {
            let spread = self.spread_refusal(node, victims);
            return spread.or_else(|| self.affinity_refusal(node, victims));
        })
    }

    /// Counts the reasons for which these nodes refuse the pod.
    pub(super) fn explain(&self, nodes: impl Iterator<Item = usize>) -> Unschedulable {
        let (no_victims, catalog) = (Victims::default(), &self.cluster.catalog);
        let mut by_reason = BTreeMap::<Reason, u32>::new();
        let mut insufficient = vec![0_u32; catalog.resources.len()];
        for node in nodes {
            let reason = match self.refusal(node, &no_victims) {
                None | Some(Refusal::Deleted) => continue,
                Some(Refusal::Resources) => {
                    for request in &self.pod.requests {
                        insufficient[request.0] +=
                            u32::from(self.is_insufficient(node, *request, &no_victims));
                    }
                    continue;
                }
                Some(Refusal::Cordoned) => Reason::Cordoned,
                Some(Refusal::Taint) => {
                    let taint = blocking_taint(&catalog.nodes[node], &self.pod.source.tolerations);
                    Reason::Taint(taint.map_or(label::UNREACHABLE, |it| &it.key).to_owned())
                }
                Some(Refusal::NodeAffinity) => Reason::NodeAffinity,
                Some(Refusal::HostPort) => Reason::HostPort,
                Some(Refusal::VolumeAffinity) => Reason::VolumeAffinity,
                Some(Refusal::MissingKey(key)) => {
                    Reason::MissingTopologyKey(catalog.keys[key].name.clone())
                }
                Some(Refusal::Spread(key)) => Reason::Spread(catalog.keys[key].name.clone()),
                Some(Refusal::PodAffinity) => Reason::PodAffinity,
                Some(Refusal::PodAntiAffinity) => Reason::PodAntiAffinity,
                Some(Refusal::AntiAffinityOfOthers) => Reason::AntiAffinityOfOthers,
            };
            *by_reason.entry(reason).or_default() += 1;
        }
        let insufficient = catalog.resources.iter().zip(insufficient);
        let insufficient = insufficient.filter(|(_, nodes)| *nodes > 0);
        by_reason
            .extend(insufficient.map(|(it, nodes)| (Reason::Insufficient(it.name.clone()), nodes)));
        let mut reasons: Vec<_> = by_reason.into_iter().collect();
        reasons.sort_by_key(|(_, nodes)| std::cmp::Reverse(*nodes));
        Unschedulable { reasons }
    }

    /// Adds a pod to the victims (`delta` is 1), or removes it from them (`delta` is -1).
    pub(super) fn count_victim(&self, victims: &mut Victims, bound: BoundPod, delta: i32) {
        let (catalog, template) = (&self.cluster.catalog, bound.pod.template.0);
        victims.requests.resize(catalog.resources.len(), 0);
        for (resource, amount) in &catalog.templates[template].requests {
            let sum = &mut victims.requests[*resource];
            *sum = sum.wrapping_add(amount.wrapping_mul(i64::from(delta) as u64));
        }
        if self.shares_port(bound) {
            victims.on_ports = victims.on_ports.strict_add_signed(delta);
        }
        for counter in catalog.groups.counters_of(template) {
            if let Some(counts) = victims.counts.iter_mut().find(|it| it.0 == *counter) {
                counts.1 = counts.1.strict_add_signed(delta);
                counts.2 = counts
                    .2
                    .strict_add_signed(delta * i32::from(!bound.terminating));
            }
        }
    }

    /// Returns an empty set of victims with an entry for each of the filter's counters.
    pub(super) fn no_victims(&self) -> Victims {
        let terms = [
            &self.affinity,
            &self.anti_affinity,
            &self.anti_affinity_of_others,
        ];
        let all = self
            .spread
            .iter()
            .map(|it| &it.1)
            .chain(terms.into_iter().flatten());
        Victims {
            counts: all.map(|counts| (counts.counter, 0, 0)).collect(),
            ..Victims::default()
        }
    }

    #[inline]
    fn is_insufficient(
        &self,
        node: usize,
        (resource, amount): (usize, u64),
        victims: &Victims,
    ) -> bool {
        let freed = victims.requests.get(resource).copied().unwrap_or(0);
        let taken = self.cluster.requested[resource][node].wrapping_sub(freed);
        let allocatable = self.cluster.catalog.resources[resource].allocatable[node];
        amount > allocatable.saturating_sub(taken)
    }

    fn pods_on_ports(&self, node: usize) -> u32 {
        if self.pod.source.host_ports.is_empty() {
            return 0;
        }
        let pods = self.cluster.pods[node].iter();
        pods.filter(|bound| self.shares_port(**bound)).count() as u32
    }

    fn shares_port(&self, other: BoundPod) -> bool {
        let taken = &self.cluster.template(other.pod.template).host_ports;
        let mut requested = self.pod.source.host_ports.iter();
        requested.any(|port| taken.iter().any(|it| it.conflicts_with(port)))
    }

    fn spread_refusal(&self, node: usize, victims: &Victims) -> Option<Refusal> {
        self.spread.iter().find_map(|(spread, counts, minimum)| {
            let Some(pods) = counts.at(node) else {
                return Some(Refusal::MissingKey(spread.term.key));
            };
            let pods = pods.saturating_sub(victims.count_among(counts).1);
            let skew = pods.saturating_sub(*minimum) + u32::from(spread.selects_itself);
            (skew > spread.max_skew).then_some(Refusal::Spread(spread.term.key))
        })
    }

    #[inline]
    fn affinity_refusal(&self, node: usize, victims: &Victims) -> Option<Refusal> {
        let has_match = |counts: &DomainCounts<'_>| {
            counts
                .at(node)
                .is_some_and(|pods| pods > victims.count_among(counts).0)
        };
        // The first of a group of pods with affinity to each other may go anywhere.
        let is_first = |counts: &DomainCounts<'_>| {
            self.matches_own_affinity
                && counts.at(node).is_some()
                && counts.total == victims.count_among(counts).0
        };
        if !self.affinity.iter().all(has_match) && !self.affinity.iter().all(is_first) {
            Some(Refusal::PodAffinity)
        } else if self.anti_affinity.iter().any(has_match) {
            Some(Refusal::PodAntiAffinity)
        } else if self.anti_affinity_of_others.iter().any(has_match) {
            Some(Refusal::AntiAffinityOfOthers)
        } else {
            None
        }
    }
}
