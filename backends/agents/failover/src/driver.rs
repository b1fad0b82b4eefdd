//! The loop around the agent's decisions.

use crate::connections::{self, DeadEnds};
use crate::exchange::{self, AgentMessage, WithdrawnPods};
use crate::ping::Pinger;
use crate::situation::Situation;
use crate::system::{ErrorLog, Stored, list};
use crate::{endpoints, evictions, leaders, services, tunnels};
use quorate_failover::{FailoverAgent, PeerHealth, TICK_MS};
use quorate_hosts::{Relays, tunnel_address};
use quorate_model::graph::FAILOVER_PORT;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

/// Between two readings of the stored files.
const RELOAD: Duration = Duration::from_millis(300);

/// So long connections to a machine are reset after it has left the mesh.
const FAREWELL: Duration = Duration::from_secs(10);

/// For so long after its start, an agent does not take a machine that it has not missed yet for one that answers.
const FIRST_PINGS: Duration = Duration::from_secs(2);

struct Driver {
    started: Instant,
    agent: FailoverAgent,
    stored: Stored,
    /// The same, for the tasks.
    shared: watch::Sender<Stored>,
    /// Machines that have left the mesh, and when.
    removed: BTreeMap<Ipv4Addr, Instant>,
    /// For the log.
    lost: Vec<Ipv4Addr>,
    /// What each other witness has said last during the present loss.
    withdrawn_by_others: BTreeMap<Ipv4Addr, WithdrawnPods>,
    /// What `endpoints` and `leaders` say.
    withdrawn: [watch::Receiver<WithdrawnPods>; 2],
    situation: watch::Sender<Situation>,
    relays: watch::Sender<Relays>,
    dead_ends: watch::Sender<DeadEnds>,
}

/// Runs the agent until its process is ended. [`crate::undo`] has to follow.
///
/// # Errors
/// Quorate has not set it up on this machine, or it cannot open its sockets.
pub async fn run() -> io::Result<Infallible> {
    let stored = Stored::read()?;
    let listener = exchange::listen(stored.settings.address, FAILOVER_PORT).await?;
    let pinger = Pinger::open()?;
    let mut tasks = JoinSet::new();
    let mut driver = Driver::start(stored, &mut tasks);
    let [mut ticks, mut reloads] = [Duration::from_millis(TICK_MS), RELOAD].map(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    reloads.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut questions, mut errors) = (JoinSet::new(), ErrorLog::default());
    loop {
        tokio::select! {
            _ = ticks.tick(), if driver.has_failover() => {
                let messages = driver.agent.tick();
                let direct = messages.direct_pings.into_iter().map(tunnel_address);
                pinger.send(messages.pings.into_iter().chain(direct));
                for agent in messages.questions {
                    questions.spawn(exchange::ask(agent, FAILOVER_PORT));
                }
                driver.publish();
            }
            _ = reloads.tick() => {
                let stored = errors.check("read the settings", Stored::read());
                if let Some(stored) = stored.filter(|it| *it != driver.stored) {
                    driver.configure(stored);
                }
            }
            from = pinger.answer() => driver.ping_answered(from?),
            Ok((stream, from)) = listener.accept() => driver.answer(stream, from),
            Some(answer) = questions.join_next() => {
                if let Some((from, report)) = answer? {
                    driver.reported(from, report);
                }
            }
            Some(ended) = tasks.join_next() => return Ok(ended?),
        }
    }
}

impl Driver {
    fn start(stored: Stored, tasks: &mut JoinSet<Infallible>) -> Self {
        let (of_endpoints, of_leaders) = (watch::Sender::default(), watch::Sender::default());
        let mut driver = Self {
            started: Instant::now(),
            agent: FailoverAgent::new(stored.settings.clone()),
            stored: stored.clone(),
            shared: watch::Sender::new(stored.clone()),
            removed: BTreeMap::new(),
            lost: Vec::new(),
            withdrawn_by_others: BTreeMap::new(),
            withdrawn: [of_endpoints.subscribe(), of_leaders.subscribe()],
            situation: watch::Sender::default(),
            relays: watch::Sender::default(),
            dead_ends: watch::Sender::default(),
        };
        let own = stored.settings.address;
        driver.configure(stored);
        driver.publish();
        let (stored, situation) = (driver.shared.subscribe(), driver.situation.subscribe());
        tasks.spawn(endpoints::keep(own, situation.clone(), of_endpoints));
        tasks.spawn(leaders::keep(stored.clone(), situation.clone(), of_leaders));
        tasks.spawn(evictions::keep(stored, situation));
        tasks.spawn(services::keep(driver.shared.subscribe()));
        tasks.spawn(tunnels::keep(driver.relays.subscribe()));
        tasks.spawn(connections::keep(driver.dead_ends.subscribe()));
        driver
    }

