//! The failover agents of all machines: the code of [`quorate_failover`], with simulated pings, reports and ballots. A
//! ballot is a witness's vote on which machines or provider to *avoid*, that is, to keep traffic away from.
//!
//! All agents tick together, at multiples of [`TICK`]. They count ticks and have no clock, so they can sleep while
//! nothing can change, until the world wakes them. Like real witnesses, simulated ones act on each other's reports
//! without waiting for a tick. This module does not depend on how the network carries a packet.

mod agent;
mod env;

pub use env::{FailoverEnv, FailoverNote, SimAvoidance};

use crate::ids::EndpointId;
use agent::{Response, SimAgent};
use quorate_failover::{DETECTION_TICKS, FailoverSettings, PeerHealth, PingKind, TICK_MS};
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The time between two ticks.
pub const TICK: Span = Span::from_ms(TICK_MS);

/// The time until the witnesses agree that a machine is lost.
pub const DETECTION: Span = Span::from_ms(DETECTION_TICKS * TICK_MS);

/// While ping results vary randomly, agents stay awake for this many ticks, because a later result may still make them
/// avoid a machine.
const UNSTEADY_TICKS: u64 = 600;

/// The time until the next tick. Faults do not shift the ticks, so a fault can occur at any point between two ticks.
#[must_use]
pub fn until_tick(now: Time) -> Span {
    Span(TICK.0 - now.since(Time::ZERO).0 % TICK.0)
}

/// The failover agents of all machines.
#[derive(Debug, Clone, Default)]
pub struct SimFailover {
    agents: BTreeMap<EndpointId, SimAgent>,
    /// The ticks since the last change; `None` while the agents sleep.
    quiet_ticks: Option<u64>,
    /// The time for which the world has scheduled a wake-up.
    alarm_at: Time,
    /// The provider and the machines that a majority of the witnesses avoids.
    agreed: SimAvoidance,
}

impl SimFailover {
    /// Starts the agent of a machine, or updates its settings and peers. Each peer is given as its address, its
    /// endpoint, and whether there is a tunnel to it.
    pub fn configure(
        &mut self,
        machine: EndpointId,
        settings: FailoverSettings,
        peers: &[(Ipv4Addr, EndpointId, bool)],
    ) {
        let sim_agent = self.agents.entry(machine);
        sim_agent
            .or_insert_with(|| SimAgent::new(machine, settings.clone()))
            .configure(settings, peers);
    }

    /// Tells an agent which relay node its mesh links use by default for each machine without a tunnel.
    pub fn set_default_relays(&mut self, machine: EndpointId, relays: Vec<(Ipv4Addr, Ipv4Addr)>) {
        self.agent_mut(machine).agent.set_default_relays(relays);
    }

    /// The peer that the agent of `machine` knows at `address`.
    #[must_use]
    pub fn peer_of(&self, machine: EndpointId, address: Ipv4Addr) -> Option<EndpointId> {
        self.agents.get(&machine)?.peers.get(&address).copied()
    }

    /// The other machines that an agent knows.
    pub fn peers_of(&self, machine: EndpointId) -> impl Iterator<Item = EndpointId> {
        self.agents[&machine].peers.values().copied()
    }

    /// Tells a witness the number of ready pods on each node. The witness pings a pod on each of these nodes.
    pub fn set_pods(&mut self, witness: EndpointId, nodes: &BTreeMap<EndpointId, u32>) {
        self.agent_mut(witness).set_pods(nodes);
    }

    /// Stops the agent of a machine. Returns whether the agent was avoiding any machine.
    pub fn stop(&mut self, machine: EndpointId) -> bool {
        self.agents
            .remove(&machine)
            .is_some_and(|it| !it.avoidance.machines.is_empty())
    }

    /// Wakes the agents, because something may have changed. Returns whether they were asleep and now need a tick.
    pub fn wake(&mut self) -> bool {
        !self.agents.is_empty() && self.quiet_ticks.replace(0).is_none()
    }

