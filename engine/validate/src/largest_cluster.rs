//! The cluster with every pool at its largest size, for questions to the scheduler. Reports nothing.

use super::view::ManifestView;
use quorate_manifest::manifest::{NodePool, Role, Workload};
use quorate_model::scheduling::{NodeSite, pod_template, pool_node};
use quorate_placement::{Cluster, NodeId, NodeState, Pod, PodTemplate, TemplateId};
use std::num::NonZeroUsize;

/// Kubernetes supports so many nodes and pods (kubernetes.io, "Considerations for large clusters").
const MOST_NODES: u64 = 5_000;
const MOST_PODS: usize = 150_000;
/// So many nodes of a pool reach all its zones.
const MOST_ZONES: u64 = 6;
/// The question is whether pods fit, and not where they fit best.
const SCORED: NonZeroUsize = NonZeroUsize::new(16).unwrap();

/// Empty nodes.
#[derive(Clone)]
pub(super) struct LargestCluster<'a> {
    view: ManifestView<'a>,
    pub(super) cluster: Cluster,
    /// The pool of each node.
    pools: Vec<&'a NodePool>,
}

impl<'a> LargestCluster<'a> {
    /// None if there is no workload, no worker, a worker of unknown size, or more nodes than Kubernetes
    /// supports. A pool gets no more nodes than there are pods.
    pub(super) fn of(view: ManifestView<'a>) -> Option<Self> {
        let workers = || view.pools_with_role(Role::Worker);
        let is_known = workers().all(|pool| view.node_capacity(pool).is_some());
        let workloads = view.spec.workloads.iter();
        let pods = workloads
            .map(|it| u64::from(it.replicas))
            .reduce(|a, b| a + b)?;
        let size = |pool: &NodePool| pool.node_range().1.min(pods.max(MOST_ZONES));
        let is_node = |role: &Role| *role != Role::LoadBalancer;
        let all = view.spec.node_pools.iter();
        let all = all.filter(|pool| pool.roles.iter().any(is_node));
        if !is_known
            || workers().next().is_none()
            || all.clone().map(size).sum::<u64>() > MOST_NODES
        {
            return None;
        }
        let (mut cluster, mut pools) = (Cluster::default(), Vec::new());
        cluster.score_at_most(SCORED);
        for pool in all {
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

    /// Adds the template of a workload, with only so many of its spread constraints.
    pub(super) fn add(&mut self, workload: &Workload, constraints: usize) -> TemplateId {
        let mut template = PodTemplate {
            owner_selector: None,
            ..pod_template(self.view.manifest, workload)
        };
        template.spread.truncate(constraints);
        self.cluster.add_template(template)
    }

    /// All nodes with their pools.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (NodeId, &'a NodePool)> {
        self.cluster.nodes().map(|node| (node, self.pools[node.0]))
    }

    /// The nodes on which labels and taints let a pod.
    pub(super) fn eligible(&self, pod: TemplateId) -> impl Iterator<Item = (NodeId, &'a NodePool)> {
        let nodes = self.nodes();
        nodes.filter(move |(node, _)| self.cluster.is_eligible(pod, *node))
    }

    /// A pool that may be empty does not grow for pods that it cannot run.
    pub(super) fn delete_unused_nodes(&mut self, pod: TemplateId) {
        for (node, pool) in self.nodes().collect::<Vec<_>>() {
            let is_usable =
                self.cluster.is_eligible(pod, node) && self.cluster.room_for(pod, node) > 0;
            if pool.node_range().0 == 0 && !is_usable {
                self.cluster.set_state(node, NodeState::Deleted);
            }
        }
    }

    /// If not all of these pods get a node in the empty cluster: how many do, and why the next one does not.
    pub(super) fn shortfall_alone(
        &self,
        pod: PodTemplate,
        replicas: u32,
    ) -> Option<(usize, String)> {
        let mut alone = self.clone();
        let template = alone.cluster.add_template(pod);
        alone.delete_unused_nodes(template);
        let bound = alone.bind(template, replicas).err()?;
        Some((bound, alone.cluster.explain(template).to_string()))
    }

    /// Binds pods of a template.
    ///
    /// # Errors
    /// How many of them got a node, if not all did.
    pub(super) fn bind(&mut self, template: TemplateId, replicas: u32) -> Result<(), usize> {
        for id in 0..MOST_PODS.min(replicas as usize) {
            let pod = Pod { template, id };
            let node = self.cluster.best_node(pod, 1).ok_or(id)?;
            self.cluster.bind(pod, node);
        }
        Ok(())
    }
}
