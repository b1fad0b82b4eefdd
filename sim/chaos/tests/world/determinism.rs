//! A seed gives the same run of a scenario twice in one process.
//!
//! `ci/checks/determinism` compares all scenarios across two processes. These tests must not depend on expectations.

use crate::inputs::standard_failure;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::document;
use quorate_manifest::manifest::{self, Manifest};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The seed of the golden transcripts.
const GOLDEN_SEED: u64 = 1;

/// The maximum duration of a phase. By then everything has reacted, and idle nodes have been removed.
const PHASE_LIMIT: Duration = Duration(Span::from_secs(20 * 60));

#[expect(
    clippy::disallowed_methods,
    reason = "a test reads the files it is about"
)]
fn read(path: &Path) -> Vec<u8> {
    std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn manifest(directory: &Path, path: &str) -> Manifest {
    let loaded = manifest::load(&read(&directory.join(path)), None);
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{path}: {:#?}", loaded.diagnostics))
}

/// Loads a scenario with short phases and a tenth of its requests, because most of a run is uneventful and most events
/// are successful requests.
fn prepared(file: &Path) -> PreparedScenario {
    let directory = file.parent().expect("a scenario lies in a folder");
    let mut scenario = document::read::<Scenario>(&read(file), &[])
        .unwrap_or_else(|found| panic!("{}: {found:#?}", file.display()))
        .value;
    for phase in &mut scenario.phases {
        phase.duration = phase.duration.min(PHASE_LIMIT);
    }
    for clients in &mut scenario.clients {
        clients.rate.0 /= 10;
    }
    let changes = scenario.phases.iter().flat_map(|phase| &phase.changes);
    let applied = changes.filter_map(|change| change.apply.clone());
    let paths: BTreeSet<String> = applied.chain([scenario.manifest.clone()]).collect();
    let manifests: BTreeMap<String, Manifest> = paths
        .into_iter()
        .map(|path| (path.clone(), manifest(directory, &path)))
        .collect();
    PreparedScenario::new(scenario, &manifests)
}

/// Describes how two runs differ, starting with the first differing note.
fn difference(one: &RunOutcome, other: &RunOutcome) -> Option<String> {
    let pairs = one.notes.iter().zip(&other.notes);
    if let Some((one, other)) = pairs.into_iter().find(|(one, other)| one != other) {
        return Some(format!("first {one:?}, then {other:?}"));
    }
    if one.trace_hash != other.trace_hash {
        return Some(format!(
            "equal notes, and hashes {} and {}",
            one.trace_hash, other.trace_hash
        ));
    }
    (one != other).then(|| "equal notes and hashes, and different figures".to_owned())
}

/// Together, these scenarios cover repairs, scaling, moves of etcd members and every kind of loss.
const SCENARIOS: [&str; 4] = [
    "burst",
    "one-way-partition",
    "provider-outage",
    "two-providers-lost",
];

#[test]
fn same_seed_gives_the_same_run() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
    let mut hashes = BTreeSet::new();
    for name in SCENARIOS {
        let prepared = prepared(&dir.join(name).with_extension("yaml"));
        let (one, other) = (prepared.run(GOLDEN_SEED), prepared.run(GOLDEN_SEED));
        assert_eq!(difference(&one, &other), None, "{name}, seed {GOLDEN_SEED}");
        assert!(one.events > 10_000, "{name} simulated next to nothing");
        hashes.insert(one.trace_hash);
    }
    assert_eq!(
        hashes.len(),
        SCENARIOS.len(),
        "different scenarios, different traces"
    );
}

#[test]
fn other_seed_gives_another_run() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
    let prepared = prepared(&dir.join("one-way-partition.yaml"));
    let (one, other) = (prepared.run(GOLDEN_SEED), prepared.run(GOLDEN_SEED + 1));
    assert_ne!(one.trace_hash, other.trace_hash);
    assert_ne!(
        one.parameters, other.parameters,
        "what is drawn is drawn anew"
    );
}

/// Failures of a machine, a network path and the orchestrator. Together they hit all activity in a started world.
const COPIED: [&str; 3] = [
    "control-plane-replaced",
    "leader-deaf",
    "orchestrator-killed",
];

#[test]
fn run_in_a_cloned_world_equals_the_run_in_a_fresh_world() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
    let cluster = manifest(&dir, "manifests/three-clouds.yaml");
    let copied = COPIED.map(|name| standard_failure(&cluster, name));
    for seed in [1, 2] {
        let started = copied[0].start(seed);
        for prepared in &copied {
            let own = prepared.run(seed);
            let copy = prepared.run_in(started.clone());
            let name = &prepared.scenario().name;
            assert_eq!(difference(&own, &copy), None, "{name}, seed {seed}");
        }
    }
}
