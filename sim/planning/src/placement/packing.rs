//! Whether all pods would fit if they could be moved: exact packing under spread constraints.
//!
//! This is a branch-and-bound search. Identical pods are placed in the order of nodes, and only the first of several
//! identical nodes is tried, so no arrangement is tried twice. When the steps run out, the result is "unknown".
//! Preferences and PreferNoSchedule taints are ignored, because a pod may always violate them.

use super::input::SchedulerInput;
use super::{FreeCapacity, PodPlacement};
use quorate_manifest::manifest::Spread;
use quorate_placement::{NodeId, TemplateId};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The step budget of a search. It is enough for typical clusters, and takes at most about a tenth of a second.
pub const SEARCH_STEPS: u64 = 3_000_000;

/// Whether pods fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "fits", content = "pods")]
#[schemars(rename = "Packing")]
pub enum PackingResult {
    /// All pods fit.
    Yes,
    /// The number of pods that fit only if others are moved, as a descheduler does.
    OnlyMoved(usize),
    /// The number of pods that do not fit in the best arrangement found. No arrangement fits all pods.
    No(usize),
    /// The number of pods that do not fit. The search ended before it could tell whether moving others would
    /// help.
    Unknown(usize),
}

/// The result of the search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Packs")]
pub enum SearchResult {
    /// All pods can be packed.
    Yes,
    /// They cannot.
    No,
    /// Not known after so many steps.
    Unknown,
}

impl PodPlacement {
    /// Whether all pods fit, now or if some were moved.
    #[must_use]
    pub fn packing(&self) -> PackingResult {
        let pending = self.pending();
        if pending == 0 {
            return PackingResult::Yes;
        }
        let pending_from_scratch =
            Self::scheduled_without_volumes(self.input.clone(), &self.lost).pending();
        if pending_from_scratch == 0 {
            return PackingResult::OnlyMoved(pending);
        }
        let empty = Self::empty(self.input.clone(), &self.lost);
        match search(empty.free_capacity(), SEARCH_STEPS) {
            SearchResult::Yes => PackingResult::OnlyMoved(pending),
            SearchResult::No => PackingResult::No(pending.min(pending_from_scratch)),
            SearchResult::Unknown => PackingResult::Unknown(pending),
        }
    }
}

/// The maximum number of resource kinds that the search supports.
const RESOURCES: usize = 6;

/// An amount of each resource that some pod requests.
type Amounts = [u64; RESOURCES];

/// Searches for an arrangement of all pods in `capacity`, within a budget of `steps`.
pub(super) fn search(capacity: FreeCapacity<'_>, steps: u64) -> SearchResult {
    let templates = (0..capacity.input.requests.len()).map(TemplateId);
    let requests = templates.flat_map(|template| capacity.cluster.requests(template));
    let resources: BTreeSet<&str> = requests.map(|(resource, _)| resource).collect();
    if resources.len() <= RESOURCES {
        PackingSearch::new(capacity, &Vec::from_iter(resources), steps).run()
    } else {
        SearchResult::Unknown
    }
}

/// The identical pods of a workload.
#[derive(Debug)]
struct PackedWorkload {
    request: Amounts,
    /// For each node, whether labels and taints allow the pods to run there.
    is_eligible: Vec<bool>,
    replicas: usize,
    strict: Option<StrictSpread>,
}

/// A `DoNotSchedule` spread, with the failure domain of each eligible node.
#[derive(Debug)]
struct StrictSpread {
    max_skew: u32,
    domain_of: BTreeMap<usize, usize>,
    domain_count: usize,
}

/// A pod in the search: its workload and ordinal, its node, and the free capacity and class of each node tried.
#[derive(Debug)]
struct PackingStep {
    workload: usize,
    ordinal: usize,
    next_node: usize,
    node: Option<usize>,
    tried: Vec<(Amounts, usize)>,
}

struct PackingSearch {
    workloads: Vec<PackedWorkload>,
    /// The free capacity of each node, fullest first.
    free: Vec<Amounts>,
    /// The equivalence class of each node. Nodes of one class differ only in free capacity.
    class: Vec<usize>,
    /// The pod counts by workload and failure domain.
    pods_by_domain: Vec<Vec<u32>>,
    steps_left: u64,
}

