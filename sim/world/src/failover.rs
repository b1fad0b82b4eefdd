//! The failover agents of all machines: the code of [`quorate_failover`], with simulated pings and reports.
//!
//! All agents tick together, at multiples of [`TICK`]. They count ticks and have no clock, so they can sleep while
//! nothing new can happen, until the world wakes them. Like real ones, witnesses act on each other's reports without
//! waiting for a tick. Must not know pods, nor how the network carries a packet.

use crate::ids::EndpointId;
use quorate_failover::{
    AgentReport, DETECTION_TICKS, FailoverAgent, FailoverSettings, PeerHealth, TICK_MS,
};
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The time between two ticks.
pub const TICK: Span = Span::from_ms(TICK_MS);

/// Until the witnesses agree on a loss.
pub const DETECTION: Span = Span::from_ms(DETECTION_TICKS * TICK_MS);

/// The time until the next tick. A fault does not move the ticks, so it comes at any point between two.
#[must_use]
pub fn until_tick(now: Time) -> Span {
    Span(TICK.0 - now.since(Time::ZERO).0 % TICK.0)
}

/// What the agents need of the rest of the world. Machines are endpoints.
pub trait FailoverEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// Whether the machine runs.
    fn runs(&self, machine: EndpointId) -> bool;
    /// Whether any link may be cut or slow.
    fn is_disturbed(&self) -> bool;
    /// The round trip of a packet that is sent once; none if it is lost. `direct`: in spite of a detour.
    fn ping(&mut self, from: EndpointId, to: EndpointId, direct: bool) -> Option<Span>;
}

/// An agent has decided something new.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailoverNote {
    /// All relays of a machine, each as receiver and hub.
    Relays(EndpointId, Vec<(EndpointId, EndpointId)>),
    /// A machine ends its connections to another one.
    Gone(EndpointId, EndpointId),
}

#[derive(Debug, Clone)]
enum Answer {
    Ping,
    DirectPing,
    Report(AgentReport),
}

#[derive(Debug, Clone)]
struct SimAgent {
    agent: FailoverAgent,
    /// The endpoint at each address.
    peers: BTreeMap<Ipv4Addr, EndpointId>,
    /// Answers on their way to it, with their arrival and their sender.
    answers: Vec<(Time, Ipv4Addr, Answer)>,
    /// What it had decided at the last tick.
    relays: Vec<(EndpointId, EndpointId)>,
    lost: Vec<(EndpointId, PeerHealth)>,
}

/// All agents.
#[derive(Debug, Clone, Default)]
pub struct SimFailover {
    agents: BTreeMap<EndpointId, SimAgent>,
    /// Ticks since the last news; none while they sleep.
    calm: Option<u64>,
}

impl SimFailover {
    /// Starts the agent of a machine, or changes what it knows. A peer has its address, its endpoint, and whether
    /// there is a tunnel to it.
    pub fn configure(
        &mut self,
        machine: EndpointId,
        settings: FailoverSettings,
        peers: &[(Ipv4Addr, EndpointId, bool)],
    ) {
        let own = self.agents.entry(machine).or_insert_with(|| SimAgent {
            agent: FailoverAgent::new(settings.clone()),
            peers: BTreeMap::new(),
            answers: Vec::new(),
            relays: Vec::new(),
            lost: Vec::new(),
        });
        own.agent.set_settings(settings);
        own.agent
            .set_peers(peers.iter().map(|peer| (peer.0, peer.2)));
        own.peers = peers.iter().map(|peer| (peer.0, peer.1)).collect();
    }

    /// The machine that an agent knows at an address.
    #[must_use]
    pub fn peer_of(&self, machine: EndpointId, address: Ipv4Addr) -> Option<EndpointId> {
        self.agents.get(&machine)?.peers.get(&address).copied()
    }

    /// Ends the agent of a machine.
    pub fn stop(&mut self, machine: EndpointId) {
        self.agents.remove(&machine);
    }

    /// Something may have changed. Returns whether the agents slept, and now need a tick.
    pub fn wake(&mut self) -> bool {
        !self.agents.is_empty() && self.calm.replace(0).is_none()
    }

    /// Whether they need another tick.
    #[must_use]
    pub fn is_awake(&self) -> bool {
        self.calm.is_some()
    }

    /// One tick of all agents whose machines run.
    pub fn tick(&mut self, env: &mut impl FailoverEnv) -> Vec<FailoverNote> {
        let machines: Vec<EndpointId> = self
            .agents
            .keys()
            .copied()
            .filter(|it| env.runs(*it))
            .collect();
        let (mut notes, mut needed) = (Vec::new(), 0);
        let mut calm = self.calm.unwrap_or(0) + 1;
        for machine in machines {
            self.exchange(env, machine);
            let own = self.agents.get_mut(&machine).expect("listed");
            if own.note_decisions(machine, &mut notes) {
                calm = 0;
            }
            let has_all = own.peers.values().all(|peer| env.runs(*peer));
            if env.is_disturbed() || !has_all || !own.agent.is_at_rest() {
                needed = needed.max(own.agent.settling_ticks());
            }
        }
        self.calm = (calm < needed).then_some(calm);
        notes
    }

