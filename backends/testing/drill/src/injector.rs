//! Injects faults safely: a fault's undo action is written to the undo list on disk before the fault starts, and
//! everything on that list is undone regardless of how the drill finishes.

use crate::action::{DrillAction, UndoAction};
use crate::action_error::ActionError;
use crate::undo_list::UndoList;
use std::future::Future;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Mutex;
use tokio::task::{JoinError, JoinSet};

/// Why a fault was not injected.
#[derive(Debug, thiserror::Error)]
pub enum InjectError {
    /// The machine does not support the fault, so it is skipped.
    #[error(transparent)]
    Unsupported(ActionError),
    /// The injection was attempted and failed.
    #[error(transparent)]
    Failed(#[from] ActionError),
}

impl InjectError {
    /// Returns the underlying error of either variant.
    pub(crate) fn into_cause(self) -> ActionError {
        let (Self::Unsupported(cause) | Self::Failed(cause)) = self;
        cause
    }
}

/// Injects and undoes faults. Both methods may be cancelled at any point, and repeated.
pub trait FaultInjector: Send + Sync + 'static {
    /// Injects a fault, and returns the instant at which it took effect: when the machine died, for example, not when
    /// the command that killed it returned.
    ///
    /// # Errors
    /// See [`InjectError`]. The fault may be partly injected, and then still has to be undone.
    fn inject(
        &self,
        action: &DrillAction,
    ) -> impl Future<Output = Result<Instant, InjectError>> + Send;

    /// Undoes a fault. Does nothing if it was never injected, or is already undone.
    ///
    /// # Errors
    /// The fault could not be undone.
    fn undo(&self, undo: &UndoAction) -> impl Future<Output = Result<(), ActionError>> + Send;
}

/// The undo list, shared between tasks.
pub type SharedUndoList = Arc<Mutex<UndoList>>;

/// Actions that were injected together.
#[derive(Debug)]
pub struct InjectedActions {
    /// When the first action took effect.
    pub started_at: Instant,
    /// The undo actions, each with its number in the undo list.
    pub undo: Vec<(u64, UndoAction)>,
}

/// Writes the undo actions to disk, then injects all actions concurrently.
///
/// # Errors
/// An action failed. All actions are then undone.
pub async fn inject<H: FaultInjector>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    actions: &[DrillAction],
) -> Result<InjectedActions, InjectError> {
    assert!(!actions.is_empty(), "a planned fault has actions");
    let mut pending = Vec::new();
    {
        let mut list = undo_list.lock().await;
        for action in actions {
            let undo = action.undo();
            let number = list.add(&undo).map_err(ActionError::UndoList)?;
            pending.push((number, undo));
        }
    }
    let mut calls = JoinSet::new();
    for action in actions {
        let (injector, action) = (Arc::clone(injector), action.clone());
        calls.spawn(async move { injector.inject(&action).await });
    }
    let mut earliest: Option<Instant> = None;
    let mut error = None;
    while let Some(joined) = calls.join_next().await {
        match joined.expect("an injector does not panic") {
            Ok(at) => earliest = Some(earliest.map_or(at, |it| it.min(at))),
            Err(other) => error = Some(error.unwrap_or(other)),
        }
    }
    if let Some(error) = error {
        let errors = undo(injector, undo_list, &pending).await;
        return Err(if errors.is_empty() {
            error
        } else {
            ActionError::NotUndone(Box::new(error.into_cause()), errors).into()
        });
    }
    Ok(InjectedActions {
        started_at: earliest.expect("there is an action, and none failed"),
        undo: pending,
    })
}

