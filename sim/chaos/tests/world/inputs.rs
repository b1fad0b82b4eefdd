//! Reads manifests and scenarios, and prepares runs of them.

use quorate_chaos::run::PreparedScenario;
use quorate_chaos::scenario::Scenario;
use quorate_chaos::suite::suite;
use quorate_manifest::document;
use quorate_manifest::manifest::{self, Manifest};
use std::sync::Arc;

pub(crate) const THREE_CLOUDS: &str =
    include_str!("../../../../scenarios/manifests/three-clouds.yaml");

pub(crate) fn load_manifest(text: &str) -> Manifest {
    let loaded = manifest::load(text.as_bytes(), None);
    let found = loaded.diagnostics;
    loaded.manifest.unwrap_or_else(|| panic!("{found:#?}"))
}

/// Loads a manifest after these replacements in its text.
pub(crate) fn edited_manifest(text: &str, edits: &[(&str, &str)]) -> Manifest {
    let text = edits.iter().fold(text.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replace(old, new)
    });
    load_manifest(&text)
}

pub(crate) fn read_scenario(text: &str) -> Scenario {
    let read = document::read::<Scenario>(text.as_bytes(), &[]);
    read.unwrap_or_else(|found| panic!("{found:#?}")).value
}

/// Prepares a scenario that names only one manifest.
pub(crate) fn prepare(scenario: Scenario, manifest: Manifest) -> PreparedScenario {
    let manifests = [(scenario.manifest.clone(), manifest)].into();
    PreparedScenario::new(scenario, &manifests)
}

/// Prepares the scenario with this name from the standard suite of a cluster.
pub(crate) fn standard_failure(manifest: &Manifest, name: &str) -> PreparedScenario {
    let failures = suite(&Arc::new(manifest.clone()), "m").expect("the mesh has room");
    let found = failures.into_iter().find(|it| it.scenario.name == name);
    prepare(found.expect(name).scenario, manifest.clone())
}
