//! Scale-up: decides which machines the pending pods need. Each pod goes to an existing or expected node, or else to a
//! new node in the first pool where it fits.

use super::forecast::{Forecast, SEED};
use super::{Scaling, is_provider_down, scaled_pools};
use quorate_manifest::manifest::NodePool;
use quorate_manifest::text::count_text;
use quorate_manifest::time::Time;
use quorate_model::call::PodGroup;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{LOWEST_PRIORITY_TO_GROW, NodeSite};
use quorate_model::topology::{FreeSite, Topology, free_sites};
use quorate_placement::{NodeId, NodeState, Pod, Reason, ResourceList, TaintEffect};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Pending pods for which no pool grows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WaitingPods {
    /// Their workload, such as `shop/web`.
    pub workload: String,
    /// The number of pods.
    pub pods: u32,
    /// Why no pool grows.
    pub why: String,
}

impl fmt::Display for WaitingPods {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (pods, workload) = (count_text(self.pods as usize, "pod"), &self.workload);
        write!(
            f,
            "no node pool can scale up for {pods} of {workload}: {}",
            self.why
        )
    }
}

/// The result of one scale-up decision.
#[derive(Default)]
pub(super) struct ScaleUp {
    /// The new machines, by pool index.
    pub(super) pool_growths: BTreeMap<usize, PoolGrowth>,
    pub(super) waiting: Vec<WaitingPods>,
}

/// The new machines of one pool.
#[derive(Default)]
pub(super) struct PoolGrowth {
    /// The ID and location of each new machine.
    pub(super) sites: Vec<FreeSite>,
    /// The number of pods that need these machines, by workload.
    pods: BTreeMap<String, u32>,
}

impl PoolGrowth {
    pub(super) fn reason(&self) -> String {
        let count = self.pods.values().sum::<u32>() as usize;
        let owner = match Vec::from_iter(self.pods.keys()).as_slice() {
            [workload] => String::clone(workload),
            several => format!("{} workloads", several.len()),
        };
        format!(
            "{} of {owner} cannot be scheduled",
            count_text(count, "pod")
        )
    }
}

/// A machine that a pool could add. Its node counts as deleted in the forecast until the candidate is chosen.
struct NodeCandidate {
    pool: usize,
    site: FreeSite,
    node: NodeId,
}

/// The state of one scale-up decision, which chooses among the node candidates of all pools.
struct ScaleUpPlanner<'a, 'view> {
    forecast: &'a mut Forecast<'view>,
    scaling: &'a Scaling,
    topology: &'a Topology,
    observed: &'a Observation,
    now: Time,
    candidates: Vec<NodeCandidate>,
    /// The pool index of each candidate that was chosen.
    new_nodes: BTreeMap<NodeId, usize>,
    growth: ScaleUp,
}

/// Binds the pending pods in the forecast, adding new nodes where necessary.
pub(super) fn grow(
    forecast: &mut Forecast<'_>,
    scaling: &Scaling,
    topology: &Topology,
    observed: &Observation,
    now: Time,
) -> ScaleUp {
    let displaced = std::mem::take(&mut forecast.displaced);
    let groups = forecast.view.pending.iter().chain(displaced);
    let mut waiting: Vec<_> = groups.map(|it| (it, forecast.pods_of(it))).collect();
    waiting.retain(|(_, pods)| !pods.is_empty());
    if waiting.is_empty() {
        return ScaleUp::default();
    }
    // Place the largest pods first, so that small ones fill the gaps.
    waiting.sort_by_key(|(_, pods)| {
        let template = forecast.cluster.template(pods[0].template);
        let size = [ResourceList::CPU, ResourceList::MEMORY].map(|it| template.requests.get(it));
        Reverse((template.priority, size))
    });
    let mut planner = ScaleUpPlanner {
        forecast,
        scaling,
        topology,
        observed,
        now,
        candidates: Vec::new(),
        new_nodes: BTreeMap::new(),
        growth: ScaleUp::default(),
    };
    for (pool, _) in scaled_pools(&topology.manifest) {
        planner.add_candidates(pool);
    }
    // Repeat while pods get placed: a pod may need another pod near it, or in another zone.
    while waiting
        .iter_mut()
        .fold(false, |any, (group, pods)| planner.place(group, pods) | any)
    {}
    for (group, pods) in waiting {
        if let Some(pod) = pods.first() {
            let why = planner.why_pending(group, *pod);
            planner.note_waiting(group, pods.len() as u32, why);
        }
    }
    planner.growth
}

