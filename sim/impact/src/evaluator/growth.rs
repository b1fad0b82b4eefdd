//! Adds nodes for pending pods, within the limits of each pool.

use super::input::{Evaluator, GrowingPool, Loss, NodeShape};
use super::outcome::LossOutcome;
use super::pod_outcome::PodOutcome;
use quorate_manifest::time::Span;
use quorate_placement::{
    Cluster, NodeId, NodeState, Pod, ResourceList, TemplateId, WhenUnsatisfiable, label,
};
use std::collections::{BTreeMap, BTreeSet};

/// The Cluster Autoscaler stops if more nodes than this are NotReady (`--ok-total-unready-count`)...
const TOLERATED_UNREADY: usize = 3;
/// ...and if they also exceed this percentage (`--max-total-unready-percentage`).
const TOLERATED_UNREADY_PERCENT: usize = 45;

/// The nodes and resources that a pool may still add.
struct Headroom {
    nodes: usize,
    resources: ResourceList,
}

/// The index of a pool, and a node shape that the pool can add.
type Offer<'a> = (usize, &'a NodeShape);

impl Headroom {
    fn of(pool: &GrowingPool, cluster: &Cluster) -> Self {
        let mut headroom = Self {
            nodes: pool.max_nodes.unwrap_or(usize::MAX),
            resources: pool.limits.clone(),
        };
        for (node, capacity) in &pool.nodes {
            if cluster.state(NodeId(*node)) != NodeState::Deleted {
                headroom.take(capacity);
            }
        }
        headroom
    }

    fn allows(&self, capacity: &ResourceList) -> bool {
        let mut limits = self.resources.0.iter();
        self.nodes > 0 && limits.all(|(name, left)| capacity.get(name) <= *left)
    }

    fn take(&mut self, capacity: &ResourceList) {
        self.nodes = self.nodes.saturating_sub(1);
        for (name, left) in &mut self.resources.0 {
            *left = left.saturating_sub(capacity.get(name));
        }
    }
}

impl NodeShape {
    /// Adds a node of this shape with its DaemonSet pods. `serial` makes its name unique.
    pub fn add_to(&self, cluster: &mut Cluster, serial: usize) -> NodeId {
        let mut node = self.node.clone();
        node.name = format!("new node {serial}");
        node.labels
            .insert(label::HOSTNAME.to_owned(), node.name.clone());
        let id = cluster.add_node(node);
        for daemon in &self.daemons {
            cluster.bind(*daemon, id);
        }
        id
    }

    fn would_fit(&self, cluster: &mut Cluster, template: TemplateId) -> bool {
        let (pod, node) = (cluster.template(template), &self.node);
        // Most pods that stay pending have a volume in the lost zone, which this check detects without a trial.
        let mut volumes = pod.volume_affinity.iter();
        volumes.all(|it| it.matches(&node.name, &node.labels))
            && cluster.trial_with_new_nodes(|cluster| {
                let node = self.add_to(cluster, usize::MAX);
                cluster.fits(template, node).is_ok()
            })
    }
}

