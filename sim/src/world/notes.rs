//! Reports of etcd, Kubernetes and the traffic model: lines of the timeline, measurements, and
//! effects on other models.

use super::monitor::Invariant;
use super::{SimWorld, WorldEvent};
use crate::etcd::EtcdNote;
use crate::kube::KubeNote;
use crate::outcome::TimelineTrack;
use crate::storage::VolumeId;
use crate::traffic::TrafficNote;
use quorate_engine::time::Span;

impl SimWorld {
    pub(super) fn on_etcd(&mut self, note: EtcdNote) {
        match note {
            EtcdNote::Completed { write, member, ok } => self.write_completed(write, member, ok),
            EtcdNote::Answered { token, outcome } => self.etcd_answered(token, outcome),
            EtcdNote::Leads { member, term } => {
                let label = self.shared.label(self.shared.machine_of(member)).to_owned();
                self.shared
                    .note(TimelineTrack::Etcd, format!("{label} leads in term {term}"));
                self.leader_elected();
                self.leader_changed();
            }
            EtcdNote::SteppedDown { member, .. } => {
                let label = self.shared.label(self.shared.machine_of(member)).to_owned();
                self.shared
                    .note(TimelineTrack::Etcd, format!("{label} steps down"));
                self.leader_changed();
            }
            // etcd reports the dial; the connection is usable a round trip later.
            EtcdNote::Linked { up: true, .. } => {
                self.shared
                    .after(Span::from_ms(500), WorldEvent::MembersConnected);
            }
            EtcdNote::Violated => self.take_violations(),
            EtcdNote::LostLeader { .. } | EtcdNote::Follows { .. } => self.leader_changed(),
            EtcdNote::Started(member) => {
                let (endpoint, now) = (self.shared.machine_of(member), self.shared.now());
                self.shared.machine_mut(endpoint).member_from = Some(now);
                self.observe_etcd();
            }
            EtcdNote::Stopped(_)
            | EtcdNote::Paused(_)
            | EtcdNote::Resumed(_)
            | EtcdNote::Configured { .. }
            | EtcdNote::Linked { .. } => self.observe_etcd(),
            EtcdNote::Campaigns { .. } | EtcdNote::Committed { .. } => {}
        }
    }

    /// A member has another leader or none, which also changes the health of its API server.
    fn leader_changed(&mut self) {
        self.observe_etcd();
        self.paths_changed();
    }

    fn take_violations(&mut self) {
        let Some(etcd) = &self.etcd else { return };
        for violation in etcd.violations() {
            self.monitor
                .add_violation(Invariant::Raft, violation.at, violation.text.clone());
        }
    }

    fn record_name(&self, record: u16) -> String {
        let mut records = self.records.iter();
        let id = records.find(|(_, number)| **number == record);
        let name = id.and_then(|(id, _)| id.as_str().rsplit('/').next());
        name.unwrap_or_default().to_owned()
    }

    pub(super) fn on_traffic(&mut self, note: TrafficNote) {
        let label = |machine: u16| self.shared.label(machine).to_owned();
        let role = |role: u16| self.roles[usize::from(role)].clone();
        let record = |record: u16| self.record_name(record);
        let (track, text) = match note {
            TrafficNote::AddressLeft { record: r, machine } => (
                TimelineTrack::Entry,
                format!("DNS drops {} from {}", label(machine), record(r)),
            ),
            TrafficNote::AddressEntered { record: r, machine } => (
                TimelineTrack::Entry,
                format!("DNS gives {} for {}", label(machine), record(r)),
            ),
            TrafficNote::AllAddressesUnhealthy { record: r } => (
                TimelineTrack::Entry,
                format!("all addresses of {} are sick: all are given", record(r)),
            ),
            TrafficNote::BackendDown {
                load_balancer,
                role: r,
                machine,
            } => (
                TimelineTrack::Entry,
                format!(
                    "{}: {} down for {}",
                    label(load_balancer),
                    label(machine),
                    role(r)
                ),
            ),
            TrafficNote::BackendUp {
                load_balancer,
                role: r,
                machine,
            } => (
                TimelineTrack::Entry,
                format!(
                    "{}: {} up for {}",
                    label(load_balancer),
                    label(machine),
                    role(r)
                ),
            ),
            TrafficNote::NoBackend {
                load_balancer,
                role: r,
            } => (
                TimelineTrack::Entry,
                format!("{}: no backend left for {}", label(load_balancer), role(r)),
            ),
            TrafficNote::PopulationFails { population, cause } => {
                let name = self.monitor.population(population);
                (
                    TimelineTrack::Client,
                    format!("{name}: requests begin to fail ({})", cause.name()),
                )
            }
            TrafficNote::PopulationRecovers { population, since } => {
                let name = self.monitor.population(population);
                let ago = self.shared.now().since(since);
                (
                    TimelineTrack::Client,
                    format!("{name}: clean again, last failure {ago} ago"),
                )
            }
        };
        self.shared.note(track, text);
    }

    pub(super) fn on_kube(&mut self, note: KubeNote) {
        match note {
            KubeNote::Node { machine, ready } => {
                self.wake_failover();
                let how = if ready { "Ready" } else { "NotReady" };
                let text = format!("node {} {how}", self.shared.label(machine));
                self.shared.note(TimelineTrack::Kube, text);
            }
            KubeNote::Exited {
                component, machine, ..
            } => {
                let text = format!("{component:?} on {} exits", self.shared.label(machine));
                self.monitor
                    .note_once(&mut self.shared, TimelineTrack::Kube, text);
            }
            KubeNote::MountedTwice {
                workload,
                slot,
                machines,
            } => self.check_writers(
                VolumeId {
                    workload: workload.0,
                    slot,
                },
                machines,
            ),
            KubeNote::Tainted { .. }
            | KubeNote::Zone { .. }
            | KubeNote::Evicted { .. }
            | KubeNote::Bound { .. }
            | KubeNote::Unschedulable { .. }
            | KubeNote::ForceDetached { .. }
            | KubeNote::Leads { .. } => {}
        }
    }
}