impl ScaleUpPlanner<'_, '_> {
    fn pool(&self, index: usize) -> &NodePool {
        &self.topology.manifest.spec.node_pools[index]
    }

    fn new_sites(&self, pool: usize) -> &[FreeSite] {
        let pool_growth = self.growth.pool_growths.get(&pool);
        pool_growth.map_or(&[], |pool_growth| &pool_growth.sites)
    }

    /// Adds a node candidate for each of a pool's zones that has none.
    fn add_candidates(&mut self, index: usize) {
        let manifest = &*self.topology.manifest;
        let history = &self.observed.history;
        let is_taken = |id: &ResourceId| {
            self.topology.node(id).is_some()
                || self.new_sites(index).iter().any(|it| it.machine == *id)
                || self.scaling.retired.contains_key(id)
                || history.prepared.contains(id)
                || history.created.contains(id)
                || self.forecast.node_of(id).is_some()
                || self.observed.listed().any(|(_, listed)| listed.id == *id)
        };
        let mut sites = free_sites(manifest, index, is_taken);
        sites.retain(|site| {
            self.candidates
                .iter()
                .all(|candidate| candidate.site != *site)
        });
        for site in sites {
            let pool = &manifest.spec.node_pools[index];
            let node_site = NodeSite {
                machine: site.machine.as_str(),
                region: &site.region,
                zone: &site.zone,
                machine_type: None,
            };
            let node = self
                .forecast
                .add_new(&self.scaling.shapes, manifest, pool, &node_site);
            self.forecast.cluster.set_state(node, NodeState::Deleted);
            let pool = index;
            self.candidates.push(NodeCandidate { pool, site, node });
        }
    }

    /// Binds as many of these identical pods as possible, and removes them from `pods`. Returns whether any was bound.
    fn place(&mut self, group: &PodGroup, pods: &mut Vec<Pod>) -> bool {
        let count = pods.len();
        while let Some(pod) = pods
            .last()
            .copied()
            .filter(|_| group.unknown_rule.is_none())
        {
            let node = self.forecast.cluster.best_node(pod, SEED);
            let Some(node) = node.or_else(|| self.add_node_for(pod)) else {
                break;
            };
            self.forecast.cluster.bind(pod, node);
            if let Some(pool) = self.new_nodes.get(&node) {
                let pool_growth = self.growth.pool_growths.entry(*pool).or_default();
                *pool_growth.pods.entry(group.workload.clone()).or_default() += 1;
            }
            pods.pop();
        }
        pods.len() < count
    }

    /// Chooses the best candidate that the pod fits on, and adds its node to the forecast.
    fn add_node_for(&mut self, pod: Pod) -> Option<NodeId> {
        if self.forecast.cluster.template(pod.template).priority < LOWEST_PRIORITY_TO_GROW {
            return None;
        }
        let mut ranked: Vec<usize> = (0..self.candidates.len()).collect();
        ranked.sort_by_cached_key(|at| self.rank(&self.candidates[*at], pod));
        let at = ranked
            .into_iter()
            .find(|at| self.refusal(*at, pod).is_none())?;
        let NodeCandidate { pool, site, node } = self.candidates.remove(at);
        self.forecast.cluster.set_state(node, NodeState::Present);
        self.forecast.await_node();
        self.new_nodes.insert(node, pool);
        let pool_growth = self.growth.pool_growths.entry(pool).or_default();
        pool_growth.sites.push(site);
        self.add_candidates(pool);
        Some(node)
    }

