//! Reads what `quorate chaos` and `replay` play.

use crate::args::ScenarioWorld;
use crate::diagnostics::{self, SeverityCounts};
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ChaosInput, CheckedInput};
use crate::scenario_world::{self, RunnableScenario};
use crate::{suite, terminal};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use std::path::{Path, PathBuf};

/// Files to play, and how.
pub(crate) struct ChaosFiles<'a> {
    /// Scenarios and manifests.
    pub(crate) files: &'a [PathBuf],
    /// The directory of measured data.
    pub(crate) data: Option<&'a Path>,
    pub(crate) world: ScenarioWorld,
    /// The cluster of manifests that describe several.
    pub(crate) cluster: Option<&'a str>,
    /// Failures of manifests; empty: the whole suite.
    pub(crate) failures: &'a [String],
}

/// What is ready to run, and its files with their warnings.
type Prepared = (Vec<RunnableScenario>, Vec<CheckedInput>);

/// Reads all files. If any of them cannot run, returns the diagnostics of all.
pub(crate) fn prepare(files: &ChaosFiles<'_>) -> Result<Prepared, Vec<CheckedInput>> {
    let data = measured_data(files.data)?;
    let mut prepared = Vec::new();
    let mut checked: Vec<CheckedInput> = Vec::new();
    let mut all_ready = true;
    for file in files.files {
        let found = match prepare_one(file, files, &data) {
            Ok((ready, found)) => {
                prepared.extend(ready);
                found
            }
            Err(found) => {
                all_ready = false;
                found
            }
        };
        for one in found {
            if !checked.iter().any(|known| known.name == one.name) {
                checked.push(one);
            }
        }
    }
    if all_ready {
        Ok((prepared, checked))
    } else {
        Err(checked)
    }
}

/// Reads the directory of measured data, if the user gave one.
pub(crate) fn measured_data(directory: Option<&Path>) -> Result<MeasuredData, Vec<CheckedInput>> {
    MeasuredData::read(directory).map_err(|bad| vec![bad])
}

/// Prints why nothing can be run.
pub(crate) fn refuse(checked: &[CheckedInput]) -> Exit {
    let mut text = diagnostics::rendered(checked, terminal::stderr_coloured());
    let counts = SeverityCounts::of(checked);
    text.push_str(&format!("nothing was run: {counts}\n"));
    terminal::eprint(&text);
    Exit::Invalid
}

fn prepare_one(
    file: &Path,
    files: &ChaosFiles<'_>,
    data: &MeasuredData,
) -> Result<Prepared, Vec<CheckedInput>> {
    match (input::chaos(file, files.cluster, data)?, files.world) {
        (ChaosInput::Scenario(mut input), _) if !files.failures.is_empty() => {
            let message = "`--failure` selects failures of a manifest, and this is a scenario";
            let finding = Finding::error("no-such-failure", &Place::root(), message);
            let own = input.checked.remove(0);
            Err(vec![own.with_error(finding.fix("omit `--failure`"))])
        }
        (ChaosInput::Scenario(input), ScenarioWorld::Model) => {
            Ok((vec![scenario_world::prepare(&input)], input.checked))
        }
        (ChaosInput::Manifest(input), ScenarioWorld::Model) => {
            let prepared = suite::prepare(*input, data.directory(), files.failures);
            let (ready, checked) = prepared.map_err(|checked| vec![checked])?;
            Ok((ready, vec![checked]))
        }
        #[cfg(feature = "live")]
        (ChaosInput::Scenario(input), ScenarioWorld::Wire) => {
            let (ready, checked) = scenario_world::prepare_wire(*input)?;
            Ok((vec![ready], checked))
        }
        #[cfg(feature = "live")]
        (ChaosInput::Manifest(input), ScenarioWorld::Wire) => {
            let message = "the standard suite needs etcd, which `--world wire` does not have";
            let finding = Finding::error("not-on-the-wire", &Place::root(), message);
            let fix = "omit `--world wire`, or pass a scenario";
            Err(vec![input.checked.with_error(finding.fix(fix))])
        }
    }
}
