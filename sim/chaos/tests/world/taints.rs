//! A pool that runs pods gets a NoExecute taint.

use crate::inputs::load_manifest;
use crate::passing::passing_runs;
use quorate_manifest::manifest::Manifest;

const TAINT: &str = "{ key: dedicated, value: batch, effect: NoExecute }";
const WEB: &str = "{ name: web, replicas: 6, requests: { cpu: 500m, memory: 512Mi }, traffic: { rate: 20/s, through: front/https } }";

/// Returns a cluster of three workers with these taints, and a pool `general` of this size, if one is given.
fn cluster(taints: &str, general: &str, workloads: &str) -> Manifest {
    let at = "provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: u";
    let general = match general {
        "" => String::new(),
        size => format!("- {{ name: general, {at}, {size}, roles: [worker] }}"),
    };
    let text = format!(
        "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{ name: shop }}
spec:
  kubernetes: {{ version: 1.35.2 }}
  providers: [{{ name: aws, type: aws, credentials: {{ file: ~/k }} }}]
  nodePools:
    - {{ name: cp, {at}, count: 1, roles: [control-plane] }}
    - {{ name: lb, {at}, count: 1, roles: [load-balancer] }}
    - {{ name: w, {at}, count: 3, roles: [worker], taints: [{taints}] }}
    {general}
  loadBalancers:
    - {{ name: front, pools: [lb], roles: [{{ name: https, kind: ingress, port: 443, targetPort: 30443 }}] }}
  workloads: [{workloads}]
"
    );
    load_manifest(&text)
}

/// Applies the taint while clients use `web`.
fn apply_taint(general: &str, workloads: &str, until: &str, expect: &str) {
    let scenario = format!(
        "
apiVersion: quorate.dev/v1
kind: Scenario
name: taint
manifest: old
clients: [{{ name: users, through: front/https, rate: 5/s }}]
phases:
  - {{ name: change, for: 20m, {until} changes: [{{ apply: new }}] }}
  - {{ name: after, for: 2m }}
expect:
  - {{ measure: availability, of: users, atLeast: 99.9% }}
  - {expect}
"
    );
    let old = cluster("", "", workloads);
    let new = cluster(TAINT, general, workloads);
    passing_runs(&scenario, [("old", old), ("new", new)], 2);
}

const CONVERGED: &str = "until: converged,";
const DB_RUNS: &str = "{ measure: pods-missing, of: db, atMost: 0s }";

#[test]
fn pods_move_to_a_new_pool_while_clients_are_served() {
    let grown = "{ measure: machines, of: general, in: after, atLeast: 1 }";
    apply_taint("count: 3", WEB, CONVERGED, grown);
    apply_taint("autoscale: { min: 0, max: 3 }", WEB, CONVERGED, grown);
}

#[test]
fn database_on_local_volumes_is_not_evicted() {
    let workloads = format!("{WEB}, {{ name: db, replicas: 3, data: {{ size: 1Gi }} }}");
    apply_taint("", &workloads, "", DB_RUNS);
    apply_taint("count: 3", &workloads, "", DB_RUNS);
}

#[test]
fn database_that_tolerates_the_taint_stays_while_the_others_move() {
    let db = "name: db, replicas: 3, data: { size: 1Gi }, tolerations: [{ key: dedicated, operator: Exists }]";
    let workloads = format!("{WEB}, {{ {db} }}");
    apply_taint("count: 3", &workloads, CONVERGED, DB_RUNS);
}
