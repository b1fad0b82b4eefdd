//! Ceph repairs that Rook leaves to the orchestrator, tested in a full simulated world.

use crate::data::cluster;
use crate::passing::{count, passing_run};
use quorate_chaos::outcome::RunOutcome;
use quorate_manifest::manifest::Manifest;

fn simulate(manifest: Manifest, phases: &str) -> RunOutcome {
    let scenario = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [{phases}],
          expect: [{{measure: lost-volumes, atMost: 0}}]}}"
    );
    passing_run(&scenario, manifest)
}

#[test]
fn monitors_keep_their_quorum_in_the_outage_after_a_long_one() {
    let mut manifest = cluster(&[]);
    manifest.spec.node_pools[1].count = Some(6);
    let outage = |zone: char, length: &str| {
        format!(
            "{{name: {zone}, for: 1h, faults: [
               {{do: provider.outage, where: {{provider: aws, zone: eu-central-1{zone}}}, at: 1m, for: {length}}}]}}"
        )
    };
    let phases = [outage('a', "30m"), outage('b', "8m"), outage('c', "8m")];
    let run = simulate(manifest, &phases.join(", "));
    assert_eq!(count(&run, "a Ceph monitor moves to"), 2);
    assert_eq!(count(&run, "monitors have no quorum"), 0);
}

#[test]
fn only_worker_of_a_zone_gets_a_replacement_with_an_osd_while_ceph_is_degraded() {
    let mut manifest = cluster(&[]);
    manifest.spec.node_pools[1].count = Some(4);
    let phases = "{name: p, for: 40m, faults: [{do: node.destroy, where: {name: workers/2}}]}";
    assert_eq!(count(&simulate(manifest, phases), "Ceph has recovered"), 1);
}
