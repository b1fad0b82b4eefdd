//! Running calls: each is a task that answers once or is dropped at its deadline.
//!
//! Does not know what calls are about.

use super::{Adapter, RunningCall};
use quorate_manifest::time::Time;
use quorate_model::call::{CallId, CallResult};
use std::any::Any;
use std::collections::BTreeMap;
use tokio::task::{AbortHandle, JoinSet};

/// The running calls.
#[derive(Debug, Default)]
pub(super) struct RunningCalls {
    open: BTreeMap<CallId, (RunningCall, AbortHandle)>,
    tasks: JoinSet<(CallId, CallResult)>,
}

/// How the task of a call ended.
pub(super) enum CallEnd {
    /// With an answer before its deadline.
    Answered(RunningCall, CallResult),
    /// After its deadline.
    Late,
    /// With a panic.
    Panicked(RunningCall, Box<dyn Any + Send>),
}

impl RunningCalls {
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RunningCall> {
        self.open.values().map(|(running, _)| running)
    }

    /// Such as `create shop/cp/1`.
    pub(super) fn titles(&self) -> Vec<String> {
        self.iter().map(RunningCall::title).collect()
    }

    /// The earliest one.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.iter().map(|running| running.deadline).min()
    }

    pub(super) fn start(&mut self, running: RunningCall, adapter: &Adapter) {
        let id = running.id;
        let response = adapter(running.call.clone());
        let abort = self.tasks.spawn(async move { (id, response.await) });
        let before = self.open.insert(id, (running, abort));
        assert!(before.is_none(), "the driver starts a call once");
    }

    /// Waits for the next task to end.
    pub(super) async fn next_end(&mut self) -> CallEnd {
        let joined = self.tasks.join_next().await;
        match joined.expect("a call is running") {
            Ok((id, outcome)) => match self.open.remove(&id) {
                Some((running, _)) => CallEnd::Answered(running, outcome),
                None => CallEnd::Late,
            },
            Err(error) => {
                let of = |(_, abort): &&(RunningCall, AbortHandle)| abort.id() == error.id();
                let id = self.open.values().find(of).map(|(running, _)| running.id);
                match (
                    id.and_then(|id| self.open.remove(&id)),
                    error.try_into_panic(),
                ) {
                    (Some((running, _)), Ok(panic)) => CallEnd::Panicked(running, panic),
                    (Some((running, _)), Err(_)) => {
                        panic!("only the driver aborts a call: {}", running.title())
                    }
                    // The driver aborted it at its deadline.
                    (None, Ok(_) | Err(_)) => CallEnd::Late,
                }
            }
        }
    }

    /// Aborts one call whose deadline has passed, if there is one.
    pub(super) fn expire(&mut self, now: Time) -> Option<RunningCall> {
        let late = self.iter().filter(|running| running.deadline <= now);
        let first = late
            .min_by_key(|running| (running.deadline, running.id))?
            .id;
        let (running, abort) = self.open.remove(&first)?;
        abort.abort();
        Some(running)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{AdapterId, Call, IdempotencyKey, Reply, Verb};
    use quorate_model::mesh::PeerTable;
    use quorate_model::resource::{Kind, ResourceId};
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn expired_call_ignores_a_late_answer() {
        let adapter: Adapter = Arc::new(|_| Box::pin(async { Ok(Reply::Done) }));
        let call = Call {
            adapter: AdapterId::Machines,
            verb: Verb::Probe,
            target: ResourceId::new("shop/w/1"),
            kind: Kind::Machine,
            resource: None,
            key: IdempotencyKey(1),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        let new = |id| RunningCall::new(CallId(id), Arc::new(call.clone()), Time(1), Time(9));
        let mut running = RunningCalls::default();
        running.start(new(1), &adapter);
        assert_eq!(running.deadline(), Some(Time(9)));
        assert!(running.expire(Time(8)).is_none());
        tokio::task::yield_now().await;
        let expired = running.expire(Time(9)).expect("its deadline has passed");
        assert_eq!((expired.id, running.is_empty()), (CallId(1), true));
        assert!(
            matches!(running.next_end().await, CallEnd::Late),
            "the answer came after the call had expired"
        );
        running.start(new(2), &adapter);
        let CallEnd::Answered(answered, Ok(Reply::Done)) = running.next_end().await else {
            panic!("the second call is answered in time");
        };
        assert_eq!(answered.id, CallId(2));
    }
}
