//! The DNS records of a shop move to other name servers while clients use them.
//!
//! The old records must stay until resolvers query the new name servers.

use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::passing::passing_runs;
use quorate_manifest::manifest::Manifest;

const SCENARIO: &str = "
apiVersion: quorate.dev/v1
kind: Scenario
name: names-move
manifest: before
clients:
  - { name: shoppers, through: web/https, rate: 20/s, connectTimeout: 3s }
phases:
  - { name: before, for: 2m }
  - { name: move, for: 15m, changes: [{ at: 1m, apply: after }] }
expect:
  - { measure: availability, of: shoppers, atLeast: 99.99% }
  - { measure: converged, in: move, atMost: 5m }
";

/// Returns the same cluster with all DNS records at another provider.
fn after(before: &Manifest) -> Manifest {
    let mut manifest = before.clone();
    let spec = &mut manifest.spec;
    let old = &spec.dns[0].provider;
    let provider = spec.providers.iter().find(|one| one.name == *old);
    let mut provider = provider.expect("it keeps the names").clone();
    provider.name = "names".to_owned();
    spec.providers.push(provider);
    for dns in &mut spec.dns {
        dns.provider = "names".to_owned();
    }
    manifest
}

#[test]
fn dns_records_move_to_other_name_servers_without_a_failed_request() {
    let before = load_manifest(THREE_CLOUDS);
    passing_runs(SCENARIO, [("after", after(&before)), ("before", before)], 3);
}
