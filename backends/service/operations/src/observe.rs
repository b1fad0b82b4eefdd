//! One observation of the real world, for commands that change nothing; and whether it is the world of the
//! state.

use super::adopt;
use super::runtime::until_stopped;
use super::world::{LiveWorld, journal_state, print_problems, state_dir};
use crate::args::LiveArgs;
use crate::exit::Exit;
use crate::live::refuse;
use crate::terminal;
use quorate_adapter_contract::PreflightProblem;
use quorate_driver::DriveError;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_reconcile::engine::{Engine, StateMismatch};
use std::sync::Arc;

/// How often the world is observed while another process changes it.
const ATTEMPTS: u32 = 3;

/// Observes the real world, or prints why it cannot.
pub(crate) fn observe_or_complain(
    manifest: &Arc<Manifest>,
    args: &LiveArgs,
) -> Result<(Engine, LiveWorld), Exit> {
    let mut world = open(manifest, args)?;
    let mut attempts = 1..ATTEMPTS;
    loop {
        let (engine, problems) = until_stopped(async {
            let engine = world.observe().await?;
            let problems = contradictions(&world, &engine).await;
            Ok((engine, problems))
        })?
        .map_err(|error: DriveError| refuse(&error))?;
        if problems.is_empty() {
            return Ok((engine, world));
        }
        // These commands take no lock, so the state may have gone on since it was read.
        let entries = world.journal.len();
        world = open(manifest, args)?;
        if world.journal.len() == entries || attempts.next().is_none() {
            print_problems(&problems);
            return Err(Exit::Failed);
        }
    }
}

fn open(manifest: &Arc<Manifest>, args: &LiveArgs) -> Result<LiveWorld, Exit> {
    let dir = state_dir(args.state.as_deref(), &manifest.metadata.name);
    let store = journal_state(&dir).map_err(|error| refuse(&error))?;
    let world = LiveWorld::open(manifest, store.as_ref(), args.agent.as_deref());
    world.map_err(|problems| {
        print_problems(&problems);
        Exit::Failed
    })
}

/// Why the state is not that of the observed world: it is lost or old, or an account is another one.
pub(crate) async fn contradictions(world: &LiveWorld, engine: &Engine) -> Vec<PreflightProblem> {
    let unknown = adopt::unknown_clusters(world, engine.observation()).await;
    if !unknown.is_empty() {
        return unknown;
    }
    engine.mismatches().iter().map(problem).collect()
}

/// Ends the command if a provider refuses its login, because the plan would lack that provider. Otherwise names the accounts.
pub(crate) fn require_logins(world: &LiveWorld, engine: &Engine) -> Result<(), Exit> {
    let seen = engine.observation().expect("the world was observed");
    let refused = seen.silent_providers().filter(|(name, error)| {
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
    let problems: Vec<_> = refused.map(problem).collect();
    if !problems.is_empty() {
        print_problems(&problems);
        return Err(Exit::Failed);
    }
    terminal::eprint(&world.logins.text());
    Ok(())
}

/// Ends a command that changes machines without a plan, if they know another state. Providers do not
/// matter to such commands. Returns the engine that has observed.
pub(crate) fn require_current_state(world: &LiveWorld) -> Result<Engine, Exit> {
    let engine = until_stopped(world.observe())?.map_err(|error| refuse(&error))?;
    let Some(mismatch) = engine.mismatches().iter().find(|it| it.is_other_state()) else {
        return Ok(engine);
    };
    print_problems(&[problem(mismatch)]);
    Err(Exit::Failed)
}

fn problem(mismatch: &StateMismatch) -> PreflightProblem {
    PreflightProblem {
        what: mismatch.to_string(),
        fix: mismatch.fix(),
    }
}
