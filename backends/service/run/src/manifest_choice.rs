//! Opens the world for the service. A changed manifest must pass the same preflight checks as in `apply`, and may need
//! a confirmation. Until then, the service continues with the last manifest, including repairs.

use crate::installed;
use crate::metrics::ServiceMetrics;
use crate::requests::RELOAD_DELAY_MAX;
use crate::settings::ServiceSettings;
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_operations::world::RealWorld;
use quorate_operations::{adopt, preflight, unfinished};
use quorate_reconcile::engine::{Mode, Removals};
use quorate_reconcile::journal::JournalState;
use quorate_state::StateStore;
use std::sync::Arc;

type OpenResult = Result<RealWorld, Vec<PreflightProblem>>;

/// Opens the world with the newest manifest, or else with the last manifest whose plans were executed.
pub(crate) async fn open(
    settings: &ServiceSettings,
    newest_manifest: &Arc<Manifest>,
    last_manifest: Option<&Arc<Manifest>>,
    store: &StateStore,
    metrics: &ServiceMetrics,
) -> OpenResult {
    metrics.set_awaiting_confirmation(false);
    let Some(last_manifest) = last_manifest else {
        return open_first(settings, newest_manifest, store, metrics).await;
    };
    let last_manifest = with_pause_of(last_manifest, newest_manifest);
    if last_manifest == *newest_manifest {
        // `last_manifest` may come from the state, which does not contain the files of add-ons.
        return open_with(settings, newest_manifest, store).await;
    }
    match open_changed(settings, newest_manifest, store, metrics).await {
        Ok(world) => return Ok(world),
        Err(problems) => report_unused(settings, &problems, metrics),
    }
    open_with(settings, &last_manifest, store).await
}

/// A service that has not executed a plan yet falls back on the last accepted manifest in the state. That manifest may
/// be unusable here, for example because it names credentials on another computer.
async fn open_first(
    settings: &ServiceSettings,
    newest_manifest: &Arc<Manifest>,
    store: &StateStore,
    metrics: &ServiceMetrics,
) -> OpenResult {
    let last_manifest = installed::accepted_manifest(store)
        .map(|last_manifest| with_pause_of(&last_manifest, newest_manifest));
    if let Some(last_manifest) = last_manifest
        && last_manifest != *newest_manifest
        && let Ok(fallback) = open_with(settings, &last_manifest, store).await
    {
        let changed_world = open_changed(settings, newest_manifest, store, metrics).await;
        return Ok(changed_world.unwrap_or_else(|plan_problems| {
            report_unused(settings, &plan_problems, metrics);
            fallback
        }));
    }
    let world = open_with(settings, newest_manifest, store).await?;
    let (plan_problems, _) = try_plan(&world, settings).await;
    if !plan_problems.is_empty() && JournalState::replay(&world.journal).created_nothing() {
        return Err(plan_problems);
    }
    // An existing cluster still needs its repairs and snapshots.
    settings.messages.problems(&plan_problems);
    Ok(world)
}

/// Copies `spec.paused` from `newest_manifest`: a pause takes effect even if the rest of its manifest is rejected.
fn with_pause_of(last_manifest: &Manifest, newest_manifest: &Manifest) -> Arc<Manifest> {
    let mut last_manifest = last_manifest.clone();
    last_manifest.spec.paused = newest_manifest.spec.paused;
    Arc::new(last_manifest)
}

fn report_unused(
    settings: &ServiceSettings,
    problems: &[PreflightProblem],
    metrics: &ServiceMetrics,
) {
    settings.messages.problems(problems);
    settings
        .messages
        .write("the changed manifest is not used: the service continues with the last one\n");
    metrics.record_reload(false);
}

async fn open_changed(
    settings: &ServiceSettings,
    manifest: &Arc<Manifest>,
    store: &StateStore,
    metrics: &ServiceMetrics,
) -> OpenResult {
    let world = open_with(settings, manifest, store).await?;
    let (mut problems, removals) = try_plan(&world, settings).await;
    if let Some(what) = removals.unconfirmed() {
        metrics.set_awaiting_confirmation(true);
        let fix = removals.fix_in_manifest();
        problems.push(PreflightProblem { what, fix });
    }
    if problems.is_empty() {
        Ok(world)
    } else {
        Err(problems)
    }
}

/// Fails if the world has a cluster of this name that the state does not know, or if an immutable setting has changed.
async fn open_with(
    settings: &ServiceSettings,
    manifest: &Arc<Manifest>,
    store: &StateStore,
) -> OpenResult {
    let agent = settings.agent.as_deref();
    let mut world = RealWorld::open(manifest, Some(store), agent)?;
    if !world.refusals.is_empty() {
        return Err(world.refusals);
    }
    if settings.removal_delay_s > 0 {
        // A change that is reverted in the last second of the notice period must still be cancelled.
        world.safeguards.notice = Span::from_secs(settings.removal_delay_s) + RELOAD_DELAY_MAX;
    }
    let unknown_clusters = adopt::unknown_clusters(&world, None).await;
    if unknown_clusters.is_empty() {
        Ok(world)
    } else {
        Err(unknown_clusters)
    }
}

/// Returns the first plan's preflight problems and removals. If no plan can be made, the engine reports why.
async fn try_plan(
    world: &RealWorld,
    settings: &ServiceSettings,
) -> (Vec<PreflightProblem>, Removals) {
    let (interval, messages) = (Span::ZERO, settings.messages);
    if let Ok(engine) = world.observe().await
        && let Ok(preview) = engine.preview(Mode::Keep { interval })
    {
        let observation = engine.observation().expect("the world was observed");
        for operation in unfinished::observed(observation, &world.manifest, &|it| {
            settings.command_line(it)
        }) {
            match operation.command {
                Some(_) => messages.line(&format!(
                    "{}; this service continues it",
                    operation.summary()
                )),
                None => messages.write(&unfinished::render(&[operation])),
            }
        }
        let problems = preflight::preflight(world, &engine, &preview, messages).await;
        return (problems, preview.removals);
    }
    Default::default()
}
