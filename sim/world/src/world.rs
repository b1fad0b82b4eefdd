//! The simulated world: clouds, network, etcd, Kubernetes, storage, load balancers and clients around one
//! queue, and the orchestrator's engine.
//!
//! Each model owns its state. Only this file and `routes` have the whole world, and they only relay between models.
//!
//! Reading order: this file (the loop), `events` (what the loop handles), `shared` (state that all models use),
//! `shared::calendar` (dates and skipped time), `env` (what each model needs from the others), `view` (what queries
//! read), `routes` (effects of one model on the others), `nodes` (files and static pods), `cluster` (procedures and
//! etcd for the orchestrator), `driver` (the engine's driver), `monitor` (measurements and invariants), `faults` (what
//! each fault does). This module does not depend on a scenario's phases or expectations.

mod api_servers;
mod clients;
mod cluster;
mod databases;
mod dns_records;
mod driver;
mod env;
mod etcd_handover;
mod event_number;
mod events;
mod facts;
mod faults;
mod figures;
mod interruptions;
mod listeners;
mod load_balancers;
mod monitor;
mod name_servers;
mod nodes;
mod obstacles;
mod outages;
mod outside;
mod populations;
mod reads;
mod respread;
mod routes;
mod serving;
mod shared;
mod tally;
mod unrest;
mod view;
mod volume_groups;
mod volumes;
mod writes;

pub use clients::ClientSite;
pub use cluster::EtcdRestore;
pub use driver::{CrashPoint, OrchestratorWait};
pub use figures::MEASURED_PREFIX;
pub use monitor::{Invariant, InvariantViolation, WorldMonitor};
pub use routes::{AppliedFault, FaultError, WorldSettings};

use crate::cloud::SimCloud;
use crate::etcd::{EtcdEvent, SimEtcd};
use crate::failover::SimFailover;
use crate::kube::{KubeEvent, SimKube};
use crate::serving::SimServing;
use crate::storage::SimStorage;
use crate::timeline::TimelineNote;
use crate::traffic::SimTraffic;
use cluster::SimCluster;
use databases::WorldDatabases;
use dns_records::DnsRecords;
use driver::SimDriver;
use env::WorldEtcdEnv;
use event_number::event_number;
use events::{ModelEffect, WorldEvent};
use faults::NetFaults;
use listeners::Listeners;
use load_balancers::SimLoadBalancers;
use name_servers::SimNameServers;
use nodes::SimNodes;
use outages::ProviderOutages;
use populations::Populations;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use reads::ApiReads;
use shared::SharedState;
use std::sync::Arc;
use tally::EventTally;
use writes::ApiWrites;

/// The simulated world of one run. A clone continues exactly as the original would.
#[derive(Clone)]
pub struct SimWorld {
    shared: SharedState,
    cloud: SimCloud,
    etcd: Option<SimEtcd>,
    kube: SimKube,
    /// Pods that have a throughput limit or dependencies.
    serving: SimServing,
    databases: WorldDatabases,
    traffic: SimTraffic,
    driver: SimDriver,
    monitor: WorldMonitor,
    manifest: Arc<Manifest>,
    cluster: SimCluster,
    nodes: SimNodes,
    load_balancers: SimLoadBalancers,
    listeners: Listeners,
    populations: Populations,
    dns_records: DnsRecords,
    name_servers: SimNameServers,
    reads: ApiReads,
    writes: ApiWrites,
    outages: ProviderOutages,
    net_faults: NetFaults,

    storage: SimStorage,
    failover: SimFailover,
    etcd_handover: etcd_handover::EtcdHandover,
    respread: respread::Respread,
    tally: EventTally,
}

impl SimWorld {
    /// The current time.
    #[inline]
    #[must_use]
    pub fn now(&self) -> Time {
        self.shared.now()
    }

    /// The number of events so far.
    #[inline]
    #[must_use]
    pub fn events(&self) -> u64 {
        self.tally.total()
    }

    /// The number of events so far by kind.
    pub fn events_by_kind(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.tally.by_kind()
    }