/// Undoes faults concurrently, starting with the latest. Returns the errors; failed entries stay on the undo list.
pub async fn undo<H: FaultInjector>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    pending: &[(u64, UndoAction)],
) -> Vec<ActionError> {
    let mut calls = JoinSet::new();
    for (number, undo) in pending.iter().rev().cloned() {
        let injector = Arc::clone(injector);
        calls.spawn(async move { (number, injector.undo(&undo).await) });
    }
    let mut errors = Vec::new();
    while let Some(joined) = calls.join_next().await {
        match joined {
            Ok((number, Ok(()))) => {
                if let Err(error) = undo_list.lock().await.remove(number) {
                    errors.push(error.into());
                }
            }
            Ok((_, Err(error))) => errors.push(error),
            Err(panic) => errors.push(ActionError::Panicked(panic)),
        }
    }
    errors
}

/// Undoes everything that is on the list.
pub async fn undo_all<H: FaultInjector>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
) -> Vec<ActionError> {
    let pending = undo_list.lock().await.pending();
    undo(injector, undo_list, &pending).await
}

/// How the work that [`guarded`] ran has finished.
#[derive(Debug)]
pub enum GuardedOutcome<T> {
    /// The work returned this value.
    Done(T),
    /// The work was stopped on request.
    Stopped,
    /// The work panicked, which is a bug in Quorate.
    Panicked(JoinError),
}

