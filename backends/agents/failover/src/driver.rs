//! The loop around the agent's decisions.

use crate::connections::{self, DeadEnds};
use crate::exchange::{self, AgentMessage, Fences, WithdrawnPods};
use crate::node_pods::{self, NodePods};
use crate::ping::Pinger;
use crate::polls::{Datagram, PollSocket};
use crate::situation::Situation;
use crate::system::{ErrorLog, Stored, list, replace_file};
use crate::{endpoints, evictions, fences, leaders, respread, services, tunnels};
use quorate_failover::{Avoidance, FailoverAgent, PeerHealth, STATUS_FILE, TICK_MS};
use quorate_hosts::Relays;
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

/// Between two writes of the status file.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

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
    avoidance: watch::Sender<Avoidance>,
    relays: watch::Sender<Relays>,
    dead_ends: watch::Sender<DeadEnds>,
    fences: watch::Sender<Fences>,
}

/// Runs the agent until its process is ended. [`crate::undo`] has to follow.
///
/// # Errors
/// Quorate has not set it up on this machine, or it cannot open its sockets.
pub async fn run() -> io::Result<Infallible> {
    let stored = Stored::read()?;
    let listener = exchange::listen(stored.settings.address, FAILOVER_PORT).await?;
    let pinger = Pinger::open()?;
    let polls = PollSocket::open(stored.settings.address).await?;
    let mut tasks = JoinSet::new();
    let mut driver = Driver::start(stored, &mut tasks);
    let (pods_sender, mut pods) = watch::channel(NodePods::default());
    tasks.spawn(node_pods::keep(driver.shared.subscribe(), pods_sender));
    let mut avoidance = driver.avoidance.subscribe();
    let [mut ticks, mut reloads, mut statuses] =
        [Duration::from_millis(TICK_MS), RELOAD, STATUS_INTERVAL].map(|period| {
            let mut timer = interval(period);
            timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
            timer
        });
    let (mut questions, mut errors, mut status_errors) =
        (JoinSet::new(), ErrorLog::default(), ErrorLog::default());
    loop {
        tokio::select! {
            _ = ticks.tick(), if driver.has_failover() => {
                let messages = driver.agent.tick();
                pinger.send(&messages, &driver.relays.borrow());
                polls.poll(&messages.polls);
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
            _ = statuses.tick() => {
                let status = serde_json::to_string(&driver.agent.status())? + "\n";
                status_errors.check("write the status file", replace_file(STATUS_FILE, &status));
            }
            Ok(()) = avoidance.changed() => {
                eprintln!("degraded machines that traffic avoids: {}", serde_json::to_string(driver.agent.avoidance())?);
                statuses.reset_immediately();
            }
            Ok(()) = pods.changed() => {
                let pods = pods.borrow_and_update();
                driver.agent.set_probe_pods(&pods.probes);
                driver.agent.set_ready_pods(pods.ready.clone());
            }
            reply = pinger.reply() => {
                let (ping, round_trip) = reply?;
                driver.agent.replied(ping.machine, ping.kind, ping.sequence, round_trip);
            }
            received = polls.receive() => match received? {
                (from, Datagram::Ballot(ballot)) => driver.agent.ballot_received(*from.ip(), ballot),
                (from, Datagram::Poll(token)) => {
                    if let Some(ballot) = driver.agent.polled(*from.ip()) {
                        polls.respond(from, token, ballot);
                    }
                }
            },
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
            avoidance: watch::Sender::default(),
            relays: watch::Sender::default(),
            dead_ends: watch::Sender::default(),
            fences: watch::Sender::default(),
        };
        let own = stored.settings.address;
        driver.configure(stored);
        driver.publish();
        let (stored, situation) = (driver.shared.subscribe(), driver.situation.subscribe());
        tasks.spawn(endpoints::keep(
            own,
            stored.clone(),
            situation.clone(),
            of_endpoints,
        ));
        tasks.spawn(leaders::keep(stored.clone(), situation.clone(), of_leaders));
        tasks.spawn(leaders::switchovers::keep(
            stored.clone(),
            situation.clone(),
            driver.avoidance.subscribe(),
            driver.fences.clone(),
        ));
        tasks.spawn(fences::keep(
            stored.clone(),
            driver.avoidance.subscribe(),
            driver.fences.clone(),
        ));
        tasks.spawn(respread::keep(stored.clone(), situation.clone()));
        tasks.spawn(evictions::keep(stored, situation));
        tasks.spawn(services::keep(
            driver.shared.subscribe(),
            driver.avoidance.subscribe(),
        ));
        tasks.spawn(tunnels::keep(driver.relays.subscribe()));
        tasks.spawn(connections::keep(
            driver.dead_ends.subscribe(),
            driver.shared.subscribe(),
            driver.avoidance.subscribe(),
        ));
        driver
    }

    fn configure(&mut self, stored: Stored) {
        self.agent.set_settings(stored.settings.clone());
        self.agent.set_peers(stored.routes.machines());
        let usual_relays = stored.routes.relay_nodes();
        let returns = stored.duties.returns_to_relay_nodes;
        self.agent
            .set_usual_relays(usual_relays.filter(|_| returns));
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
            && self.avoidance.borrow().machines.is_empty()
            && self.relays.borrow().is_empty())
    }

    fn peers(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.stored.routes.machines().map(|(address, _)| address)
    }

    fn answer(&mut self, stream: TcpStream, from: SocketAddr) {
        if self.peers().any(|peer| peer == from.ip()) {
            let report = AgentMessage {
                machines: self.agent.answer(),
                withdrawn: self.own_withdrawn(),
                fences: Some(self.fences.borrow().clone()),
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
        update(&self.avoidance, agent.avoidance().clone());
        update(&self.relays, agent.detours().collect());
        update(&self.dead_ends, self.find_dead_ends());
    }

    fn find_situation(&self) -> Situation {
        let (agent, by_manifest) = (&self.agent, &self.stored.duties.avoided);
        let degraded = agent.avoidance();
        let avoided: BTreeSet<_> = degraded.machines.keys().chain(by_manifest).collect();
        let silent: BTreeSet<_> = agent.silent().collect();
        let is_new = self.started.elapsed() < FIRST_PINGS;
        if !agent.is_witness() || (silent.is_empty() && avoided.is_empty() && !is_new) {
            return Situation::default();
        }
        // Each change costs the API server a round of lists. Without a loss, a late ping decides nothing.
        let state = |it| {
            if !self.lost.is_empty() {
                agent.state_of(it)
            } else if is_new || silent.contains(&it) {
                PeerHealth::Unknown
            } else {
                PeerHealth::Answers
            }
        };
        let machines = self.peers().chain([self.stored.settings.address]);
        let states = machines.map(|it| (it, state(it).avoided_if(avoided.contains(&it))));
        let draining = degraded.draining.iter().copied();
        Situation {
            states: states.collect(),
            draining: draining.filter(|it| !by_manifest.contains(it)).collect(),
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
