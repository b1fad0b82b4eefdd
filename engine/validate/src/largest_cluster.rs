//! A model of the cluster with every pool at its maximum size, in which rules can run the scheduler. This module
//! reports no findings itself.

use super::view::ManifestView;
use quorate_manifest::manifest::{NodePool, Role, Workload};
use quorate_model::scheduling::{NodeSite, pod_template, pool_node};
use quorate_placement::{Cluster, NodeId, NodeState, Pod, PodTemplate, TemplateId};
use std::num::NonZeroUsize;

/// The numbers of nodes and pods that Kubernetes supports (kubernetes.io, "Considerations for large clusters").
const MAX_NODES: u64 = 5_000;
const MAX_PODS: usize = 150_000;
/// This many nodes of a pool are enough to cover all its zones.
const MAX_ZONES: u64 = 6;
/// Scoring a few nodes is enough: it matters only whether pods fit, not where they fit best.
const SCORED_NODES: NonZeroUsize = NonZeroUsize::new(16).unwrap();

/// The nodes of all pools at their maximum size, initially without pods.
#[derive(Clone)]
pub(super) struct LargestCluster<'a> {
    view: ManifestView<'a>,
    pub(super) cluster: Cluster,
    /// The pool of each node.
    pools: Vec<&'a NodePool>,
}

impl<'a> LargestCluster<'a> {
    /// Returns `None` if there is no workload, no worker, a worker of unknown size, or more nodes than Kubernetes
    /// supports. Each pool is capped at the total number of pods or at `MAX_ZONES` nodes, whichever is larger.
    pub(super) fn of(view: ManifestView<'a>) -> Option<Self> {
        let workers = || view.pools_with_role(Role::Worker);
        let are_sizes_known = workers().all(|pool| view.node_capacity(pool).is_some());
        let workloads = view.spec.workloads.iter();
        let pods = workloads
            .map(|it| u64::from(it.replicas))
            .reduce(|a, b| a + b)?;
        let size = |pool: &NodePool| pool.node_range().1.min(pods.max(MAX_ZONES));
        let is_node = |role: &Role| *role != Role::LoadBalancer;
        let node_pools = view.spec.node_pools.iter();
        let node_pools = node_pools.filter(|pool| pool.roles.iter().any(is_node));
        if !are_sizes_known
            || workers().next().is_none()
            || node_pools.clone().map(size).sum::<u64>() > MAX_NODES
        {
            return None;
        }
        let (mut cluster, mut pools) = (Cluster::default(), Vec::new());
        cluster.score_at_most(SCORED_NODES);
        for pool in node_pools {
            let region = pool.region.as_ref().unwrap_or(&pool.provider);
            let zones = view.nodes_by_zone(pool, size(pool)).into_iter();
            let zones = zones.flat_map(|(zone, nodes)| (0..nodes).map(move |_| zone));
            for (number, zone) in (1..).zip(zones) {
                let site = NodeSite {
                    machine: &format!("{}/{}/{number}", view.manifest.metadata.name, pool.name),
                    region,
                    zone: if zone.is_empty() { region } else { zone },
                    machine_type: None,
                };
                cluster.add_node(pool_node(view.manifest, pool, &site));
                pools.push(pool);
            }
        }
        Some(Self {
            view,
            cluster,
            pools,
        })
    }

    /// Adds the pod template of a workload, keeping only its first `max_spreads` topology spread constraints.
    pub(super) fn add_workload(&mut self, workload: &Workload, max_spreads: usize) -> TemplateId {
        let mut template = PodTemplate {
            owner_selector: None,
            ..pod_template(self.view.manifest, workload)
        };
        template.spread.truncate(max_spreads);
        self.cluster.add_template(template)
    }

    /// All nodes with their pools.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (NodeId, &'a NodePool)> {
        self.cluster.nodes().map(|node| (node, self.pools[node.0]))
    }

    /// The nodes whose labels and taints allow the pod.
    pub(super) fn eligible(&self, pod: TemplateId) -> impl Iterator<Item = (NodeId, &'a NodePool)> {
        let nodes = self.nodes();
        nodes.filter(move |(node, _)| self.cluster.is_eligible(pod, *node))
    }

    /// Deletes each node that cannot run the pod and whose pool has a minimum size of 0. The autoscaler would not
    /// create such a node for the pod.
    pub(super) fn delete_unused_nodes(&mut self, pod: TemplateId) {
        for (node, pool) in self.nodes().collect::<Vec<_>>() {
            let is_usable =
                self.cluster.is_eligible(pod, node) && self.cluster.capacity_for(pod, node) > 0;
            if pool.node_range().0 == 0 && !is_usable {
                self.cluster.set_state(node, NodeState::Deleted);
            }
        }
    }

    /// If `replicas` such pods do not fit in the empty cluster, returns how many do and why the next one does not.
    pub(super) fn shortfall_alone(
        &self,
        pod: PodTemplate,
        replicas: u32,
    ) -> Option<(usize, String)> {
        let mut empty_cluster = self.clone();
        let template = empty_cluster.cluster.add_template(pod);
        empty_cluster.delete_unused_nodes(template);
        let bound_pods = empty_cluster.bind(template, replicas).err()?;
        Some((
            bound_pods,
            empty_cluster.cluster.explain(template).to_string(),
        ))
    }

    /// Binds `replicas` pods of a template to nodes.
    ///
    /// # Errors
    /// The number of pods that were bound, if not all were.
    pub(super) fn bind(&mut self, template: TemplateId, replicas: u32) -> Result<(), usize> {
        for id in 0..MAX_PODS.min(replicas as usize) {
            let pod = Pod { template, id };
            let node = self.cluster.best_node(pod, 1).ok_or(id)?;
            self.cluster.bind(pod, node);
        }
        Ok(())
    }
}
