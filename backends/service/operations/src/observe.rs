//! Observes the real world once, for commands that change nothing, and checks that it matches the state.

use crate::context::ClusterContext;
use crate::error::{OperationError, require_none};
use crate::messages::Messages;
use crate::runtime::until_stopped;
use crate::world::RealWorld;
use crate::{adopt, state};
use quorate_adapter_contract::PreflightProblem;
use quorate_driver::DriveError;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_reconcile::engine::{Engine, StateMismatch};

/// The maximum number of observations while another process is changing the world.
const ATTEMPTS: u32 = 3;

/// Observes the real world, and fails if it contradicts the state.
pub fn observe(context: &ClusterContext) -> Result<(Engine, RealWorld), OperationError> {
    let (engine, world, ()) =
        observe_with(context, async |world| Ok((world.observe().await?, ())))?;
    Ok((engine, world))
}

/// Like [`observe`], with a function that observes the world and returns additional data.
pub fn observe_with<T>(
    context: &ClusterContext,
    read: impl AsyncFn(&RealWorld) -> Result<(Engine, T), DriveError>,
) -> Result<(Engine, RealWorld, T), OperationError> {
    let open = || context.open_world(state::read_state(&context.state_location)?.as_ref());
    let mut world = open()?;
    let mut retries = 1..ATTEMPTS;
    loop {
        let (engine, extra, problems) = until_stopped(context.messages, async {
            let (engine, extra) = read(&world).await?;
            let problems = contradictions(&world, &engine).await;
            Ok::<_, DriveError>((engine, extra, problems))
        })??;
        if problems.is_empty() {
            return Ok((engine, world, extra));
        }
        // These commands take no lock, so the state may have changed since it was read.
        let journal_len = world.journal.len();
        world = open()?;
        if world.journal.len() == journal_len || retries.next().is_none() {
            return Err(OperationError::Problems(problems));
        }
    }
}

/// The ways in which the state contradicts the observed world: the state is lost or outdated, or an account differs.
pub(crate) async fn contradictions(world: &RealWorld, engine: &Engine) -> Vec<PreflightProblem> {
    let unknown_clusters = adopt::unknown_clusters(world, engine.observation()).await;
    if !unknown_clusters.is_empty() {
        return unknown_clusters;
    }
    engine.mismatches().iter().map(problem).collect()
}

/// Fails if a provider refuses its login, because the plan would omit that provider. Otherwise prints the accounts.
pub fn require_logins(
    world: &RealWorld,
    engine: &Engine,
    messages: Messages,
) -> Result<(), OperationError> {
    let observed = engine.observation().expect("the world was observed");
    let refused = observed.unreachable_providers().filter(|(name, error)| {
        error.class == ErrorClass::Auth && !world.safeguards.lost_providers.contains(*name)
    });
    let problem = |(name, error): (&str, &ApiError)| PreflightProblem {
        what: format!("provider {name}: {}", error.detail),
        fix: format!(
            "log in to the account that has the cluster. If that account is gone, `quorate apply --lost-provider \
             {name}` continues without it. To remove it permanently, run `quorate forget MACHINE --force --state DIR` \
             for each of its machines, and remove the provider from the manifest"
        ),
    };
    require_none(refused.map(problem).collect())?;
    messages.write(&world.logins.render());
    Ok(())
}

/// For commands that change machines without a plan: fails if the machines belong to a different state. Mismatches at
/// providers are ignored. Returns the engine with its observation.
pub fn require_current_state(
    world: &RealWorld,
    messages: Messages,
) -> Result<Engine, OperationError> {
    let engine = until_stopped(messages, world.observe())??;
    let Some(mismatch) = engine.mismatches().iter().find(|it| it.is_other_state()) else {
        return Ok(engine);
    };
    Err(OperationError::Problems(vec![problem(mismatch)]))
}

fn problem(mismatch: &StateMismatch) -> PreflightProblem {
    PreflightProblem {
        what: mismatch.to_string(),
        fix: mismatch.fix(),
    }
}
