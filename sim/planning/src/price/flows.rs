//! Outgoing traffic of each machine over some hours, in GB: responses, calls, replication, etcd and agents.
//!
//! Incoming traffic is free at every provider in the tables. Traffic between kubelets and API servers is small and
//! omitted. This module knows no prices.

use super::traffic::{TrafficPurpose, TrafficVolumes};
use super::zone::ProviderZone;
use crate::data::PlanningData;
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use crate::routing::{NodeRates, RequestHop};
use quorate_manifest::manifest::Role;
use quorate_manifest::units::{Bytes, Rate};
use quorate_model::timing::EtcdTiming;
use quorate_model::topology::Topology;
use std::collections::BTreeMap;

/// A machine with pods of a workload: its id, its zone, and its share of these pods.
pub(super) type PodMachine<'a> = (&'a str, ProviderZone, f64);

/// The traffic of a design over a number of hours, during which the `lost` parts are down.
pub(super) struct TrafficModel<'a> {
    pub(super) design: &'a Design,
    pub(super) data: &'a PlanningData,
    pub(super) lost: &'a LostParts,
    hours: f64,
    /// The placement of pods during these hours.
    pub(super) placement: PodPlacement,
}

impl<'a> TrafficModel<'a> {
    /// Creates the model for `hours` hours without the `lost` parts. `before` is the placement before the loss.
    pub(super) fn new(
        design: &'a Design,
        before: &PodPlacement,
        data: &'a PlanningData,
        lost: &'a LostParts,
        hours: f64,
    ) -> Self {
        let placement = if lost.nodes.is_empty() {
            before.clone()
        } else {
            before.after_loss(lost)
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
        self.gb(rate.0 as f64 / 1_000.0 * self.mesh_bytes(size))
    }

    /// The size of a message in the mesh, including its overhead.
    pub(super) fn mesh_bytes(&self, size: Bytes) -> f64 {
        size.0 as f64 * self.data.assumption("mesh.overhead").value
    }

    /// The GB that are sent in these hours.
    pub(super) fn gb(&self, bytes_per_second: f64) -> f64 {
        bytes_per_second * self.seconds() / 1e9
    }

    /// Remaining machines with this role.
    pub(super) fn remaining_machines(&self, role: Role) -> Vec<(&str, ProviderZone)> {
        let nodes = self
            .design
            .nodes_with_role(role)
            .filter(|at| self.lost.spares(*at));
        let nodes = nodes.map(|at| &self.design.nodes()[at]);
        nodes
            .map(|node| (node.id.as_str(), ProviderZone::of(node)))
            .collect()
    }

    /// All traffic in these hours.
    pub(super) fn flows(&self) -> TrafficVolumes {
        let mut flows = TrafficVolumes::default();
        for (at, workload) in self.topology().manifest.spec.workloads.iter().enumerate() {
            let machines = self.pod_machines(at);
            let pods: u32 = self.placement.nodes_of(at).values().sum();
            self.add_replication(workload, &machines, pods, &mut flows);
            self.add_database_writes(workload, &machines, pods, &mut flows);
        }
        self.add_requests(&mut flows);
        self.add_agents(&mut flows);
        self.add_etcd(&mut flows);
        flows
    }

    /// The machines with pods of a workload, with their shares.
    pub(super) fn pod_machines(&self, workload: usize) -> Vec<PodMachine<'_>> {
        let nodes = self.placement.nodes_of(workload);
        let total: u32 = nodes.values().sum();
        let to_machine = |(at, pods): (usize, u32)| {
            let node = &self.design.nodes()[at];
            (
                node.id.as_str(),
                ProviderZone::of(node),
                f64::from(pods) / f64::from(total),
            )
        };
        nodes.into_iter().map(to_machine).collect()
    }

    /// Adds the traffic of one hop of a request's route. The sizes are bytes on the wire.
    pub(super) fn add_hop(
        &self,
        hop: &RequestHop,
        purpose: TrafficPurpose,
        [request, response]: [f64; 2],
        flows: &mut TrafficVolumes,
    ) {
        let (rate, mut received) = (hop.rate(), NodeRates::new());
        hop.deliver(&mut received);
        let [senders, targets] = [&hop.senders, &received].map(|rates| {
            let machines = rates.iter().map(|(at, node_rate)| {
                let node = &self.design.nodes()[*at];
                (node.id.as_str(), ProviderZone::of(node), node_rate / rate)
            });
            machines.collect::<Vec<_>>()
        });
        add_evenly(&senders, &targets, purpose, self.gb(rate * request), flows);
        add_evenly(&targets, &senders, purpose, self.gb(rate * response), flows);
    }

    /// Adds the leader's entries and heartbeats, and the members' responses. Every member is assumed to be the leader
    /// for an equal share of the time.
    fn add_etcd(&self, flows: &mut TrafficVolumes) {
        if self.topology().manifest.spec.kubernetes.is_none() {
            return;
        }
        let members = self.remaining_machines(Role::ControlPlane);
        let value = |key: &str| self.data.assumption(key).value;
        let nodes = (0..self.design.nodes().len()).filter(|at| self.lost.spares(*at));
        let writes = value("etcd.writes.base") + value("etcd.writes.node") * nodes.count() as f64;
        let interval = EtcdTiming::of(&self.topology().manifest).heartbeat;
        let heartbeat_rate = 1e9 / interval.0.max(1) as f64;
        let beat_bytes = value("etcd.heartbeat.bytes");
        let entry_bytes = value("etcd.write.bytes");
        let from_leader = writes * entry_bytes + heartbeat_rate * beat_bytes;
        let to_leader = (writes + heartbeat_rate) * beat_bytes;
        let leader_share = 1.0 / members.len() as f64;
        for (from, (id, zone)) in members.iter().enumerate() {
            for (to, (_, other)) in members.iter().enumerate() {
                if from != to {
                    let gb = (from_leader + to_leader) * leader_share * self.seconds() / 1e9;
                    flows.add((*id, zone), Some(other), TrafficPurpose::Etcd, gb);
                }
            }
        }
    }
}

/// Adds traffic that is split over all pairs of a sender and a receiver, by their shares.
pub(super) fn add_evenly(
    senders: &[PodMachine<'_>],
    receivers: &[PodMachine<'_>],
    purpose: TrafficPurpose,
    gb: f64,
    flows: &mut TrafficVolumes,
) {
    if gb <= 0.0 {
        return;
    }
    let mut zones: BTreeMap<&ProviderZone, f64> = BTreeMap::new();
    for (_, zone, share) in receivers {
        *zones.entry(zone).or_default() += share;
    }
    for (id, from_zone, from_share) in senders {
        for (to_zone, to_share) in &zones {
            flows.add(
                (*id, from_zone),
                Some(*to_zone),
                purpose,
                gb * from_share * to_share,
            );
        }
    }
}
