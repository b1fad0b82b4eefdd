//! What the failover agents do to the network, to endpoints and to connections.

use crate::failover::{FailoverEnv, FailoverNote, TICK, until_tick};
use crate::ids::EndpointId;
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::events::WorldEvent;
use crate::world::shared::SharedState;
use quorate_manifest::text::count_text;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeSet;

impl FailoverEnv for SharedState {
    fn now(&self) -> Time {
        self.queue.now()
    }

    fn runs(&self, machine: EndpointId) -> bool {
        Self::runs(self, machine)
    }

    fn is_disturbed(&self) -> bool {
        self.net.is_disturbed(self.now())
    }

    fn ping(&mut self, from: EndpointId, to: EndpointId, direct: bool) -> Option<Span> {
        let now = self.queue.now();
        let answers = Self::runs(self, to) && self.linked(from, to);
        answers.then(|| self.net.ping(now, (from, to), direct))?
    }
}

impl SimWorld {
    /// A machine has started or stopped, or has got other links or other settings for its agent.
    pub(in crate::world) fn configure_failover(&mut self, endpoint: EndpointId) {
        let machine = self.shared.powered_machine(endpoint);
        match machine.and_then(|machine| machine.failover.clone()) {
            Some(settings) => {
                let peers = self.shared.peers_of(endpoint);
                self.failover.configure(endpoint, settings, &peers);
            }
            None => {
                self.failover.stop(endpoint);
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
        self.wake_failover();
    }

    pub(in crate::world) fn wake_failover(&mut self) {
        if self.failover.wake() {
            let wait = until_tick(self.shared.now());
            self.shared.after(wait, WorldEvent::FailoverTick);
        }
    }

    pub(in crate::world) fn tick_failover(&mut self) {
        let notes = self.failover.tick(&mut self.shared);
        if self.failover.is_awake() {
            self.shared.after(TICK, WorldEvent::FailoverTick);
        }
        self.carry_out_failover(notes);
    }

    pub(in crate::world) fn take_failover_reports(&mut self) {
        let notes = self.failover.take_reports(&self.shared);
        self.carry_out_failover(notes);
    }

    fn carry_out_failover(&mut self, notes: Vec<FailoverNote>) {
        if let Some(wait) = self.failover.until_report(&self.shared) {
            self.shared.after(wait, WorldEvent::FailoverReport);
        }
        for note in notes {
            match note {
                FailoverNote::Relays(machine, relays) => self.set_relays(machine, relays),
                FailoverNote::Gone(machine, backend) => {
                    self.with_traffic(|traffic, env| {
                        traffic.end_connections(env, machine, backend, None)
                    });
                }
            }
        }
        let witnesses: Vec<_> = self.failover.witnesses().collect();
        self.databases.mark_primaries(|machine| {
            let mut states = witnesses
                .iter()
                .filter_map(|(_, nodes)| nodes.get(&machine));
            states.any(|state| *state == quorate_failover::PeerHealth::Gone)
        });
        for (witness, nodes) in witnesses {
            // Each is the only pod of the Service for writes.
            let primaries = self.databases.primary_pods();
            let pods = self.with_kube(|kube, env| kube.withdraw(env, witness, &nodes, &primaries));
            self.note_pods(witness, "stops traffic to", pods);
            if self
                .shared
                .machine(witness)
                .is_some_and(|it| it.duties.evicts.is_some())
            {
                let leaders = self.databases.expired_leaders(self.shared.now());
                let pods =
                    self.with_kube(|kube, env| kube.evict_early(env, witness, &nodes, &leaders));
                self.note_pods(witness, "evicts", pods);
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
        let had_some = self.shared.net.has_relays();
        self.shared.net.set_relays(machine, relays);
        if self.shared.net.has_relays() != had_some {
            let text = match had_some {
                true => "the mesh no longer relays traffic",
                false => "the mesh relays traffic around failed links",
            };
            self.shared.note(TimelineTrack::Entry, text);
        }
        self.paths_changed();
    }
}
