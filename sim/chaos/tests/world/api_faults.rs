//! Three clouds with API faults, for tests in which the orchestrator crashes.

use crate::few_heartbeats::with_few_heartbeats;
use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::worlds::{LIMIT, new_world};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::fault::Fault;
use quorate_world::world::{AppliedFault, SimWorld};
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

/// The faults that every provider gets.
const API_FAULTS: [&str; 3] = [
    r#"{"do": "provider.lost-reply", "share": "12%"}"#,
    r#"{"do": "provider.api-error", "share": "12%"}"#,
    r#"{"do": "provider.api-throttle", "rate": "2/s"}"#,
];

const PROVIDERS: [&str; 4] = ["htz", "aws", "gcp", "cf"];

/// An upper bound for any request to a provider: twice the longest deadline of a call.
const REQUEST_TIME_MAX: Span = Span::from_secs(900);

/// Time for four more checks by a running orchestrator.
const OBSERVE_EVERY: Span = Span::from_secs(120);

/// A world without a cluster.
pub(crate) fn world(seed: u64, mode: Mode) -> SimWorld {
    static MANIFEST: LazyLock<Arc<Manifest>> =
        LazyLock::new(|| Arc::new(with_few_heartbeats(load_manifest(THREE_CLOUDS))));
    new_world(Arc::clone(&MANIFEST), seed, mode)
}

/// Starts the API faults at all providers. `purpose` and `seed` decide which requests they hit.
pub(crate) fn begin(world: &mut SimWorld, seed: u64, purpose: &str) -> Vec<AppliedFault> {
    let mut rng = Seed(seed).stream(purpose, "fault-target");
    let mut faults = Vec::new();
    for provider in PROVIDERS {
        for text in API_FAULTS {
            let mut fault: Fault = serde_json::from_str(text).expect("a fault");
            let target = fault.target.get_or_insert_default();
            target.provider = Some(provider.to_owned());
            let applied = world.start_fault(&fault, &mut rng);
            faults.push(applied.expect("every provider is there"));
        }
    }
    faults
}

/// Ends the API faults, and waits until no request is in flight.
pub(crate) fn end(world: &mut SimWorld, faults: Vec<AppliedFault>) {
    for applied in faults {
        world.end_fault(applied);
    }
    let late = world.now() + REQUEST_TIME_MAX;
    world.run_until(late, |world| world.cloud().requests_in_flight() == 0);
    let in_flight = world.cloud().requests_in_flight();
    assert_eq!(in_flight, 0, "requests that never end");
    world.run(world.now() + OBSERVE_EVERY);
}

/// Runs the world until `stop`. Whenever one of `entries` is appended to the journal, it is removed from the set and
/// `fork` gets a clone of the world from just before. The common prefix of all forks is thus simulated only once.
pub(crate) fn fork_before(
    world: &mut SimWorld,
    entries: &mut BTreeSet<u32>,
    stop: impl Fn(&SimWorld) -> bool,
    mut fork: impl FnMut(u32, SimWorld),
) {
    while !stop(world) {
        let before = world.clone();
        let known = before.journal().len();
        world.run_until(LIMIT, |world| world.journal().len() > known || stop(world));
        let last = world.journal().len();
        assert!(last > known || stop(world), "it does not end");
        while entries.first().is_some_and(|entry| *entry <= last as u32) {
            let entry = entries.pop_first().expect("there is a first one");
            fork(entry, before.clone());
        }
    }
}