/// Runs work that injects faults until it returns or panics, or `stop` completes. Then undoes everything on the undo
/// list. Returns the outcome and the errors of undoing.
pub async fn guarded<H: FaultInjector, T: Send + 'static>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    work: impl Future<Output = T> + Send + 'static,
    stop: impl Future<Output = ()>,
) -> (GuardedOutcome<T>, Vec<ActionError>) {
    let mut work = tokio::spawn(work);
    let outcome = tokio::select! {
        outcome = &mut work => Some(outcome),
        () = stop => None,
    };
    let outcome = match outcome {
        Some(Ok(value)) => GuardedOutcome::Done(value),
        Some(Err(panic)) => GuardedOutcome::Panicked(panic),
        None => {
            work.abort();
            // Wait for the task, which may add to the undo list until it has exited.
            let _ = work.await;
            GuardedOutcome::Stopped
        }
    };
    (outcome, undo_all(injector, undo_list).await)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::action::LocalDomain;
    use std::collections::BTreeSet;
    use std::path::Path;
    use std::time::Duration;

    /// An injector that records which machines are off.
    #[derive(Debug, Default)]
    pub(crate) struct FakeInjector {
        pub(crate) off: std::sync::Mutex<BTreeSet<String>>,
        /// The machine that the injector refuses to stop.
        pub(crate) spared: Option<String>,
        /// The machine that the injector cannot start.
        pub(crate) unstartable: Option<String>,
        /// The state directory, whose undo list must contain a machine before that machine is stopped.
        pub(crate) state: Option<std::path::PathBuf>,
    }

    impl FakeInjector {
        fn off(&self) -> Vec<String> {
            self.off.lock().unwrap().iter().cloned().collect()
        }
    }

    impl FaultInjector for FakeInjector {
        async fn inject(&self, action: &DrillAction) -> Result<Instant, InjectError> {
            let UndoAction::StartMachine(domain) = action.undo() else {
                return Err(InjectError::Unsupported(ActionError::ScriptRefused(
                    "it only cuts the power".to_owned(),
                )));
            };
            if let Some(state) = &self.state {
                let list = std::fs::read_to_string(state.join("drill-undo.jsonl")).unwrap();
                assert!(
                    list.contains(&domain.name),
                    "{} is on the list",
                    domain.name
                );
            }
            if self.spared.as_ref() == Some(&domain.name) {
                let spared = ActionError::ScriptRefused("spared".to_owned());
                return Err(InjectError::Unsupported(spared));
            }
            self.off.lock().unwrap().insert(domain.name);
            Ok(Instant::now())
        }

        async fn undo(&self, undo: &UndoAction) -> Result<(), ActionError> {
            let UndoAction::StartMachine(domain) = undo else {
                return Ok(());
            };
            if self.unstartable.as_ref() == Some(&domain.name) {
                return Err(ActionError::DoesNotStart(domain.name.clone()));
            }
            self.off.lock().unwrap().remove(&domain.name);
            Ok(())
        }
    }

    fn cut(name: &str) -> DrillAction {
        DrillAction::PowerCut(LocalDomain {
            uri: "lxc:///".to_owned(),
            name: name.to_owned(),
            container: true,
        })
    }

    fn undo_list(dir: &Path) -> SharedUndoList {
        Arc::new(Mutex::new(UndoList::open(dir).unwrap()))
    }

    #[tokio::test]
    async fn inject_undoes_all_actions_if_one_fails() {
        let dir = tempfile::tempdir().unwrap();
        let list = undo_list(dir.path());
        let injector = Arc::new(FakeInjector {
            state: Some(dir.path().to_owned()),
            spared: Some("c".to_owned()),
            ..FakeInjector::default()
        });
        let injected = inject(&injector, &list, &[cut("a"), cut("b")])
            .await
            .unwrap();
        assert_eq!(injector.off(), ["a", "b"]);
        assert!(undo(&injector, &list, &injected.undo).await.is_empty());
        assert!(injector.off().is_empty());
        let refused = inject(&injector, &list, &[cut("a"), cut("c")]).await;
        assert!(
            matches!(refused, Err(InjectError::Unsupported(why)) if why.to_string() == "spared")
        );
        assert!(injector.off().is_empty(), "{:?}", injector.off());
        assert!(list.lock().await.pending().is_empty());
    }

    #[tokio::test]
    async fn guarded_undoes_everything_after_success_panic_and_stop() {
        for end in ["done", "panic", "stop"] {
            let dir = tempfile::tempdir().unwrap();
            let list = undo_list(dir.path());
            let injector = Arc::new(FakeInjector::default());
            let (started_tx, started_rx) = tokio::sync::oneshot::channel();
            let work = {
                let (injector, list) = (Arc::clone(&injector), Arc::clone(&list));
                async move {
                    inject(&injector, &list, &[cut("a"), cut("b")])
                        .await
                        .unwrap();
                    assert_eq!(injector.off().len(), 2);
                    started_tx.send(()).unwrap();
                    assert!(end != "panic", "a bug");
                    if end == "stop" {
                        tokio::time::sleep(Duration::from_secs(600)).await;
                    }
                }
            };
            let stop = async {
                started_rx.await.unwrap();
                if end != "stop" {
                    std::future::pending::<()>().await;
                }
            };
            let (outcome, errors) = guarded(&injector, &list, work, stop).await;
            match (end, &outcome) {
                ("done", GuardedOutcome::Done(()))
                | ("panic", GuardedOutcome::Panicked(_))
                | ("stop", GuardedOutcome::Stopped) => {}
                (_, other) => panic!("{end}: {other:?}"),
            }
            assert!(errors.is_empty(), "{errors:?}");
            assert!(injector.off().is_empty(), "{end}");
            assert!(list.lock().await.pending().is_empty());
        }
    }

    #[tokio::test]
    async fn undo_all_keeps_failed_entries_on_the_list() {
        let dir = tempfile::tempdir().unwrap();
        let list = undo_list(dir.path());
        let mut fake = FakeInjector {
            unstartable: Some("a".to_owned()),
            ..FakeInjector::default()
        };
        let injector = Arc::new(fake);
        inject(&injector, &list, &[cut("a"), cut("b")])
            .await
            .unwrap();
        let errors = undo_all(&injector, &list).await;
        assert!(matches!(&errors[..], [ActionError::DoesNotStart(name)] if name == "a"));
        drop(list);
        let list = undo_list(dir.path());
        assert_eq!(list.lock().await.pending().len(), 1);
        fake = Arc::into_inner(injector).unwrap();
        fake.unstartable = None;
        let injector = Arc::new(fake);
        assert!(undo_all(&injector, &list).await.is_empty());
        assert!(injector.off().is_empty());
    }
}
