//! A minimal simulated world, made of a few maps. It executes effects according to the seam's contract, and checks that
//! the executor keeps its side of it. It sees only effects, never the executor's own state.

mod effects;

use crate::exec::{Executor, ExecutorInput, RunLimits};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::{Plan, Step, WaitCondition};
use crate::seam::{Effect, Notice};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallId, CallResult, ClusterView, ErrorClass, IdempotencyKey,
    MachineState, MemberView, Reply, Verb,
};
use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What happens to a call.
#[derive(Debug, Clone)]
pub(super) enum CallResponse {
    /// The call takes effect and returns after this time.
    Done(Span),
    /// The call has no effect, and returns this error.
    Error(Span, ApiError),
    /// The call takes effect after this time, but the response is lost.
    DoneAndLost(Span),
    /// The call has no effect, and gets no response.
    Lost,
}

pub(super) fn error(class: ErrorClass) -> CallResponse {
    CallResponse::Error(Span::from_ms(300), ApiError::new(class, "simulated"))
}

pub(super) fn success() -> CallResponse {
    CallResponse::Done(Span::from_ms(500))
}

#[derive(Debug)]
enum TestWorldEvent {
    Wake,
    Cancel,
    Response(CallId, CallResult),
    Finish(CallId, Arc<Call>),
    FinishWithoutResponse(Arc<Call>),
}

#[derive(Debug, Clone)]
pub(super) struct LoggedCall {
    pub(super) at: Time,
    pub(super) id: CallId,
    pub(super) call: Arc<Call>,
}

type ResponseScript = Box<dyn FnMut(&Call, usize) -> CallResponse>;

pub(super) struct TestWorld {
    pub(super) now: Time,
    sequence: u64,
    /// Each event, with the generation of the executor that it is for.
    queue: BTreeMap<(Time, u64), (u32, TestWorldEvent)>,
    generation: u32,
    responses: ResponseScript,
    /// All instances of each resource that were created, each with its key and creation time.
    pub(super) instances: BTreeMap<ResourceId, Vec<(IdempotencyKey, Time)>>,
    /// Resources that have one of the cluster's names, but do not belong to it.
    pub(super) foreign: BTreeSet<ResourceId>,
    pub(super) members: Vec<MemberView>,
    /// What the cluster reports at a given time, apart from its members.
    pub(super) cluster: Box<dyn Fn(Time) -> ClusterView>,
    /// Keys of mesh interfaces, which machines keep until they are deleted.
    pub(super) keys: BTreeMap<ResourceId, MeshKey>,
    pub(super) min_tolerance: i64,
    /// How long it takes for a new resource to become visible.
    pub(super) lag: Span,
    /// Whether a repeated key creates nothing new.
    pub(super) keyed: bool,
    pub(super) cancel_at: Option<Time>,
    cancelled: bool,
    /// How long a new machine has no address.
    pub(super) without_address: Span,
    /// Machines that do not start, and their state.
    pub(super) broken: BTreeMap<ResourceId, MachineState>,
    pub(super) journal: Vec<JournalEntry>,
    pub(super) calls: Vec<LoggedCall>,
    pub(super) effects: Vec<Effect>,
    pub(super) notices: Vec<Notice>,
    tries: BTreeMap<(ResourceId, Verb), usize>,
    // What the current executor has done.
    announced: BTreeSet<(ResourceId, Verb, IdempotencyKey)>,
    succeeded: BTreeSet<ResourceId>,
    in_flight: BTreeMap<AdapterId, u32>,
    starts: BTreeMap<AdapterId, Vec<Time>>,
    paused_until: BTreeMap<AdapterId, Time>,
    open: BTreeMap<CallId, (AdapterId, Time)>,
    wake: Option<Time>,
}

impl TestWorld {
    pub(super) fn new(responses: impl FnMut(&Call, usize) -> CallResponse + 'static) -> Self {
        Self {
            now: Time(1_000_000_000),
            sequence: 0,
            queue: BTreeMap::new(),
            generation: 0,
            responses: Box::new(responses),
            instances: BTreeMap::new(),
            foreign: BTreeSet::new(),
            members: Vec::new(),
            cluster: Box::new(|_| ClusterView::default()),
            keys: BTreeMap::new(),
            min_tolerance: i64::MAX,
            lag: Span::ZERO,
            keyed: true,
            cancel_at: None,
            cancelled: false,
            without_address: Span::ZERO,
            broken: BTreeMap::new(),
            journal: vec![JournalEntry::Initialised { uid: 42 }],
            calls: Vec::new(),
            effects: Vec::new(),
            notices: Vec::new(),
            tries: BTreeMap::new(),
            announced: BTreeSet::new(),
            succeeded: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            starts: BTreeMap::new(),
            paused_until: BTreeMap::new(),
            open: BTreeMap::new(),
            wake: None,
        }
    }

