//! Reads the input files that `quorate chaos` and `replay` run.

use crate::args::ScenarioWorld;
use crate::diagnostics::{self, SeverityCounts};
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ChaosInput, CheckedInput};
use crate::scenario_world::{self, RunnableScenario};
use crate::{suite, terminal};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use std::path::{Path, PathBuf};

/// The files to run, and the options for running them.
pub(crate) struct ChaosFiles<'a> {
    /// Scenarios and manifests.
    pub(crate) files: &'a [PathBuf],
    /// The directory of measured round-trip times.
    pub(crate) data_dir: Option<&'a Path>,
    pub(crate) world: ScenarioWorld,
    /// The cluster to select from manifests that describe several.
    pub(crate) cluster: Option<&'a str>,
    /// The failures to run for manifests. Empty means the whole standard suite.
    pub(crate) failures: &'a [String],
}

/// The scenarios that are ready to run, and their files with any warnings.
type Prepared = (Vec<RunnableScenario>, Vec<CheckedInput>);

/// Reads all files. If any file cannot be run, returns the diagnostics of all files.
pub(crate) fn prepare(files: &ChaosFiles<'_>) -> Result<Prepared, Vec<CheckedInput>> {
    let data = measured_data(files.data_dir)?;
    let mut prepared = Vec::new();
    let mut checked: Vec<CheckedInput> = Vec::new();
    let mut all_ready = true;
    for file in files.files {
        let inputs = match prepare_one(file, files, &data) {
            Ok((scenarios, inputs)) => {
                prepared.extend(scenarios);
                inputs
            }
            Err(inputs) => {
                all_ready = false;
                inputs
            }
        };
        for input in inputs {
            if !checked.iter().any(|known| known.name == input.name) {
                checked.push(input);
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
    MeasuredData::read(directory).map_err(|checked| vec![checked])
}

/// Prints why nothing can be run.
pub(crate) fn refuse(checked: &[CheckedInput]) -> Exit {
    let mut text = diagnostics::render(checked, terminal::stderr_coloured());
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
            let scenario_file = input.checked.remove(0);
            Err(vec![
                scenario_file.with_error(finding.fix("omit `--failure`")),
            ])
        }
        (ChaosInput::Scenario(input), ScenarioWorld::Model) => {
            Ok((vec![scenario_world::prepare(&input)], input.checked))
        }
        (ChaosInput::Manifest(input), ScenarioWorld::Model) => {
            let prepared = suite::prepare(*input, data.directory(), files.failures);
            let (scenarios, checked) = prepared.map_err(|checked| vec![checked])?;
            Ok((scenarios, vec![checked]))
        }
        #[cfg(feature = "live")]
        (ChaosInput::Scenario(input), ScenarioWorld::Wire) => {
            let (scenarios, checked) = scenario_world::prepare_wire(*input)?;
            Ok((vec![scenarios], checked))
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
