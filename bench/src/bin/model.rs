//! Measures how much faster than real time the simulator runs on one core, for a cluster on three clouds.
//!
//! The orchestrator creates the cluster, then clients send 50 requests a second. There are no faults. The orchestrator
//! continues to observe, nodes renew their leases, health checks run, and every event is added to the trace hash, as in
//! `quorate chaos`.

use quorate_bench::{cpu_time, is_quick, median};
use quorate_manifest::manifest::load;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::traffic::{ClientOs, PopulationSettings, RequestKind};
use quorate_world::world::{ClientSite, SimWorld, WorldSettings};
use std::sync::Arc;
use std::time::Instant;

const MANIFEST: &[u8] = include_bytes!("../../../scenarios/manifests/three-clouds.yaml");
/// Simulated time of one run, after the cluster is built and its clients have settled.
const SIMULATED: Span = Span::from_secs(3_600);
const SETTLING: Span = Span::from_secs(90);
/// The timeout for building the cluster, which takes the orchestrator about ten minutes.
const BUILD_TIMEOUT: Span = Span::from_secs(4 * 3_600);
const RUNS: usize = 7;
const GOAL_SPEEDUP: f64 = 20_000.0;

/// The name, load balancer and listener, kind of request, and requests per second of each client population.
const CLIENTS: [(&str, &str, RequestKind, u64); 3] = [
    ("shoppers", "web/https", RequestKind::Ingress, 40),
    ("readers", "api/api", RequestKind::ApiRead, 5),
    ("writers", "api/api", RequestKind::ApiWrite, 5),
];

/// Builds a world with a complete cluster and running clients.
fn build_world() -> SimWorld {
    let manifest = load(MANIFEST, None).manifest.expect("a sound manifest");
    let mut world = SimWorld::new(&WorldSettings {
        manifest: Arc::new(manifest),
        seed: Seed(1),
        mode: Mode::Keep {
            interval: Span::from_secs(30),
        },
        repair_timeout: Span::from_secs(300),
        restart_delay: Span::from_secs(5),
    });
    world.start_orchestrator();
    let limit = Time::ZERO + BUILD_TIMEOUT;
    world.run_until(limit, |world| world.converged_at().is_some());
    assert!(world.converged_at().is_some(), "the cluster was not built");
    for (name, through, kind, rate) in CLIENTS {
        let site = world.add_site(&ClientSite {
            name: name.to_owned(),
            rtt: Span::from_ms(20),
            near: None,
            caches: true,
            strict_ttl: false,
        });
        let settings = PopulationSettings {
            site,
            kind,
            interval: Span(Span::from_secs(1).0 / rate),
            os_mix: vec![
                (ClientOs::Linux, 40),
                (ClientOs::Windows, 30),
                (ClientOs::Ios, 20),
                (ClientOs::Android, 10),
            ],
            ..PopulationSettings::default()
        };
        let population = world
            .add_population(name, through, settings)
            .expect("the manifest has such a load balancer");
        world.start_population(population);
    }
    let settled_at = world.now() + SETTLING;
    world.run(settled_at);
    world
}

/// The measurements of one run.
struct RunTiming {
    wall_s: f64,
    /// CPU time, which excludes other programs.
    cpu_s: f64,
    hash: u64,
    /// The events of the simulated hour, by kind.
    events: Vec<(&'static str, u64)>,
}

/// Selects one of a run's timings.
type Seconds = fn(&RunTiming) -> f64;

fn run() -> RunTiming {
    let mut world = build_world();
    let before: Vec<_> = world.events_by_kind().collect();
    let from = world.now();
    let to = from + SIMULATED;
    let (start, cpu_start) = (Instant::now(), cpu_time());
    world.run(to);
    let wall_s = start.elapsed().as_secs_f64();
    let cpu_s = (cpu_time() - cpu_start).as_secs_f64();
    for (number, (name, _, _, rate)) in CLIENTS.iter().enumerate() {
        let stats = world.traffic().stats(number as u16);
        let (succeeded, ended) = stats.between(from, to);
        let expected = rate * SIMULATED.as_secs();
        assert!(
            ended.abs_diff(expected) * 50 < expected,
            "{ended} requests of {name} ended, not about {expected}"
        );
        assert!(
            succeeded * 1_000 >= ended * 999,
            "{succeeded} of {ended} requests of {name} succeeded in a healthy world"
        );
    }
    let events = world.events_by_kind().zip(before);
    RunTiming {
        wall_s,
        cpu_s,
        hash: world.trace_hash(),
        events: events
            .map(|((name, after), (_, before))| (name, after - before))
            .collect(),
    }
}

fn main() -> Result<(), String> {
    let quick = is_quick(std::env::args().skip(1))?;
    let runs = if quick { 1 } else { RUNS };
    let samples: Vec<RunTiming> = (0..runs).map(|_| run()).collect();
    let first = &samples[0];
    assert!(
        samples.iter().all(|sample| sample.hash == first.hash),
        "the same seed gave different traces"
    );
    let simulated_s = SIMULATED.as_secs() as f64;
    let total: u64 = first.events.iter().map(|(_, events)| events).sum();
    println!("{:<20} {:>9} {:>12}", "events", "total", "per second");
    for (name, events) in first.events.iter().filter(|(_, events)| *events > 0) {
        let rate = *events as f64 / simulated_s;
        println!("{name:<20} {events:>9} {rate:>12.2}");
    }
    let rate = total as f64 / simulated_s;
    println!("{:<20} {total:>9} {rate:>12.2}\n", "all");
    println!(
        "{:<20} {:>9} {:>12} {:>12} {:>12}",
        "one hour simulated", "ms", "ns an event", "median ratio", "best ratio"
    );
    let seconds: [(&str, Seconds); 2] = [
        ("wall", |sample| sample.wall_s),
        ("on the core", |sample| sample.cpu_s),
    ];
    for (name, select) in seconds {
        let all: Vec<f64> = samples.iter().map(select).collect();
        let best = all.iter().copied().fold(f64::INFINITY, f64::min);
        let median_s = median(all);
        println!(
            "{name:<20} {:>9.1} {:>12.0} {:>12.0} {:>12.0}",
            median_s * 1e3,
            median_s * 1e9 / total as f64,
            simulated_s / median_s,
            simulated_s / best
        );
    }
    println!("runs: {runs}, hash {:016x}", first.hash);
    if !quick {
        let cpu_s = median(samples.iter().map(|sample| sample.cpu_s).collect());
        let is_kept = simulated_s / cpu_s >= GOAL_SPEEDUP;
        let verdict = if is_kept { "kept" } else { "MISSED" };
        println!("goal, {GOAL_SPEEDUP:.0} times real time on the core: {verdict}");
    }
    Ok(())
}
