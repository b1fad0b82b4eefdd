//! The standard suite respects the webhooks, PodDisruptionBudgets and majorities of imported workloads.

use crate::inputs::{load_manifest, standard_failure};
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::suite::left_out;
use quorate_manifest::manifest::Manifest;
use std::sync::Arc;

/// A cluster whose pool `w` has this size.
pub(crate) fn cluster(size: &str, workloads: &str) -> Arc<Manifest> {
    let machine = "provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: u";
    let text = format!(
        "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{ name: shop }}
spec:
  kubernetes: {{ version: 1.35.2 }}
  providers: [{{ name: aws, type: aws, credentials: {{ file: ~/k }} }}]
  nodePools:
    - {{ name: cp, {machine}, count: 1, roles: [control-plane] }}
    - {{ name: lb, {machine}, count: 1, roles: [load-balancer] }}
    - {{ name: w, {machine}, {size}, roles: [worker] }}
  loadBalancers:
    - {{ name: front, pools: [lb], roles: [{{ name: https, kind: ingress, port: 443, targetPort: 30443 }}] }}
  workloads: [{workloads}]
  resilience: {{ rto: 7m }}
"
    );
    Arc::new(load_manifest(&text))
}

fn assert_cause(run: &RunOutcome, part: &str) {
    let cause = &run.diagnosis.cause.as_ref().expect("it has a cause").text;
    assert!(
        !run.verdict.is_acceptable() && cause.contains(part),
        "{cause}"
    );
}

#[test]
fn webhook_that_refuses_its_own_pod_is_the_cause_and_all_victims_are_listed() {
    let object = "object: { webhooks: [{ name: gate.example.com, backends: [gate] }] }";
    let workloads = format!("{{ name: gate, {object} }}, {{ name: web, {object} }}");
    let mut manifest = cluster("count: 1", &workloads);
    // Otherwise, the listener without a backend would be the cause.
    Arc::make_mut(&mut manifest).spec.load_balancers.clear();
    let run = standard_failure(&manifest, "node-w").run(1);
    assert_cause(
        &run,
        "the webhook gate.example.com is down and refuses new pods, including its own",
    );
    let affected = run.diagnosis.affected.iter();
    let affected = affected.map(|it| (&*it.name, it.recovers));
    assert_eq!(Vec::from_iter(affected), [("gate", false), ("web", false)]);
}

#[test]
fn overlapping_budgets_stop_an_upgrade() {
    let web = "{ name: web, replicas: 4, object: { budgets: [{ name: shop/a, rule: { minAvailable: 1 } }, \
               { name: shop/b, rule: { maxUnavailable: 50% } }] } }";
    let run = standard_failure(&cluster("count: 2", web), "upgrade").run(1);
    assert_cause(&run, "PodDisruptionBudget shop/a shares a pod");
    assert_eq!(run.diagnosis.blocking_budgets, ["shop/a", "shop/b"]);
}

#[test]
fn workload_without_its_majority_serves_no_request() {
    let lose_one_of_two = |needs: &str| {
        let queue = format!(
            "{{ name: queue, replicas: 2, traffic: {{ rate: 2/s, through: front/https }}, \
             object: {{ kind: StatefulSet, pod: {{ requests: {{ cpu: 3000 }} }}, needs: {needs} }} }}"
        );
        standard_failure(&cluster("count: 2", &queue), "node-w").run(1)
    };
    assert_eq!(lose_one_of_two("{ count: 1 }").verdict, Verdict::Pass);
    let run = lose_one_of_two("majority");
    assert_cause(&run, "it needs 2 of its 2 pods for a majority");
    let expectations = &run.expectations;
    let mut missed = expectations.iter().filter(|it| !it.verdict.is_acceptable());
    let misses_recovery = missed.any(|it| it.name.starts_with("recovery"));
    assert!(misses_recovery, "{expectations:#?}");
}

#[test]
fn suite_says_that_it_does_not_move_local_volumes() {
    let sentence = "replacing all worker nodes is not simulated, because the suite does not move the local volumes of db";
    let with_data = left_out(&cluster("count: 2", "{ name: db, data: { size: 1Gi } }"));
    assert_eq!(with_data[0], sentence);
    assert!(with_data[1].starts_with("leaving a provider is not simulated"));
    let without = left_out(&cluster("count: 2", "{ name: db }"));
    assert!(
        without.iter().all(|it| !it.contains("worker")),
        "{without:?}"
    );
}
