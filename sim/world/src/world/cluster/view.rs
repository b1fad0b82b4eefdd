//! The state of the cluster as one control plane reports it.

use super::storage_pods::add_storage_pods;
use crate::etcd::MemberId;
use crate::ids::EndpointId;
use crate::world::view::WorldView;
use quorate_model::call::{ClusterDns, ClusterView, DataView, MemberView, NodeView, PodsView};
use quorate_model::cluster_dns::is_on_each_node;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;

impl WorldView<'_> {
    /// The cluster as the control plane node `via` reports it.
    pub(super) fn cluster_view(&self, via: EndpointId) -> ClusterView {
        let nodes = self.node_views();
        // The DaemonSet of CoreDNS puts a pod on a node as soon as it joins.
        let dns = is_on_each_node(self.manifest).then(|| {
            let ready = nodes.iter().filter(|node| node.ready);
            ClusterDns {
                machines: ready.map(|node| node.machine.clone()).collect(),
                on_each_node: true,
            }
        });
        ClusterView {
            members: self.member_views(via),
            nodes,
            pending_pods: self.pending_pods(),
            pods: None,
            storage: self.storage.pool().map(|pool| pool.fingerprint),
            addons: Box::new(self.shared.addons.clone()),
            data: Box::new(self.data_view()),
            dns,
            network: None,
            ca: None,
            next_ca: None,
            unenforced_policies: None,
            pod_risks: Box::default(),
        }
    }

    /// The nodes with their pods. A machine that was recreated has a new node.
    pub(super) fn pods_view(&self, data: &DataView) -> PodsView {
        let mut view = self.kube.pods_view(|endpoint| {
            let id = &self.shared.machine(endpoint)?.id;
            let has_node = |other| other != endpoint && self.kube.readiness(other).is_some();
            (!self.shared.find(id).is_some_and(has_node)).then(|| id.clone())
        });
        add_storage_pods(&mut view, data);
        view
    }

    pub(super) fn member_views(&self, via: EndpointId) -> Vec<MemberView> {
        let (Some(etcd), Some(observer)) =
            (self.etcd, self.shared.machine(via).and_then(|h| h.member))
        else {
            return Vec::new();
        };
        let now = self.shared.now();
        let view = etcd.view(observer, observer, now);
        let leader = etcd.status(observer).leader;
        let machines = self.machines_by_member();
        let member = |m: MemberId| {
            let learner = view.config.learners.contains(m);
            // As on real machines, a member counts as healthy if it is connected and knows the leader.
            let is_healthy = if learner {
                etcd.are_connected(observer, m, now) && etcd.status(m).healthy
            } else {
                view.connected.contains(m) && etcd.status(m).leader == leader
            };
            MemberView {
                machine: machines[m.index()].clone(),
                learner,
                started: etcd.started().contains(m),
                healthy: is_healthy,
                leader: leader == Some(m),
            }
        };
        view.config.all().map(member).collect()
    }

    fn node_views(&self) -> Vec<NodeView> {
        let mut nodes: BTreeMap<ResourceId, NodeView> = BTreeMap::new();
        for status in self.kube.node_statuses() {
            let Some(machine) = self.shared.machine(status.machine) else {
                continue;
            };
            let is_current = self.shared.find(&machine.id) == Some(status.machine);
            let node = self.nodes.get(status.machine);
            let view = NodeView {
                machine: machine.id.clone(),
                ready: status.ready,
                schedulable: status.schedulable,
                // Only drains by the orchestrator cordon a node.
                drained: !status.schedulable,
                control_plane: status.control_plane,
                version: node.map_or("", |it| it.reported_release()).to_owned(),
                pods: status.pods,
                load_permille: status.load_permille,
                budgets: self.kube.blocking_budgets(status.machine),
                missing: Default::default(),
                evicting_taints: self.kube.evicting_taints(status.machine),
            };
            if is_current || !nodes.contains_key(&machine.id) {
                nodes.insert(machine.id.clone(), view);
            }
        }
        nodes.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::fault::FaultProcess;
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::built;
    use quorate_manifest::time::Span;

    #[test]
    fn voter_is_healthy_only_while_it_knows_the_leader() {
        let mut world = built();
        world.run(world.now() + Span::from_secs(20));
        let leader = |world: &SimWorld| world.etcd.as_ref().and_then(|etcd| etcd.leader());
        let old = leader(&world).expect("all run");
        assert!(world.kill_process(world.shared.machine_of(old), FaultProcess::Etcd));
        let until = world.now() + Span::from_secs(10);
        world.run_until(until, |world| leader(world).is_some_and(|new| new != old));
        let via = world
            .shared
            .machine_of(leader(&world).expect("another one leads"));
        let healthy = |world: &SimWorld| {
            world
                .view()
                .member_views(via)
                .iter()
                .filter(|it| it.healthy)
                .count()
        };
        assert_eq!(healthy(&world), 1, "the other one has only voted");
        world.run(world.now() + Span::from_ms(200));
        assert_eq!(healthy(&world), 2);
    }
}
