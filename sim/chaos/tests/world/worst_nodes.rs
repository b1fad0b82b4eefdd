//! The loss of a node is simulated for the worst nodes, wherever a seed has placed the pods.

use crate::inputs::{load_manifest, standard_failure};
use crate::started;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::results::{ChaosCampaign, ScenarioRuns, short_summary};
use quorate_chaos::run::{PreparedScenario, validate};
use quorate_chaos::suite::next_seeds;
use quorate_manifest::manifest::Manifest;
use quorate_pages::terminal::Width;

/// Returns a cluster of eight workers, in which a lost pod is replaced after six minutes. `rest` ends the `spec`.
fn cluster(rest: &str) -> Manifest {
    let text = format!(
        "apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{ name: desk }}
spec:
  kubernetes: {{ version: 1.35.2, localStorage: {{}}, etcd: {{ heartbeat: 300ms }} }}
  providers: [{{ name: htz, type: hetzner, credentials: {{ env: HCLOUD_TOKEN }} }}]
  nodePools:
    - {{ name: cp, provider: htz, region: nbg1, machineType: cx33, image: debian-12, count: 1, roles: [control-plane] }}
    - {{ name: apps, provider: htz, region: nbg1, machineType: cx33, image: debian-12, count: 8, roles: [worker] }}
{rest}"
    );
    load_manifest(&text)
}

/// No node has capacity for both pods.
fn two_single_pods(rto: &str) -> Manifest {
    cluster(&format!(
        "  workloads:
    - {{ name: billing, replicas: 1, requests: {{ cpu: 2500m, memory: 512Mi }} }}
    - {{ name: mail, replicas: 1, requests: {{ cpu: 2500m, memory: 512Mi }} }}
  resilience: {{ rto: {rto} }}"
    ))
}

fn failure(manifest: &Manifest, name: &str) -> PreparedScenario {
    standard_failure(manifest, name).with_risks()
}

fn affected(run: &RunOutcome) -> Vec<&str> {
    run.diagnosis.affected.iter().map(|it| &*it.name).collect()
}

#[test]
fn first_seed_finds_each_single_pod_and_other_seeds_find_one() {
    let lost = failure(&two_single_pods("2m"), "node-apps");
    let first = started::run(&lost, 1);
    assert_eq!(affected(&first), ["billing", "mail"]);
    assert_eq!(first.diagnosis.untested_nodes, [""; 0]);
    for seed in [2, 3] {
        let run = started::run(&lost, seed);
        assert_eq!(affected(&run).len(), 1, "{seed}");
        assert_eq!(run.diagnosis.untested_nodes.len(), 1, "{seed}");
    }
}

#[test]
fn verdict_names_the_nodes_that_matter_and_were_not_simulated() {
    let lost = failure(&two_single_pods("10m"), "node-apps");
    let summary = |seed: u64| {
        let run = started::run(&lost, seed);
        assert_eq!(run.verdict, Verdict::Pass, "{:#?}", run.expectations);
        let campaign = ChaosCampaign {
            suites: vec![ScenarioRuns {
                runs: vec![run],
                ..ScenarioRuns::default()
            }],
            ..ChaosCampaign::default()
        };
        short_summary(&campaign, "", Width::Columns(200))
    };
    let (first, later) = (summary(1), summary(2));
    assert!(!first.contains("the loss of"), "{first}");
    assert!(later.contains("does not cover the loss of"), "{later}");
    assert!(later.contains("- the loss of apps/"), "{later}");
}

#[test]
fn first_seed_destroys_the_node_with_the_only_replica_of_a_volume() {
    let manifest = cluster(
        "  workloads:
    - { name: files, replicas: 2, minAvailable: 1, requests: { cpu: 1, memory: 1Gi }, data: { size: 1Gi } }",
    );
    let run = started::run(&failure(&manifest, "disk-apps"), 1);
    assert_eq!(run.verdict, Verdict::FailSafety, "{:#?}", run.expectations);
}

#[test]
fn seeds_continue_until_a_pod_that_may_be_in_a_pool_was_there() {
    let manifest = cluster(
        "    - { name: spare, provider: htz, region: nbg1, machineType: cx33, image: debian-12, count: 3, roles: [worker] }
  workloads: [{ name: billing, replicas: 1, requests: { cpu: 500m, memory: 512Mi } }]
  resilience: { rto: 2m }",
    );
    let lost = failure(&manifest, "node-spare");
    let lucky = (1..10).map(|seed| lost.run(seed)).find(RunOutcome::passes);
    let mut runs = vec![lucky.expect("some seed has the pod in the other pool")];
    let mut scenario = lost.scenario().clone();
    scenario.first_seed = runs[0].seed;
    while runs.iter().all(RunOutcome::passes) {
        let seeds = next_seeds(&scenario, &runs);
        assert!(!seeds.is_empty(), "it passes after {} runs", runs.len());
        runs.extend(seeds.map(|seed| lost.run(seed)));
    }
}

#[test]
fn worst_nodes_without_a_fault_for_one_machine_are_refused() {
    let manifest = two_single_pods("2m");
    let mut scenario = failure(&manifest, "leader-killed").scenario().clone();
    scenario.worst_nodes = true;
    let found = validate(&scenario, &manifest);
    let codes: Vec<_> = found.iter().map(|it| it.code).collect();
    assert_eq!(codes, ["fault-incomplete"]);
}