    /// Drives an executor until it finishes, or until the journal has `crash` entries. After a crash, calls in flight
    /// still take effect, without a response. Returns whether the executor finished.
    pub(super) fn drive(
        &mut self,
        executor: &mut Executor,
        plan: &Plan,
        limits: &RunLimits,
        crash: Option<usize>,
    ) -> bool {
        let mut state = JournalState::replay(&self.journal);
        // A restarted engine would apply the same entries, so applying each of them once is enough.
        let (mut replayed, mut known) = (state.clone(), self.journal.len());
        self.generation += 1;
        self.announced.clear();
        self.succeeded.clear();
        self.in_flight.clear();
        self.starts.clear();
        self.paused_until.clear();
        self.open.clear();
        self.wake = None;
        if let Some(at) = self.cancel_at {
            self.schedule(at, TestWorldEvent::Cancel);
        }
        let mut input = Some(ExecutorInput::Start);
        for _ in 0..200_000 {
            if let Some(input) = input.take() {
                let mut out = Vec::new();
                executor.handle(self.now, input, &mut state, &mut out);
                if !self.execute(out, plan, limits, crash) {
                    return false;
                }
                let recorded = self.journal[known..].iter();
                recorded.for_each(|entry| replayed.apply(entry));
                known = self.journal.len();
                assert_eq!(state, replayed, "a running and a restarted engine agree");
                let ends = self.cancelled && self.open.is_empty();
                assert!(
                    !ends || executor.finished().is_some(),
                    "a cancelled plan ends with the last answer"
                );
                if executor.finished().is_some() {
                    assert!(self.open.is_empty(), "every call was answered");
                    return true;
                }
            }
            let ((at, _), (generation, event)) = self
                .queue
                .pop_first()
                .expect("a plan that has not ended waits for something");
            assert!(at >= self.now, "time does not go back");
            self.now = at;
            input = self.handle(generation, event);
        }
        panic!("the executor makes no progress");
    }

    /// Lets all calls in flight take effect, without a response.
    pub(super) fn flush_calls(&mut self) {
        self.generation += 1;
        while let Some(((at, _), (generation, event))) = self.queue.pop_first() {
            self.now = at;
            self.handle(generation, event);
        }
    }

    fn execute(
        &mut self,
        effects: Vec<Effect>,
        plan: &Plan,
        limits: &RunLimits,
        crash: Option<usize>,
    ) -> bool {
        for effect in effects {
            self.effects.push(effect.clone());
            match effect {
                Effect::Record(entry) => {
                    if let JournalEntry::Started {
                        resource,
                        verb,
                        key,
                        ..
                    } = &entry
                    {
                        self.announced.insert((resource.clone(), *verb, *key));
                    }
                    self.journal.push(entry);
                    if crash == Some(self.journal.len()) {
                        return false;
                    }
                }
                Effect::Call { id, call, deadline } => {
                    self.check_call(&call, plan, limits);
                    self.start(id, call, deadline);
                }
                Effect::WakeAt(at) => {
                    assert!(at >= self.now, "a wake-up is not in the past");
                    let earlier = |asked: Time| at < asked || asked <= self.now;
                    assert!(self.wake.is_none_or(earlier), "only an earlier wake-up");
                    self.wake = Some(at);
                    self.schedule(at, TestWorldEvent::Wake);
                }
                Effect::Notify(notice) => self.notices.push(notice),
                Effect::Done(_) => panic!("an executor does not end the engine"),
            }
        }
        true
    }

    /// Asserts the rules for a call.
    fn check_call(&mut self, call: &Call, plan: &Plan, limits: &RunLimits) {
        assert!(!self.cancelled, "nothing starts after a cancellation");
        if call.verb.mutates() {
            let intent = (call.target.clone(), call.verb, call.key);
            assert!(
                self.announced.remove(&intent),
                "recorded before the call: {intent:?}"
            );
        }
        for step in &plan.steps {
            if step.resource == call.target && step.verb == call.verb {
                for before in &step.after {
                    let before = &plan.steps[*before as usize];
                    assert!(
                        self.succeeded.contains(&before.resource) || unchanged_links(before),
                        "{} before {}",
                        step.title(),
                        before.resource
                    );
                }
                let ends = if step.settled.is_empty() {
                    Vec::new()
                } else {
                    self.finished_steps(plan)
                };
                for before in &step.settled {
                    let title = plan.steps[*before as usize].title();
                    assert!(
                        ends[*before as usize],
                        "{} before the end of {title}",
                        step.title()
                    );
                }
            }
        }
        let limit = limits.adapter(&call.adapter);
        let in_flight = self.in_flight.entry(call.adapter.clone()).or_default();
        *in_flight += 1;
        assert!(
            *in_flight <= limit.in_flight,
            "too many calls at once on {}",
            call.adapter
        );
        let paused_until = self
            .paused_until
            .get(&call.adapter)
            .copied()
            .unwrap_or_default();
        assert!(
            self.now >= paused_until,
            "{} asked for a pause",
            call.adapter
        );
        let starts = self.starts.entry(call.adapter.clone()).or_default();
        starts.push(self.now);
        if limit.refill > Span::ZERO {
            for (nth, first) in starts.iter().rev().enumerate() {
                let earned = self.now.since(*first).0 / limit.refill.0;
                let count = nth as u64 + 1;
                assert!(
                    count <= u64::from(limit.burst) + earned,
                    "too fast on {}",
                    call.adapter
                );
            }
        }
    }

