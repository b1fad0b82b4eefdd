//! Finds the problems that can be detected before the first change, at the providers and on this computer.

mod agents;
mod checks;
mod downloads;
mod files;
mod host_settings;

pub use host_settings::missing_on_standby;

use crate::messages::Messages;
use crate::retry;
use crate::world::{RealWorld, check_login_key};
use checks::Checks;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::Verb;
use quorate_model::observation::Observation;
use quorate_model::resource::Kind;
use quorate_model::topology::TopologyInputs;
use quorate_reconcile::engine::{Engine, Preview, resolve_desired};
use std::sync::Arc;

/// Returns the problems that stop a plan, and prints notes and warnings.
pub async fn preflight(
    world: &RealWorld,
    engine: &Engine,
    preview: &Preview,
    messages: Messages,
) -> Vec<PreflightProblem> {
    for warning in world.account_warnings().await {
        messages.line(&format!("warning: {warning}"));
    }
    // Destroying a cluster needs nothing that is checked here.
    if preview.desired.is_none() {
        return Vec::new();
    }
    let steps = preview.plan.steps.iter();
    let cluster_exists = !engine.journal_state().prepared.is_empty();
    let mut checks = Checks {
        manifest: &world.manifest,
        hosts: &world.hosts,
        steps: steps
            .filter_map(|it| Some((it.verb, it.desired.clone()?)))
            .collect(),
        cluster_exists,
        last_applied: world.former_manifests.first().filter(|_| cluster_exists),
        messages,
        report: PreflightReport::default(),
    };
    check_providers(&mut checks, world, engine, preview).await;
    if checks.installs(Kind::Standby) {
        let is_new = checks.created().any(|it| it.spec.kind() == Kind::Standby);
        if let Err(error) = world.hosts.standby_setup(is_new) {
            let fix = "standbys need `--state s3://BUCKET/PREFIX`, and their credentials directory; a \
                       relative path starts at the current directory";
            checks.report.problems.push(PreflightProblem {
                what: error.detail,
                fix: fix.to_owned(),
            });
        }
    }
    let report = check_locally(checks).await;
    messages.notes(&report.notes);
    report.problems
}

/// Checks whether this computer has everything that is needed to create the whole cluster.
pub(crate) async fn check_manifest(
    manifest: &Arc<Manifest>,
    hosts: &Arc<MachineAdapter>,
    messages: Messages,
) -> PreflightReport {
    let mut checks = Checks {
        manifest,
        hosts,
        steps: Vec::new(),
        cluster_exists: false,
        last_applied: None,
        messages,
        report: PreflightReport::default(),
    };
    match resolve_desired(manifest, TopologyInputs::default(), &Observation::default()) {
        Ok(desired) => checks
            .steps
            .extend(desired.resources().map(|it| (Verb::Create, Arc::clone(it)))),
        Err(_) => checks
            .report
            .note_unchecked("what the nodes need", "the mesh has too few addresses"),
    }
    check_locally(checks).await
}

async fn check_providers(
    checks: &mut Checks<'_>,
    world: &RealWorld,
    engine: &Engine,
    preview: &Preview,
) {
    for (name, adapter) in &world.adapters {
        let created = checks
            .created()
            .filter(|it| *it.provider == **name && it.spec.kind().at_provider());
        let created: Vec<_> = created.cloned().collect();
        let mut report = PreflightReport::default();
        if !created.is_empty() {
            report = retry::preflight(&**adapter, &created).await;
        } else if let Some((fault, desired)) = engine.misconfigured_provider(name, preview) {
            report = adapter.preflight(&desired).await;
            if report.problems.is_empty() {
                report.problems.push(PreflightProblem {
                    what: format!("provider {name}: {fault}"),
                    fix: "make sure that it can be reached from here, and run the command again"
                        .to_owned(),
                });
            }
        }
        for note in &mut report.notes {
            *note = format!("provider {name}: {note}");
        }
        checks.add(report, checks.changes_provider(name));
    }
}

async fn check_locally(mut checks: Checks<'_>) -> PreflightReport {
    let pools = &checks.manifest.spec.node_pools;
    // Only new machines need this check: the key for an existing host is tested by logging in.
    let mut cloud_pools = pools.iter().filter(|pool| pool.hosts.is_empty());
    if cloud_pools.any(|pool| checks.requests_machines(pool)) {
        let ssh = checks.manifest.spec.ssh.clone();
        let found = tokio::task::spawn_blocking(move || check_login_key(&ssh)).await;
        checks.report.merge(found.expect("a check does not panic"));
    }
    agents::check(&mut checks).await;
    host_settings::check(&mut checks);
    files::check(&mut checks).await;
    downloads::check(&mut checks).await;
    checks.report
}
