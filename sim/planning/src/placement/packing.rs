//! Whether all pods would fit if they could be moved: exact packing under spread constraints.
//!
//! Branch and bound. Equal pods are placed in the order of nodes, and of equal nodes only the first
//! is tried, so no arrangement is tried twice. After a number of steps the answer is "unknown".
//! Preferences and PreferNoSchedule taints do not count: a pod may always violate them.

use super::input::SchedulerInput;
use super::{FreeRoom, PodPlacement};
use quorate_manifest::manifest::Spread;
use quorate_placement::{NodeId, TemplateId};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Enough steps for clusters that people plan with; takes at most about a tenth of a second.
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
        let again = Self::scheduled_without_volumes(self.input.clone(), &self.lost).pending();
        if again == 0 {
            return PackingResult::OnlyMoved(pending);
        }
        let empty = Self::empty(self.input.clone(), &self.lost);
        match search(empty.room(), SEARCH_STEPS) {
            SearchResult::Yes => PackingResult::OnlyMoved(pending),
            SearchResult::No => PackingResult::No(pending.min(again)),
            SearchResult::Unknown => PackingResult::Unknown(pending),
        }
    }
}

/// The search counts so many kinds of resources at most.
const RESOURCES: usize = 6;

/// An amount of each resource that some pod takes.
type Amounts = [u64; RESOURCES];

pub(super) fn search(room: FreeRoom<'_>, steps: u64) -> SearchResult {
    let templates = (0..room.input.requests.len()).map(TemplateId);
    let requests = templates.flat_map(|template| room.cluster.requests(template));
    let resources: BTreeSet<&str> = requests.map(|(resource, _)| resource).collect();
    if resources.len() <= RESOURCES {
        PackingSearch::of(room, &Vec::from_iter(resources), steps).run()
    } else {
        SearchResult::Unknown
    }
}

/// The equal pods of a workload.
#[derive(Debug)]
struct PackedWorkload {
    pod: Amounts,
    /// By node: whether labels and taints let its pods there.
    is_eligible: Vec<bool>,
    replicas: usize,
    strict: Option<StrictSpread>,
}

/// A spread that must hold: the place of each node that accepts its pods.
#[derive(Debug)]
struct StrictSpread {
    max_skew: u32,
    place: BTreeMap<usize, usize>,
    places: usize,
}

/// A pod in the search: its workload, its node, and the kinds of nodes that were tried.
#[derive(Debug)]
struct PackingStep {
    item: usize,
    number: usize,
    /// The next node to try.
    next: usize,
    on: Option<usize>,
    tried: Vec<(Amounts, usize)>,
}

struct PackingSearch {
    items: Vec<PackedWorkload>,
    /// Free room by node, the fullest nodes first.
    free: Vec<Amounts>,
    /// Nodes of one class differ only in free room.
    class: Vec<usize>,
    /// Pods by workload and place.
    in_place: Vec<Vec<u32>>,
    left: u64,
}

impl PackingSearch {
    fn of(room: FreeRoom<'_>, resources: &[&str], steps: u64) -> Self {
        let amounts = |of: &dyn Fn(&str) -> u64| -> Amounts {
            std::array::from_fn(|at| resources.get(at).map_or(0, |resource| of(resource)))
        };
        let free = |at: usize| amounts(&|resource| room.cluster.free(NodeId(at), resource));
        let mut nodes: Vec<usize> = room.open_nodes().collect();
        nodes.sort_by_cached_key(|at| (free(*at), *at));
        let free: Vec<Amounts> = nodes.iter().copied().map(free).collect();
        let asks = room.input.requests.iter().enumerate();
        let items = asks.filter(|(_, ask)| ask.replicas > 0).map(|(at, ask)| {
            let requests: BTreeMap<_, _> = room.cluster.requests(TemplateId(at)).collect();
            let is_eligible: Vec<bool> = nodes.iter().map(|it| room.is_eligible(at, *it)).collect();
            let eligible = nodes
                .iter()
                .copied()
                .enumerate()
                .filter(|it| is_eligible[it.0]);
            PackedWorkload {
                pod: amounts(&|resource| requests.get(resource).copied().unwrap_or(0)),
                replicas: ask.replicas as usize,
                strict: (ask.strict_spread).map(|it| strict_spread(room.input, eligible, it)),
                is_eligible,
            }
        });
        let mut items: Vec<PackedWorkload> = items.collect();
        // The workload with the largest pods first, as a share of the whole cluster.
        let all = sum(free.iter().map(|free| (*free, 1)));
        items.sort_by_key(|item| {
            let share = |at: usize| u128::from(item.pod[at]) * 1_000_000_000 / (all[at] + 1);
            std::cmp::Reverse((0..RESOURCES).map(share).max())
        });
        let mut classes = BTreeMap::new();
        let class = (0..nodes.len()).map(|at| {
            let place = |item: &PackedWorkload| item.strict.as_ref()?.place.get(&at).copied();
            let places = items.iter().map(|item| (item.is_eligible[at], place(item)));
            let next = classes.len();
            *classes.entry(Vec::from_iter(places)).or_insert(next)
        });
        Self {
            class: class.collect(),
            free,
            in_place: items
                .iter()
                .map(|item| vec![0; item.strict.as_ref().map_or(0, |strict| strict.places)])
                .collect(),
            items,
            left: steps,
        }
    }

