//! How pods serve requests: one at a time, and by calling their workload's dependencies.
//!
//! A queued request consumes a pod's time even if nobody waits for the response any more, which makes an overload
//! persist. The pod then calls each dependency of its workload in sequence; waiting for them does not occupy the pod.
//! The dependencies' DNS names always resolve, because every node has its own CoreDNS (since Kubernetes 1.35; older
//! releases are simulated the same way). Pods have no probes: an overloaded pod is neither restarted nor avoided.
//! `bench/load` compares the queues with real servers. This module does not depend on clients, networks, etcd or
//! Kubernetes: see [`ServingEnv`].

mod env;
mod queue;
#[cfg(test)]
mod tests;

pub use env::{
    ContainerState, ReadState, RequestOrigin, RequestRoute, ServingEnv, ServingEvent, ServingPod,
};

use crate::ids::EndpointId;
use queue::PodQueue;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;

/// The mean time that a pod works on a request, unless its throughput limit implies a longer time.
pub const WORK: Span = Span::from_ms(10);

/// A pod that waits for the API or for etcd retries after this time.
const RETRY_INTERVAL: Span = Span::from_ms(250);

/// How the pods of a workload serve requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ServingSettings {
    /// How long a request occupies a pod (the inverse of its throughput limit); `None` if it has no limit.
    pub slot_time: Option<Span>,
    /// The dependencies that each request calls, in order.
    pub needs: Vec<ServingNeed>,
}

/// A dependency that a pod calls to serve a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServingNeed {
    /// A read of the Kubernetes API.
    Api,
    /// A read of etcd.
    Etcd,
    /// A call to this workload.
    Workload(u16),
}

/// The party that waits for a response.
#[derive(Debug, Clone, Copy)]
enum RequestSender {
    /// A client, with the number of its request.
    Client(u64),
    /// A pod that is serving the request at this index of `SimServing::requests`, which is called its slot.
    Pod(u32),
}

/// A request at a pod.
#[derive(Debug, Clone, Copy)]
struct PodRequest {
    sender: RequestSender,
    workload: u16,
    pod: ServingPod,
    /// The sender's machine.
    from: EndpointId,
    return_delay: Span,
    /// Random bits that choose which pod of each dependency is called.
    pick: u64,
    /// The number of dependency calls that have completed.
    needs_met: usize,
    /// When the pod became ready to call its next dependency.
    since: Time,
    /// Whether the request succeeded, once the response is on its way back.
    response: Option<bool>,
}

/// All pods that have a throughput limit or dependencies.
#[derive(Debug, Clone, Default)]
pub struct SimServing {
    /// The settings of each workload; `None` if its pods respond without queueing.
    workloads: Vec<Option<ServingSettings>>,
    /// Indexed by pod number.
    queues: Vec<PodQueue>,
    requests: Vec<PodRequest>,
    free_slots: Vec<u32>,
}

impl SimServing {
    /// Sets how the pods of a workload serve requests.
    pub fn set_workload(&mut self, workload: u16, settings: ServingSettings) {
        let index = usize::from(workload);
        if self.workloads.len() <= index {
            self.workloads.resize(index + 1, None);
        }
        self.workloads[index] = Some(settings);
    }

    /// Whether [`Self::set_workload`] was called for the workload.
    #[must_use]
    pub fn has_workload(&self, workload: u16) -> bool {
        let settings = self.workloads.get(usize::from(workload));
        settings.is_some_and(Option::is_some)
    }

    /// Serves a client's request that has reached a machine that forwards to the workload. The request completes with
    /// [`ServingEnv::respond`], or never. `pick` chooses the pod.
    pub fn serve<G: ServingEnv>(
        &mut self,
        env: &mut G,
        request: u64,
        pick: u64,
        from: EndpointId,
        workload: u16,
    ) {
        let sender = RequestSender::Client(request);
        self.send(env, sender, from, workload, pick);
    }

    /// Handles the completion of one step of a request.
    pub fn handle<G: ServingEnv>(&mut self, env: &mut G, event: ServingEvent) {
        let slot = event.0;
        let request = self.requests[slot as usize];
        match (env.container(request.pod, request.from), request.response) {
            (ContainerState::Running, None) => self.meet_next_need(env, slot),
            (ContainerState::Running, Some(ok)) => {
                self.free_slots.push(slot);
                self.reply(env, request.sender, ok);
            }
            // The kernel resets the container's connections.
            (ContainerState::Gone, _) => {
                self.free_slots.push(slot);
                self.reply(env, request.sender, false);
            }
            (ContainerState::Unreachable, _) => self.abandon(RequestSender::Pod(slot)),
        }
    }