impl Evaluator {
    /// Adds nodes for the pending pods, and binds the pods that then fit.
    pub(super) fn grow(&self, cluster: &mut Cluster, loss: &Loss<'_>, outcome: &mut LossOutcome) {
        if outcome.scheduled.pending.is_empty() || self.pools.is_empty() {
            return;
        }
        let offers = self.offers(loss, outcome);
        let mut headrooms: Vec<_> = self
            .pools
            .iter()
            .map(|it| Headroom::of(it, cluster))
            .collect();
        let (mut added_nodes, mut unschedulable_templates) = (BTreeMap::new(), BTreeSet::new());
        for pod in std::mem::take(&mut outcome.scheduled.pending) {
            let mut find_node = || {
                // The newest node usually has free capacity, which saves a search through all the full nodes.
                let newest = added_nodes.keys().next_back().copied();
                let newest = newest.filter(|it| cluster.fits(pod.template, *it).is_ok());
                let existing = newest.or_else(|| cluster.best_node(pod, loss.seed));
                existing
                    .filter(|it| cluster.state(*it) == NodeState::Present)
                    .or_else(|| {
                        let (pool, shape) = *offers.iter().find(|(pool, shape)| {
                            headrooms[*pool].allows(&shape.capacity)
                                && shape.would_fit(cluster, pod.template)
                        })?;
                        headrooms[pool].take(&shape.capacity);
                        let node = shape.add_to(cluster, added_nodes.len() + 1);
                        added_nodes.insert(node, (pool, shape));
                        Some(node)
                    })
            };
            let node = if unschedulable_templates.contains(&pod.template) {
                None
            } else {
                find_node()
            };
            // An existing node can accept the pod once another pod on a new node has evened out a topology spread.
            let offer =
                node.and_then(|it| added_nodes.get(&it).or(added_nodes.values().next_back()));
            let (Some(node), Some(offer)) = (node, offer) else {
                unschedulable_templates.insert(pod.template);
                outcome.scheduled.pending.push(pod);
                continue;
            };
            cluster.bind(pod, node);
            outcome.scheduled.bound.push((pod, node));
            if let Some(new) = outcome.new_pods.get_mut(&pod) {
                new.pool = Some(offer.0);
                outcome.start(
                    pod,
                    &self.behaviors[pod.template.0],
                    self.pools[offer.0].provisioning,
                );
                if let Some(uncertainty) = self.uncertainty(cluster, loss, pod, *offer) {
                    outcome.worsen(pod, PodOutcome::Likely(Span::ZERO, uncertainty.to_owned()));
                }
            }
        }
        outcome.added_nodes += added_nodes.len();
    }

    /// Returns the nodes that can be created during this loss: first those without uncertainty, then the fastest.
    fn offers(&self, loss: &Loss<'_>, outcome: &LossOutcome) -> Vec<Offer<'_>> {
        let nodes = self.zones.iter().map(|it| it.nodes).sum::<usize>() - loss.deleted.len();
        let unready = self.zones.iter().map(|it| it.not_ready).sum::<usize>();
        let unready = unready + loss.nodes.len() - loss.deleted.len();
        let is_healthy =
            unready <= TOLERATED_UNREADY || unready * 100 <= nodes * TOLERATED_UNREADY_PERCENT;
        let is_running = |pod: &Pod| {
            !matches!(outcome.pod_outcomes.get(pod), Some(PodOutcome::Never(..)))
                && !outcome.scheduled.pending.contains(pod)
        };
        let pools = self.pools.iter().enumerate().filter(|(_, pool)| {
            (is_healthy || !pool.needs_healthy_cluster)
                && pool
                    .autoscaler
                    .as_ref()
                    .is_none_or(|it| it.iter().any(is_running))
        });
        let all = pools.flat_map(|(at, pool)| pool.shapes.iter().map(move |shape| (at, shape)));
        let mut offers: Vec<_> = all
            .filter(|it| !it.1.domains.contains(loss.domain))
            .collect();
        offers.sort_by_key(|(pool, shape)| {
            (shape.uncertainty.is_some(), self.pools[*pool].provisioning)
        });
        offers
    }

    /// Returns the reason why a pod may not get the new node.
    fn uncertainty<'a>(
        &self,
        cluster: &Cluster,
        loss: &Loss<'_>,
        pod: Pod,
        offer: Offer<'a>,
    ) -> Option<&'a str> {
        let pool = &self.pools[offer.0];
        let mut spread = cluster.template(pod.template).spread.iter();
        let is_strict = spread.any(|it| {
            it.topology_key == label::ZONE
                && it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
        });
        let zones = |with_lost: bool| {
            let shapes = pool
                .shapes
                .iter()
                .filter(|it| with_lost || !it.domains.contains(loss.domain));
            shapes
                .map(|it| it.node.labels.get(label::ZONE))
                .collect::<BTreeSet<_>>()
        };
        if is_strict && pool.spreads_over_lost_zones && zones(true) != zones(false) {
            return Some("its topology spread can make Karpenter wait for a node in the lost zone");
        }
        offer.1.uncertainty.as_deref()
    }
}
