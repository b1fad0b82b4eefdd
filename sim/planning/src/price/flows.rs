//! Outgoing traffic of each machine over some hours, in GB: answers, calls, copies of data, and etcd.
//!
//! Incoming traffic costs nothing at any provider in the tables. Traffic between kubelets and API
//! servers is small and left out. An answer goes from the pod's node through the mesh to the entry
//! point, and from there to the client. Knows no prices.

use super::traffic::{TrafficPurpose, TrafficVolumes};
use super::zone::ProviderZone;
use crate::data::PlanningData;
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use quorate_manifest::manifest::{Role, Workload};
use quorate_manifest::units::{Bytes, Rate};
use quorate_model::timing::EtcdTiming;
use quorate_model::topology::{Node, Topology};

/// A machine with pods of a workload: its id, its zone, and its share of these pods.
pub(super) type PodMachine<'a> = (&'a str, ProviderZone, f64);

/// A design without its lost parts, for some hours.
pub(super) struct TrafficModel<'a> {
    pub(super) design: &'a Design,
    pub(super) data: &'a PlanningData,
    pub(super) lost: &'a LostParts,
    hours: f64,
    /// The pods in that time.
    placement: PodPlacement,
}

impl<'a> TrafficModel<'a> {
    /// A design, without what is lost, for so many hours. `before` is its placement with all nodes.
    pub(super) fn of(
        design: &'a Design,
        before: &PodPlacement,
        data: &'a PlanningData,
        lost: &'a LostParts,
        hours: f64,
    ) -> Self {
        let placement = match lost.nodes.is_empty() {
            true => before.clone(),
            false => before.after_loss(lost),
        };
        Self {
            design,
            data,
            lost,
            hours,
            placement,
        }
    }

    pub(super) fn topology(&self) -> &Topology {
        &self.design.topology
    }

    pub(super) fn seconds(&self) -> f64 {
        self.hours * 3_600.0
    }

    /// The GB that messages of this rate and size take in the mesh, including its overhead.
    pub(super) fn mesh_gb(&self, rate: Rate, size: Bytes) -> f64 {
        let overhead = self.data.assumption("mesh.overhead").value;
        rate.0 as f64 / 1_000.0 * size.0 as f64 * self.seconds() * overhead / 1e9
    }

    /// Remaining machines with this role.
    pub(super) fn alive(&self, role: Role) -> Vec<(&str, ProviderZone)> {
        let nodes = self
            .design
            .nodes_with_role(role)
            .filter(|at| self.lost.leaves(*at));
        let nodes = nodes.map(|at| &self.design.nodes()[at]);
        nodes
            .map(|node| (node.id.as_str(), ProviderZone::of(node)))
            .collect()
    }

    /// All traffic in these hours.
    pub(super) fn flows(&self) -> TrafficVolumes {
        let mut flows = TrafficVolumes::default();
        for (at, workload) in self.topology().manifest.spec.workloads.iter().enumerate() {
            let homes = self.pod_machines(at);
            self.answers(workload, &homes, &mut flows);
            let pods: u32 = self.placement.nodes_of(at).values().sum();
            self.replication(workload, &homes, pods, &mut flows);
            self.database_replication(workload, &homes, pods, &mut flows);
        }
        self.calls(&mut flows);
        self.etcd(&mut flows);
        flows
    }

    /// The machines with pods of a workload, with their shares.
    pub(super) fn pod_machines(&self, workload: usize) -> Vec<PodMachine<'_>> {
        let nodes = self.placement.nodes_of(workload);
        let all: u32 = nodes.values().sum();
        let home = |(at, pods): (usize, u32)| {
            let node = &self.design.nodes()[at];
            (
                node.id.as_str(),
                ProviderZone::of(node),
                f64::from(pods) / f64::from(all),
            )
        };
        nodes.into_iter().map(home).collect()
    }

    fn answers(&self, workload: &Workload, homes: &[PodMachine<'_>], flows: &mut TrafficVolumes) {
        let Some(traffic) = &workload.traffic else {
            return;
        };
        let Some(response) = traffic.response else {
            flows.unknown(
                format!("traffic of `{}`: the size of its responses", workload.name),
                "`traffic.response` in the manifest",
            );
            return;
        };
        let per_second = traffic.rate.0 as f64 / 1_000.0 * response.0 as f64;
        let gb = per_second * self.seconds() / 1e9;
        let name = traffic.through.split('/').next().unwrap_or_default();
        let spec = &self.topology().manifest.spec;
        let Some(balancer) = spec.load_balancers.iter().find(|one| one.name == name) else {
            return;
        };
        let known = self.design.known_load_balancers(balancer).into_iter();
        let left = known.filter(|at| self.lost.leaves(*at));
        let carriers: Vec<&Node> = left.map(|at| &self.design.nodes()[at]).collect();
        let mesh = gb * self.data.assumption("mesh.overhead").value;
        let each = 1.0 / carriers.len() as f64;
        for carrier in &carriers {
            let place = ProviderZone::of(carrier);
            flows.add(
                (carrier.id.as_str(), &place),
                None,
                TrafficPurpose::Answers,
                gb * each,
            );
            for (id, home, share) in homes {
                let gb = mesh * each * share;
                flows.add((*id, home), Some(&place), TrafficPurpose::Pods, gb);
            }
        }
    }

    /// Entries and heartbeats from the leader, and the members' answers. Every member leads equally
    /// often.
    fn etcd(&self, flows: &mut TrafficVolumes) {
        if self.topology().manifest.spec.kubernetes.is_none() {
            return;
        }
        let members = self.alive(Role::ControlPlane);
        let value = |key: &str| self.data.assumption(key).value;
        let nodes = (0..self.design.nodes().len()).filter(|at| self.lost.leaves(*at));
        let writes = value("etcd.writes.base") + value("etcd.writes.node") * nodes.count() as f64;
        let every = EtcdTiming::of(&self.topology().manifest).heartbeat;
        let beats = 1e9 / every.0.max(1) as f64;
        let beat = value("etcd.heartbeat.bytes");
        let entry = value("etcd.write.bytes");
        let there = writes * entry + beats * beat;
        let back = (writes + beats) * beat;
        let leads = 1.0 / members.len() as f64;
        for (from, (id, place)) in members.iter().enumerate() {
            for (to, (_, other)) in members.iter().enumerate() {
                if from != to {
                    let gb = (there + back) * leads * self.seconds() / 1e9;
                    flows.add((*id, place), Some(other), TrafficPurpose::Etcd, gb);
                }
            }
        }
    }
}