    fn configure(&mut self, stored: Stored) {
        self.agent.set_settings(stored.settings.clone());
        self.agent.set_peers(stored.routes.machines());
        let before: Vec<_> = self.peers().map(|it| (it, Instant::now())).collect();
        self.removed.extend(before);
        for (address, _) in stored.routes.machines() {
            self.removed.remove(&address);
        }
        self.shared.send_replace(stored.clone());
        self.stored = stored;
        // New links have ended all relays.
        self.relays.send_if_modified(|it| !it.is_empty());
    }

    /// Without failover an agent only serves load balancers, once it has taken back what it did before.
    fn has_failover(&self) -> bool {
        let settings = &self.stored.settings;
        !(settings.witnesses.is_empty()
            && settings.hubs.is_empty()
            && self.removed.is_empty()
            && self.lost.is_empty()
            && self.situation.borrow().states.is_empty()
            && self.relays.borrow().is_empty())
    }

    fn peers(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.stored.routes.machines().map(|(address, _)| address)
    }

    fn ping_answered(&mut self, from: Ipv4Addr) {
        let relays = self.relays.borrow();
        match relays.keys().find(|it| tunnel_address(**it) == from) {
            Some(machine) => self.agent.direct_ping_answered(*machine),
            None => self.agent.ping_answered(from),
        }
    }

    fn answer(&mut self, stream: TcpStream, from: SocketAddr) {
        if self.peers().any(|peer| peer == from.ip()) {
            let report = AgentMessage {
                machines: self.agent.answer(),
                withdrawn: self.own_withdrawn(),
            };
            tokio::spawn(exchange::send(stream, report));
        }
    }

    fn reported(&mut self, from: Ipv4Addr, report: AgentMessage) {
        self.agent.reported(from, report.machines);
        if self.stored.settings.witnesses.contains(&from) {
            self.withdrawn_by_others.insert(from, report.withdrawn);
            self.publish();
        }
    }

    /// Tells the tasks what should be.
    fn publish(&mut self) {
        self.removed.retain(|_, since| since.elapsed() < FAREWELL);
        let agent = &self.agent;
        let lost: Vec<_> = agent.lost().collect();
        if lost != self.lost {
            eprintln!("lost machines: [{}]", list(&lost));
            self.lost = lost;
        }
        let has_loss = !self.lost.is_empty();
        self.withdrawn_by_others
            .retain(|from, _| has_loss && agent.state_of(*from) == PeerHealth::Answers);
        update(&self.situation, self.find_situation());
        update(&self.relays, agent.detours().collect());
        update(&self.dead_ends, self.find_dead_ends());
    }

    fn find_situation(&self) -> Situation {
        let (agent, avoided) = (&self.agent, &self.stored.duties.avoided);
        let silent: BTreeSet<_> = agent.silent().collect();
        let is_new = self.started.elapsed() < FIRST_PINGS;
        if !agent.is_witness() || (silent.is_empty() && avoided.is_empty() && !is_new) {
            return Situation::default();
        }
        // Each change costs the API server a round of lists. Without a loss, a late ping decides nothing.
        let state = |it| match self.lost.is_empty() {
            false => agent.state_of(it),
            true if is_new || silent.contains(&it) => PeerHealth::Unknown,
            true => PeerHealth::Answers,
        };
        let machines = self.peers().chain([self.stored.settings.address]);
        let states = machines.map(|it| (it, state(it).avoided_if(avoided.contains(&it))));
        Situation {
            states: states.collect(),
            witnesses: agent.working_witnesses(),
        }
    }

    fn own_withdrawn(&self) -> WithdrawnPods {
        let mut all = WithdrawnPods::new();
        for list in &self.withdrawn {
            for (node, pods) in &*list.borrow() {
                all.entry(*node).or_default().extend(pods);
            }
        }
        all
    }

    fn find_dead_ends(&self) -> DeadEnds {
        let (own, mut ends) = (self.own_withdrawn(), DeadEnds::default());
        ends.marks_probes = self.stored.duties.marks_probes;
        ends.gone_machines.extend(self.removed.keys());
        for machine in &self.lost {
            let lists = self.withdrawn_by_others.values().chain([&own]);
            let pods = lists.filter_map(|it| it.get(machine)).flatten();
            ends.lost.extend(pods.clone().chain([machine]));
            if self.agent.state_of(*machine) == PeerHealth::Gone {
                // A pod in the host's network has the address of everything else there, such as etcd or Ceph.
                ends.gone_pods.extend(pods.filter(|pod| *pod != machine));
                ends.gone_machines.insert(*machine);
            }
        }
        ends
    }
}

/// Wakes the receiver only for another value.
fn update<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known);
}
