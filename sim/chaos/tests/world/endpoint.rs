//! The API moves from one node's address to load balancers in three clouds with a DNS name, while
//! clients keep using the old address.
//!
//! Each API server gets a certificate for the new name and restarts, one at a time. In etcd, only the leadership moves.

use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::passing::passing_runs;
use quorate_chaos::outcome::RunOutcome;
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeSet;

const SCENARIO: &str = "
apiVersion: quorate.dev/v1
kind: Scenario
name: endpoint-moves
manifest: before
clients:
  - { name: kubectl, through: api/api, rate: 10/s, asks: write, connectTimeout: 3s }
phases:
  - { name: before, for: 2m }
  - { name: move, for: 20m, changes: [{ at: 1m, apply: after }] }
expect:
  - { measure: failed-outside-elections, of: kubectl, atMost: 0 }
  - { measure: availability, of: kubectl, in: move, atLeast: 99.95% }
  - { measure: leaderless, atMost: 1s }
  - { measure: converged, in: move, atMost: 15m }
  - { measure: lost-writes, atMost: 0 }
";

/// The same cluster with one load balancer and no DNS name.
fn before(after: &Manifest) -> Manifest {
    let mut manifest = after.clone();
    let spec = &mut manifest.spec;
    let later = ["lb-aws", "lb-gcp"];
    spec.node_pools
        .retain(|pool| !later.contains(&pool.name.as_str()));
    for balancer in &mut spec.load_balancers {
        balancer.pools.retain(|pool| pool == "lb-htz");
    }
    spec.dns.clear();
    manifest
}

/// Returns the API servers that the first load balancer saw go down. It may not have noticed that one server is back
/// when the next one restarts, but one of the three must always be up.
fn restarted(run: &RunOutcome) -> BTreeSet<&str> {
    let (mut away, mut restarted) = (BTreeSet::new(), BTreeSet::new());
    let seen = run.notes.iter();
    for note in seen.filter_map(|note| note.text.strip_prefix("lb-htz/1: ")) {
        if let Some(server) = note.strip_suffix(" down for api/api") {
            away.insert(server);
            restarted.insert(server);
        } else if let Some(server) = note.strip_suffix(" up for api/api") {
            away.remove(server);
        }
        assert!(away.len() < 3, "seed {}: no API server is up", run.seed);
    }
    restarted
}

#[test]
fn api_moves_to_load_balancers_and_a_name_during_writes() {
    let after = load_manifest(THREE_CLOUDS);
    let manifests = [("before", before(&after)), ("after", after)];
    for run in passing_runs(SCENARIO, manifests, 3) {
        let (seed, notes) = (run.seed, &run.notes);
        assert_eq!(restarted(&run).len(), 3, "seed {seed}: {notes:#?}");
    }
}