    /// The time until a witness gets the report of another one, if that is before the next tick.
    #[must_use]
    pub fn until_report(&self, env: &impl FailoverEnv) -> Option<Span> {
        let witnesses = self.agents.iter();
        let witnesses = witnesses.filter(|(at, own)| own.agent.is_witness() && env.runs(**at));
        let arrivals = witnesses.flat_map(|(_, own)| {
            let sender = |from: &Ipv4Addr| self.agents.get(own.peers.get(from)?);
            own.answers.iter().filter(move |(_, from, answer)| {
                matches!(answer, Answer::Report(_))
                    && sender(from).is_some_and(|it| it.agent.is_witness())
            })
        });
        let first = arrivals.map(|it| it.0.max(env.now())).min()?;
        Some(first.since(env.now())).filter(|it| *it < until_tick(env.now()))
    }

    /// Between two ticks, the witnesses take what has arrived.
    pub fn take_reports(&mut self, env: &impl FailoverEnv) -> Vec<FailoverNote> {
        let mut notes = Vec::new();
        for (machine, own) in &mut self.agents {
            if own.agent.is_witness() && env.runs(*machine) {
                own.take_answers(env.now());
                if own.note_decisions(*machine, &mut notes) {
                    self.calm = self.calm.map(|_| 0);
                }
            }
        }
        notes
    }

    fn exchange(&mut self, env: &mut impl FailoverEnv, machine: EndpointId) {
        let now = env.now();
        let own = self.agents.get_mut(&machine).expect("listed");
        own.take_answers(now);
        let messages = own.agent.tick();
        for (all, answer) in [
            (messages.pings, Answer::Ping),
            (messages.direct_pings, Answer::DirectPing),
        ] {
            for to in all {
                let trip = env.ping(
                    machine,
                    own.peers[&to],
                    matches!(answer, Answer::DirectPing),
                );
                own.answers
                    .extend(trip.map(|trip| (now + trip, to, answer.clone())));
            }
        }
        let ask = |to| {
            let other = self.agents[&machine].peers[&to];
            // TCP's handshake, and the report.
            let takes = env.ping(machine, other, false)? + env.ping(machine, other, false)?;
            let report = self.agents.get_mut(&other)?.agent.answer();
            Some((now + takes, to, Answer::Report(report)))
        };
        let reports: Vec<_> = messages.questions.into_iter().filter_map(ask).collect();
        self.agents
            .get_mut(&machine)
            .expect("listed")
            .answers
            .extend(reports);
    }

    /// The witnesses that miss a machine, each with what it knows of all machines.
    pub fn witnesses(
        &self,
    ) -> impl Iterator<Item = (EndpointId, BTreeMap<EndpointId, PeerHealth>)> {
        let agents = self.agents.iter();
        let witnesses = agents.filter(|(_, it)| it.agent.is_witness() && !it.lost.is_empty());
        witnesses.map(|(machine, own)| {
            let states = own
                .peers
                .iter()
                .map(|(at, peer)| (*peer, own.agent.state_of(*at)));
            (
                *machine,
                states.chain([(*machine, PeerHealth::Answers)]).collect(),
            )
        })
    }
}

impl SimAgent {
    fn take_answers(&mut self, now: Time) {
        for (_, from, answer) in self.answers.extract_if(.., |it| it.0 <= now) {
            match answer {
                Answer::Ping => self.agent.ping_answered(from),
                Answer::DirectPing => self.agent.direct_ping_answered(from),
                Answer::Report(report) => self.agent.reported(from, report),
            }
        }
    }

    /// Returns whether anything is new.
    fn note_decisions(&mut self, machine: EndpointId, notes: &mut Vec<FailoverNote>) -> bool {
        let (agent, peers) = (&self.agent, &self.peers);
        let relays: Vec<_> = agent
            .detours()
            .map(|(to, hub)| (peers[&to], peers[&hub]))
            .collect();
        let lost: Vec<_> = agent
            .lost()
            .map(|it| (peers[&it], agent.state_of(it)))
            .collect();
        if relays != self.relays {
            notes.push(FailoverNote::Relays(machine, relays.clone()));
        }
        let gone = lost
            .iter()
            .filter(|it| it.1 == PeerHealth::Gone && !self.lost.contains(it));
        notes.extend(gone.map(|it| FailoverNote::Gone(machine, it.0)));
        let is_new = relays != self.relays || lost != self.lost;
        (self.relays, self.lost) = (relays, lost);
        is_new
    }
}
