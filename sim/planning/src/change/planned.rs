//! The steps of a change, or why it is refused.
//!
//! This module also makes the checks that `quorate plan` and `quorate apply` make before planning. Those commands
//! compare the manifest with the state of the running cluster; this module compares it with the old manifest.

use crate::design::Design;
use quorate_manifest::manifest::Manifest;
use quorate_model::fixed_settings::{FixedSetting, changed_fixed_settings};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::scheduling::has_evicting_taints;
use quorate_model::topology::{MeshFull, Topology};
use quorate_reconcile::engine::Preview;
use quorate_reconcile::plan::{Plan, PlanOverview, name_differences};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A plan, and the design that results from it.
pub(super) struct PlannedChange {
    /// The plan, which has no steps if the change is refused before planning.
    pub(super) plan: Plan,
    pub(super) overview: PlanOverview,
    /// The reasons why the plan would not be executed.
    pub(super) problems: Vec<String>,
    /// The design after the change. Replaced machines have new numbers.
    pub(super) design: Design,
}

/// Plans the change of a healthy cluster to another manifest.
pub(super) fn planned_change(
    before: &Design,
    new: &Arc<Manifest>,
) -> Result<PlannedChange, MeshFull> {
    let refused = |problems| PlannedChange {
        plan: Plan::default(),
        overview: PlanOverview::default(),
        problems,
        design: before.clone(),
    };
    let refusals = refusals(before, new);
    if !refusals.is_empty() {
        return Ok(refused(refusals));
    }
    let existing = [Desired::of(Arc::new(before.topology.clone()))];
    let mut observed = Observation::as_desired(&existing[0]);
    if has_evicting_taints(new) {
        observed.assume_pods(&before.topology);
    }
    let mut preview = Preview::of(new, &observed)?;
    if !preview.refused.is_empty() {
        return Ok(refused(preview.refused.iter().map(with_fix).collect()));
    }
    name_differences(&mut preview.plan, &existing, &observed);
    let desired = preview.desired;
    let desired = desired.expect("only a plan to destroy a cluster has none");
    Ok(PlannedChange {
        overview: PlanOverview::of(&preview.plan, &existing, &observed),
        plan: preview.plan,
        problems: preview.problems.iter().map(ToString::to_string).collect(),
        design: Design::of_topology(Topology::clone(&desired.topology)),
    })
}

fn with_fix(setting: &FixedSetting) -> String {
    format!("{setting}: {}", setting.fix())
}

fn refusals(before: &Design, new: &Manifest) -> Vec<String> {
    let fixed = changed_fixed_settings(&before.manifest, new);
    let mut refusals: Vec<_> = fixed.iter().map(with_fix).collect();
    let created = before.nodes().iter().filter(|node| node.existing.is_none());
    let providers: BTreeSet<&str> = created.map(|node| node.provider.as_str()).collect();
    let is_declared = |name: &str| new.spec.providers.iter().any(|one| one.name == name);
    for old in &before.manifest.spec.providers {
        let mut same_name = new.spec.providers.iter().filter(|it| it.name == old.name);
        if providers.contains(old.name.as_str()) && same_name.any(|it| it.kind != old.kind) {
            refusals.push(format!(
                "provider {} has machines of this cluster, so its type cannot change: add a \
                 second provider, and move the pools there",
                old.name
            ));
        }
    }
    let undeclared = providers.iter().filter(|name| !is_declared(name));
    refusals.extend(undeclared.map(|name| {
        format!(
            "provider {name} still has machines of this cluster, but the new manifest does not \
             name it: if it was renamed, give it `previousName: {name}`; otherwise keep `{name}` \
             under `providers`, without pools, until they are deleted"
        )
    }));
    let with_records = before
        .manifest
        .spec
        .dns
        .iter()
        .map(|it| it.provider.as_str());
    let with_records: BTreeSet<_> = with_records.filter(|name| !is_declared(name)).collect();
    refusals.extend(with_records.difference(&providers).map(|name| {
        format!(
            "provider {name} still has DNS records of this cluster, but the new manifest does \
             not name it: if it was renamed, give it `previousName: {name}`; otherwise keep \
             `{name}` under `providers` until they are deleted"
        )
    }));
    refusals
}
