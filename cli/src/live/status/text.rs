//! The human-readable status: the incidents, the verdict, problems and remedies, the healthy parts, and the tables.

use super::notes::Notes;
use super::{
    Status, certificates, cluster_dns, data, fast_failover, incidents, mesh, nodes, policies,
    resources, scaling, serving, software, storage,
};
use crate::live::unready_nodes;
use crate::plan::disks;
use crate::plan::lists::{item, unchanged_lines};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::text::{count_text, plain};
use quorate_model::call::ErrorClass;
use quorate_model::resource::ResourceId;
use quorate_operations::health::Incident;
use quorate_pages::terminal::Width;
use quorate_reconcile::quorum::FailureTolerance;
use std::fmt::Write as _;

/// The output options from the command line. If either table is requested, no note is omitted.
pub(super) struct View {
    pub(super) show_nodes: bool,
    pub(super) show_resources: bool,
    pub(super) width: Width,
    /// The `quorate plan` command line to suggest.
    pub(super) plan: String,
    /// The `quorate apply` command line to suggest.
    pub(super) apply: String,
}

/// Renders the status. `standbys` explains why the standbys are waiting, or is empty.
pub(super) fn text(status: &Status, standbys: &str, view: &View) -> String {
    let full = view.show_nodes || view.show_resources;
    let mut notes = collect_notes(status, full);
    if !standbys.is_empty() {
        // This comes first, because no other problem is repaired while the standbys wait.
        notes.problems.insert(0, standbys.to_owned());
    }
    let name = plain(status.desired.topology.name());
    let mut out = incidents::text(status, full);
    let _ = writeln!(out, "Cluster {name} {}.", verdict(status, &notes));
    out.push_str(&notes.list(full, view.width));
    out.push_str(&next_command(status, &notes, view));
    if !notes.healthy.is_empty() {
        let ok_line = format!("OK: {}.", notes.healthy.join("; "));
        out.push_str(&item(&ok_line, 0, view.width));
    }
    if !full {
        return out + "Use `--nodes` to list the nodes, or `--full` to show everything.\n";
    }
    out.push('\n');
    if view.show_nodes {
        out.push_str(&nodes::table(status));
    }
    if view.show_resources {
        out.push_str(&resources::text(&status.rows));
    }
    if view.show_resources && !status.mesh.is_empty() {
        out.push_str(&mesh::text(&status.mesh));
    }
    out.push_str(&certificates::text(&certificates::statuses(
        &status.observed,
    )));
    out.push_str(&certificates::ca_text(&status.observed));
    out.extend(notes.details.iter().map(|it| item(it, 0, view.width)));
    format!("{}\n", out.trim_end())
}

/// Returns the advice for providers that could not be observed.
fn provider_fixes(status: &Status) -> Vec<String> {
    let unreachable = status.observed.unreachable_providers();
    let (denied, others): (Vec<_>, Vec<_>) =
        unreachable.partition(|(_, error)| error.class == ErrorClass::Policy);
    let mut fixes = Vec::new();
    if !denied.is_empty() {
        fixes.push(PreflightProblem::POLICY_FIX.to_owned());
    }
    if others.iter().any(|(name, error)| {
        error.class == ErrorClass::Auth || !incidents::affects_provider(status, name)
    }) {
        let fix = "check the provider's credentials, and that its API can be reached from here";
        fixes.push(fix.to_owned());
    }
    fixes
}

