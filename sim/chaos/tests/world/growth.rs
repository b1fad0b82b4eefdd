//! A pool scales up while clients use its workload. A new machine becomes a backend of the load balancers before it has
//! joined the cluster, and no request fails because of that.

use crate::inputs::load_manifest;
use crate::passing::passing_runs;
use quorate_manifest::manifest::Manifest;

const CLUSTER: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes: { version: 1.35.2 }
  providers:
    - { name: aws, type: aws, credentials: { file: ~/k }, networkCidr: 10.20.0.0/16 }
  nodePools:
    - { name: cp, provider: aws, region: eu-central-1, machineType: t3.large, image: u, count: 1, roles: [control-plane] }
    - { name: lb, provider: aws, region: eu-central-1, machineType: t3.medium, image: u, count: 1, roles: [load-balancer] }
    - { name: w, provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: u, autoscale: { min: 2, max: 6 }, roles: [worker] }
  loadBalancers:
    - { name: front, pools: [lb], roles: [{ name: https, kind: ingress, port: 443, targetPort: 30443 }] }
  workloads:
    - { name: web, replicas: 4, requests: { cpu: 1, memory: 1Gi }, traffic: { rate: 20/s, through: front/https } }
";

const SCENARIO: &str = "
apiVersion: quorate.dev/v1
kind: Scenario
name: growth
manifest: cluster
clients: [{ name: users, through: front/https, rate: 20/s, connectTimeout: 3s }]
phases:
  - { name: grow, for: 15m, changes: [{ at: 1m, scale: { workload: web, replicas: 14 } }] }
expect:
  - { measure: availability, of: users, atLeast: 100% }
  - { measure: machines, of: w, atLeast: 4 }
";

#[test]
fn worker_that_has_not_joined_yet_costs_no_request() {
    passing_runs(SCENARIO, [("cluster", load_manifest(CLUSTER))], 4);
}

/// Returns a cluster with a tainted pool, followed by two pools that accept the pods, the first at another provider.
fn with_three_pools() -> Manifest {
    let text = CLUSTER.replace(
        "  nodePools:\n",
        "    - { name: htz, type: hetzner, credentials: { env: TOKEN }, networkCidr: 10.10.0.0/16 }
  nodePools:
    - { name: gpu, provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: u, autoscale: { min: 0, max: 8 }, roles: [worker], taints: [{ key: gpu, effect: NoSchedule }] }
    - { name: cheap, provider: htz, region: fsn1, machineType: cx33, image: u, autoscale: { min: 0, max: 8 }, roles: [worker] }
",
    );
    load_manifest(&text)
}

/// Adds 11 pods of one core each. A node has capacity for 3, and the two existing nodes for 2 more in total.
fn burst(faults: &str, expect: &str) {
    let scenario = format!(
        "
apiVersion: quorate.dev/v1
kind: Scenario
name: burst
manifest: cluster
phases:
  - name: grow
    for: 12m
    faults: [{faults}]
    changes: [{{ at: 1m, scale: {{ workload: web, replicas: 15 }} }}]
  - {{ name: shrink, for: 30m, changes: [{{ scale: {{ workload: web, replicas: 4 }} }}] }}
expect:
  - {{ measure: machines, of: gpu, in: grow, atMost: 0 }}
  - {{ measure: pods-missing, of: web, in: grow, atMost: 8m }}
{expect}"
    );
    passing_runs(&scenario, [("cluster", with_three_pools())], 3);
}

#[test]
fn first_pool_in_which_the_pods_fit_grows_from_zero_by_what_they_need() {
    let expect = "
  - { measure: machines, of: cheap, in: grow, atLeast: 3 }
  - { measure: machines, of: cheap, in: grow, atMost: 3 }
  - { measure: machines, of: cheap, in: shrink, atMost: 0 }
  - { measure: machines, of: w, in: grow, atMost: 2 }";
    burst("", expect);
}

#[test]
fn next_pool_grows_if_a_provider_is_sold_out_or_lost() {
    let expect = "
  - { measure: machines, of: w, in: grow, atLeast: 5 }
  - { measure: machines, of: w, in: grow, atMost: 5 }
  - { measure: machines, of: w, in: shrink, atMost: 2 }";
    for verb in ["provider.stock-out", "provider.outage"] {
        let fault = format!("{{ do: {verb}, where: {{ provider: htz }}, for: 11m }}");
        burst(&fault, expect);
    }
}

#[test]
fn hosts_that_a_change_adds_join_the_cluster() {
    let with_rack = CLUSTER.replace(
        "  nodePools:\n",
        "    - { name: rack, type: static, credentials: { file: ~/k } }
  nodePools:
    - { name: own, provider: rack, hosts: [{ address: 203.0.113.9 }], roles: [worker] }
",
    );
    let scenario = "
apiVersion: quorate.dev/v1
kind: Scenario
name: rack
manifest: cluster
phases: [{ name: grow, for: 15m, until: converged, changes: [{ apply: more }] }]
expect: [{ measure: machines, of: own, atLeast: 1 }]
";
    let (cluster, more) = (load_manifest(CLUSTER), load_manifest(&with_rack));
    passing_runs(scenario, [("cluster", cluster), ("more", more)], 1);
}

#[test]
fn pool_shrinks_although_the_storage_has_pods_on_each_node() {
    let scenario = "
apiVersion: quorate.dev/v1
kind: Scenario
name: shrink
manifest: cluster
phases:
  - { name: grow, for: 10m, changes: [{ scale: { workload: web, replicas: 14 } }] }
  - { name: shrink, for: 45m, changes: [{ scale: { workload: web, replicas: 2 } }] }
expect:
  - { measure: machines, of: w, in: grow, atLeast: 5 }
  - { measure: machines, of: w, in: shrink, atMost: 3 }
  - { measure: lost-volumes, atMost: 0 }
";
    for engine in ["longhorn", "rook-ceph"] {
        let text = CLUSTER.replace(
            "autoscale: { min: 2,",
            "disks: [{ size: 100Gi }], autoscale: { min: 3,",
        );
        let text = format!(
            "{text}    - {{ name: db, data: {{ size: 1Gi }} }}\n  storage: {{ engine: {engine}, replicas: 3, spread: node }}\n"
        );
        passing_runs(scenario, [("cluster", load_manifest(&text))], 1);
    }
}