    fn run(&mut self) -> SearchResult {
        if !self.may_fit(0) {
            return SearchResult::No;
        }
        let Some(first) = self.first_of(0, 0, 0) else {
            return SearchResult::Yes;
        };
        let mut steps = vec![first];
        while let Some(step) = steps.last_mut() {
            if let Some(node) = step.on.take() {
                let (item, before) = (step.item, self.free[node]);
                let pod = self.items[item].pod;
                self.free[node] = std::array::from_fn(|at| before[at] + pod[at]);
                if let Some(strict) = &self.items[item].strict {
                    self.in_place[item][strict.place[&node]] -= 1;
                }
            }
            let Some(node) = self.choose(step) else {
                if self.left == 0 {
                    return SearchResult::Unknown;
                }
                steps.pop();
                continue;
            };
            step.on = Some(node);
            let (item, number) = (step.item, step.number + 1);
            let next = if number < self.items[item].replicas {
                self.first_of(item, number, node)
            } else if self.may_fit(item + 1) {
                match self.first_of(item + 1, 0, 0) {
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

    /// The next pod to place; none: all are placed.
    fn first_of(&self, item: usize, number: usize, next: usize) -> Option<PackingStep> {
        (item < self.items.len()).then_some(PackingStep {
            item,
            number,
            next,
            on: None,
            tried: Vec::new(),
        })
    }

    /// Puts a pod on the next node that was not tried; none: all were tried.
    fn choose(&mut self, step: &mut PackingStep) -> Option<usize> {
        let pod = self.items[step.item].pod;
        while step.next < self.free.len() {
            let node = step.next;
            self.left = self.left.checked_sub(1)?;
            step.next += 1;
            let alike = (self.free[node], self.class[node]);
            if !self.items[step.item].is_eligible[node]
                || !fits(alike.0, pod)
                || step.tried.contains(&alike)
            {
                continue;
            }
            step.tried.push(alike);
            if !self.count_if_spread_holds(step, node) {
                continue;
            }
            self.free[node] = std::array::from_fn(|at| alike.0[at] - pod[at]);
            return Some(node);
        }
        None
    }

    /// Counts a pod in its place, if the remaining pods can still satisfy the spread.
    fn count_if_spread_holds(&mut self, step: &PackingStep, node: usize) -> bool {
        let item = &self.items[step.item];
        let Some(strict) = &item.strict else {
            return true;
        };
        let counts = &mut self.in_place[step.item];
        counts[strict.place[&node]] += 1;
        let most = counts.iter().copied().max().unwrap_or(0);
        let floor = most.saturating_sub(strict.max_skew);
        let lacking = counts
            .iter()
            .map(|pods| u64::from(floor.saturating_sub(*pods)));
        let lacking: u64 = lacking.sum();
        let kept = lacking <= (item.replicas - step.number - 1) as u64;
        if !kept {
            counts[strict.place[&node]] -= 1;
        }
        kept
    }

    /// A quick test whether the remaining workloads could fit: each alone, and all by their sum.
    fn may_fit(&mut self, from: usize) -> bool {
        let items = &self.items[from..];
        let looks = self.free.len() as u64 * (items.len() as u64 + 1);
        self.left = self.left.saturating_sub(looks);
        let least = |at: usize| items.iter().map(|item| item.pod[at]).min().unwrap_or(0);
        let least: Amounts = std::array::from_fn(least);
        let usable = self.free.iter().filter(|free| fits(**free, least));
        let usable = sum(usable.map(|free| (*free, 1)));
        let asked = sum(items.iter().map(|item| (item.pod, item.replicas)));
        let together = asked.iter().zip(usable).all(|(asked, all)| *asked <= all);
        together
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
        let each = nodes.map(|(node, free)| (node, pods_per_node(*free, item.pod)));
        let Some(strict) = &item.strict else {
            return each.map(|it| it.1).fold(0, u64::saturating_add);
        };
        let mut places = vec![0u64; strict.places];
        for (node, holds) in each {
            let place = &mut places[strict.place[&node]];
            *place = place.saturating_add(holds);
        }
        let least = places.iter().copied().min().unwrap_or(0);
        let most = least.saturating_add(strict.max_skew.into());
        let held = places.into_iter().map(|holds| holds.min(most));
        held.fold(0, u64::saturating_add)
    }
}

/// How many such pods fit into the free room.
fn pods_per_node(free: Amounts, pod: Amounts) -> u64 {
    let each = free.iter().zip(pod);
    let each = each.filter_map(|(free, pod)| free.checked_div(pod));
    each.min().unwrap_or(u64::MAX)
}

fn fits(free: Amounts, pod: Amounts) -> bool {
    free.iter().zip(pod).all(|(free, pod)| *free >= pod)
}

/// The sum of amounts, each so many times.
fn sum(parts: impl Iterator<Item = (Amounts, usize)>) -> [u128; RESOURCES] {
    parts.fold([0; RESOURCES], |sum, (part, times)| {
        std::array::from_fn(|at| sum[at] + u128::from(part[at]) * times as u128)
    })
}

/// `nodes`: each with its number in the search and in the design.
fn strict_spread(
    site: &SchedulerInput,
    nodes: impl Iterator<Item = (usize, usize)>,
    spread: Spread,
) -> StrictSpread {
    let mut numbers = BTreeMap::new();
    let place = nodes.map(|(node, at)| {
        let label = site.nodes[at].labels[spread.across as usize];
        let next = numbers.len();
        (node, *numbers.entry(label).or_insert(next))
    });
    let place = place.collect();
    StrictSpread {
        max_skew: spread.max_skew,
        place,
        places: numbers.len(),
    }
}
