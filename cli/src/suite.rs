//! Prepares the failures of a manifest's standard suite for `quorate chaos` and `replay`.

#[cfg(feature = "reports")]
mod advice;
mod files;
#[cfg(feature = "reports")]
mod retry;
#[cfg(feature = "reports")]
mod table;

#[cfg(feature = "reports")]
pub(crate) use advice::advice;
pub(crate) use files::write;
#[cfg(feature = "reports")]
pub(crate) use retry::survives_with;
#[cfg(feature = "reports")]
pub(crate) use table::compare_with_tables;

use crate::input::{CheckedInput, ManifestInput};
use crate::scenario_world::{RunnableScenario, fingerprint};
use quorate_chaos::run::{PreparedScenario, validate};
use quorate_chaos::suite::{SuiteFailure, left_out, suite};
use quorate_manifest::diagnostic::{Finding, Path, nearest};
use quorate_manifest::manifest::Manifest;
use quorate_validate::limits::TOO_LARGE;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the failures of a manifest, or only those in `names`. Their scenarios refer to the manifest by `path`.
pub(crate) fn failures(
    input: &ManifestInput,
    path: &str,
    names: &[String],
) -> Result<Vec<SuiteFailure>, CheckedInput> {
    let error_with = |message: String, fix: String| {
        let finding = Finding::error("no-such-failure", &Path::root(), message).fix(fix);
        input.checked.clone().with_error(finding)
    };
    let manifest = Arc::new(input.manifest.clone());
    let mut failures =
        suite(&manifest, path).map_err(|error| error_with(error.to_string(), error.fix))?;
    if failures.is_empty() {
        let message = "the manifest has no Kubernetes cluster, so the standard suite is empty";
        let fix = "add `spec.kubernetes`, or write a scenario";
        return Err(error_with(message.to_owned(), fix.to_owned()));
    }
    let all_names = || failures.iter().map(|failure| &*failure.scenario.name);
    for name in names {
        if !all_names().any(|known| known == name) {
            let fix = match nearest(name, all_names()) {
                Some(similar) => format!("did you mean `{similar}`?"),
                None => format!("use one of: {}", all_names().collect::<Vec<_>>().join(", ")),
            };
            return Err(error_with(format!("there is no failure `{name}`"), fix));
        }
    }
    failures.retain(|failure| names.is_empty() || names.contains(&failure.scenario.name));
    match failures
        .iter()
        .find_map(|failure| too_large(failure, &manifest))
    {
        Some(finding) => Err(input.checked.clone().with_error(finding)),
        None => Ok(failures),
    }
}

/// Returns an error if the run would be too large: with `perPod` limits, it sends the manifest's full traffic.
fn too_large(failure: &SuiteFailure, manifest: &Manifest) -> Option<Finding> {
    let found = validate(&failure.scenario, manifest);
    let found = found.iter().find(|one| one.code == TOO_LARGE)?;
    let name = &failure.scenario.name;
    let message = format!(
        "the failure `{name}` cannot be simulated: {}",
        found.message
    );
    let fix = "divide `traffic.rate` and `perPod` of all workloads by the same number";
    Some(Finding::error(TOO_LARGE, &Path::root(), message).fix(fix))
}

/// Describes pods that are pending before any failure. A workload can survive without them, so reports must say so.
fn pending_pods(checked: &CheckedInput) -> impl Iterator<Item = String> {
    let findings = checked.diagnostics.iter().map(|it| &it.finding);
    let shortfalls =
        findings.filter(|it| matches!(it.code, "spread-never-met" | "workloads-exceed-capacity"));
    shortfalls.map(|it| {
        format!(
            "pods that are pending before any failure, because {}",
            it.message
        )
    })
}

/// Prepares the failures to run in the fully simulated world.
pub(crate) fn prepare(
    input: ManifestInput,
    data_dir: Option<String>,
    names: &[String],
) -> Result<(Vec<RunnableScenario>, CheckedInput), CheckedInput> {
    let path = input.checked.name.clone();
    let failures = failures(&input, &path, names)?;
    let manifest_hash = fingerprint(&input.manifest);
    let cluster = Arc::new(input.manifest.clone());
    let mut omitted = if names.is_empty() {
        left_out(&cluster)
    } else {
        Vec::new()
    };
    omitted.extend(pending_pods(&input.checked));
    let manifests = BTreeMap::from([(path.clone(), input.manifest)]);
    let runnable = |failure: SuiteFailure| {
        let runner = PreparedScenario::new(failure.scenario.clone(), &manifests);
        RunnableScenario {
            file: path.clone(),
            name: failure.scenario.name,
            title: failure.scenario.title,
            seeds: u64::from(failure.scenario.seeds),
            first_seed: failure.scenario.first_seed,
            manifest_hash,
            data_dir: data_dir.clone(),
            demand: Some(failure.demand),
            omitted: omitted.clone(),
            #[cfg(feature = "reports")]
            cluster: Some(Arc::clone(&cluster)),
            runner: Box::new(runner.with_risks()),
        }
    };
    let prepared = failures.into_iter().map(runnable).collect();
    Ok((prepared, input.checked))
}
