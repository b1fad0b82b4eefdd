//! Turns notes (reports of what happened) from etcd, Kubernetes and the traffic model into timeline entries,
//! measurements, and effects on other models.

use crate::etcd::EtcdNote;
use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::kube::KubeNote;
use crate::storage::VolumeId;
use crate::timeline::{TimelineEvent, TimelineNote, TimelineTrack};
use crate::traffic::TrafficNote;
use crate::world::SimWorld;
use crate::world::events::WorldEvent;
use crate::world::monitor::Invariant;
use quorate_manifest::time::Span;

impl SimWorld {
    /// Adds a note to the timeline.
    pub fn note(&mut self, track: TimelineTrack, text: impl Into<String>) {
        self.shared.note(track, text);
    }

    /// Removes and returns the timeline.
    pub fn take_notes(&mut self) -> Vec<TimelineNote> {
        self.shared.take_notes()
    }

    /// Forgets which of the rare states that `sometimes` assertions look for have been reached so far.
    pub fn forget_reached(&mut self) {
        self.monitor.forget_reached();
    }

    pub(in crate::world) fn on_etcd(&mut self, note: EtcdNote) {
        match note {
            EtcdNote::Completed { write, member, ok } => {
                if let Some(request) = self.writes.complete(&mut self.shared, write, member, ok) {
                    self.respond(request, ok);
                }
            }
            EtcdNote::Responded { token, outcome } => {
                self.with_cluster(|cluster, env| cluster.on_etcd_response(env, token, outcome))
            }
            EtcdNote::Leads { member, term } => {
                let label = self.shared.label(self.shared.machine_of(member)).to_owned();
                self.shared.note(
                    TimelineTrack::Etcd,
                    format!("{label} becomes leader in term {term}"),
                );
                self.monitor.note_election(self.shared.now());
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
                self.shared.machine_mut(endpoint).member_started_at = Some(now);
                self.observer().observe_etcd();
            }
            EtcdNote::Stopped(_)
            | EtcdNote::Paused(_)
            | EtcdNote::Resumed(_)
            | EtcdNote::Configured { .. }
            | EtcdNote::Linked { .. } => self.observer().observe_etcd(),
            EtcdNote::Campaigns { .. } | EtcdNote::Committed { .. } => {}
        }
    }

    /// Called when a member's leader changes or is lost, which also changes the health of its API server.
    fn leader_changed(&mut self) {
        self.observer().observe_etcd();
        self.paths_changed();
    }

    fn take_violations(&mut self) {
        let Some(etcd) = &self.etcd else { return };
        for violation in etcd.violations() {
            self.monitor
                .add_violation(Invariant::Raft, violation.at, violation.text.clone());
        }
    }

    pub(in crate::world) fn on_traffic(&mut self, note: TrafficNote) {
        let label = |machine: EndpointId| self.shared.label(machine).to_owned();
        let listener_name = |id: ListenerId| self.listeners.name(id);
        let record_name = |id: RecordId| self.dns_records.name(id);
        let backend_state = |load_balancer, machine, state: &str, listener| {
            let (load_balancer, machine) = (label(load_balancer), label(machine));
            let listener = listener_name(listener);
            format!("{load_balancer}: {machine} {state} for {listener}")
        };
        let (track, text) = match note {
            TrafficNote::AddressLeft { record, machine } => {
                let (machine, record) = (label(machine), record_name(record));
                let text = format!("DNS removes {machine} from {record}");
                return self.shared.note_event(TimelineEvent::DnsChanged, text);
            }
            TrafficNote::AddressEntered { record, machine } => {
                let (machine, record) = (label(machine), record_name(record));
                let text = format!("DNS adds {machine} to {record}");
                return self.shared.note_event(TimelineEvent::DnsChanged, text);
            }
            TrafficNote::AllAddressesUnhealthy { record } => (
                TimelineTrack::Entry,
                format!(
                    "all addresses of {} are unhealthy, so DNS returns all of them",
                    record_name(record)
                ),
            ),
            TrafficNote::BackendDown {
                load_balancer,
                listener,
                machine,
            } => (
                TimelineTrack::Entry,
                backend_state(load_balancer, machine, "down", listener),
            ),
            TrafficNote::BackendUp {
                load_balancer,
                listener,
                machine,
            } => (
                TimelineTrack::Entry,
                backend_state(load_balancer, machine, "up", listener),
            ),
            TrafficNote::NoBackend {
                load_balancer,
                listener,
            } => (
                TimelineTrack::Entry,
                format!(
                    "{}: no backend left for {}",
                    label(load_balancer),
                    listener_name(listener)
                ),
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
                    format!("{name}: requests succeed again, last failure {ago} ago"),
                )
            }
        };
        self.shared.note(track, text);
    }

    pub(in crate::world) fn on_kube(&mut self, note: KubeNote) {
        match note {
            KubeNote::Node { machine, ready } => {
                self.wake_failover();
                let node = self.shared.label(machine);
                let (event, status) = if ready {
                    (TimelineEvent::NodeReady(node.to_owned()), "Ready")
                } else {
                    (TimelineEvent::NodeNotReady(node.to_owned()), "NotReady")
                };
                let text = format!("node {node} {status}");
                self.shared.note_event(event, text);
            }
            KubeNote::Exited {
                component, machine, ..
            } => {
                let text = format!("{component:?} on {} exits", self.shared.label(machine));
                self.shared.note_once(TimelineTrack::Kube, text);
            }
            KubeNote::MountedTwice {
                workload,
                slot,
                machines,
            } => {
                let volume = VolumeId {
                    workload: workload.0,
                    slot,
                };
                if let Some(text) = self.observer().check_writers(volume, machines) {
                    self.shared.note(TimelineTrack::Kube, text);
                }
            }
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