    fn send<G: ServingEnv>(
        &mut self,
        env: &mut G,
        sender: RequestSender,
        from: EndpointId,
        workload: u16,
        pick: u64,
    ) {
        let origin = match sender {
            RequestSender::Client(_) => RequestOrigin::NodePort,
            RequestSender::Pod(_) => RequestOrigin::Pod,
        };
        let (pod, outbound, inbound) = match env.route(from, origin, workload, pick) {
            RequestRoute::To {
                pod,
                outbound,
                inbound,
            } => (pod, outbound, inbound),
            RequestRoute::Refused => return self.reply(env, sender, false),
            RequestRoute::Unreachable => return self.abandon(sender),
        };
        let settings = self.workloads.get(usize::from(workload));
        let settings = settings.and_then(Option::as_ref);
        let needs_nothing = settings.is_none_or(|settings| settings.needs.is_empty());
        let slot_time = settings.and_then(|settings| settings.slot_time);
        let mean = slot_time.map(|slot_time| slot_time.max(WORK));
        let work = env.work(pod.machine, mean);
        let queue_wait = match slot_time {
            None => Some(Span::ZERO),
            Some(slot_time) => self
                .queue(pod)
                .join(env.now(), pod.start_count, slot_time, work),
        };
        // The kernel drops connections to a full queue, and the sender retries them in vain.
        let Some(queue_wait) = queue_wait else {
            return self.abandon(sender);
        };
        let done_after = queue_wait.max(outbound) + work;
        let slot = self.insert(PodRequest {
            sender,
            workload,
            pod,
            from,
            return_delay: inbound,
            pick,
            needs_met: 0,
            since: env.now() + done_after,
            response: needs_nothing.then_some(true),
        });
        let return_trip = if needs_nothing { inbound } else { Span::ZERO };
        env.after(done_after + return_trip, ServingEvent(slot));
    }

    fn queue(&mut self, pod: ServingPod) -> &mut PodQueue {
        let index = pod.number as usize;
        if self.queues.len() <= index {
            self.queues.resize(index + 1, PodQueue::default());
        }
        &mut self.queues[index]
    }

    fn insert(&mut self, request: PodRequest) -> u32 {
        if let Some(slot) = self.free_slots.pop() {
            self.requests[slot as usize] = request;
            return slot;
        }
        self.requests.push(request);
        self.requests.len() as u32 - 1
    }

    fn meet_next_need<G: ServingEnv>(&mut self, env: &mut G, slot: u32) {
        let request = self.requests[slot as usize];
        let settings = self.workloads[usize::from(request.workload)].as_ref();
        let need = settings.expect("it needs something").needs[request.needs_met];
        let from = request.pod.machine;
        let pick = mix(request.pick.wrapping_add(request.needs_met as u64 + 1));
        if let ServingNeed::Workload(workload) = need {
            return self.send(env, RequestSender::Pod(slot), from, workload, pick);
        }
        match env.read(from, need, pick, env.now().since(request.since)) {
            ReadState::After(delay) => self.need_met(env, slot, delay),
            ReadState::Waits => env.after(RETRY_INTERVAL, ServingEvent(slot)),
            ReadState::Fails => self.fail(env, slot),
        }
    }

    /// Records that a dependency call will complete after this time.
    fn need_met<G: ServingEnv>(&mut self, env: &mut G, slot: u32, after: Span) {
        let request = &mut self.requests[slot as usize];
        request.needs_met += 1;
        request.since = env.now() + after;
        let settings = self.workloads[usize::from(request.workload)].as_ref();
        let need_count = settings.expect("it needs something").needs.len();
        let mut delay = after;
        if request.needs_met == need_count {
            request.response = Some(true);
            delay += request.return_delay;
        }
        env.after(delay, ServingEvent(slot));
    }

    /// Makes the pod respond with an error.
    fn fail<G: ServingEnv>(&mut self, env: &mut G, slot: u32) {
        let request = &mut self.requests[slot as usize];
        request.response = Some(false);
        env.after(request.return_delay, ServingEvent(slot));
    }

    fn reply<G: ServingEnv>(&mut self, env: &mut G, sender: RequestSender, ok: bool) {
        match (sender, ok) {
            (RequestSender::Client(request), _) => env.respond(request, ok),
            (RequestSender::Pod(slot), true) => self.need_met(env, slot, Span::ZERO),
            (RequestSender::Pod(slot), false) => self.fail(env, slot),
        }
    }

    /// Drops a request that gets no response, and all requests that wait for it. The client eventually times out.
    fn abandon(&mut self, mut sender: RequestSender) {
        while let RequestSender::Pod(slot) = sender {
            self.free_slots.push(slot);
            sender = self.requests[slot as usize].sender;
        }
    }
}