impl PackingSearch {
    fn new(capacity: FreeCapacity<'_>, resources: &[&str], steps: u64) -> Self {
        let amounts = |amount_of: &dyn Fn(&str) -> u64| -> Amounts {
            std::array::from_fn(|at| resources.get(at).map_or(0, |resource| amount_of(resource)))
        };
        let free = |at: usize| amounts(&|resource| capacity.cluster.free(NodeId(at), resource));
        let mut nodes: Vec<usize> = capacity.schedulable_nodes().collect();
        nodes.sort_by_cached_key(|at| (free(*at), *at));
        let free: Vec<Amounts> = nodes.iter().copied().map(free).collect();
        let workloads = capacity.input.requests.iter().enumerate();
        let items = workloads
            .filter(|(_, request)| request.replicas > 0)
            .map(|(at, request)| {
                let requests: BTreeMap<_, _> = capacity.cluster.requests(TemplateId(at)).collect();
                let is_eligible: Vec<bool> = nodes
                    .iter()
                    .map(|it| capacity.is_eligible(at, *it))
                    .collect();
                let eligible = nodes
                    .iter()
                    .copied()
                    .enumerate()
                    .filter(|it| is_eligible[it.0]);
                PackedWorkload {
                    request: amounts(&|resource| requests.get(resource).copied().unwrap_or(0)),
                    replicas: request.replicas as usize,
                    strict: (request.strict_spread)
                        .map(|it| strict_spread(capacity.input, eligible, it)),
                    is_eligible,
                }
            });
        let mut items: Vec<PackedWorkload> = items.collect();
        // Start with the workload whose pods are largest as a share of the whole cluster.
        let total_free = sum(free.iter().map(|free| (*free, 1)));
        items.sort_by_key(|item| {
            let share =
                |at: usize| u128::from(item.request[at]) * 1_000_000_000 / (total_free[at] + 1);
            std::cmp::Reverse((0..RESOURCES).map(share).max())
        });
        let mut classes = BTreeMap::new();
        let class = (0..nodes.len()).map(|at| {
            let domain = |item: &PackedWorkload| item.strict.as_ref()?.domain_of.get(&at).copied();
            let domains = items
                .iter()
                .map(|item| (item.is_eligible[at], domain(item)));
            let next = classes.len();
            *classes.entry(Vec::from_iter(domains)).or_insert(next)
        });
        Self {
            class: class.collect(),
            free,
            pods_by_domain: items
                .iter()
                .map(|item| vec![0; item.strict.as_ref().map_or(0, |strict| strict.domain_count)])
                .collect(),
            workloads: items,
            steps_left: steps,
        }
    }

    fn run(&mut self) -> SearchResult {
        if !self.may_fit(0) {
            return SearchResult::No;
        }
        let Some(first) = self.step_for(0, 0, 0) else {
            return SearchResult::Yes;
        };
        let mut steps = vec![first];
        while let Some(step) = steps.last_mut() {
            if let Some(node) = step.node.take() {
                let (workload, before) = (step.workload, self.free[node]);
                let pod = self.workloads[workload].request;
                self.free[node] = std::array::from_fn(|at| before[at] + pod[at]);
                if let Some(strict) = &self.workloads[workload].strict {
                    self.pods_by_domain[workload][strict.domain_of[&node]] -= 1;
                }
            }
            let Some(node) = self.place_next(step) else {
                if self.steps_left == 0 {
                    return SearchResult::Unknown;
                }
                steps.pop();
                continue;
            };
            step.node = Some(node);
            let (workload, ordinal) = (step.workload, step.ordinal + 1);
            let next = if ordinal < self.workloads[workload].replicas {
                self.step_for(workload, ordinal, node)
            } else if self.may_fit(workload + 1) {
                match self.step_for(workload + 1, 0, 0) {
                    Some(next) => Some(next),
                    None => return SearchResult::Yes,
                }
            } else {
                None
            };
            steps.extend(next);
        }
        SearchResult::No
    }

    /// The step for the next pod to place, or `None` if all pods are placed.
    fn step_for(&self, workload: usize, ordinal: usize, next_node: usize) -> Option<PackingStep> {
        (workload < self.workloads.len()).then_some(PackingStep {
            workload,
            ordinal,
            next_node,
            node: None,
            tried: Vec::new(),
        })
    }

    /// Puts a pod on the next untried node. `None` if all nodes have been tried.
    fn place_next(&mut self, step: &mut PackingStep) -> Option<usize> {
        let pod = self.workloads[step.workload].request;
        while step.next_node < self.free.len() {
            let node = step.next_node;
            self.steps_left = self.steps_left.checked_sub(1)?;
            step.next_node += 1;
            let node_key = (self.free[node], self.class[node]);
            if !self.workloads[step.workload].is_eligible[node]
                || !fits(node_key.0, pod)
                || step.tried.contains(&node_key)
            {
                continue;
            }
            step.tried.push(node_key);
            if !self.try_count_pod(step, node) {
                continue;
            }
            self.free[node] = std::array::from_fn(|at| node_key.0[at] - pod[at]);
            return Some(node);
        }
        None
    }

