//! `quorate chaos --merge`: combines the reports of all shards.

use crate::exit::Exit;
use crate::input::{self, ChaosInput, CheckedInput, TextError};
use crate::prepare::measured_data;
use crate::scenario_world::fingerprint;
use crate::terminal;
use quorate_chaos::results::{ChaosCampaign, InvalidReport, ShardMismatch, merge, read_report};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use std::path::{Path, PathBuf};

/// Why the reports of shards cannot be merged.
#[derive(Debug, thiserror::Error)]
enum MergeError {
    #[error(transparent)]
    File(#[from] TextError),
    #[error("{file}: {why}")]
    NoReport { file: PathBuf, why: InvalidReport },
    #[error(transparent)]
    Mismatch(ShardMismatch),
}

/// Reads and merges the JSON reports of all shards.
pub(super) fn read(files: &[PathBuf]) -> Result<ChaosCampaign, Exit> {
    let reports: Result<_, _> = files.iter().map(|file| read_one(file)).collect();
    let join = |reports| merge(reports).map_err(MergeError::Mismatch);
    reports.and_then(join).map_err(|error| {
        terminal::error(&error);
        Exit::Invalid
    })
}

fn read_one(file: &Path) -> Result<ChaosCampaign, MergeError> {
    read_report(&input::text(file)?).map_err(|why| MergeError::NoReport {
        file: file.to_owned(),
        why,
    })
}

/// Reads the scenarios and manifests that the reports name, so that findings can point to their lines.
pub(super) fn files(
    campaign: &ChaosCampaign,
    cluster: Option<&str>,
) -> Result<Vec<CheckedInput>, Vec<CheckedInput>> {
    let mut files: Vec<CheckedInput> = Vec::new();
    for suite in &campaign.suites {
        if files.iter().any(|known| known.name == suite.file) {
            continue;
        }
        let data = measured_data(suite.data_dir.as_deref().map(Path::new))?;
        let (manifest, checked) = match input::chaos(Path::new(&suite.file), cluster, &data)? {
            ChaosInput::Manifest(input) => (fingerprint(&input.manifest), input.checked),
            ChaosInput::Scenario(mut input) => {
                let manifest = &input.manifests[&input.document.value.manifest];
                (fingerprint(manifest), input.checked.remove(0))
            }
        };
        if manifest != suite.fingerprint {
            let message = "the shards were run with another manifest";
            let finding = Finding::error("changed-manifest", &Place::root(), message);
            let fix =
                "run the shards again, or omit `--sarif`, which refers to lines of the manifest";
            return Err(vec![checked.with_error(finding.fix(fix))]);
        }
        files.push(checked);
    }
    Ok(files)
}
