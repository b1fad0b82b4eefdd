//! The machines that a cluster has once the autoscaler has added capacity for the manifest's workloads.

use super::forecast::{Forecast, SEED};
use super::grow::{ScaleUp, grow};
use super::{Scaling, scaled_pools};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::time::Time;
use quorate_model::call::{NodePods, PodGroup, PodsView};
use quorate_model::observation::{NewTaints, Observation};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::{pod_template, topology_node};
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_placement::{Cluster, NodeId, Pod};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the sizes and machines of the pools that grow to fit the workloads of a valid manifest. If no pool grows,
/// these are the default inputs.
#[must_use]
pub fn settled_inputs(manifest: &Arc<Manifest>) -> TopologyInputs {
    let mut settled = TopologyInputs::default();
    if scaled_pools(manifest).next().is_none() {
        return settled;
    }
    let mut cluster = GrowingCluster::of(manifest);
    let mut next = settled.clone();
    // Growth stops when the mesh runs out of addresses.
    while let Ok(topology) = Topology::resolve(manifest, &next) {
        settled.clone_from(&next);
        cluster.schedule_on(&topology);
        let pool_growths = cluster.growth(&topology, &settled).pool_growths;
        if pool_growths.is_empty() {
            break;
        }
        next.existing = topology.nodes.into_iter().map(|node| node.id).collect();
        for (pool, pool_growth) in pool_growths {
            let pool = &manifest.spec.node_pools[pool];
            let size = settled.size_of(pool) + pool_growth.sites.len() as u32;
            next.sizes.insert(pool.name.clone(), size);
            let machines = pool_growth.sites.into_iter().map(|site| site.machine);
            next.existing.extend(machines);
        }
    }
    settled
}

#[derive(Default)]
struct GrowingCluster {
    scheduler: Cluster,
    nodes: BTreeMap<ResourceId, NodeId>,
    pending: Vec<Pod>,
}

impl GrowingCluster {
    fn of(manifest: &Manifest) -> Self {
        let mut cluster = Self::default();
        for workload in &manifest.spec.workloads {
            let template = cluster
                .scheduler
                .add_template(pod_template(manifest, workload));
            let pods = (0..workload.replicas as usize).map(|id| Pod { template, id });
            cluster.pending.extend(pods);
        }
        cluster
    }

    /// Adds the new nodes of the topology, and binds the pending pods that fit.
    fn schedule_on(&mut self, topology: &Topology) {
        for node in &topology.nodes {
            if node.has_role(Role::Worker) || node.has_role(Role::ControlPlane) {
                let add = || {
                    self.scheduler
                        .add_node(topology_node(&topology.manifest, node))
                };
                self.nodes.entry(node.id.clone()).or_insert_with(add);
            }
        }
        let pending = std::mem::take(&mut self.pending);
        self.pending = self.scheduler.schedule(pending, SEED).pending;
    }

    /// The machines that the autoscaler orders for the pending pods.
    fn growth(&self, topology: &Topology, inputs: &TopologyInputs) -> ScaleUp {
        if self.pending.is_empty() {
            return ScaleUp::default();
        }
        let pools = scaled_pools(&topology.manifest);
        let sizes = pools.map(|(_, pool)| (pool.name.clone(), inputs.size_of(pool)));
        let mut scaling = Scaling {
            sizes: sizes.collect(),
            ..Scaling::default()
        };
        let (view, observed) = (self.view(), Observation::default());
        scaling.shapes.learn(Time::ZERO, topology, &view);
        let taints = NewTaints::default();
        let mut forecast = Forecast::of(&view, topology, &observed, &scaling.shapes, &taints);
        grow(&mut forecast, &scaling, topology, &observed, Time::ZERO)
    }

    fn view(&self) -> PodsView {
        let nodes = self.nodes.iter().map(|(machine, id)| NodePods {
            machine: Some(machine.clone()),
            node: Arc::clone(self.scheduler.node(*id)),
            ready: true,
            stays: false,
            pods: groups(self.scheduler.pods_on(*id).iter().map(|bound| bound.pod)),
        });
        PodsView {
            templates: self.scheduler.templates().cloned().collect(),
            nodes: nodes.collect(),
            pending: groups(self.pending.iter().copied()),
            // The requests of DaemonSets are already subtracted from each node.
            daemons: Vec::new(),
        }
    }
}

fn groups(pods: impl Iterator<Item = Pod>) -> Vec<PodGroup> {
    let mut counts = BTreeMap::new();
    for pod in pods {
        *counts.entry(pod.template.0).or_default() += 1;
    }
    let groups = counts.into_iter().map(|(template, count)| PodGroup {
        template,
        count,
        ..PodGroup::default()
    });
    groups.collect()
}
