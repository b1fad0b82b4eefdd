//! A failure that was cut down, as files that fail by themselves.

use super::{FailingRun, FailureKind};
use crate::scenario::ScenarioPhase;
use quorate_manifest::document::shortest;
use quorate_manifest::yaml::document_text;
use quorate_model::random::hash_name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The longest part of a file's name that says what fails.
const MOST_LETTERS: usize = 40;

/// A failure that was cut down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShrunkFailure {
    /// How it fails.
    #[serde(flatten)]
    pub kind: FailureKind,
    /// The first seed that fails in this way.
    pub seed: u64,
    /// Faults and changes that are left.
    pub faults: usize,
    /// The scenario, and after it its manifests.
    pub files: Vec<ShrunkFile>,
    /// Where the files are, if they were written.
    #[serde(skip)]
    pub folder: Option<String>,
}

/// A file of a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShrunkFile {
    /// Its name: equal files have equal names.
    pub name: String,
    /// Its content.
    pub text: String,
}

impl ShrunkFailure {
    /// The files of a failing run. `seed` is the one that it was found with.
    #[must_use]
    pub fn new(run: &FailingRun, kind: &FailureKind, seed: u64) -> Self {
        let mut scenario = run.scenario.clone();
        let changes = run.scenario.phases.iter().flat_map(|phase| &phase.changes);
        let applied = changes.filter_map(|change| change.apply.as_ref());
        let used: BTreeSet<&String> = applied.chain([&run.scenario.manifest]).collect();
        let texts = used.iter().map(|path| &run.manifests[*path]);
        let texts: Vec<String> = texts.map(|one| document_text(&shortest(one))).collect();
        scenario.title = format!("{}: {}", kind.verdict, kind.expectation);
        let whole = format!("{}{}", document_text(&shortest(&scenario)), texts.concat());
        let hash = hash_name(&whole) as u32;
        let stem = format!("{}-{hash:08x}", short_name(&kind.expectation));
        let names = (1..).map(|number| match number {
            1 => format!("{stem}-cluster.yaml"),
            _ => format!("{stem}-cluster-{number}.yaml"),
        });
        let named: BTreeMap<&String, String> = used.into_iter().zip(names).collect();
        scenario.name.clone_from(&stem);
        scenario.manifest = named[&scenario.manifest].clone();
        let phases = scenario.phases.iter_mut();
        let changes = phases.flat_map(|phase| &mut phase.changes);
        for path in changes.filter_map(|change| change.apply.as_mut()) {
            *path = named[&*path].clone();
        }
        let scenario_file = ShrunkFile {
            name: format!("{stem}.yaml"),
            text: document_text(&shortest(&scenario)),
        };
        let manifests = named.into_values().zip(texts);
        let manifests = manifests.map(|(name, text)| ShrunkFile { name, text });
        let parts = |phase: &ScenarioPhase| phase.faults.len() + phase.changes.len();
        Self {
            kind: kind.clone(),
            seed,
            faults: scenario.phases.iter().map(parts).sum(),
            files: [scenario_file].into_iter().chain(manifests).collect(),
            folder: None,
        }
    }
}

/// `clients-served-in-core` of `clients served in "core"`.
fn short_name(text: &str) -> String {
    let is_letter = |c: char| c.is_ascii_alphanumeric();
    let words = text
        .split(|c| !is_letter(c))
        .filter(|word| !word.is_empty());
    let mut name = String::new();
    for word in words {
        if name.len() + word.len() >= MOST_LETTERS {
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