fn collect_notes(status: &Status, full: bool) -> Notes {
    let (observed, topology) = (&status.observed, &status.desired.topology);
    let mut notes = Notes::default();
    incidents::add_notes(&mut notes, status);
    serving::add_notes(&mut notes, status, full);
    for (name, error) in observed.unreachable_providers() {
        let problem = format!("provider {name} could not be observed: {error}");
        notes.problems.push(problem);
    }
    notes.fixes.extend(provider_fixes(status));
    if let Some(Err(error)) = &observed.cluster {
        let problem = format!("Kubernetes could not be observed: {error}");
        notes.problems.push(problem);
    }
    data::add_notes(&mut notes, observed);
    certificates::add_notes(&mut notes, observed);
    let unready = unready_nodes::text(observed);
    let is_explained =
        |machine: &ResourceId| !full && incidents::cause_at(status, machine).is_some();
    let mut registered = observed.cluster().into_iter().flat_map(|it| &it.nodes);
    if registered.any(|it| !it.ready && !is_explained(&it.machine)) {
        notes.problems.push(unready.replace('\n', " "));
    }
    nodes::add_notes(&mut notes, status, full);
    mesh::add_notes(&mut notes, status);
    cluster_dns::add_notes(&mut notes, observed, is_explained);
    software::add_notes(&mut notes, observed, &topology.manifest, full);
    for line in unchanged_lines(&status.plan.blocked, full) {
        notes.problems.push(format!("blocked: {line}"));
    }
    if let Some(cluster) = observed.cluster() {
        storage::add_notes(&mut notes, topology, &cluster.data);
        fast_failover::add_notes(&mut notes, topology, cluster);
        let kubernetes = topology.manifest.spec.kubernetes.as_ref();
        notes
            .warnings
            .extend(policies::warning(kubernetes, cluster));
    }
    notes
        .warnings
        .extend(disks::warnings(&topology.manifest, observed));
    notes
        .warnings
        .extend_from_slice(&status.health.account_warnings);
    notes.warnings.extend(scaling::lines(&status.scaling));
    notes
}

/// Returns the part of the verdict line that follows the cluster's name.
fn verdict(status: &Status, notes: &Notes) -> String {
    let observed = &status.observed;
    let is_provider_unreachable = observed.unreachable_providers().next().is_some();
    let has_started = !observed.history.created.is_empty()
        || !observed.history.prepared.is_empty()
        || observed.listed().next().is_some();
    let etcd = observed
        .cluster()
        .map(|it| FailureTolerance::of(&it.members));
    let state = if !has_started && !is_provider_unreachable && !status.plan.is_empty() {
        return "has not been created yet".to_owned();
    } else if has_started && !was_set_up(status) {
        "was never finished"
    } else if etcd.is_some_and(|it| it.spare_voters() < 0) {
        "has no etcd quorum"
    } else if is_provider_unreachable || matches!(observed.cluster, Some(Err(_))) {
        "could not be fully observed"
    } else if !status.unfinished.is_empty()
        || !notes.problems.is_empty()
        || status.health.incidents.iter().any(Incident::is_active)
        || !mesh::is_fully_connected(&status.mesh)
    {
        "needs attention"
    } else if !status.plan.is_empty() {
        "has pending changes"
    } else if !notes.warnings.is_empty() || !status.health.incidents.is_empty() {
        "is healthy, with warnings"
    } else {
        "is healthy"
    };
    format!("{state}: {}", nodes::count(status))
}

/// Whether Kubernetes was ever initialized. Without Kubernetes: whether a machine has joined the mesh.
fn was_set_up(status: &Status) -> bool {
    let (history, topology) = (&status.observed.history, &status.desired.topology);
    if topology.manifest.spec.kubernetes.is_some() {
        return history.initialised || status.observed.cluster().is_some();
    }
    let mut prepared = history.prepared.iter();
    topology.nodes.is_empty() || prepared.any(|id| history.peers.get(id).is_some())
}

fn next_command(status: &Status, notes: &Notes, view: &View) -> String {
    let (steps, blocked) = (status.plan.steps.len(), status.plan.blocked.len());
    let mut line = match (steps, blocked) {
        (0, 0)
            if notes.problems.is_empty()
                && notes.fixes.is_empty()
                && status.unfinished.is_empty() =>
        {
            "Nothing to do".to_owned()
        }
        (0, 0) => "The plan has no steps".to_owned(),
        (0, _) if !status.health.incidents.is_empty() => "The plan has no steps".to_owned(),
        (0, _) => "Nothing can be done now".to_owned(),
        _ => format!("{} to do", count_text(steps, "step")),
    };
    if blocked > 0 {
        let _ = write!(line, ", {} blocked", count_text(blocked, "resource"));
    }
    if steps > 0 {
        let _ = write!(line, ": review `{}`, then run `{}`", view.plan, view.apply);
    }
    // Not wrapped, so that the commands can be copied.
    format!("{}.\n", plain(&line))
}

#[cfg(test)]
mod tests;
