//! Measures planning, from a manifest to a checked plan, for a new cluster and for one that is as
//! desired. Prints one line for one size; `bench/plan` runs each size in its own process, because
//! peak memory belongs to a process.
//!
//! The cluster has three control planes and three load balancers in three clouds, and workers in
//! all of them. Parsing the manifest is not measured.

use quorate_bench::{clusters, is_quick, median, peak_rss_bytes};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::etcd_version::etcd_version;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_reconcile::check::check;
use quorate_reconcile::plan::{Plan, plan};
use quorate_reconcile::quorum::Policy;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The least number of runs, and their least total time.
const RUNS: usize = 3;
const WALL: Duration = Duration::from_millis(500);

fn manifest(nodes: u32) -> Arc<Manifest> {
    let manifest = clusters::manifest(nodes);
    Arc::new(serde_json::from_value(manifest).expect("a valid manifest"))
}

/// Resolves, plans and checks, as the engine does.
fn planned(
    manifest: &Arc<Manifest>,
    roster: &TopologyInputs,
    seen: &Observation,
) -> (Desired, Plan) {
    let topology = Topology::resolve(manifest, roster).expect("the mesh is large enough");
    let desired = Desired::of(Arc::new(topology));
    let plan = plan(&desired, seen);
    let policy = Policy {
        declared: desired.topology.with_role(Role::ControlPlane).count() as u32,
        scale_down: false,
        force: false,
    };
    let problems = check(&plan, seen, etcd_version(manifest), &policy);
    assert!(problems.is_empty(), "an unsound plan: {problems:?}");
    (desired, plan)
}

/// Median wall time of enough runs, in seconds; of one run if it is to be quick.
fn timed(quick: bool, mut what: impl FnMut()) -> f64 {
    let begun = Instant::now();
    let mut runs = Vec::new();
    while runs.is_empty() || !quick && (runs.len() < RUNS || begun.elapsed() < WALL) {
        let start = Instant::now();
        what();
        runs.push(start.elapsed().as_secs_f64());
    }
    median(runs)
}

fn run(nodes: u32, quick: bool) -> String {
    let manifest = manifest(nodes);
    let nothing = Observation::default();
    let (desired, plan) = planned(&manifest, &TopologyInputs::default(), &nothing);
    assert_eq!(desired.topology.nodes.len(), nodes as usize);
    let steps = plan.steps.len();
    drop(plan);
    let first_s = timed(quick, || {
        let (_, plan) = planned(&manifest, &TopologyInputs::default(), &nothing);
        assert_eq!(plan.steps.len(), steps, "the same manifest, another plan");
    });
    let first_rss = peak_rss_bytes();
    let seen = Observation::as_desired(&desired);
    let roster = TopologyInputs {
        existing: seen.history.prepared.clone(),
        addresses: desired.topology.allocated.iter().cloned().collect(),
        ..TopologyInputs::default()
    };
    let again_s = timed(quick, || {
        let (_, plan) = planned(&manifest, &roster, &seen);
        assert!(
            plan.is_empty(),
            "{} steps in a world as desired",
            plan.steps.len()
        );
    });
    let resources = desired.resources().count();
    format!(
        "{nodes} {resources} {steps} {first_s:.6} {first_rss} {again_s:.6} {}",
        peak_rss_bytes()
    )
}

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let nodes = args.next().and_then(|text| text.parse().ok());
    match (nodes, is_quick(args)) {
        (Some(nodes @ 9..=1_000_000), Ok(quick)) => {
            println!("{}", run(nodes, quick));
            ExitCode::SUCCESS
        }
        _ => {
            eprintln!("expected: the number of nodes, 9 to 1000000, and --quick for a single run");
            ExitCode::FAILURE
        }
    }
}
