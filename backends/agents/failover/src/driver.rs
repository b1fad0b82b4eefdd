//! The agent's event loop: feeds ticks, pings and reports to `FailoverAgent`, and publishes its decisions to the tasks.

use crate::connections::{self, DeadEnds};
use crate::exchange::{self, AgentMessage, Fences, RemovedPods};
use crate::node_pods::{self, NodePods};
use crate::ping::Pinger;
use crate::polls::{Datagram, PollSocket};
use crate::situation::Situation;
use crate::system::{ErrorLog, StoredConfig, list, replace_file};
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

/// How often the configuration files are read.
const RELOAD_INTERVAL: Duration = Duration::from_millis(300);

/// How long connections to a machine are reset after it has left the mesh.
const RESET_AFTER_REMOVAL: Duration = Duration::from_secs(10);

/// For this long after its start, the agent does not assume that a machine without a missed ping is responding.
const STARTUP_GRACE: Duration = Duration::from_secs(2);

/// How often the status file is written.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

struct Driver {
    started: Instant,
    agent: FailoverAgent,
    config: StoredConfig,
    /// Publishes `config` to the tasks.
    config_sender: watch::Sender<StoredConfig>,
    /// The machines that have left the mesh, and when.
    removed_machines: BTreeMap<Ipv4Addr, Instant>,
    /// The lost machines that were last published and logged.
    lost: Vec<Ipv4Addr>,
    /// The pods that each other witness last reported as removed from the endpoints, during the current loss.
    removed_by_others: BTreeMap<Ipv4Addr, RemovedPods>,
    /// The pods that the tasks `endpoints` and `leaders` have removed from the endpoints.
    removed_pods: [watch::Receiver<RemovedPods>; 2],
    situation: watch::Sender<Situation>,
    avoidance: watch::Sender<Avoidance>,
    relays: watch::Sender<Relays>,
    dead_ends: watch::Sender<DeadEnds>,
    fences: watch::Sender<Fences>,
}

