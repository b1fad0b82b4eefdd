//! Checks the local files and credentials of host settings before the first change.

use crate::messages::Messages;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::unreadable_sources;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceSpec;
use quorate_reconcile::plan::Plan;
use std::collections::BTreeSet;

/// Problems with the sources that the plan needs. The other ones cause only a warning.
pub(super) fn missing_sources(
    manifest: &Manifest,
    plan: &Plan,
    messages: Messages,
) -> Vec<PreflightProblem> {
    let pools = &manifest.spec.node_pools;
    let updated = pools.iter().filter(|pool| {
        let mut resources = plan.steps.iter().filter_map(|it| it.desired.as_ref());
        resources.any(|it| {
            matches!(it.spec, ResourceSpec::HostSettings { .. })
                && pool.name == it.id.machine().pool()
        })
    });
    let needed = unreadable_sources(manifest, updated);
    for why in unreadable_sources(manifest, pools).difference(&needed) {
        messages.write(&format!(
            "warning: {}; it is unknown whether the machines have its current content\n",
            plain(why)
        ));
    }
    with_fix(
        needed,
        "provide it on this computer; relative paths start at the current directory",
    )
}

/// The sources that a standby lacks. It may have to replace a machine of any pool.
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
