//! `quorate standby`: the service without a manifest file. It reads its manifest from the state, and exits when another
//! command requests the lock; systemd restarts it. A restarted `quorate run` also falls back on the state's manifest.

use crate::requests::ServiceRequest;
use quorate_driver::StopRequest;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use quorate_operations::preflight::missing_on_standby;
use quorate_operations::recover::RECOVER_COMMAND;
use quorate_operations::world::RealWorld;
use quorate_operations::{Messages, OperationError};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::seam::EngineExit;
use quorate_state::{LockHolder, PROGRAM, RunRecord, StateStore, StoreError};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedSender;

/// How long running steps may continue before the lock is handed over. The next holder resumes them.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// Why a standby has no manifest to reconcile.
#[derive(Debug, thiserror::Error)]
pub enum StandbyError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Task(#[from] serde_json::Error),
    #[error("nothing was applied from this state")]
    NothingApplied,
    #[error("{0}, so this standby waits for the next `{command}`", command = .0.awaited_command())]
    Waits(#[from] IdleReason),
}

/// Why a standby does not continue the last accepted run.
#[derive(Debug, thiserror::Error)]
pub enum IdleReason {
    #[error("the state was last used by Quorate {0}, and this is {PROGRAM}")]
    OtherRelease(String),
    #[error("the manifest has no standbys")]
    NoStandbys,
    #[error("`quorate destroy` was started for the cluster")]
    Destroying,
    /// etcd may still be empty, and a snapshot of it would become the newest backup.
    #[error("the cluster is being recovered")]
    Recovering,
    /// A user has stopped the last change. Unlike the other reasons, this only pauses changes: the standby still runs.
    #[error("the last change was stopped")]
    Stopped,
}

impl IdleReason {
    fn awaited_command(&self) -> &'static str {
        match self {
            // An `apply` would complete the cluster without its data.
            Self::Recovering => RECOVER_COMMAND,
            Self::OtherRelease(_) | Self::NoStandbys | Self::Destroying | Self::Stopped => {
                "quorate apply"
            }
        }
    }
}

/// Returns the manifest to reconcile, and arranges for the service to stop when another command requests the lock.
pub(crate) fn take_over(
    store: &StateStore,
    requests: UnboundedSender<ServiceRequest>,
    messages: Messages,
) -> Result<Arc<Manifest>, StandbyError> {
    store.on_lock_requested(move || {
        messages.write("another command has requested the state lock\n");
        // The first stop request lets running steps finish, and the second aborts them.
        std::thread::spawn(move || {
            while requests
                .send(ServiceRequest::Stop(StopRequest::Terminate))
                .is_ok()
            {
                std::thread::sleep(HANDOVER_TIMEOUT);
            }
        });
    });
    messages.write(&waiting_note(store));
    standby_manifest(store)
}

/// Returns a note that standbys are waiting after a stopped `apply`, or an empty string if they are not.
pub fn waiting_note(store: &StateStore) -> String {
    match last_accepted(store) {
        Ok((manifest, Some(why @ IdleReason::Stopped))) if manifest.spec.standbys.is_some() => {
            format!(
                "Standbys wait, because {why}: as with `spec.paused`, they make no changes or \
                 repairs until an `apply` completes.\n"
            )
        }
        Ok(_) | Err(_) => String::new(),
    }
}

/// The last accepted manifest, if a service may continue with it.
pub(crate) fn accepted_manifest(store: &StateStore) -> Option<Arc<Manifest>> {
    let (manifest, idle_reason) = last_accepted(store).ok()?;
    idle_reason.is_none().then_some(manifest)
}

/// Returns the last manifest whose plan was allowed to start, and any reason not to continue its run.
fn last_accepted(store: &StateStore) -> Result<(Arc<Manifest>, Option<IdleReason>), StandbyError> {
    let run = store.last_accepted_run()?;
    let run = run.ok_or(StandbyError::NothingApplied)?;
    let task = run.read_task()?;
    let idle_reason = reason_to_wait(&run.command, task.mode, run.ending.as_deref());
    Ok((task.manifest, idle_reason))
}