    /// Whether the agents need another tick.
    #[must_use]
    pub fn is_awake(&self) -> bool {
        self.quiet_ticks.is_some()
    }

    /// Whether the world or an agent's decisions may have changed since the last tick started.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        self.quiet_ticks == Some(0)
    }

    /// When to wake the agents for their next decision or one of the `deadlines`. Returns `None` if there is no such
    /// time, or if an alarm that is already scheduled wakes them in time.
    pub fn next_alarm(&mut self, env: &impl FailoverEnv, deadlines: Vec<Time>) -> Option<Time> {
        let now = env.now();
        let running = self.agents.values().filter(|it| env.is_running(it.machine));
        let decision_times =
            running.filter_map(|it| Some(now + TICK.times(it.agent.ticks_until_return()?)));
        let earliest = decision_times.chain(deadlines).filter(|it| *it > now).min();
        self.alarm_at = earliest.filter(|it| self.alarm_at <= now || *it < self.alarm_at)?;
        Some(self.alarm_at)
    }

    /// Ticks all agents whose machines are running.
    pub fn tick(&mut self, env: &mut impl FailoverEnv) -> Vec<FailoverNote> {
        self.agents.values_mut().for_each(|it| it.catch_up(env));
        let machines: Vec<EndpointId> = self
            .agents
            .keys()
            .copied()
            .filter(|it| env.is_running(*it))
            .collect();
        let (mut notes, mut settling_ticks) = (Vec::new(), 0);
        let mut quiet_ticks = self.quiet_ticks.unwrap_or(0) + 1;
        for machine in machines {
            self.exchange(env, machine);
            let sim_agent = self.agent_mut(machine);
            if sim_agent.note_decisions(&mut notes) {
                quiet_ticks = 0;
            }
            let all_peers_run = || sim_agent.peers.values().all(|peer| env.is_running(*peer));
            if env.is_disturbed() || !all_peers_run() || !sim_agent.agent.is_at_rest() {
                settling_ticks = settling_ticks.max(sim_agent.agent.settling_ticks());
            }
        }
        if settling_ticks > 0 && self.agreed.machines.is_empty() && env.is_unsteady() {
            settling_ticks = settling_ticks.max(UNSTEADY_TICKS);
        }
        self.quiet_ticks = (quiet_ticks < settling_ticks).then_some(quiet_ticks);
        notes
    }

    /// The time until a witness receives another witness's report, if that is before the next tick.
    #[must_use]
    pub fn until_report(&self, env: &impl FailoverEnv) -> Option<Span> {
        let witnesses = self.witnesses().filter(|it| env.is_running(*it));
        let arrivals = witnesses.map(|it| &self.agents[&it]).flat_map(|sim_agent| {
            let sender = |from: &Ipv4Addr| self.agents.get(sim_agent.peers.get(from)?);
            sim_agent
                .responses
                .iter()
                .filter(move |(_, from, response)| {
                    matches!(response, Response::Report(_))
                        && sender(from).is_some_and(|it| it.agent.is_witness())
                })
        });
        let earliest = arrivals.map(|it| it.0.max(env.now())).min()?;
        Some(earliest.since(env.now())).filter(|it| *it < until_tick(env.now()))
    }

    /// Delivers the responses that have arrived at witnesses between two ticks.
    pub fn deliver_reports(&mut self, env: &impl FailoverEnv) -> Vec<FailoverNote> {
        let mut notes = Vec::new();
        for (machine, sim_agent) in &mut self.agents {
            if sim_agent.agent.is_witness() && env.is_running(*machine) {
                sim_agent.deliver_responses(env.now());
                if sim_agent.note_decisions(&mut notes) {
                    self.quiet_ticks = self.quiet_ticks.map(|_| 0);
                }
            }
        }
        notes
    }

    fn agent_mut(&mut self, machine: EndpointId) -> &mut SimAgent {
        self.agents
            .get_mut(&machine)
            .expect("the machine has an agent")
    }

    fn exchange(&mut self, env: &mut impl FailoverEnv, machine: EndpointId) {
        let messages = self.agent_mut(machine).tick(env);
        let requests = messages.queries.into_iter().map(|to| (to, false));
        let polls = messages.polls.into_iter().map(|to| (to, true));
        for (to, is_poll) in requests.chain(polls) {
            if let Some((at, response)) = self.request(env, machine, to, is_poll) {
                self.agent_mut(machine).responses.push((at, to, response));
            }
        }
    }

    /// Requests a ballot (if `is_poll`) or a status report from another agent, and returns the response with the time
    /// of its arrival.
    fn request(
        &mut self,
        env: &mut impl FailoverEnv,
        machine: EndpointId,
        to: Ipv4Addr,
        is_poll: bool,
    ) -> Option<(Time, Response)> {
        let sim_agent = &self.agents[&machine];
        let (address, peer) = (sim_agent.address, sim_agent.peers[&to]);
        let mut latency = env.ping((machine, peer), PingKind::Routed, false)?;
        let responder = self.agents.get_mut(&peer)?;
        let response = if is_poll {
            Response::Ballot(Box::new(responder.agent.handle_poll(address)?.clone()))
        } else {
            // The first round trip was TCP's handshake.
            latency += env.ping((machine, peer), PingKind::Routed, false)?;
            Response::Report(responder.agent.handle_query())
        };
        Some((env.now().max(responder.busy_until) + latency, response))
    }

    /// The machines whose agents are witnesses.
    pub fn witnesses(&self) -> impl Iterator<Item = EndpointId> {
        let witnesses = self.agents.values().filter(|it| it.agent.is_witness());
        witnesses.map(|it| it.machine)
    }

    /// Whether an agent considers any machine lost.
    #[must_use]
    pub fn has_lost_peers(&self, machine: EndpointId) -> bool {
        !self.agents[&machine].lost.is_empty()
    }

    /// The health of every machine, including its own, as an agent sees it.
    #[must_use]
    pub fn states(&self, machine: EndpointId) -> BTreeMap<EndpointId, PeerHealth> {
        let sim_agent = &self.agents[&machine];
        sim_agent
            .machines()
            .map(|(address, it)| (it, sim_agent.agent.state_of(address)))
            .collect()
    }

    /// The provider and machines that an agent avoids.
    #[must_use]
    pub fn avoidance(&self, machine: EndpointId) -> &SimAvoidance {
        &self.agents[&machine].avoidance
    }

    /// The provider that each agent avoids.
    pub fn avoided_providers(&self) -> impl Iterator<Item = (EndpointId, &str)> {
        self.agents
            .values()
            .filter_map(|it| Some((it.machine, it.avoidance.provider.as_deref()?)))
    }

    /// The provider and the machines that most witnesses avoid. The timeline and the invariants use this summary.
    #[must_use]
    pub fn agreed(&self) -> &SimAvoidance {
        &self.agreed
    }

    /// Updates [`Self::agreed()`], and returns its previous value if it has changed.
    pub fn update_agreed(&mut self, env: &impl FailoverEnv) -> Option<SimAvoidance> {
        let running = self.witnesses().filter(|it| env.is_running(*it));
        let avoidances: Vec<_> = running.map(|it| self.avoidance(it)).collect();
        let by_majority = |test: &dyn Fn(&SimAvoidance) -> bool| {
            2 * avoidances.iter().filter(|it| test(it)).count() > avoidances.len()
        };
        let mut providers = avoidances.iter().filter_map(|it| it.provider.as_ref());
        let machines = avoidances.iter().flat_map(|it| it.machines.iter().copied());
        let agreed = SimAvoidance {
            provider: providers
                .find(|name| by_majority(&|it| it.provider.as_ref() == Some(name)))
                .cloned(),
            machines: machines
                .filter(|machine| by_majority(&|it| it.machines.contains(machine)))
                .collect(),
            is_draining: false,
        };
        (agreed != self.agreed).then(|| std::mem::replace(&mut self.agreed, agreed))
    }
}
