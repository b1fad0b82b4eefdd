//! Tests of shrinking, in which a predicate replaces the simulation and decides which runs fail.

use super::*;
use crate::outcome::{RunOutcome, Verdict};
use quorate_manifest::manifest::{self, Role};
use quorate_manifest::time::Span;
use quorate_manifest::{document, units};
use quorate_world::fault::{FaultProcess, FaultVerb};
use serde_json::{Value, json};

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

/// Twelve faults and a change. Only the etcd kill and the lost response from `aws` matter.
const SCENARIO: &str = "
apiVersion: quorate.dev/v1
kind: Scenario
name: many
manifest: m.yaml
clients: [{name: app, through: web/https, rate: 9/s}, {name: ops, through: api/api, rate: 1/s}]
phases:
  - {name: calm, for: 5m}
  - name: faults
    for: 10m
    changes: [{at: 5s, upgrade: 1.35.3}]
    faults:
      - {do: node.reboot, where: {role: worker, pick: one}, at: 31s}
      - {do: node.pause, where: {role: worker, pick: one}, at: 1m, for: 90s}
      - {do: dns.outage, where: {provider: cf}, at: 2m, for: 90s}
      - {do: provider.lost-reply, where: {provider: aws}, share: 50%, at: 187s, for: 4m}
      - {do: provider.stock-out, where: {provider: gcp}, at: 3m}
      - {do: process.kill, process: kubelet, where: {role: worker, pick: one}, at: 3m}
      - {do: process.kill, process: etcd, where: {pick: leader}, at: 301s}
      - {do: node.kill, where: {pool: lb-gcp}, at: 6m}
      - {do: net.delay, where: {provider: htz}, add: 90ms, at: 6m}
      - {do: orchestrator.crash, at: 7m}
      - {do: orchestrator.crash, at: 8m}
      - {do: node.reboot, where: {pool: rack}, at: 9m}
  - {name: after, for: 5m}
expect:
  - {measure: availability, of: app, atLeast: 99%}
  - {measure: lost-writes, atMost: 0}
";

fn failing_run() -> FailingRun {
    let read = document::read::<Scenario>(SCENARIO.as_bytes(), &[]);
    let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
    let cluster = manifest::load(THREE_CLOUDS.as_bytes(), None).manifest;
    let manifests = [("m.yaml".to_owned(), cluster.expect("it is valid"))];
    FailingRun::new(&scenario, manifests.into(), 7)
}

fn kind(expectation: &str, verdict: Verdict) -> FailureKind {
    FailureKind {
        expectation: expectation.to_owned(),
        verdict,
    }
}

fn has_both_faults(run: &FailingRun) -> bool {
    let has = |verb: FaultVerb, process: Option<FaultProcess>| {
        let mut faults = run.scenario.phases.iter().flat_map(|phase| &phase.faults);
        faults.any(|fault| fault.verb == verb && fault.process == process)
    };
    has(FaultVerb::LostReply, None) && has(FaultVerb::ProcessKill, Some(FaultProcess::Etcd))
}

/// Returns the shrunk run and the number of trials.
fn shrunk(kind: &FailureKind, max_runs: usize) -> (FailingRun, usize) {
    let mut trials = 0;
    let mut first_failing = |runs: &[FailingRun]| {
        let found = runs.iter().position(has_both_faults);
        trials += found.map_or(runs.len(), |at| at + 1);
        found
    };
    let left = shrink(failing_run(), kind, max_runs, &mut first_failing);
    (left, trials)
}

fn nodes(run: &FailingRun, role: Role) -> u64 {
    let pools = run.manifest().spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.roles.contains(&role));
    pools.map(|pool| pool.node_range().0).sum()
}

#[test]
fn only_needed_faults_nodes_and_times_are_left() {
    let (run, trials) = shrunk(&kind("safety: no orphan", Verdict::FailSafety), 400);
    assert!(has_both_faults(&run) && trials <= 400, "{trials} runs");
    let [phase] = run.scenario.phases.as_slice() else {
        panic!("one phase is enough: {:#?}", run.scenario.phases)
    };
    assert_eq!((phase.faults.len(), phase.changes.len()), (2, 0));
    let begins = phase.faults.iter().map(|fault| fault.at.0);
    assert!(begins.max() == Some(Span::ZERO), "{phase:#?}");
    assert_eq!(phase.duration, units::Duration(Span::from_secs(1)));
    assert!(run.scenario.clients.is_empty());
    assert_eq!(run.scenario.expect.len(), 1);
    assert_eq!(run.scenario.first_seed, 1, "the seed does not matter");
    let spec = &run.manifest().spec;
    assert!(spec.workloads.is_empty() && spec.storage.is_none() && spec.dns.is_empty());
    assert_eq!(nodes(&run, Role::ControlPlane), 1);
}