/// Returns the manifest that a standby reconciles. It is paused if the last change was stopped.
pub fn standby_manifest(store: &StateStore) -> Result<Arc<Manifest>, StandbyError> {
    let runs = store.runs()?;
    let last = runs.last().ok_or(StandbyError::NothingApplied)?;

    if last.program != PROGRAM {
        return Err(IdleReason::OtherRelease(last.program.clone()).into());
    }
    let (mut manifest, idle_reason) = last_accepted(store)?;
    let is_stopped = match idle_reason {
        None => false,
        Some(IdleReason::Stopped) => true,
        Some(why) => return Err(why.into()),
    };
    if manifest.spec.standbys.is_none() {
        return Err(IdleReason::NoStandbys.into());
    }
    // `spec.paused` takes effect even if the manifest that sets it was not accepted.
    let newest = runs.iter().rfind(|run| run.command != LockHolder::STANDBY);
    let newest = newest.map(RunRecord::read_task).transpose()?;
    if is_stopped || newest.is_some_and(|task| task.manifest.spec.paused) {
        Arc::make_mut(&mut manifest).spec.paused = true;
    }
    Ok(manifest)
}

/// Returns why a standby must not continue a run. It continues a run that completed or crashed, but not one that a user
/// stopped. `ending` is an `EngineExit` as JSON, or `None` after a crash.
fn reason_to_wait(command: &str, mode: Mode, ending: Option<&str>) -> Option<IdleReason> {
    match (mode, ending.map(serde_json::from_str)) {
        (Mode::Destroy, _) => Some(IdleReason::Destroying),
        (Mode::Keep { .. }, _)
        | (_, None | Some(Ok(EngineExit::Converged | EngineExit::Incomplete(_)))) => None,
        _ if command == RECOVER_COMMAND => Some(IdleReason::Recovering),
        _ => Some(IdleReason::Stopped),
    }
}

/// Checks that a standby on this machine could do its work.
pub async fn check_standby(
    manifest: &Arc<Manifest>,
    store: &StateStore,
) -> Result<(), OperationError> {
    let world = RealWorld::open(manifest, Some(store), None).map_err(OperationError::Problems)?;
    let missing = missing_on_standby(manifest);
    if !missing.is_empty() {
        return Err(OperationError::Problems(missing));
    }
    let engine = world.observe().await?;
    match engine.observation().and_then(access_problem) {
        None => Ok(()),
        Some(why) => Err(OperationError::Failed(why.into())),
    }
}

/// Returns why a standby could not work: it is denied access, or cannot reach most providers or most machines.
fn access_problem(observation: &Observation) -> Option<String> {
    fn problem_in<T>(responses: &BTreeMap<impl Display, Result<T, ApiError>>) -> Option<String> {
        let mut errors = responses
            .iter()
            .filter_map(|(name, it)| Some((name, it.as_ref().err()?)));
        let is_majority = errors.clone().count() > responses.len() / 2;
        let (name, error) = errors.find(|(_, it)| {
            is_majority || matches!(it.class, ErrorClass::Auth | ErrorClass::Policy)
        })?;
        Some(format!("the standby cannot reach {name}: {error}"))
    }
    problem_in(&observation.providers).or_else(|| problem_in(&observation.machines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_continues_a_crashed_change_but_not_a_stopped_one() {
        let keep = Mode::Keep {
            interval: Default::default(),
        };
        for (mode, ending, acts) in [
            (Mode::Apply, Some(EngineExit::Converged), true),
            (Mode::Apply, None, true),
            (keep, Some(EngineExit::Cancelled), true),
            (Mode::Apply, Some(EngineExit::Cancelled), false),
            (Mode::Destroy, None, false),
        ] {
            let ending = ending.map(|it| serde_json::to_string(&it).unwrap());
            assert_eq!(
                reason_to_wait("quorate", mode, ending.as_deref()).is_none(),
                acts,
                "{mode:?} {ending:?}"
            );
        }
        let stopped = |command| reason_to_wait(command, Mode::Apply, Some("stopped at once"));
        assert!(matches!(
            stopped("quorate apply"),
            Some(IdleReason::Stopped)
        ));
        assert!(matches!(
            stopped(RECOVER_COMMAND),
            Some(IdleReason::Recovering)
        ));
    }
}
