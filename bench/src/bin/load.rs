//! Measures the failures and latency of simulated pods at several loads. `bench/load` compares the results with HAProxy
//! and real servers.
//!
//! Arguments: seconds, pods, requests per second that a pod can serve, the clients' timeout in milliseconds, and the
//! loads in percent. Prints JSON.

use quorate_manifest::manifest::{Manifest, load};
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Rate;
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::traffic::{PopulationSettings, RequestStats};
use quorate_world::world::{ClientSite, SimWorld, WorldSettings};
use serde_json::{Value, json};
use std::sync::Arc;

const MANIFEST: &[u8] = include_bytes!("../../../scenarios/manifests/three-clouds.yaml");

const SEEDS_PER_LOAD: u64 = 10;

/// The round-trip time on loopback, because the real servers and clients all run on one machine.
const ROUND_TRIP: Span = Span::from_us(100);

#[derive(Clone, Copy)]
struct LoadSettings {
    duration: Span,
    pods: u64,
    pod_capacity: u64,
    timeout: Span,
}

/// Returns the example manifest with only one workload, whose number of pods and capacity come from `settings`.
fn manifest(settings: LoadSettings) -> Manifest {
    let mut manifest = load(MANIFEST, None).manifest.expect("a sound manifest");
    let workloads = &mut manifest.spec.workloads;
    workloads.truncate(1);
    workloads[0].replicas = settings.pods as u32;
    let traffic = workloads[0].traffic.as_mut();
    traffic.expect("it has clients").per_pod = Some(Rate(settings.pod_capacity * 1_000));
    manifest
}

/// Builds a cluster whose pods are running.
fn build_world(settings: LoadSettings, seed: u64) -> SimWorld {
    let mut world = SimWorld::new(&WorldSettings {
        manifest: Arc::new(manifest(settings)),
        seed: Seed(seed),
        mode: Mode::Keep {
            interval: Span::from_secs(30),
        },
        repair_timeout: Span::from_secs(300),
        restart_delay: Span::from_secs(5),
    });
    let providers = ["aws", "gcp", "htz", "rack"];
    for (index, a) in providers.iter().enumerate() {
        for b in &providers[index..] {
            world.set_measured_rtt((a, b), ROUND_TRIP);
        }
    }
    world.start_orchestrator();
    let limit = Time::ZERO + Span::from_secs(4 * 3_600);
    world.run_until(limit, |world| world.converged_at().is_some());
    world.run_until(limit, SimWorld::nodes_ready);
    world.deploy();
    let ready_at = world.now() + Span::from_secs(60);
    world.run(ready_at);
    world
}

/// Runs clients that send `load` percent of the pods' capacity, and returns their statistics.
fn run_clients(settings: LoadSettings, load: u64, seed: u64) -> RequestStats {
    let mut world = build_world(settings, seed);
    let site = world.add_site(&ClientSite {
        name: "here".to_owned(),
        rtt: ROUND_TRIP,
        near: None,
        caches: true,
        strict_ttl: false,
    });
    let capacity = settings.pods * settings.pod_capacity;
    let clients = PopulationSettings {
        site,
        interval: Span(Span::from_secs(100).0 / (capacity * load)),
        request_timeout: settings.timeout,
        tls: false,
        ..PopulationSettings::default()
    };
    let clients = world.add_population("clients", "web/https@lb-htz/1", clients);
    let clients = clients.expect("the manifest has this load balancer");
    world.start_population(clients);
    let end = world.now() + settings.duration;
    world.run(end);
    world.stop_population(clients);
    world.run(end + settings.timeout + Span::from_secs(1));
    world.traffic().stats(clients).clone()
}

fn row(settings: LoadSettings, load: u64) -> Value {
    let mut total = run_clients(settings, load, 1);
    let mut latency_us = total.latency_us();
    for seed in 2..=SEEDS_PER_LOAD {
        let stats = run_clients(settings, load, seed);
        total.started += stats.started;
        total.ok += stats.ok;
        let added = latency_us.add(stats.latency_us());
        added.expect("all histograms have the same bounds");
    }
    let failed = 1.0 - total.ok as f64 / total.started as f64;
    let latency_ms = |quantile| latency_us.value_at_quantile(quantile) as f64 / 1e3;
    json!({
        "load": load,
        "failed_percent": failed * 100.0,
        "p50_ms": latency_ms(0.5),
        "p90_ms": latency_ms(0.9),
    })
}

fn main() {
    let args: Vec<u64> = std::env::args()
        .skip(1)
        .map(|text| text.parse().expect("a number"))
        .collect();
    let [seconds, pods, pod_capacity, timeout_ms, ref loads @ ..] = args[..] else {
        panic!("seconds, pods, capacity, timeout and loads");
    };
    let settings = LoadSettings {
        duration: Span::from_secs(seconds),
        pods,
        pod_capacity,
        timeout: Span::from_ms(timeout_ms),
    };
    let rows: Vec<Value> = loads.iter().map(|load| row(settings, *load)).collect();
    println!("{}", Value::from(rows));
}