#[test]
fn failure_of_clients_keeps_their_time_and_a_cluster_that_can_lose_a_node() {
    let (run, _) = shrunk(&kind("availability of app", Verdict::FailSlo), 400);
    let lasts = run.scenario.phases.iter().map(|phase| phase.duration.0);
    let lasts: Vec<u64> = lasts.map(Span::as_secs).collect();
    assert_eq!(lasts, [300, 600, 300], "the share is that of the whole run");
    assert_eq!(nodes(&run, Role::ControlPlane), 3);
    assert_eq!(nodes(&run, Role::Worker), 2);
}

#[test]
fn runs_are_bounded_and_the_result_always_fails() {
    for max_runs in [0, 1, 5, 30] {
        let (run, trials) = shrunk(&kind("safety: no orphan", Verdict::FailSafety), max_runs);
        assert!(trials <= max_runs && has_both_faults(&run), "{max_runs}");
    }
    let again = || shrunk(&kind("safety: no orphan", Verdict::FailSafety), 60).0;
    assert_eq!(again(), again());
}

#[test]
fn files_reproduce_the_shrunk_run() {
    let kind = kind("safety: no orphan", Verdict::FailSafety);
    let (run, _) = shrunk(&kind, 100);
    let failure = ShrunkFailure::new(&run, &kind, 7);
    let [scenario, cluster] = failure.files.as_slice() else {
        panic!("a scenario and its manifest: {failure:#?}")
    };
    let name = &scenario.name;
    assert!(name.starts_with("safety-no-orphan-"), "{name}");
    let read = document::read::<Scenario>(scenario.text.as_bytes(), &[]);
    let read = read.unwrap_or_else(|found| panic!("{}\n{found:#?}", scenario.text));
    assert_eq!(read.value.manifest, cluster.name);
    assert_eq!(read.value.phases, run.scenario.phases);
    assert_eq!(read.value.seeds, 1);
    let loaded = manifest::load(cluster.text.as_bytes(), None);
    assert_eq!(
        loaded.manifest.as_ref(),
        Some(run.manifest()),
        "{}",
        cluster.text
    );
}

#[test]
fn kind_ignores_bounds_and_other_failures() {
    let outcome = |name: &str, verdict: &str| json!({"name": name, "verdict": verdict, "detail": "", "value": null, "unit": "none"});
    let run = |verdict: &str, expectations: Vec<Value>| -> RunOutcome {
        let run = json!({
            "scenario": "s", "seed": 1, "verdict": verdict, "trace_hash": "", "events": 0,
            "simulated_ms": 0, "expectations": expectations, "recoveries": [], "parameters": [],
        });
        serde_json::from_value(run).expect("a run")
    };
    let late = "fail-liveness";
    let served = |bound: &str| outcome(&format!("clients served in \"core\" <= {bound}"), late);
    let failed = run(
        late,
        vec![outcome("availability >= 9%", "pass"), served("30m")],
    );
    let kind = FailureKind::of(&failed).expect("it fails");
    assert_eq!(kind.expectation, "clients served in \"core\"");
    let worse = outcome("safety: no orphan", "fail-safety");
    assert!(kind.occurs_in(&run("fail-safety", vec![worse.clone(), served("9m")])));
    assert!(!kind.occurs_in(&run("fail-safety", vec![worse])));
    assert_eq!(FailureKind::of(&run("pass", Vec::new())), None);
    let both = FailureKind::all(&[failed.clone(), failed]);
    assert_eq!(both, [(kind, 1)]);
}

#[test]
fn applied_manifest_differs_from_a_smaller_cluster_as_it_did_before() {
    let mut run = failing_run();
    let with_three = |manifest: &Manifest| {
        let mut more = manifest.clone();
        let pools = more.spec.node_pools.iter_mut();
        pools
            .filter(|pool| pool.name == "workers-htz")
            .for_each(|pool| pool.count = Some(3));
        more
    };
    run.manifests
        .insert("more.yaml".to_owned(), with_three(run.manifest()));
    let smaller = topology::with_smaller_cluster(&run, &kind("safety", Verdict::FailSafety));
    assert!(smaller.len() > 10);
    for less in &smaller {
        assert_ne!(less.manifest(), run.manifest());
        assert_eq!(less.manifests["more.yaml"], with_three(less.manifest()));
    }
}

#[test]
fn load_balancers_keep_their_dns_records_unless_safety_fails() {
    let has_unnamed = |verdict| {
        let smaller = topology::with_smaller_cluster(&failing_run(), &kind("any", verdict));
        let mut specs = smaller.iter().map(|run| &run.manifest().spec);
        specs.any(|spec| spec.dns.len() < spec.load_balancers.len())
    };
    assert!(has_unnamed(Verdict::FailSafety));
    assert!(!has_unnamed(Verdict::FailLiveness));
}