    /// A candidate's sort key, lowest first: zones without a recent failure, then the pod's preferences, then the order
    /// of the pools in the manifest, then the zone with the fewest nodes.
    fn rank(&self, candidate: &NodeCandidate, pod: Pod) -> impl Ord + use<> {
        let cluster = &self.forecast.cluster;
        let (node, template) = (cluster.node(candidate.node), cluster.template(pod.template));
        let preferred = template.preferred_nodes.iter();
        let preferred = preferred.filter(|it| it.term.matches(&node.name, &node.labels));
        let is_avoided = node.taints.iter().any(|taint| {
            taint.effect == TaintEffect::PreferNoSchedule
                && !taint.is_tolerated(&template.tolerations)
        });
        let mut devices = self.pool(candidate.pool).extended_resources.keys();
        let wastes_devices = devices.any(|name| template.requests.get(name) == 0);
        let nodes = self.topology.nodes.iter();
        let nodes = nodes.filter(|it| it.pool == candidate.pool && it.zone == candidate.site.zone);
        let is_down = |id| self.forecast.node_of(id).is_some_and(|(_, it)| !it.ready);
        let new_nodes = self.new_sites(candidate.pool).iter();
        let new_nodes = new_nodes.filter(|it| it.zone == candidate.site.zone);
        (
            self.scaling.orders.failure(&candidate.site).is_some(),
            Reverse(preferred.map(|it| it.weight).sum::<u32>()),
            (is_avoided, wastes_devices),
            candidate.pool,
            nodes.clone().any(|node| is_down(&node.id)),
            nodes.count() + new_nodes.count(),
            candidate.site.number,
        )
    }

    /// Explains why the candidate with index `at` does not suit this pod, in a sentence that names the pool.
    fn refusal(&mut self, at: usize, pod: Pod) -> Option<String> {
        let node = self.candidates[at].node;
        let cluster = &mut self.forecast.cluster;
        cluster.set_state(node, NodeState::Present);
        let fit_error = cluster.fits(pod.template, node).err();
        cluster.set_state(node, NodeState::Deleted);
        let candidate = &self.candidates[at];
        let pool = self.pool(candidate.pool);
        let (name, manifest) = (&pool.name, &self.topology.manifest);
        let size = self.scaling.sizes.get(name).copied().unwrap_or(0) as usize;
        let size = size + self.new_sites(candidate.pool).len();
        let requests = &self.forecast.cluster.template(pod.template).requests;
        let unknown = self
            .scaling
            .shapes
            .unknown_amounts(manifest, pool, requests);
        // Only the pool's first machine can show how much of the `unknown` resources a node has.
        let may_be_larger = |reason: &Reason| matches!(reason, Reason::Insufficient(it) if unknown.contains(&it.as_str()));
        if let Some(why) = fit_error.filter(|it| !it.reasons.iter().all(|it| may_be_larger(&it.0)))
        {
            return Some(format!("a new node of {name} {}", why.describe_one_node()));
        }
        if !unknown.is_empty() && size > 0 {
            return Some(format!(
                "{name} waits for its first node, whose size is not known"
            ));
        }
        if let Some(bounds) = pool.autoscale.filter(|it| size >= it.max as usize) {
            return Some(format!("{name} is at its maximum of {}", bounds.max));
        }
        if is_provider_down(self.observed, &pool.provider) {
            return Some(format!("the provider of {name} is unreachable"));
        }
        let failure = self.scaling.orders.failure(&candidate.site);
        let failure = failure.filter(|it| it.is_backing_off(self.now));
        failure.map(|it| format!("{name} will be retried later ({})", it.why))
    }

    fn why_pending(&mut self, group: &PodGroup, pod: Pod) -> String {
        if let Some(rule) = &group.unknown_rule {
            return format!("it is unknown where the pod fits, because {rule}");
        }
        if self.forecast.cluster.template(pod.template).priority < LOWEST_PRIORITY_TO_GROW {
            return format!("the pod's priority is below {LOWEST_PRIORITY_TO_GROW}");
        }
        let mut reasons = BTreeSet::new();
        for at in 0..self.candidates.len() {
            reasons.extend(
                self.refusal(at, pod)
                    .map(|why| (self.candidates[at].pool, why)),
            );
        }
        let reasons: Vec<_> = reasons.into_iter().map(|(_, why)| why).collect();
        reasons.join("; ")
    }

    /// Merges entries with the same workload and reason, such as the pods of a StatefulSet, whose labels differ.
    fn note_waiting(&mut self, group: &PodGroup, pods: u32, why: String) {
        let mut entry = self.growth.waiting.iter_mut();
        match entry.find(|it| it.workload == group.workload && it.why == why) {
            Some(entry) => entry.pods += pods,
            None => self.growth.waiting.push(WaitingPods {
                workload: group.workload.clone(),
                pods,
                why,
            }),
        }
    }
}
