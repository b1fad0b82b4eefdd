//! Checks the local files and credentials of host settings before the first change.

use super::checks::Checks;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::unreadable_sources;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceSpec;
use std::collections::BTreeSet;

/// Reports unreadable files and credentials as problems if the plan needs them, and otherwise as warnings.
pub(super) fn check(checks: &mut Checks<'_>) {
    let (manifest, messages) = (checks.manifest, checks.messages);
    let pools = &manifest.spec.node_pools;
    let updated_pools = pools.iter().filter(|pool| {
        let mut resources = checks.steps.iter().map(|it| &it.1);
        resources.any(|it| {
            matches!(it.spec, ResourceSpec::HostSettings { .. })
                && pool.name == it.id.machine().pool()
        })
    });
    let unreadable_for_plan = unreadable_sources(manifest, updated_pools);
    for why in unreadable_sources(manifest, pools).difference(&unreadable_for_plan) {
        messages.write(&format!(
            "warning: {}; it is unknown whether the machines have its current content\n",
            plain(why)
        ));
    }
    checks.report.problems.extend(with_fix(
        unreadable_for_plan,
        "provide it on this computer; relative paths start at the current directory",
    ));
}

/// Reports the files and credentials that are missing on a standby, which may have to replace a machine of any pool.
pub fn missing_on_standby(manifest: &Manifest) -> Vec<PreflightProblem> {
    let missing = unreadable_sources(manifest, &manifest.spec.node_pools);
    with_fix(missing, "add it to the directory `spec.standbys.home`")
}

fn with_fix(missing: BTreeSet<String>, fix: &str) -> Vec<PreflightProblem> {
    let problems = missing.into_iter().map(|what| PreflightProblem {
        what,
        fix: fix.to_owned(),
    });
    problems.collect()
}
