//! Measures planning, from a manifest to a checked plan, for a new cluster and for a converged cluster. Prints one line
//! for one size; `bench/plan` runs each size in its own process, because peak memory is measured per process.
//!
//! The cluster has three control plane nodes and three load balancers in three clouds, and workers in all of them.
//! Parsing the manifest is not measured.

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

/// The minimum number of runs, and their minimum total time.
const MIN_RUNS: usize = 3;
const MIN_WALL_TIME: Duration = Duration::from_millis(500);

fn manifest(nodes: u32) -> Arc<Manifest> {
    let manifest = clusters::manifest(nodes);
    Arc::new(serde_json::from_value(manifest).expect("a valid manifest"))
}

/// Resolves, plans and checks, as the engine does.
fn plan_and_check(
    manifest: &Arc<Manifest>,
    inputs: &TopologyInputs,
    observation: &Observation,
) -> (Desired, Plan) {
    let topology = Topology::resolve(manifest, inputs).expect("the mesh is large enough");
    let desired = Desired::of(Arc::new(topology));
    let plan = plan(&desired, observation);
    let policy = Policy {
        declared: desired.topology.with_role(Role::ControlPlane).count() as u32,
        scale_down: false,
        force: false,
    };
    let problems = check(&plan, observation, etcd_version(manifest), &policy);
    assert!(problems.is_empty(), "an unsound plan: {problems:?}");
    (desired, plan)
}

/// Returns the median wall time in seconds over enough runs, or the time of one run if `quick` is set.
fn measure(quick: bool, mut work: impl FnMut()) -> f64 {
    let first_start = Instant::now();
    let mut runs = Vec::new();
    while runs.is_empty()
        || !quick && (runs.len() < MIN_RUNS || first_start.elapsed() < MIN_WALL_TIME)
    {
        let start = Instant::now();
        work();
        runs.push(start.elapsed().as_secs_f64());
    }
    median(runs)
}

fn run(nodes: u32, quick: bool) -> String {
    let manifest = manifest(nodes);
    let empty = Observation::default();
    let (desired, plan) = plan_and_check(&manifest, &TopologyInputs::default(), &empty);
    assert_eq!(desired.topology.nodes.len(), nodes as usize);
    let steps = plan.steps.len();
    drop(plan);
    let new_s = measure(quick, || {
        let (_, plan) = plan_and_check(&manifest, &TopologyInputs::default(), &empty);
        assert_eq!(plan.steps.len(), steps, "the same manifest, another plan");
    });
    let new_rss = peak_rss_bytes();
    let observation = Observation::as_desired(&desired);
    let inputs = TopologyInputs {
        existing: observation.history.prepared.clone(),
        addresses: desired.topology.allocated.iter().cloned().collect(),
        ..TopologyInputs::default()
    };
    let converged_s = measure(quick, || {
        let (_, plan) = plan_and_check(&manifest, &inputs, &observation);
        assert!(
            plan.is_empty(),
            "{} steps in a world as desired",
            plan.steps.len()
        );
    });
    let resources = desired.resources().count();
    format!(
        "{nodes} {resources} {steps} {new_s:.6} {new_rss} {converged_s:.6} {}",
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
