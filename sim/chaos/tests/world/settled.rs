//! Runs start after the autoscaler has settled, and the suite is derived from the settled cluster.

use crate::imported_workloads::cluster;
use crate::passing::passing_runs;
use quorate_chaos::suite::suite;
use quorate_manifest::manifest::Manifest;
use quorate_reconcile::engine::settled_inputs;

/// A node has capacity for three of these pods.
const WEB: &str = "{ name: web, replicas: 10, requests: { cpu: 1, memory: 1Gi } }";

#[test]
fn pools_settle_at_the_size_that_their_pods_need() {
    for (min, max, grown) in [(0, 9, Some(4)), (1, 3, Some(3)), (4, 9, None)] {
        let manifest = cluster(&format!("autoscale: {{ min: {min}, max: {max} }}"), WEB);
        assert_eq!(settled_inputs(&manifest).sizes.get("w").copied(), grown);
        let failures = suite(&manifest, "m").expect("the mesh has room");
        for name in [
            "node-w",
            "workers-replaced",
            "zone-aws-eu-central-1-eu-central-1c",
        ] {
            assert!(failures.iter().any(|it| it.scenario.name == name), "{name}");
        }
    }
}

#[test]
fn first_phase_has_the_grown_pool_with_all_pods() {
    let manifest = cluster("autoscale: { min: 0, max: 9 }", WEB);
    for heals in [true, false] {
        let scenario = format!(
            "
apiVersion: quorate.dev/v1
kind: Scenario
name: settled
manifest: cluster
orchestrator: {{ heals: {heals} }}
phases: [{{ name: calm, for: 5s }}]
expect:
  - {{ measure: machines, of: w, atLeast: 4 }}
  - {{ measure: machines, of: w, atMost: 4 }}
  - {{ measure: pods-missing, of: web, atMost: 0s }}
"
        );
        passing_runs(&scenario, [("cluster", Manifest::clone(&manifest))], 1);
    }
}