    /// Counts a pod in its failure domain, if the remaining pods can still satisfy the spread.
    fn try_count_pod(&mut self, step: &PackingStep, node: usize) -> bool {
        let workload = &self.workloads[step.workload];
        let Some(strict) = &workload.strict else {
            return true;
        };
        let counts = &mut self.pods_by_domain[step.workload];
        counts[strict.domain_of[&node]] += 1;
        let most = counts.iter().copied().max().unwrap_or(0);
        let min_per_domain = most.saturating_sub(strict.max_skew);
        let missing = counts
            .iter()
            .map(|pods| u64::from(min_per_domain.saturating_sub(*pods)));
        let missing: u64 = missing.sum();
        let is_satisfiable = missing <= (workload.replicas - step.ordinal - 1) as u64;
        if !is_satisfiable {
            counts[strict.domain_of[&node]] -= 1;
        }
        is_satisfiable
    }

    /// A quick test of whether the workloads from index `from` on could fit: each alone, and by total requests.
    fn may_fit(&mut self, from: usize) -> bool {
        let items = &self.workloads[from..];
        let cost = self.free.len() as u64 * (items.len() as u64 + 1);
        self.steps_left = self.steps_left.saturating_sub(cost);
        let min_request = |at: usize| items.iter().map(|item| item.request[at]).min().unwrap_or(0);
        let min_request: Amounts = std::array::from_fn(min_request);
        let usable = self.free.iter().filter(|free| fits(**free, min_request));
        let usable = sum(usable.map(|free| (*free, 1)));
        let requested = sum(items.iter().map(|item| (item.request, item.replicas)));
        let total_fits = requested
            .iter()
            .zip(usable)
            .all(|(requested, all)| *requested <= all);
        total_fits
            && items
                .iter()
                .all(|item| self.pods_that_fit(item) >= item.replicas as u64)
    }

    /// How many pods of a workload would fit without other workloads.
    fn pods_that_fit(&self, item: &PackedWorkload) -> u64 {
        let nodes = self
            .free
            .iter()
            .enumerate()
            .filter(|it| item.is_eligible[it.0]);
        let per_node = nodes.map(|(node, free)| (node, pods_per_node(*free, item.request)));
        let Some(strict) = &item.strict else {
            return per_node.map(|it| it.1).fold(0, u64::saturating_add);
        };
        let mut domains = vec![0u64; strict.domain_count];
        for (node, count) in per_node {
            let domain = &mut domains[strict.domain_of[&node]];
            *domain = domain.saturating_add(count);
        }
        let least = domains.iter().copied().min().unwrap_or(0);
        let most = least.saturating_add(strict.max_skew.into());
        let counts = domains.into_iter().map(|count| count.min(most));
        counts.fold(0, u64::saturating_add)
    }
}

/// How many pods with the requests `pod` fit into the free capacity.
fn pods_per_node(free: Amounts, pod: Amounts) -> u64 {
    let per_resource = free.iter().zip(pod);
    let per_resource = per_resource.filter_map(|(free, pod)| free.checked_div(pod));
    per_resource.min().unwrap_or(u64::MAX)
}

fn fits(free: Amounts, pod: Amounts) -> bool {
    free.iter().zip(pod).all(|(free, pod)| *free >= pod)
}

/// Sums amounts, each multiplied by its count.
fn sum(parts: impl Iterator<Item = (Amounts, usize)>) -> [u128; RESOURCES] {
    parts.fold([0; RESOURCES], |sum, (part, times)| {
        std::array::from_fn(|at| sum[at] + u128::from(part[at]) * times as u128)
    })
}

/// Numbers the failure domains of a spread. `nodes` has each eligible node's index in the search and in the design.
fn strict_spread(
    input: &SchedulerInput,
    nodes: impl Iterator<Item = (usize, usize)>,
    spread: Spread,
) -> StrictSpread {
    let mut indices = BTreeMap::new();
    let domain_of = nodes.map(|(node, at)| {
        let label = input.nodes[at].labels[spread.across as usize];
        let next = indices.len();
        (node, *indices.entry(label).or_insert(next))
    });
    let domain_of = domain_of.collect();
    StrictSpread {
        max_skew: spread.max_skew,
        domain_of,
        domain_count: indices.len(),
    }
}
