//! The models' environments, which define what each model may know about the rest of the world.

mod pods;
mod serving;
mod storage;
mod traffic;

pub(super) use serving::WorldServingEnv;
pub(super) use storage::WorldStorageEnv;
pub(super) use traffic::WorldTrafficEnv;

use super::api_servers::api_writable;
use super::nodes::SimNodes;
use super::shared::{ORCHESTRATOR, SharedState};
use super::{ModelEffect, WorldEvent};
use crate::cloud::{self, CloudEvent};
use crate::etcd::{self, EtcdEvent, EtcdNote, MemberId, SimEtcd};
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kube::{self, ApiCaller, DrainOutcome, KubeEvent, KubeNote};
use crate::timeline::TimelineTrack;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CallId, CallResult, MachineReport};
use quorate_model::resource::ResourceId;

pub(super) struct WorldEtcdEnv<'a> {
    pub(super) shared: &'a mut SharedState,
}

impl etcd::EtcdEnv for WorldEtcdEnv<'_> {
    #[inline]
    fn now(&self) -> Time {
        self.shared.now()
    }

    #[inline(always)]
    fn after(&mut self, delay: Span, event: EtcdEvent) {
        let cluster = self.shared.former_clusters;
        self.shared.after(delay, WorldEvent::Etcd(cluster, event));
    }

    #[inline(always)]
    fn message_delay(&mut self, from: MemberId, to: MemberId) -> Option<Span> {
        let (from, to) = (self.shared.machine_of(from), self.shared.machine_of(to));
        if !self.shared.runs(to) {
            return None;
        }
        let now = self.shared.queue.now();
        // Members communicate over TCP.
        if self.shared.net.is_stalled(now, from, to) {
            return None;
        }
        let delay = self.shared.net.packet_delay(now, from, to)?;
        if self.shared.machine_faults.is_empty() {
            return Some(delay);
        }
        let work =
            self.shared.slow_cpu_message_delay(from) + self.shared.slow_cpu_message_delay(to);
        Some(delay + work)
    }

    fn trusts(&self, one: MemberId, other: MemberId) -> bool {
        let has_valid_certificate = |member| {
            let endpoint = self.shared.machine_of(member);
            self.shared
                .has_valid_certificate(endpoint, FaultProcess::Etcd)
        };
        has_valid_certificate(one) && has_valid_certificate(other)
    }

    fn fsync_delay(&mut self, member: MemberId) -> Span {
        self.shared.fsync(member)
    }

    fn note(&mut self, note: EtcdNote) {
        // Commits are frequent, and no other model needs them.
        if !matches!(note, EtcdNote::Committed { .. }) {
            self.shared.outbox.push_back(ModelEffect::Etcd(note));
        }
    }
}

/// The read-only part of a [`WorldKubeEnv`], for queries.
pub(super) struct KubeReadEnv<'a> {
    pub(super) shared: &'a SharedState,
}

impl kube::KubeEnv for KubeReadEnv<'_> {
    fn now(&self) -> Time {
        self.shared.now()
    }
    fn after(&mut self, _: Span, _: KubeEvent) {
        unreachable!("a question changes nothing")
    }
    fn api_writable(&mut self, _: ApiCaller) -> bool {
        unreachable!("a question changes nothing")
    }
    fn machine_runs(&self, endpoint: EndpointId) -> bool {
        self.shared.runs(endpoint)
    }
    fn note(&mut self, _: KubeNote) {
        unreachable!("a question changes nothing")
    }
    fn drained(&mut self, _: EndpointId, _: DrainOutcome) {
        unreachable!("a question changes nothing")
    }
}

pub(super) struct WorldKubeEnv<'a> {
    pub(super) shared: &'a mut SharedState,
    pub(super) etcd: Option<&'a SimEtcd>,
}

impl kube::KubeEnv for WorldKubeEnv<'_> {
    fn now(&self) -> Time {
        self.shared.now()
    }

    fn after(&mut self, delay: Span, event: KubeEvent) {
        self.shared.after(delay, WorldEvent::Kube(event));
    }

    fn api_writable(&mut self, from: ApiCaller) -> bool {
        api_writable(self.etcd, self.shared, from)
    }

    fn machine_runs(&self, endpoint: EndpointId) -> bool {
        self.shared.runs(endpoint)
    }

    fn slow_cpu_delay(&self, endpoint: EndpointId, work: Span) -> Span {
        self.shared.slow_cpu_delay(endpoint, work)
    }

    fn note(&mut self, note: KubeNote) {
        self.shared.outbox.push_back(ModelEffect::Kube(note));
    }

    fn drained(&mut self, endpoint: EndpointId, outcome: DrainOutcome) {
        self.shared
            .outbox
            .push_back(ModelEffect::Drained { endpoint, outcome });
    }
}

pub(super) struct WorldCloudEnv<'a> {
    pub(super) shared: &'a mut SharedState,
    pub(super) nodes: &'a SimNodes,
}

impl cloud::CloudEnv for WorldCloudEnv<'_> {
    fn now(&self) -> Time {
        self.shared.now()
    }

    fn after(&mut self, delay: Span, event: CloudEvent) {
        self.shared.after(delay, WorldEvent::Cloud(event));
    }

    fn respond(&mut self, call: CallId, outcome: CallResult) {
        self.shared.outbox.push_back(ModelEffect::Response {
            call,
            outcome: Box::new(outcome),
        });
    }

    fn delay_to(&mut self, machine: &ResourceId) -> Option<Span> {
        let Some(endpoint) = self.shared.find(machine) else {
            return Some(Span::from_ms(10)); // a booting machine counts as reachable
        };
        let now = self.shared.now();
        let net = &self.shared.net;
        if !net.endpoint(endpoint).is_private() && !net.is_open(now, endpoint, ORCHESTRATOR) {
            return None;
        }
        self.shared.orchestrator_delay(endpoint)
    }

    fn jump_node_problem(&self, machine: &ResourceId) -> Option<String> {
        self.shared.jump_node_problem(self.shared.find(machine)?)
    }

    fn ssh_fault(&self, machine: &ResourceId) -> Option<cloud::SshFault> {
        self.shared.ssh_fault(self.shared.find(machine)?)
    }

    fn is_connected_to(&self, machine: &ResourceId, peer: &ResourceId) -> bool {
        let endpoints = self.shared.find(peer).zip(self.shared.find(machine));
        endpoints.is_some_and(|(peer, machine)| self.shared.reaches(peer, machine))
    }

    fn complete_report(&self, machine: &ResourceId, report: &mut MachineReport) {
        if let Some(endpoint) = self.shared.find(machine) {
            self.nodes.complete_report(self.shared, endpoint, report);
        }
    }

    fn changed(&mut self, change: cloud::CloudEffect) {
        self.shared.outbox.push_back(ModelEffect::Cloud(change));
    }

    fn note(&mut self, note: cloud::CloudNote) {
        match note {
            // The injected fault already has its own timeline entry.
            cloud::CloudNote::Fault { .. } => {}
            cloud::CloudNote::Lost { ref call, .. } if !call.verb.mutates() => {}
            cloud::CloudNote::Lost { .. } => {
                self.shared.note(TimelineTrack::Cloud, note.to_string())
            }
            cloud::CloudNote::Duplicated { ref id } => {
                self.shared
                    .outbox
                    .push_back(ModelEffect::Duplicated(id.clone()));
                self.shared.note(TimelineTrack::Cloud, note.to_string());
            }
        }
    }
}
