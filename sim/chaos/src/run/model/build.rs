//! Before the first phase: the orchestrator builds the cluster, and clients reach a steady state.

use super::clients::population;
use super::early_end::OBSERVATION_LIMIT;
use super::start::{StartSettings, StartedWorld};
use crate::run::evidence::unsteady;
use crate::scenario::{ClientRequest, Clients};
use quorate_manifest::manifest::{LbKind, Manifest, Workload};
use quorate_manifest::time::{Span, Time};
use quorate_reconcile::engine::settled_inputs;
use quorate_world::traffic::RequestKind;
use quorate_world::world::{ClientSite, SimWorld};
use std::sync::Arc;

/// The minimum time limit for building a cluster.
const BUILD_LIMIT: Span = Span::from_secs(4 * 3_600);

/// The time limit per machine, if the total exceeds `BUILD_LIMIT`. Provider calls and work on machines are throttled,
/// so the build time of a cluster with thousands of machines grows with its size.
const BUILD_LIMIT_PER_MACHINE: Span = Span::from_secs(15);

/// The longest time that workloads wait for every node to be Ready.
const READY_LIMIT: Span = Span::from_secs(600);

/// How long new pods are given to start, in addition to the delay of their probes.
const POD_START: Span = Span::from_secs(60);

/// How long clients are observed before the first phase: the steady state.
const WARM_UP: Span = Span::from_secs(60);

/// How long the orchestrator may take to build a cluster.
pub(super) fn build_limit(manifest: &Manifest) -> Span {
    let pools = manifest.spec.node_pools.iter();
    let machines: u64 = pools.map(|pool| pool.node_range().0).sum();
    BUILD_LIMIT.max(BUILD_LIMIT_PER_MACHINE.times(machines))
}

impl StartedWorld {
    /// Returns false if the orchestrator did not build the cluster in time.
    pub(super) fn build(&mut self) -> bool {
        let settings = Arc::clone(&self.settings);
        self.world.start_orchestrator();
        let limit = build_limit(&settings.manifest);
        let end = self.world.now() + limit;
        self.world
            .run_until(end, |world| world.converged_at().is_some());
        let Some(built_at) = self.world.converged_at() else {
            self.invalid
                .push(format!("the cluster was not built within {limit}"));
            return false;
        };
        let entries = self.world.journal().len();
        self.parameters.push((
            "built before the first phase".to_owned(),
            format!(
                "in {}, {entries} journal entries",
                built_at.since(Time::ZERO)
            ),
        ));
        let must_grow = !settled_inputs(&settings.manifest).sizes.is_empty();
        if !settings.orchestrator.heals && !must_grow {
            self.world.stop_orchestrator();
        }
        // Workloads wait for all nodes: otherwise the first node would get every pod.
        let limit = self.world.now() + READY_LIMIT;
        self.world.run_until(limit, SimWorld::nodes_ready);
        let machines = self.world.endpoint_count();
        self.world.deploy();
        self.start_pods();
        // With some seeds, pods are packed less tightly than predicted, and the autoscaler adds nodes.
        if (must_grow || self.world.endpoint_count() > machines) && !self.await_autoscaler() {
            return false;
        }
        if !settings.orchestrator.heals && must_grow {
            self.world.stop_orchestrator();
        }
        self.add_clients(&settings);
        // Backends, resolvers and elections settle; then the steady state is observed.
        let warm_up_start = self.world.now() + Span::from_secs(30);
        self.world.run(warm_up_start);
        let warm_up_end = warm_up_start + WARM_UP;
        self.world.run(warm_up_end);
        self.check_steady(warm_up_start, warm_up_end);
        self.world.take_notes();
        true
    }

    fn start_pods(&mut self) {
        let workloads = self.settings.manifest.spec.workloads.iter();
        let longest_ready_delay = workloads
            .map(Workload::ready_delay)
            .max()
            .unwrap_or_default();
        self.world
            .run(self.world.now() + POD_START + longest_ready_delay);
    }

    /// Runs until pools have stopped growing and pods have started on the new nodes. Returns false on a timeout.
    fn await_autoscaler(&mut self) -> bool {
        let limit =
            build_limit(&self.settings.manifest) + self.settings.orchestrator.interval.0.times(4);
        let end = self.world.now() + limit;
        while self.world.now() < end {
            let machines = self.world.endpoint_count();
            let earliest_convergence = self.world.now() + OBSERVATION_LIMIT;
            let is_settled = |world: &SimWorld| {
                world.monitor().converged().last() >= Some(&earliest_convergence)
                    && world.nodes_ready()
            };
            self.world.run_until(end, is_settled);
            self.start_pods();
            if is_settled(&self.world) && self.world.endpoint_count() == machines {
                return true;
            }
        }
        self.invalid
            .push(format!("the autoscaler did not settle within {limit}"));
        false
    }

    fn check_steady(&mut self, from: Time, to: Time) {
        let populations = self.world.monitor().populations().len() as u16;
        for population in 0..populations {
            let (ok, ended) = self.world.traffic().stats(population).between(from, to);
            let name = self.world.monitor().population(population);
            self.invalid.extend(unsteady(name, ok, ended));
        }
    }

    fn add_clients(&mut self, settings: &StartSettings) {
        for clients in &settings.clients {
            let site = ClientSite {
                name: clients.name.clone(),
                rtt: clients.round_trip(),
                near: clients.near.clone(),
                caches: clients.caches,
                strict_ttl: clients.strict_ttl,
            };
            let site = self.world.add_site(&site);
            let kind = kind_of(clients, &settings.manifest);
            let population = population(clients, site, kind);
            let (name, through) = (&clients.name, &clients.through);
            let workload = clients.workload.as_deref();
            match self.world.add_users(name, through, workload, population) {
                Some(number) => self.world.start_population(number),
                None => self
                    .invalid
                    .push(format!("clients have no address for {}", clients.through)),
            }
        }
    }
}

/// The kind of requests that clients send.
fn kind_of(clients: &Clients, manifest: &Manifest) -> RequestKind {
    let balancers = &manifest.spec.load_balancers;
    let (balancer, listener) = clients.through.split_once('/').unwrap_or_default();
    let listener = listener.split('@').next().unwrap_or_default();
    let listeners = balancers
        .iter()
        .filter(|lb| lb.name == balancer)
        .flat_map(|lb| &lb.listeners);
    let is_api = listeners
        .clone()
        .any(|r| r.name == listener && r.kind == LbKind::Api);
    match (is_api, clients.asks) {
        (false, _) => RequestKind::Ingress,
        (true, ClientRequest::Read) => RequestKind::ApiRead,
        (true, ClientRequest::Write) => RequestKind::ApiWrite,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest;

    const THREE_CLOUDS: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn build_limit_follows_the_number_of_machines() {
        let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
        let mut cluster = loaded.manifest.expect("the manifest is valid");
        assert_eq!(build_limit(&cluster), BUILD_LIMIT);
        cluster.spec.node_pools[0].count = Some(10_000);
        assert!(build_limit(&cluster) >= BUILD_LIMIT_PER_MACHINE.times(10_000));
    }
}
