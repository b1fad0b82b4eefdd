//! The effects of the failover agents on the network, endpoints and connections.

use crate::failover::{FailoverEnv, FailoverNote, TICK, until_tick};
use crate::ids::EndpointId;
use crate::net::{FULL_PACKET, SMALL_PACKET};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::api_servers::pod_reaches_api;
use crate::world::events::WorldEvent;
use crate::world::shared::SharedState;
use quorate_failover::PingKind;
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeSet;

/// An estimate of the CPU time of one tick.
const TICK_WORK: Span = Span::from_us(100);

impl FailoverEnv for SharedState {
    fn now(&self) -> Time {
        self.queue.now()
    }

    fn date(&self) -> Time {
        Self::date(self)
    }

    fn is_running(&self, machine: EndpointId) -> bool {
        Self::runs(self, machine)
    }

    fn is_disturbed(&self) -> bool {
        self.net.is_disturbed(self.now()) || !self.machine_faults.is_empty()
    }

    fn is_unsteady(&self) -> bool {
        self.net.is_lossy()
            || (!self.machine_faults.is_empty() && self.endpoints().any(|it| self.has_slow_cpu(it)))
    }

    fn cpu_delay(&mut self, machine: EndpointId) -> Span {
        match self.slow_cpu_delay(machine, TICK_WORK) {
            Span::ZERO => Span::ZERO,
            mean => self.service(mean),
        }
    }

    fn ping(
        &mut self,
        (from, to): (EndpointId, EndpointId),
        kind: PingKind,
        direct: bool,
    ) -> Option<Span> {
        let now = self.queue.now();
        let responds = Self::runs(self, to)
            && self.linked(from, to)
            && (kind != PingKind::Pod || self.reaches_pod(from, to));
        let bytes = if kind == PingKind::Large {
            FULL_PACKET
        } else {
            SMALL_PACKET
        };
        responds.then(|| self.net.ping_with_size(now, (from, to), direct, bytes))?
    }
}

impl SimWorld {
    /// Reconfigures a machine's agent after the machine has started or stopped, or its links or settings have changed.
    pub(in crate::world) fn configure_failover(&mut self, endpoint: EndpointId) {
        let machine = self.shared.powered_machine(endpoint);
        match machine.and_then(|machine| machine.failover.clone()) {
            Some(settings) => {
                let peers = self.shared.peers_of(endpoint);
                self.failover.configure(endpoint, settings, &peers);
                let relays = self.shared.default_relays(endpoint, &peers);
                self.failover.set_default_relays(endpoint, relays);
            }
            None => {
                if self.failover.stop(endpoint) {
                    self.set_avoidance(endpoint, BTreeSet::new(), None);
                }
                self.shared.net.set_relays(endpoint, []);
            }
        }
        let mut avoided = BTreeSet::new();
        for witness in self.shared.api_servers() {
            let duties = self.shared.powered_machine(witness).map(|it| &it.duties);
            let addresses = duties.iter().flat_map(|it| &it.avoided);
            avoided.extend(addresses.filter_map(|it| self.failover.peer_of(witness, *it)));
        }
        self.with_kube(|kube, env| kube.avoid(env, avoided));
        let mut machines = self.shared.by_machine.values();
        let shares = machines.find_map(|it| {
            Some(
                self.shared
                    .powered_machine(*it)?
                    .duties
                    .hints
                    .as_ref()?
                    .caller_shares
                    .clone(),
            )
        });
        self.with_kube(|kube, env| kube.set_hints(env, shares));
        if self.failover.witnesses().next().is_none() {
            self.failover.update_agreed(&self.shared);
            self.with_kube(|kube, env| kube.avoid_degraded(env, &BTreeSet::new(), None));
        }
        self.wake_failover();
    }

    pub(in crate::world) fn wake_failover(&mut self) {
        if self.failover.wake() {
            let wait = until_tick(self.shared.now());
            self.shared.after(wait, WorldEvent::FailoverTick);
        }
    }

