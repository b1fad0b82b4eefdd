//! The driver of one simulated agent: it sends the pings, delivers responses, and reports new decisions.

use super::env::{FailoverEnv, FailoverNote, SimAvoidance};
use crate::ids::EndpointId;
use litemap::LiteMap;
use quorate_failover::{
    AgentMessages, AgentReport, Ballot, FailoverAgent, FailoverSettings, PeerHealth, PingKind,
    TICK_MS,
};
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

#[derive(Debug, Clone)]
pub(super) enum Response {
    /// The reply to a ping, with its sequence number and round-trip time.
    Ping(PingKind, u16, Span),
    Report(AgentReport),
    Ballot(Box<Ballot>),
}

#[derive(Debug, Clone)]
pub(super) struct SimAgent {
    pub(super) agent: FailoverAgent,
    pub(super) machine: EndpointId,
    pub(super) address: Ipv4Addr,
    /// The endpoint of each peer, by address.
    pub(super) peers: LiteMap<Ipv4Addr, EndpointId>,
    /// The responses in flight to this agent, each with its arrival time and its sender.
    pub(super) responses: Vec<(Time, Ipv4Addr, Response)>,
    /// The agent waits for a busy CPU until this time.
    pub(super) busy_until: Time,
    /// The date of the last tick, if the machine was running then.
    last_tick: Option<Time>,
    /// The (peer, relay node) pairs that the agent uses, as last reported.
    relays: Vec<(EndpointId, EndpointId)>,
    /// The peers that the agent considers lost, as last reported.
    pub(super) lost: Vec<(EndpointId, PeerHealth)>,
    pub(super) avoidance: SimAvoidance,
}

impl SimAgent {
    pub(super) fn new(machine: EndpointId, settings: FailoverSettings) -> Self {
        Self {
            machine,
            address: settings.address,
            agent: FailoverAgent::new(settings),
            peers: LiteMap::new(),
            responses: Vec::new(),
            busy_until: Time::ZERO,
            last_tick: None,
            relays: Vec::new(),
            lost: Vec::new(),
            avoidance: SimAvoidance::default(),
        }
    }

    pub(super) fn configure(
        &mut self,
        settings: FailoverSettings,
        peers: &[(Ipv4Addr, EndpointId, bool)],
    ) {
        self.address = settings.address;
        self.agent.set_settings(settings);
        self.agent
            .set_peers(peers.iter().map(|peer| (peer.0, peer.2)));
        self.peers = peers.iter().map(|peer| (peer.0, peer.1)).collect();
    }

    /// The agent's peers and its own machine.
    pub(super) fn machines(&self) -> impl Iterator<Item = (Ipv4Addr, EndpointId)> {
        let peers = self.peers.iter().map(|(address, it)| (*address, *it));
        peers.chain([(self.address, self.machine)])
    }

    pub(super) fn set_pods(&mut self, nodes: &BTreeMap<EndpointId, u32>) {
        let pods = self
            .machines()
            .filter_map(|(address, it)| Some((address, *nodes.get(&it)?)));
        let pods: BTreeMap<_, _> = pods.collect();
        // Simulated pods have no addresses.
        self.agent
            .set_probe_pods(&pods.keys().map(|it| (*it, *it)).collect());
        self.agent.set_ready_pods(pods);
    }

    /// Tells the agent how long it has slept. Time during which its machine was paused does not count.
    pub(super) fn catch_up(&mut self, env: &impl FailoverEnv) {
        let date = env.date();
        let ticks = self
            .last_tick
            .map_or(0, |it| date.since(it).as_ms() / TICK_MS);
        if ticks > 1 {
            self.agent.skip(ticks - 1);
        }
        self.last_tick = env.is_running(self.machine).then_some(date);
    }

    /// Ticks the agent and sends its pings. The caller sends the status requests and polls. On a busy CPU, the agent
    /// misses ticks and reads its replies late.
    pub(super) fn tick(&mut self, env: &mut impl FailoverEnv) -> AgentMessages {
        let now = env.now();
        if now < self.busy_until {
            return AgentMessages::default();
        }
        self.busy_until = now + env.cpu_delay(self.machine);
        self.deliver_responses(now);
        let messages = self.agent.tick();
        let pod_nodes = messages.pod_pings.iter().map(|(node, _)| *node).collect();
        for (kind, receivers) in [
            (PingKind::Large, &messages.large_pings),
            (PingKind::Pod, &pod_nodes),
            (PingKind::Routed, &messages.pings),
            (PingKind::Direct, &messages.direct_pings),
        ] {
            for to in receivers {
                self.ping(env, *to, kind, messages.sequence);
            }
        }
        messages
    }

    fn ping(&mut self, env: &mut impl FailoverEnv, to: Ipv4Addr, kind: PingKind, sequence: u16) {
        let (now, peer) = (env.now(), self.peers[&to]);
        let direct = match kind {
            PingKind::Direct => true,
            PingKind::Large => self.relays.iter().any(|it| it.0 == peer),
            PingKind::Routed | PingKind::Pod => false,
        };
        if let Some(rtt) = env.ping((self.machine, peer), kind, direct) {
            let arrival = (now + rtt).max(self.busy_until);
            self.responses.push((
                arrival,
                to,
                Response::Ping(kind, sequence, arrival.since(now)),
            ));
        }
    }

    pub(super) fn deliver_responses(&mut self, now: Time) {
        for (_, from, response) in self.responses.extract_if(.., |it| it.0 <= now) {
            match response {
                Response::Ping(kind, sequence, rtt) => {
                    let micros = u32::try_from(rtt.0 / Span::from_us(1).0).unwrap_or(u32::MAX);
                    self.agent.record_reply(from, kind, sequence, micros);
                }
                Response::Report(report) => self.agent.record_report(from, report),
                Response::Ballot(ballot) => self.agent.record_ballot(from, *ballot),
            }
        }
    }

    /// Adds a note for each new decision. Returns whether any decision changed.
    pub(super) fn note_decisions(&mut self, notes: &mut Vec<FailoverNote>) -> bool {
        let (agent, peers, machine) = (&self.agent, &self.peers, self.machine);
        let relays: Vec<_> = agent
            .active_relays()
            .map(|(to, relay_node)| (peers[&to], peers[&relay_node]))
            .collect();
        let lost: Vec<_> = agent
            .lost_states()
            .map(|(it, state)| (peers[&it], state))
            .collect();
        let avoidance = self.current_avoidance();
        if relays != self.relays {
            notes.push(FailoverNote::Relays(machine, relays.clone()));
        }
        if avoidance != self.avoidance {
            notes.push(FailoverNote::Avoids(machine, avoidance.clone()));
        }
        let gone = lost
            .iter()
            .filter(|it| it.1 == PeerHealth::Gone && !self.lost.contains(it));
        notes.extend(gone.map(|it| FailoverNote::Gone(machine, it.0)));
        let is_new = relays != self.relays || lost != self.lost || avoidance != self.avoidance;
        (self.relays, self.lost, self.avoidance) = (relays, lost, avoidance);
        is_new
    }

    fn current_avoidance(&self) -> SimAvoidance {
        let avoidance = self.agent.avoidance();
        let machine = |address: &Ipv4Addr| {
            if *address == self.address {
                Some(self.machine)
            } else {
                self.peers.get(address).copied()
            }
        };
        SimAvoidance {
            provider: avoidance.provider.clone(),
            machines: avoidance.machines.keys().filter_map(machine).collect(),
            is_draining: !avoidance.draining.is_empty(),
        }
    }
}
