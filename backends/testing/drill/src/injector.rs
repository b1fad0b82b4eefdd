//! Injects faults safely: what undoes a fault is on disk before the fault begins, and everything on that
//! list is undone however the drill ends.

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
    /// This machine does not support it: the fault is skipped.
    #[error(transparent)]
    Unsupported(ActionError),
    /// It was tried, and failed.
    #[error(transparent)]
    Failed(#[from] ActionError),
}

impl InjectError {
    /// What went wrong, whether or not the fault is skipped for it.
    pub(crate) fn into_cause(self) -> ActionError {
        let (Self::Unsupported(cause) | Self::Failed(cause)) = self;
        cause
    }
}

/// Injects and undoes faults. Both calls may be dropped at any instant, and repeated.
pub trait FaultInjector: Send + Sync + 'static {
    /// Injects a fault. Returns when it took effect: the death of a machine, not the return of the
    /// command that killed it.
    ///
    /// # Errors
    /// See [`InjectError`]. Parts of it may have to be undone nevertheless.
    fn inject(
        &self,
        action: &DrillAction,
    ) -> impl Future<Output = Result<Instant, InjectError>> + Send;

    /// Undoes a fault. Does nothing if it was never injected, or was undone before.
    ///
    /// # Errors
    /// Why it could not.
    fn undo(&self, undo: &UndoAction) -> impl Future<Output = Result<(), ActionError>> + Send;
}

/// The list of what is still to be undone, shared.
pub type SharedUndoList = Arc<Mutex<UndoList>>;

/// Actions that were injected together.
#[derive(Debug)]
pub struct InjectedActions {
    /// When the first of them took effect.
    pub from: Instant,
    /// What undoes them, by number in the undo list.
    pub undo: Vec<(u64, UndoAction)>,
}

/// Injects all actions at once, with the undo list on disk before.
///
/// # Errors
/// Why one of them failed; then all are undone.
pub async fn inject<H: FaultInjector>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    actions: &[DrillAction],
) -> Result<InjectedActions, InjectError> {
    assert!(!actions.is_empty(), "a planned fault has actions");
    let mut open = Vec::new();
    {
        let mut list = undo_list.lock().await;
        for action in actions {
            let undo = action.undo();
            let number = list.add(&undo).map_err(ActionError::UndoList)?;
            open.push((number, undo));
        }
    }
    let mut calls = JoinSet::new();
    for action in actions {
        let (injector, action) = (Arc::clone(injector), action.clone());
        calls.spawn(async move { injector.inject(&action).await });
    }
    let mut first: Option<Instant> = None;
    let mut error = None;
    while let Some(ended) = calls.join_next().await {
        match ended.expect("an injector does not panic") {
            Ok(at) => first = Some(first.map_or(at, |known| known.min(at))),
            Err(other) => error = Some(error.unwrap_or(other)),
        }
    }
    if let Some(error) = error {
        let errors = undo(injector, undo_list, &open).await;
        return Err(if errors.is_empty() {
            error
        } else {
            ActionError::NotUndone(Box::new(error.into_cause()), errors).into()
        });
    }
    Ok(InjectedActions {
        from: first.expect("there is an action, and none failed"),
        undo: open,
    })
}

/// Undoes actions, the latest first. Returns the errors; what failed stays on the list.
pub async fn undo<H: FaultInjector>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    open: &[(u64, UndoAction)],
) -> Vec<ActionError> {
    let mut calls = JoinSet::new();
    for (number, undo) in open.iter().rev().cloned() {
        let injector = Arc::clone(injector);
        calls.spawn(async move { (number, injector.undo(&undo).await) });
    }
    let mut errors = Vec::new();
    while let Some(ended) = calls.join_next().await {
        match ended {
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
    let open = undo_list.lock().await.pending();
    undo(injector, undo_list, &open).await
}

/// How guarded work ended.
#[derive(Debug)]
pub enum GuardedEnd<T> {
    /// It returned.
    Done(T),
    /// It was asked to stop.
    Stopped,
    /// It panicked: a bug of ours.
    Panicked(JoinError),
}

/// Runs work that injects faults, until it returns, panics or `stop` is ready. Then everything on the
/// list is undone. Returns the errors of that, too.
pub async fn guarded<H: FaultInjector, T: Send + 'static>(
    injector: &Arc<H>,
    undo_list: &SharedUndoList,
    work: impl Future<Output = T> + Send + 'static,
    stop: impl Future<Output = ()>,
) -> (GuardedEnd<T>, Vec<ActionError>) {
    let mut work = tokio::spawn(work);
    let ended = tokio::select! {
        ended = &mut work => Some(ended),
        () = stop => None,
    };
    let ended = match ended {
        Some(Ok(value)) => GuardedEnd::Done(value),
        Some(Err(panic)) => GuardedEnd::Panicked(panic),
        None => {
            work.abort();
            // It may add to the list until it has ended.
            let _ = work.await;
            GuardedEnd::Stopped
        }
    };
    (ended, undo_all(injector, undo_list).await)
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
        /// The machine that it refuses to stop.
        pub(crate) spared: Option<String>,
        /// The machine that it cannot start.
        pub(crate) lost: Option<String>,
        /// The state directory: its undo list must have a machine before it stops.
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
            if self.lost.as_ref() == Some(&domain.name) {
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
            let (begun, told) = tokio::sync::oneshot::channel();
            let work = {
                let (injector, list) = (Arc::clone(&injector), Arc::clone(&list));
                async move {
                    inject(&injector, &list, &[cut("a"), cut("b")])
                        .await
                        .unwrap();
                    assert_eq!(injector.off().len(), 2);
                    begun.send(()).unwrap();
                    assert!(end != "panic", "a bug");
                    if end == "stop" {
                        tokio::time::sleep(Duration::from_secs(600)).await;
                    }
                }
            };
            let stop = async {
                told.await.unwrap();
                if end != "stop" {
                    std::future::pending::<()>().await;
                }
            };
            let (ended, errors) = guarded(&injector, &list, work, stop).await;
            match (end, &ended) {
                ("done", GuardedEnd::Done(()))
                | ("panic", GuardedEnd::Panicked(_))
                | ("stop", GuardedEnd::Stopped) => {}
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
            lost: Some("a".to_owned()),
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
        fake.lost = None;
        let injector = Arc::new(fake);
        assert!(undo_all(&injector, &list).await.is_empty());
        assert!(injector.off().is_empty());
    }
}