/// Runs the agent until its process is stopped. [`crate::undo`] must be called afterwards.
///
/// # Errors
/// If Quorate has not set up the agent on this machine, or the agent cannot open its sockets.
pub async fn run() -> io::Result<Infallible> {
    let config = StoredConfig::read()?;
    let listener = exchange::listen(config.settings.address, FAILOVER_PORT).await?;
    let pinger = Pinger::open()?;
    let polls = PollSocket::open(config.settings.address).await?;
    let mut tasks = JoinSet::new();
    let mut driver = Driver::start(config, &mut tasks);
    let (pods_sender, mut pods) = watch::channel(NodePods::default());
    tasks.spawn(node_pods::run_loop(
        driver.config_sender.subscribe(),
        pods_sender,
    ));
    let mut avoidance = driver.avoidance.subscribe();
    let mut ticks = timer(Duration::from_millis(TICK_MS));
    let (mut reloads, mut statuses) = (timer(RELOAD_INTERVAL), timer(STATUS_INTERVAL));
    let (mut queries, mut errors, mut status_errors) =
        (JoinSet::new(), ErrorLog::default(), ErrorLog::default());
    loop {
        tokio::select! {
            _ = ticks.tick(), if driver.has_failover() => {
                let messages = driver.agent.tick();
                pinger.send(&messages, &driver.relays.borrow());
                polls.poll(&messages.polls);
                for agent in messages.queries {
                    queries.spawn(exchange::query(agent, FAILOVER_PORT));
                }
                driver.publish();
            }
            _ = reloads.tick() => {
                let config = errors.check("read the settings", StoredConfig::read());
                if let Some(config) = config.filter(|it| *it != driver.config) {
                    driver.configure(config);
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
                driver.agent.record_reply(ping.machine, ping.kind, ping.sequence, round_trip);
            }
            received = polls.receive() => match received? {
                (from, Datagram::Ballot(ballot)) => driver.agent.record_ballot(*from.ip(), ballot),
                (from, Datagram::Poll(token)) => {
                    if let Some(ballot) = driver.agent.handle_poll(*from.ip()) {
                        polls.respond(from, token, ballot);
                    }
                }
            },
            Ok((stream, from)) = listener.accept() => driver.respond(stream, from),
            Some(response) = queries.join_next() => {
                if let Some((from, report)) = response? {
                    driver.on_report(from, report);
                }
            }
            Some(result) = tasks.join_next() => return Ok(result?),
        }
    }
}

/// A periodic timer that does not catch up on missed ticks.
fn timer(period: Duration) -> tokio::time::Interval {
    let mut timer = interval(period);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}

impl Driver {
    fn start(config: StoredConfig, tasks: &mut JoinSet<Infallible>) -> Self {
        let (removed_by_endpoints, removed_by_leaders) =
            (watch::Sender::default(), watch::Sender::default());
        let mut driver = Self {
            started: Instant::now(),
            agent: FailoverAgent::new(config.settings.clone()),
            config: config.clone(),
            config_sender: watch::Sender::new(config.clone()),
            removed_machines: BTreeMap::new(),
            lost: Vec::new(),
            removed_by_others: BTreeMap::new(),
            removed_pods: [
                removed_by_endpoints.subscribe(),
                removed_by_leaders.subscribe(),
            ],
            situation: watch::Sender::default(),
            avoidance: watch::Sender::default(),
            relays: watch::Sender::default(),
            dead_ends: watch::Sender::default(),
            fences: watch::Sender::default(),
        };
        let own_ip = config.settings.address;
        driver.configure(config);
        driver.publish();
        let (config, situation) = (
            driver.config_sender.subscribe(),
            driver.situation.subscribe(),
        );
        tasks.spawn(endpoints::run_loop(
            own_ip,
            config.clone(),
            situation.clone(),
            removed_by_endpoints,
        ));
        tasks.spawn(leaders::run_loop(
            config.clone(),
            situation.clone(),
            removed_by_leaders,
        ));
        tasks.spawn(leaders::switchovers::run_loop(
            config.clone(),
            situation.clone(),
            driver.avoidance.subscribe(),
            driver.fences.clone(),
        ));
        tasks.spawn(fences::run_loop(
            config.clone(),
            driver.avoidance.subscribe(),
            driver.fences.clone(),
        ));
        tasks.spawn(respread::run_loop(config.clone(), situation.clone()));
        tasks.spawn(evictions::run_loop(config, situation));
        tasks.spawn(services::run_loop(
            driver.config_sender.subscribe(),
            driver.avoidance.subscribe(),
        ));
        tasks.spawn(tunnels::run_loop(driver.relays.subscribe()));
        tasks.spawn(connections::run_loop(
            driver.dead_ends.subscribe(),
            driver.config_sender.subscribe(),
            driver.avoidance.subscribe(),
        ));
        driver
    }

    fn configure(&mut self, config: StoredConfig) {
        self.agent.set_settings(config.settings.clone());
        self.agent.set_peers(config.routes.machines());
        let default_relays = config.routes.relay_nodes();
        let uses_defaults = config.duties.returns_to_relay_nodes;
        self.agent
            .set_default_relays(default_relays.filter(|_| uses_defaults));
        let previous_peers: Vec<_> = self.peers().map(|it| (it, Instant::now())).collect();
        self.removed_machines.extend(previous_peers);
        for (address, _) in config.routes.machines() {
            self.removed_machines.remove(&address);
        }
        self.config_sender.send_replace(config.clone());
        self.config = config;
        // New settings may have replaced the mesh links, which removes all relays, so wake the task that sets them.
        self.relays.send_if_modified(|it| !it.is_empty());
    }

    /// Whether failover is configured, or earlier failover changes still have to be undone. Otherwise the agent only
    /// does its load balancer work, and sends no pings.
    fn has_failover(&self) -> bool {
        let settings = &self.config.settings;
        !(settings.witnesses.is_empty()
            && settings.relay_nodes.is_empty()
            && self.removed_machines.is_empty()
            && self.lost.is_empty()
            && self.situation.borrow().states.is_empty()
            && self.avoidance.borrow().machines.is_empty()
            && self.relays.borrow().is_empty())
    }

    fn peers(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.config.routes.machines().map(|(address, _)| address)
    }

    fn respond(&mut self, stream: TcpStream, from: SocketAddr) {
        if self.peers().any(|peer| peer == from.ip()) {
            let report = AgentMessage {
                machines: self.agent.handle_query(),
                removed_pods: self.own_removed_pods(),
                fences: Some(self.fences.borrow().clone()),
            };
            tokio::spawn(exchange::send(stream, report));
        }
    }

    fn on_report(&mut self, from: Ipv4Addr, report: AgentMessage) {
        self.agent.record_report(from, report.machines);
        if self.config.settings.witnesses.contains(&from) {
            self.removed_by_others.insert(from, report.removed_pods);
            self.publish();
        }
    }

    /// Publishes the desired state to the tasks.
    fn publish(&mut self) {
        self.removed_machines
            .retain(|_, since| since.elapsed() < RESET_AFTER_REMOVAL);
        let agent = &self.agent;
        let lost: Vec<_> = agent.lost().collect();
        if lost != self.lost {
            eprintln!("lost machines: [{}]", list(&lost));
            self.lost = lost;
        }
        let has_loss = !self.lost.is_empty();
        self.removed_by_others
            .retain(|from, _| has_loss && agent.state_of(*from) == PeerHealth::Responds);
        update(&self.situation, self.find_situation());
        update(&self.avoidance, agent.avoidance().clone());
        update(&self.relays, agent.active_relays().collect());
        update(&self.dead_ends, self.find_dead_ends());
    }

    fn find_situation(&self) -> Situation {
        let (agent, manifest_avoided) = (&self.agent, &self.config.duties.avoided);
        let avoidance = agent.avoidance();
        let avoided: BTreeSet<_> = avoidance.machines.keys().chain(manifest_avoided).collect();
        let unreachable: BTreeSet<_> = agent.unreachable().collect();
        let is_starting = self.started.elapsed() < STARTUP_GRACE;
        if !agent.is_witness() || (unreachable.is_empty() && avoided.is_empty() && !is_starting) {
            return Situation::default();
        }
        // Each change of the situation causes a round of list requests. So a machine with late pings counts as
        // responding, unless it is unreachable or some machine is lost.
        let state = |it| {
            if !self.lost.is_empty() {
                agent.state_of(it)
            } else if is_starting || unreachable.contains(&it) {
                PeerHealth::Unknown
            } else {
                PeerHealth::Responds
            }
        };
        let machines = self.peers().chain([self.config.settings.address]);
        let states = machines.map(|it| (it, state(it).avoided_if(avoided.contains(&it))));
        let draining = avoidance.draining.iter().copied();
        Situation {
            states: states.collect(),
            draining: draining
                .filter(|it| !manifest_avoided.contains(it))
                .collect(),
            witnesses: agent.working_witnesses(),
        }
    }

    fn own_removed_pods(&self) -> RemovedPods {
        let mut merged = RemovedPods::new();
        for list in &self.removed_pods {
            for (node, pods) in &*list.borrow() {
                merged.entry(*node).or_default().extend(pods);
            }
        }
        merged
    }

    fn find_dead_ends(&self) -> DeadEnds {
        let (own_removed, mut dead_ends) = (self.own_removed_pods(), DeadEnds::default());
        dead_ends.marks_probes = self.config.duties.marks_probes;
        dead_ends.gone_machines.extend(self.removed_machines.keys());
        for machine in &self.lost {
            let lists = self.removed_by_others.values().chain([&own_removed]);
            let pods = lists.filter_map(|it| it.get(machine)).flatten();
            dead_ends.lost.extend(pods.clone().chain([machine]));
            if self.agent.state_of(*machine) == PeerHealth::Gone {
                // A pod in the host's network shares its address with everything else there, such as etcd or Ceph.
                dead_ends
                    .gone_pods
                    .extend(pods.filter(|pod| *pod != machine));
                dead_ends.gone_machines.insert(*machine);
            }
        }
        dead_ends
    }
}

/// Wakes the receivers only if the value has changed.
fn update<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| std::mem::replace(current, value) != *current);
}
