//! Turns queued steps into calls: the membership slot, adapter limits, calls and wake-ups.
//!
//! The `response` module handles the responses.

use super::adapter_queue::AdapterQueue;
use super::stage::StepRequest::{Act, CheckMachine, Confirm, Elapse, ReadCluster};
use super::stage::{StepRequest, StepStage};
use super::{EventContext, Executor};
use crate::journal::JournalEntry;
use crate::plan::Step;
use crate::seam::Effect;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, CallId, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, ResourceId};
use std::sync::Arc;

/// How long the quorum guard's decision stays valid after it read the cluster. This is etcd's health check interval.
const QUORUM_DECISION_TTL: Span = Span::from_secs(5);

/// How long the data guard's decision stays valid. Many deletions may be waiting for one provider's rate limit, and
/// Kubernetes itself takes longer than this to notice a lost node.
const DATA_DECISION_TTL: Span = Span::from_secs(30);

impl Executor {
    /// Starts all calls that the adapters' limits allow now.
    pub(super) fn start_calls(&mut self, context: &mut EventContext<'_>) {
        loop {
            self.grant_slot(context);
            let mut started = false;
            for adapter in 0..self.adapters.len() {
                while let Some(step) = self.adapters[adapter].start_next(context.now) {
                    started = true;
                    self.launch(step, adapter, context);
                }
            }
            if !started {
                break;
            }
        }
    }

    /// Gives the free membership slot to the next step in its queue. Only one step at a time consults the guard and
    /// changes etcd's membership, because two changes that are each allowed could together break the quorum.
    fn grant_slot(&mut self, context: &mut EventContext<'_>) {
        if self.slot_holder.is_none()
            && let Some((_, step)) = self.slot_queue.pop_first()
        {
            self.slot_holder = Some(step);
            self.queue(step, ReadCluster, context);
        }
    }

    fn launch(&mut self, step: u32, adapter: usize, context: &mut EventContext<'_>) {
        let StepStage::Queued(request) = self.stage(step) else {
            panic!("only a queued step is launched");
        };
        let plan = Arc::clone(&self.plan);
        let planned = &plan.steps[step as usize];
        if self.is_guarded(planned) && request == Act {
            let allowed_at = self.steps[step as usize].allowed_at;
            let ttl = if planned.change.is_some() {
                QUORUM_DECISION_TTL
            } else {
                DATA_DECISION_TTL
            };
            let ttl = ttl + self.adapters[adapter].limit.refill.times(2);
            if context.now.since(allowed_at) > ttl {
                self.adapters[adapter].finish_call();
                self.queue(step, ReadCluster, context);
                return;
            }
        }
        self.start_clock(step, context);
        let call = self.build_call(planned, request, context);
        if request == Act {
            self.record_start(step, &call, context);
        }
        let state = &mut self.steps[step as usize];
        assert!(
            state.deadline > context.now,
            "an expired step makes no call"
        );
        if request == ReadCluster {
            state.queried_at = context.now;
        }
        state.set_stage(StepStage::InFlight(request));
        let deadline = state
            .deadline
            .min(context.now + self.limits.timeout(call.verb));
        let id = self.next_call;
        self.next_call = CallId(id.0 + 1);
        self.in_flight.insert(id, step);
        context.out.push(Effect::Call {
            id,
            call: Arc::new(call),
            deadline,
        });
    }

    /// Counts an attempt of the step's own call, and announces the call in the journal if it is mutating.
    fn record_start(&mut self, step: u32, call: &Call, context: &mut EventContext<'_>) {
        let state = &mut self.steps[step as usize];
        state.attempts += 1;
        if call.kind == Kind::Links {
            state.sent_mesh = Some(context.journal.peers.fingerprint());
        }
        if call.verb.mutates() {
            context.record(JournalEntry::Started {
                run: self.run,
                step,
                resource: call.target.clone(),
                verb: call.verb,
                key: call.key,
                attempt: state.attempts,
            });
        }
    }

    fn build_call(&self, step: &Step, request: StepRequest, context: &EventContext<'_>) -> Call {
        let step = match request {
            CheckMachine => self.planned(self.expect_creating_step(step)),
            Act | ReadCluster | Confirm(_) | Elapse => step,
        };
        let (adapter, verb, target) = match request {
            Act => (step.adapter.clone(), step.verb, step.resource.clone()),
            ReadCluster => (AdapterId::Cluster, Verb::Read, cluster_of(&step.resource)),
            Confirm(_) | CheckMachine => (step.adapter.clone(), Verb::Await, step.resource.clone()),
            Elapse => panic!("waiting for a time makes no call"),
        };
        let resource = match request {
            ReadCluster => None,
            Act | Confirm(_) | CheckMachine | Elapse => step.desired.clone(),
        };
        let addresses = if adapter == AdapterId::Cluster || step.kind == Kind::Worker {
            self.addresses.all()
        } else if request == Act {
            self.addresses.for_step(step)
        } else {
            Vec::new()
        };
        let peers = if request == Act && step.kind == Kind::Links {
            context.journal.peers.clone()
        } else if target.is_kubelet_certificate() || target.ca_rotation_step().is_some() {
            let peer = context.journal.peers.get(&target.machine());
            peer.cloned().into_iter().collect()
        } else if let Some(planned) = self.plan.volume_move(&target) {
            let candidates = planned.candidates.iter();
            candidates
                .filter_map(|it| context.journal.peers.get(it).cloned())
                .collect()
        } else {
            PeerTable::default()
        };
        Call {
            key: context.journal.key(&target, verb),
            adapter,
            verb,
            target,
            kind: step.kind,
            resource,
            addresses,
            peers,
            serial: None,
        }
    }

    /// Requests a wake-up for the next timer or rate limit token, unless an earlier wake-up is already requested.
    pub(super) fn request_wake(&mut self, context: &mut EventContext<'_>) {
        let timer = self.timers.first().map(|(due, _, _)| *due);
        let starts = self.adapters.iter().filter_map(AdapterQueue::next_start);
        let Some(next) = timer.into_iter().chain(starts).min() else {
            assert!(
                !self.in_flight.is_empty(),
                "a plan that has not ended waits for something"
            );
            return;
        };
        assert!(next >= context.now, "what is due has been done");
        if self.next_wake.is_none_or(|requested| next < requested) {
            self.next_wake = Some(next);
            context.out.push(Effect::WakeAt(next));
        }
    }

    pub(super) fn adapter_index(&self, step: u32, request: StepRequest) -> usize {
        let index = match request {
            ReadCluster => self.cluster_adapter,
            CheckMachine => {
                let creator = self.expect_creating_step(self.planned(step));
                self.steps[creator as usize].adapter
            }
            Act | Confirm(_) | Elapse => self.steps[step as usize].adapter,
        };
        index as usize
    }

    fn expect_creating_step(&self, step: &Step) -> u32 {
        let creator = self.creating_step(step);
        creator.expect("only a machine that this plan creates is checked")
    }

    pub(super) fn adapter_of(&self, step: u32) -> &AdapterQueue {
        &self.adapters[self.steps[step as usize].adapter as usize]
    }
}

/// The cluster of a resource, which is the first segment of its ID.
fn cluster_of(resource: &ResourceId) -> ResourceId {
    let path = resource.as_str();
    ResourceId::new(path.split('/').next().unwrap_or(path))
}
