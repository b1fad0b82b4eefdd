//! Running calls: each is a Tokio task that responds once or is dropped at its deadline.
//!
//! This module does not interpret calls or their responses.

use super::{Adapter, RunningCall};
use quorate_manifest::time::Time;
use quorate_model::call::{CallId, CallResult};
use std::any::Any;
use std::collections::BTreeMap;
use tokio::task::{AbortHandle, JoinSet};

#[derive(Debug, Default)]
pub(super) struct RunningCalls {
    in_flight: BTreeMap<CallId, (RunningCall, AbortHandle)>,
    tasks: JoinSet<(CallId, CallResult)>,
}

/// How the task of a call finished.
pub(super) enum CallOutcome {
    /// The call responded before its deadline.
    Responded(RunningCall, CallResult),
    /// The task finished after the call's deadline.
    Late,
    Panicked(RunningCall, Box<dyn Any + Send>),
}

impl RunningCalls {
    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RunningCall> {
        self.in_flight.values().map(|(running, _)| running)
    }

    /// The titles of the calls, such as `create shop/cp/1`.
    pub(super) fn titles(&self) -> Vec<String> {
        self.iter().map(RunningCall::title).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.iter().map(|running| running.deadline).min()
    }

    pub(super) fn start(&mut self, running: RunningCall, adapter: &Adapter) {
        let id = running.id;
        let response = adapter(running.call.clone());
        let abort = self.tasks.spawn(async move { (id, response.await) });
        let previous = self.in_flight.insert(id, (running, abort));
        assert!(previous.is_none(), "the driver starts a call once");
    }

    /// Waits for the next task to finish.
    pub(super) async fn join_next(&mut self) -> CallOutcome {
        let joined = self.tasks.join_next().await;
        match joined.expect("a call is running") {
            Ok((id, outcome)) => match self.in_flight.remove(&id) {
                Some((running, _)) => CallOutcome::Responded(running, outcome),
                None => CallOutcome::Late,
            },
            Err(error) => {
                let is_failed = |(_, abort): &&(RunningCall, AbortHandle)| abort.id() == error.id();
                let id = self
                    .in_flight
                    .values()
                    .find(is_failed)
                    .map(|(running, _)| running.id);
                match (
                    id.and_then(|id| self.in_flight.remove(&id)),
                    error.try_into_panic(),
                ) {
                    (Some((running, _)), Ok(panic)) => CallOutcome::Panicked(running, panic),
                    (Some((running, _)), Err(_)) => {
                        panic!("only the driver aborts a call: {}", running.title())
                    }
                    // The driver aborted the task at its deadline.
                    (None, Ok(_) | Err(_)) => CallOutcome::Late,
                }
            }
        }
    }

    /// Aborts one call whose deadline has passed, if there is one.
    pub(super) fn expire(&mut self, now: Time) -> Option<RunningCall> {
        let expired = self.iter().filter(|running| running.deadline <= now);
        let id = expired
            .min_by_key(|running| (running.deadline, running.id))?
            .id;
        let (running, abort) = self.in_flight.remove(&id)?;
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
    async fn expired_call_ignores_a_late_response() {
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
        assert_eq!(running.next_deadline(), Some(Time(9)));
        assert!(running.expire(Time(8)).is_none());
        tokio::task::yield_now().await;
        let expired = running.expire(Time(9)).expect("its deadline has passed");
        assert_eq!((expired.id, running.is_empty()), (CallId(1), true));
        assert!(
            matches!(running.join_next().await, CallOutcome::Late),
            "the answer came after the call had expired"
        );
        running.start(new(2), &adapter);
        let CallOutcome::Responded(responded, Ok(Reply::Done)) = running.join_next().await else {
            panic!("the second call is answered in time");
        };
        assert_eq!(responded.id, CallId(2));
    }
}