    /// Which steps have finished, according to their notices. A step is skipped as soon as one of its dependencies has
    /// failed or was skipped.
    fn finished_steps(&self, plan: &Plan) -> Vec<bool> {
        let mut bad: Vec<bool> = Vec::new();
        let mut ends: Vec<bool> = Vec::new();
        for step in &plan.steps {
            let title = step.title();
            let failed = |n: &Notice| matches!(n, Notice::Failed { step, .. } if *step == title);
            let done = |n: &Notice| matches!(n, Notice::Finished { step, .. } if *step == title);
            let lost = self.notices.iter().any(failed);
            let skipped = step.after.iter().any(|before| bad[*before as usize]);
            bad.push(lost || skipped);
            ends.push(lost || skipped || unchanged_links(step) || self.notices.iter().any(done));
        }
        ends
    }

    fn start(&mut self, id: CallId, call: Arc<Call>, deadline: Time) {
        assert!(deadline > self.now, "a call has time");
        let nth = self
            .tries
            .entry((call.target.clone(), call.verb))
            .or_default();
        let response = (self.responses)(&call, *nth);
        *nth += 1;
        self.calls.push(LoggedCall {
            at: self.now,
            id,
            call: Arc::clone(&call),
        });
        self.open.insert(id, (call.adapter.clone(), deadline));
        let lost = || Err(ApiError::new(ErrorClass::Unknown, "no answer"));
        let last = deadline.since(self.now);
        match response {
            CallResponse::Done(span) if span < last => {
                self.schedule(self.now + span, TestWorldEvent::Finish(id, call));
            }
            CallResponse::Error(span, error) if span < last => {
                self.schedule(self.now + span, TestWorldEvent::Response(id, Err(error)));
            }
            CallResponse::DoneAndLost(span) | CallResponse::Done(span) => {
                self.schedule(self.now + span, TestWorldEvent::FinishWithoutResponse(call));
                self.schedule(deadline, TestWorldEvent::Response(id, lost()));
            }
            CallResponse::Lost | CallResponse::Error(..) => {
                self.schedule(deadline, TestWorldEvent::Response(id, lost()));
            }
        }
    }

    fn schedule(&mut self, at: Time, event: TestWorldEvent) {
        self.sequence += 1;
        self.queue
            .insert((at, self.sequence), (self.generation, event));
    }

    fn handle(&mut self, generation: u32, event: TestWorldEvent) -> Option<ExecutorInput> {
        let is_current = generation == self.generation;
        match event {
            TestWorldEvent::Wake => {
                if is_current && self.wake == Some(self.now) {
                    self.wake = None;
                }
                Some(ExecutorInput::Wake)
            }
            TestWorldEvent::Cancel => is_current.then(|| {
                self.cancelled = true;
                ExecutorInput::Cancel
            }),
            TestWorldEvent::FinishWithoutResponse(call) => {
                let _lost_response = self.take_effect(&call);
                None
            }
            TestWorldEvent::Finish(id, call) => {
                let outcome = self.take_effect(&call);
                is_current.then(|| self.respond(id, outcome))
            }
            TestWorldEvent::Response(id, outcome) => is_current.then(|| self.respond(id, outcome)),
        }
    }

    fn respond(&mut self, call: CallId, outcome: CallResult) -> ExecutorInput {
        let (adapter, deadline) = self.open.remove(&call).expect("one answer a call");
        assert!(self.now <= deadline, "answered by its deadline");
        *self.in_flight.get_mut(&adapter).expect("it flew") -= 1;
        match &outcome {
            Ok(Reply::Exists(observed)) => {
                self.succeeded.insert(observed.id.clone());
            }
            Ok(Reply::Done | Reply::Machine(_) | Reply::Cluster(_)) => {
                let made = self.calls.iter().rfind(|made| made.id == call);
                self.succeeded
                    .insert(made.expect("it was made").call.target.clone());
            }
            Ok(_) => {}
            Err(error) => {
                let made = self.calls.iter().rfind(|made| made.id == call);
                let asked = &made.expect("it was made").call;
                if asked.verb == Verb::Delete && error.class == ErrorClass::NotFound {
                    self.succeeded.insert(asked.target.clone());
                }
                if let (ErrorClass::Retryable, Some(after)) = (error.class, error.retry_after) {
                    let until = self.paused_until.entry(adapter).or_default();
                    *until = (*until).max(self.now + after);
                }
            }
        }
        ExecutorInput::Response { call, outcome }
    }
}

/// Such a step produces no notice unless the mesh changes.
fn unchanged_links(step: &Step) -> bool {
    step.until == Some(WaitCondition::MeshChanged)
}
