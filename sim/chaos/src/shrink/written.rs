//! A shrunk failure as self-contained files that reproduce it.

use super::{FailingRun, FailureKind};
use crate::scenario::ScenarioPhase;
use quorate_manifest::document::shortest;
use quorate_manifest::yaml::document_text;
use quorate_model::random::hash_name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The length limit for the part of a file name that describes the failure.
const MAX_NAME_LEN: usize = 40;

/// A failure after shrinking.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShrunkFailure {
    /// The way in which the run fails.
    #[serde(flatten)]
    pub kind: FailureKind,
    /// The first seed that fails in this way.
    pub seed: u64,
    /// The number of remaining faults and changes.
    pub faults: usize,
    /// The scenario file, followed by its manifests.
    pub files: Vec<ShrunkFile>,
    /// The directory that contains the files, if they were written.
    #[serde(skip)]
    pub dir: Option<String>,
}

/// The scenario or a manifest of a shrunk failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShrunkFile {
    /// The file name. Files with equal content have equal names.
    pub name: String,
    /// The content.
    pub text: String,
}

impl ShrunkFailure {
    /// Creates the files of a failing run. `seed` is the seed with which the failure was found.
    #[must_use]
    pub fn new(run: &FailingRun, kind: &FailureKind, seed: u64) -> Self {
        let mut scenario = run.scenario.clone();
        let changes = run.scenario.phases.iter().flat_map(|phase| &phase.changes);
        let applied_paths = changes.filter_map(|change| change.apply.as_ref());
        let paths: BTreeSet<&String> = applied_paths.chain([&run.scenario.manifest]).collect();
        let texts = paths.iter().map(|path| &run.manifests[*path]);
        let texts: Vec<String> = texts.map(|one| document_text(&shortest(one))).collect();
        scenario.title = format!("{}: {}", kind.verdict, kind.expectation);
        let content = format!("{}{}", document_text(&shortest(&scenario)), texts.concat());
        let hash = hash_name(&content) as u32;
        let stem = format!("{}-{hash:08x}", short_name(&kind.expectation));
        let names = (1..).map(|number| match number {
            1 => format!("{stem}-cluster.yaml"),
            _ => format!("{stem}-cluster-{number}.yaml"),
        });
        let file_names: BTreeMap<&String, String> = paths.into_iter().zip(names).collect();
        scenario.name.clone_from(&stem);
        scenario.manifest = file_names[&scenario.manifest].clone();
        let phases = scenario.phases.iter_mut();
        let changes = phases.flat_map(|phase| &mut phase.changes);
        for path in changes.filter_map(|change| change.apply.as_mut()) {
            *path = file_names[&*path].clone();
        }
        let scenario_file = ShrunkFile {
            name: format!("{stem}.yaml"),
            text: document_text(&shortest(&scenario)),
        };
        let manifests = file_names.into_values().zip(texts);
        let manifests = manifests.map(|(name, text)| ShrunkFile { name, text });
        let part_count = |phase: &ScenarioPhase| phase.faults.len() + phase.changes.len();
        Self {
            kind: kind.clone(),
            seed,
            faults: scenario.phases.iter().map(part_count).sum(),
            files: [scenario_file].into_iter().chain(manifests).collect(),
            dir: None,
        }
    }
}

/// Converts `clients served in "core"` to `clients-served-in-core`.
fn short_name(text: &str) -> String {
    let is_letter = |c: char| c.is_ascii_alphanumeric();
    let words = text
        .split(|c| !is_letter(c))
        .filter(|word| !word.is_empty());
    let mut name = String::new();
    for word in words {
        if name.len() + word.len() >= MAX_NAME_LEN {
            break;
        }
        if !name.is_empty() {
            name.push('-');
        }
        name.push_str(&word.to_ascii_lowercase());
    }
    if name.is_empty() {
        "failure".to_owned()
    } else {
        name
    }
}
