//! Clients near a region: how long their requests take, and which faults hit them.

use crate::inputs::{load_manifest, prepare, read_scenario};
use crate::started;
use quorate_chaos::outcome::Verdict;
use quorate_chaos::run::validate;

/// Most load balancers and workers are in Virginia, the others in Frankfurt.
const CLUSTER: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes: { version: 1.35.2 }
  providers:
    - { name: aws, type: aws, credentials: { file: ~/k }, networkCidr: 10.20.0.0/16 }
    - { name: cf, type: cloudflare, credentials: { env: CF } }
  nodePools:
    - { name: cp, provider: aws, region: eu-central-1, machineType: t3.large, image: u, count: 1, roles: [control-plane] }
    - { name: lb-eu, provider: aws, region: eu-central-1, machineType: t3.medium, image: u, count: 1, roles: [load-balancer] }
    - { name: lb-us, provider: aws, region: us-east-1, machineType: t3.medium, image: u, count: 2, roles: [load-balancer] }
    - { name: w-eu, provider: aws, region: eu-central-1, machineType: m6i.xlarge, image: u, count: 1, roles: [worker] }
    - { name: w-us, provider: aws, region: us-east-1, machineType: m6i.xlarge, image: u, count: 3, roles: [worker] }
  loadBalancers:
    - { name: front, pools: [lb-eu, lb-us], roles: [{ name: https, kind: ingress, port: 443, targetPort: 30443 }] }
  dns:
    - { provider: cf, zone: example.com, hostname: shop, loadBalancer: front, ttl: 60s, healthCheck: { interval: 10s, threshold: 3, timeout: 2s } }
";

/// Runs three minutes without faults and then ten with `fault`, with clients near three regions.
fn assert_passes(fault: &str, expected: &str) {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          orchestrator: {{heals: false}},
          clients: [
            {{name: frankfurt, through: front/https, rate: 10/s, connectTimeout: 3s,
              near: {{type: aws, region: eu-central-1}}}},
            {{name: virginia, through: front/https, rate: 10/s, connectTimeout: 3s,
              near: {{type: aws, region: us-east-1}}}},
            {{name: dublin, through: front/https, rate: 10/s, connectTimeout: 3s,
              near: {{type: aws, region: eu-west-1}}}}],
          phases: [{{name: calm, for: 3m}}, {{name: fault, for: 10m, faults: [{{{fault}}}]}}],
          expect: [{expected}]}}"
    );
    let (scenario, cluster) = (read_scenario(&text), load_manifest(CLUSTER));
    assert_eq!(validate(&scenario, &cluster), []);
    let prepared = prepare(scenario, cluster);
    for seed in 1..=2 {
        let run = started::run(&prepared, seed);
        let expectations = &run.expectations;
        assert_eq!(run.verdict, Verdict::Pass, "seed {seed}: {expectations:#?}");
    }
}

#[test]
fn clients_get_slower_when_the_region_near_them_is_lost() {
    // Half of the requests in Virginia reach a load balancer and a worker there.
    assert_passes(
        "do: provider.outage, where: {provider: aws, region: us-east-1}, planes: [data]",
        "{measure: latency, of: virginia, percentile: 25%, in: calm, atMost: 60ms},
         {measure: latency, of: virginia, percentile: 25%, in: fault, atLeast: 200ms}",
    );
}

#[test]
fn fault_of_the_network_hits_clients_near_its_region() {
    // The cluster has nothing in Ireland. Each request needs three round trips.
    assert_passes(
        "do: net.delay, where: {provider: aws, region: eu-west-1}, add: 200ms",
        "{measure: latency, of: dublin, percentile: 25%, in: calm, atMost: 900ms},
         {measure: latency, of: dublin, percentile: 25%, in: fault, atLeast: 1200ms},
         {measure: latency, of: frankfurt, percentile: 25%, in: fault, atMost: 900ms}",
    );
}