    /// The hash of all events so far.
    #[inline]
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.shared.hash_chain.hash()
    }

    /// The timeline so far.
    #[inline]
    #[must_use]
    pub fn notes(&self) -> &[TimelineNote] {
        &self.shared.notes
    }

    /// Measurements and violated invariants.
    #[inline]
    #[must_use]
    pub fn monitor(&self) -> &WorldMonitor {
        &self.monitor
    }

    /// The traffic model.
    #[inline]
    #[must_use]
    pub fn traffic(&self) -> &SimTraffic {
        &self.traffic
    }

    /// The clouds with their true state.
    #[inline]
    #[must_use]
    pub fn cloud(&self) -> &SimCloud {
        &self.cloud
    }

    /// Kubernetes' control loops.
    #[inline]
    #[must_use]
    pub fn kube(&self) -> &SimKube {
        &self.kube
    }

    /// Runs the world until `until`, or until `stop` is true after an event.
    pub fn run_until(&mut self, until: Time, mut stop: impl FnMut(&Self) -> bool) {
        self.run_events(until, Some(&mut stop));
    }

    /// Runs the world until `until`.
    pub fn run(&mut self, until: Time) {
        self.run_events(until, None);
    }

    fn run_events(&mut self, until: Time, mut stop: Option<&mut dyn FnMut(&Self) -> bool>) {
        self.roll_back_requests();
        while let Some(&event) = self.shared.queue.next_until(until) {
            self.handle_event(&event);
            if stop.as_mut().is_some_and(|stop| stop(self)) {
                break;
            }
        }
        self.traffic.count_requests(self.shared.now());
    }

    /// Rolls back the requests that were computed ahead of the clock, if their paths may have changed.
    #[inline(always)]
    fn roll_back_requests(&mut self) {
        if self.kube.take_port_change()
            | self.shared.net.take_change()
            | self.traffic.must_roll_back()
        {
            self.with_traffic(|traffic, env| traffic.roll_back(env));
        }
    }

    /// Skips time in which nothing happens. The date advances, but the clock stands still.
    ///
    /// # Panics
    /// If something would happen by itself during that time.
    pub fn skip_time(&mut self, span: Span) {
        self.shared.skip_time(span);
        self.with_cluster(|cluster, env| cluster.snapshot_after_skip(env));
    }

    /// Handles one event. Most events are etcd's, so for speed each frequent kind has its own match arm. There the
    /// compiler knows the kind, and need not match it again to count, hash and dispatch the event.
    #[inline(always)]
    fn handle_event(&mut self, event: &WorldEvent) {
        match *event {
            WorldEvent::Etcd(cluster, ref message @ EtcdEvent::Deliver { .. }) => {
                self.record(event);
                self.on_etcd_event(cluster, message);
            }
            WorldEvent::Etcd(cluster, ref tick @ EtcdEvent::Tick(_)) => {
                self.record(event);
                self.on_etcd_event(cluster, tick);
            }
            WorldEvent::Etcd(cluster, ref write @ EtcdEvent::Written(_)) => {
                self.record(event);
                self.on_etcd_event(cluster, write);
            }
            _ => {
                self.on_other_event(event);
                self.roll_back_requests();
            }
        }
        if !self.shared.outbox.is_empty() {
            self.deliver_outbox();
            self.roll_back_requests();
        }
    }

    #[inline(always)]
    fn record(&mut self, event: &WorldEvent) {
        self.tally.add(event);
        let now = self.shared.now();
        self.shared.hash_chain.add(event_number(event), now.0);
    }

    #[inline(always)]
    fn on_etcd_event(&mut self, generation: u16, event: &EtcdEvent) {
        if generation == self.shared.former_clusters {
            let (etcd, shared) = (self.etcd.as_mut(), &mut self.shared);
            let etcd = etcd.expect("its events come after it");
            etcd.handle(&mut WorldEtcdEnv { shared }, event);
        }
    }

    #[inline(never)]
    fn on_other_event(&mut self, event: &WorldEvent) {
        self.record(event);
        match *event {
            WorldEvent::Etcd(cluster, ref event) => self.on_etcd_event(cluster, event),
            WorldEvent::Traffic(event) => {
                self.with_traffic(|traffic, env| traffic.handle(env, event))
            }
            WorldEvent::Cloud(event) => self.with_cloud(|cloud, env| cloud.handle(env, event)),
            WorldEvent::Kube(event) => {
                self.with_kube(|kube, env| kube.handle(env, event));
                // Endpoints have changed, or a node is gone with its node ports.
                if matches!(
                    event,
                    KubeEvent::Publish | KubeEvent::EndpointsRemoved | KubeEvent::Collect { .. }
                ) {
                    self.paths_changed();
                }
            }
            WorldEvent::Control(event) => self.on_control(event),
            WorldEvent::Boot(endpoint, boot) => self.on_boot(endpoint, boot),
            WorldEvent::Node(endpoint) => drop(self.with_node(endpoint, |_, _| ())),
            WorldEvent::ApiDown(endpoint) => self.kill_api_without_member(endpoint),
            WorldEvent::ApiUp(endpoint, boot) => {
                let machine = self.shared.machine(endpoint);
                if machine.is_some_and(|machine| machine.boot == boot) {
                    self.paths_changed();
                }
            }
            WorldEvent::Respawn(endpoint, process, boot) => {
                self.on_respawn(endpoint, process, boot)
            }
            WorldEvent::NameServersUp(provider) => {
                self.name_servers.restarted(provider);
                self.update_name_servers(provider);
            }
            WorldEvent::PathsChanged => self.paths_changed(),
            WorldEvent::MembersConnected => self.observer().observe_etcd(),
            WorldEvent::ReadExpires(request) => {
                if self.reads.expire(request) {
                    self.respond(request, false);
                }
            }
            WorldEvent::Serving(event) => {
                self.with_serving(|serving, env| serving.handle(env, event));
            }
            WorldEvent::ObserveDatabases => {
                self.databases
                    .observe(&mut self.shared, &self.kube, self.etcd.as_ref());
                if self.databases.has_lease_just_expired(self.shared.now()) {
                    self.wake_failover();
                }
            }
            WorldEvent::FailoverTick => self.tick_failover(),
            WorldEvent::FailoverReport => self.take_failover_reports(),
            WorldEvent::ObserveStorage => self.observe_storage(),
            WorldEvent::WriteForwarded(request, endpoint) => {
                let etcd = self.etcd.as_mut();
                if !self
                    .writes
                    .propose(&mut self.shared, etcd, request, endpoint)
                {
                    self.respond(request, false);
                }
            }
            WorldEvent::WriteApplied(request) => self.respond(request, true),
        }
    }

    /// Passes the effects of each model on to the others, until none is left.
    fn deliver_outbox(&mut self) {
        while let Some(model_effect) = self.shared.outbox.pop_front() {
            match model_effect {
                ModelEffect::Etcd(note) => self.on_etcd(note),
                ModelEffect::Traffic(note) => {
                    self.observer().on_traffic_note(&note);
                    self.on_traffic(note);
                }
                ModelEffect::Kube(note) => self.on_kube(note),
                ModelEffect::Cloud(change) => self.on_change(change),
                ModelEffect::Node(endpoint, effect) => self.on_node(endpoint, effect),
                ModelEffect::StepFinished(call, response) => {
                    self.with_cluster(|cluster, env| cluster.step_ended(env, call, *response));
                }
                ModelEffect::Interrupted { endpoint, reboots } => self.interrupt(endpoint, reboots),
                ModelEffect::TrustChanged(endpoint) => self.observer().check_trust(endpoint),
                ModelEffect::Response { call, outcome } => self.on_response(call, *outcome),
                ModelEffect::Write { request, endpoint } => {
                    let etcd = self.etcd.as_mut();
                    if !self.writes.start(&mut self.shared, etcd, request, endpoint) {
                        self.respond(request, false);
                    }
                }
                ModelEffect::Read { request, endpoint } => {
                    let etcd = self.etcd.as_ref();
                    if !self.reads.wait(&mut self.shared, etcd, request, endpoint) {
                        self.respond(request, false);
                    }
                }
                ModelEffect::Serve {
                    request,
                    endpoint,
                    workload,
                    connection,
                } => self.serve(request, connection, endpoint, workload),
                ModelEffect::Served { request, ok } => self.respond(request, ok),
                ModelEffect::Drained { endpoint, outcome } => {
                    self.with_cluster(|cluster, env| cluster.on_drain_ended(env, endpoint, outcome))
                }
                ModelEffect::Duplicated(id) => {
                    self.monitor.add_violation(
                        Invariant::Owned,
                        self.shared.now(),
                        format!("{id} exists twice"),
                    );
                }
            }
        }
    }

    /// Tells the traffic model and the failover agents that network paths, processes or health may have changed, and
    /// completes the reads that were waiting for such a change.
    fn paths_changed(&mut self) {
        self.with_traffic(|traffic, env| traffic.changed(env));
        for request in self.reads.take_ready(&self.shared, self.etcd.as_ref()) {
            self.respond(request, true);
        }
        self.wake_failover();
    }
}
