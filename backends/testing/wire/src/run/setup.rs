//! Sets up the hosts of a run, and the latencies between them.

use super::WireRun;
use crate::WARM_UP;
use crate::client::{self, WirePopulation};
use crate::hosts::WireHosts;
use crate::load_balancer::{self, HasBackend};
use crate::log::WireLog;
use crate::name_server;
use crate::resolver::WireResolvers;
use hickory_proto::rr::Name;
use quorate_chaos::run::client_systems;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// The interval at which hosts are scheduled. Messages arrive at the start of a tick.
pub(crate) const TICK: Duration = Duration::from_millis(10);

/// The one-way latency between machines in neighbouring regions: half the round-trip time that was measured between
/// clouds in Frankfurt and Paris.
const ONE_WAY_LATENCY: Duration = Duration::from_millis(5);

/// How many segments and connections may queue at a socket. All segments of a held link arrive together when the link
/// is released, and turmoil panics if the queue is full.
const SOCKET_CAPACITY: usize = 1 << 20;

/// The start of every run: 2026-01-01.
const EPOCH: Duration = Duration::from_secs(1_767_225_600);

fn epoch() -> std::time::SystemTime {
    std::time::SystemTime::UNIX_EPOCH + EPOCH
}

impl<'a> WireRun<'a> {
    pub(crate) fn new(scenario: &'a Arc<Scenario>, hosts: &'a WireHosts, seed: u64) -> Self {
        let sim = turmoil::Builder::new()
            .rng_seed(seed)
            .epoch(epoch())
            .tick_duration(TICK)
            .min_message_latency(ONE_WAY_LATENCY)
            .max_message_latency(ONE_WAY_LATENCY)
            .simulation_duration(Duration::MAX)
            .tcp_capacity(SOCKET_CAPACITY)
            .udp_capacity(SOCKET_CAPACITY)
            .build();
        let has_backend = |_| Arc::new(AtomicBool::new(true));
        let mut run = Self {
            scenario,
            hosts,
            seed: Seed(seed),
            sim,
            log: WireLog::default(),
            has_backend: hosts.services.iter().map(has_backend).collect(),
            held_links: BTreeMap::new(),
            stopped_hosts: BTreeMap::new(),
            dead_machines: BTreeMap::new(),
            active: BTreeMap::new(),
        };
        run.add_name_servers();
        run.add_load_balancers();
        run.add_clients();
        run.set_latencies();
        run
    }

    fn add_name_servers(&mut self) {
        let labels = Arc::new(self.hosts.check_labels());
        for server in &self.hosts.name_servers {
            let config = self.hosts.dns_configs[&server.provider].clone();
            let seed = self.seed.stream(&server.name, "name-server").bits();
            let (name, labels) = (server.name.clone(), Arc::clone(&labels));
            let log = self.log.clone();
            self.sim.host(server.address, move || {
                let (name, config) = (name.clone(), config.clone());
                name_server::run_name_server(name, config, seed, Arc::clone(&labels), log.clone())
            });
        }
    }

    fn add_load_balancers(&mut self) {
        for balancer in &self.hosts.load_balancers {
            let port = |service: &usize| {
                let port = self.hosts.services[*service].port;
                (port, Arc::clone(&self.has_backend[*service]))
            };
            let ports: Vec<(u16, HasBackend)> = balancer.services.iter().map(port).collect();
            self.sim.host(balancer.address, move || {
                load_balancer::run_load_balancer(ports.clone())
            });
        }
    }

    fn add_clients(&mut self) {
        let scenario = Arc::clone(self.scenario);
        let until: Span = scenario
            .phases
            .iter()
            .fold(WARM_UP, |sum, phase| sum + phase.duration.0);
        for (index, (clients, host)) in scenario.clients.iter().zip(&self.hosts.clients).enumerate()
        {
            let population = Arc::new(WirePopulation {
                index,
                name: clients.name.clone(),
                port: self.hosts.services[host.service].port,
                interval: Span(Span::from_secs(1_000).0 / clients.rate.0.max(1)),
                systems: client_systems(clients),
                connect_timeout: clients.connect_timeout.map(|timeout| timeout.0),
                timeout: clients.timeout.0,
                until,
            });
            let servers = self
                .hosts
                .name_servers
                .iter()
                .filter(|s| s.provider == host.provider);
            let servers: Vec<SocketAddr> = servers
                .map(|s| SocketAddr::from((s.address, name_server::PORT)))
                .collect();
            let name = Name::from_ascii(&host.hostname).expect("a manifest's names are names");
            let (seed, log, strict_ttl) = (self.seed, self.log.clone(), clients.strict_ttl);
            self.sim.host(host.address, move || {
                let resolvers = WireResolvers::new(
                    seed,
                    &population.name,
                    strict_ttl,
                    name.clone(),
                    servers.clone(),
                    log.clone(),
                );
                client::run_clients(Arc::clone(&population), resolvers, seed, log.clone())
            });
        }
    }

    /// Sets the latency between each client host and all other hosts.
    fn set_latencies(&self) {
        for (clients, host) in self.scenario.clients.iter().zip(&self.hosts.clients) {
            let client = IpAddr::V4(host.address);
            let one_way = Duration::from_nanos(clients.round_trip().0 / 2);
            for other in self.other_hosts(&[client]) {
                self.sim.set_link_latency(client, other, one_way);
            }
        }
    }
}