    pub(in crate::world) fn tick_failover(&mut self) {
        let has_updates = self.failover.has_changes();
        if has_updates {
            self.show_pods_to_witnesses();
        }
        let notes = self.failover.tick(&mut self.shared);
        if self.failover.is_awake() {
            self.shared.after(TICK, WorldEvent::FailoverTick);
        }
        let has_relay_change = notes
            .iter()
            .any(|it| matches!(it, FailoverNote::Relays(..)));
        self.apply_failover_notes(notes);
        let previous = self.failover.update_agreed(&self.shared);
        if let Some(previous) = &previous {
            self.note_avoidance(previous);
        }
        let can_write = self.apply_avoidance();
        self.observe_failover(|observer, agents| {
            if has_updates || has_relay_change || previous.is_some() {
                observer.check_avoidance(
                    agents,
                    previous.as_ref().unwrap_or(agents.agreed()),
                    can_write,
                );
            }
            observer.check_reaction_time();
        });
        if !self.failover.is_awake() {
            self.set_failover_alarm();
        }
    }

    /// Gives the witnesses the ready pods of each node. A witness that cannot reach the API keeps its last view.
    fn show_pods_to_witnesses(&mut self) {
        let pods = self.kube.ready_pods_by_node();
        for witness in self.failover.witnesses().collect::<Vec<_>>() {
            if pod_reaches_api(self.etcd.as_ref(), &self.shared, witness) {
                self.failover.set_pods(witness, &pods);
            }
        }
    }

    fn set_failover_alarm(&mut self) {
        let mut deadlines = self.monitor.reaction_deadlines();
        deadlines.extend(self.etcd_handover.next_attempt);
        deadlines.extend(self.respread.next_step_at);
        if let Some(at) = self.failover.next_alarm(&self.shared, deadlines) {
            self.shared.queue.at(at, WorldEvent::PathsChanged);
        }
    }

    pub(in crate::world) fn take_failover_reports(&mut self) {
        let notes = self.failover.deliver_reports(&self.shared);
        self.apply_failover_notes(notes);
    }

    fn apply_failover_notes(&mut self, notes: Vec<FailoverNote>) {
        if let Some(wait) = self.failover.until_report(&self.shared) {
            self.shared.after(wait, WorldEvent::FailoverReport);
        }
        for note in notes {
            match note {
                FailoverNote::Relays(machine, relays) => self.set_relays(machine, relays),
                FailoverNote::Avoids(machine, it) => {
                    self.set_avoidance(machine, it.machines, it.provider)
                }
                FailoverNote::Gone(machine, backend) => {
                    self.with_traffic(|traffic, env| {
                        traffic.end_connections(env, machine, backend, None)
                    });
                }
            }
        }
        let witnesses = self
            .failover
            .witnesses()
            .filter(|it| self.failover.has_lost_peers(*it));
        let witnesses: Vec<_> = witnesses.map(|it| (it, self.failover.states(it))).collect();
        self.databases.mark_primaries(|machine| {
            let mut states = witnesses
                .iter()
                .filter_map(|(_, nodes)| nodes.get(&machine));
            states.any(|state| *state == quorate_failover::PeerHealth::Gone)
        });
        for (witness, nodes) in witnesses {
            // A primary is the only pod of its database's write Service.
            let primaries = self.databases.primary_pods();
            let pods =
                self.with_kube(|kube, env| kube.remove_endpoints(env, witness, &nodes, &primaries));
            self.note_pods(witness, "stops traffic to", pods);
            if self
                .shared
                .machine(witness)
                .is_some_and(|it| it.duties.evicts.is_some())
            {
                let leaders = self.databases.expired_leaders(self.shared.now());
                let pods =
                    self.with_kube(|kube, env| kube.evict_early(env, witness, &nodes, &leaders));
                self.note_pods(witness, "evicts", pods.len());
                for (workload, machine) in pods {
                    self.respread
                        .record(workload, self.shared.provider_of(machine));
                }
            }
        }
    }

    fn note_pods(&mut self, witness: EndpointId, verb: &str, pods: usize) {
        if pods > 0 {
            let (witness, pods) = (self.shared.label(witness), count_text(pods, "pod"));
            let text = format!("{witness} {verb} {pods} on lost nodes");
            self.shared.note(TimelineTrack::Kube, text);
        }
    }

    fn set_relays(&mut self, machine: EndpointId, relays: Vec<(EndpointId, EndpointId)>) {
        let had_relays = self.shared.net.has_relays();
        self.shared.net.set_relays(machine, relays);
        if self.shared.net.has_relays() != had_relays {
            let text = if had_relays {
                "the mesh no longer relays traffic"
            } else {
                "the mesh relays traffic around failed links"
            };
            self.shared.note(TimelineTrack::Entry, text);
        }
        self.paths_changed();
    }
}
