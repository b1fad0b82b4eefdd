//! The stages before the load balancer: resolving the host name, and connecting to one of its addresses.

use super::{FROZEN_POLL_INTERVAL, JourneyStage, JourneyStep, RequestJourney, half};
use crate::ids::{EndpointId, RecordId};
use crate::traffic::FrontEnd;
use crate::traffic::clients::{ClientTarget, PopulationSettings};
use crate::traffic::connect::HappyEyeballs;
use crate::traffic::draws::{ORDER, draw};
use crate::traffic::env::{MachineService, PathEnd, TrafficEnv};
use crate::traffic::resolver::{AnswerId, LookupResult};
use crate::traffic::stats::RequestError;
use quorate_manifest::time::Span;

/// The addresses that a client with this DNS answer may try.
#[inline(always)]
pub(super) fn addresses<'a>(
    answer: AnswerId,
    settings: &'a PopulationSettings,
    front_end: &'a FrontEnd,
) -> &'a [EndpointId] {
    match &settings.target {
        ClientTarget::LoadBalancer(machine) => std::slice::from_ref(machine),
        ClientTarget::Name(_) => front_end.resolvers.addresses(answer),
    }
}

/// Whether clients race IPv6 against IPv4 for this host name.
#[inline(always)]
pub(super) fn races(settings: &PopulationSettings, front_end: &FrontEnd, record: RecordId) -> bool {
    settings.happy_eyeballs != HappyEyeballs::Off && front_end.dns.is_dual_stack(record)
}

impl RequestJourney {
    pub(super) fn resolve<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        ahead: Span,
        timeouts: u8,
    ) -> JourneyStep {
        let (answer, delay) = match settings.target {
            ClientTarget::LoadBalancer(_) => (AnswerId::default(), Span::ZERO),
            ClientTarget::Name(record) => {
                let resolver = (settings.resolver_group, self.resolver);
                let resolvers = &mut front_end.resolvers;
                match resolvers.look_up(env, &front_end.dns, resolver, record, timeouts) {
                    LookupResult::Answer(answer, delay) => {
                        self.dual_stack = races(settings, front_end, record);
                        (answer, delay)
                    }
                    LookupResult::Retry(after) => {
                        let timeouts = timeouts + 1;
                        self.stage = JourneyStage::Resolve { timeouts };
                        return JourneyStep::Wait(after);
                    }
                    LookupResult::Queued => return JourneyStep::Wait(FROZEN_POLL_INTERVAL),
                    LookupResult::Failed => return JourneyStep::Done(Err(RequestError::Dns)),
                }
            }
        };
        self.answer = answer;
        if addresses(self.answer, settings, front_end).is_empty() {
            return JourneyStep::Done(Err(RequestError::Dns));
        }
        self.attempt = 0;
        self.attempt_started = env.now() + ahead + delay;
        self.stage = JourneyStage::Connect;
        JourneyStep::Continue(delay)
    }

    /// The address at `index` in this request's order. Name servers and resolvers permute addresses, so each lookup has
    /// its own order. That order is a Fisher-Yates shuffle, whose swaps are undone here for one index.
    #[inline(always)]
    pub(super) fn address_at(&self, machines: &[EndpointId], index: usize) -> EndpointId {
        let swapped_with = |index: usize| {
            let remaining = (machines.len() - index) as u64;
            index + draw(self.seed, ORDER + 1 + index as u64, remaining) as usize
        };
        let mut source = swapped_with(index);
        for earlier in (0..index).rev() {
            if source == swapped_with(earlier) {
                source = earlier;
            }
        }
        machines[source]
    }

    /// The address of the current attempt, and whether the attempt is the IPv6 head start of Happy Eyeballs.
    #[inline]
    fn attempt_address(&self, machines: &[EndpointId]) -> (EndpointId, bool) {
        let attempt = usize::from(self.attempt);
        // IPv6 and IPv4 alternate, each family in its own order.
        let (index, head_start) = match (self.dual_stack, attempt % 2) {
            (false, _) => (attempt, false),
            (true, 1) => (attempt / 2, false),
            (true, _) => {
                let shift = draw(self.seed, ORDER, machines.len() as u64) as usize;
                ((attempt / 2 + shift) % machines.len(), true)
            }
        };
        (self.address_at(machines, index), head_start)
    }

    pub(super) fn connect<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        ahead: Span,
    ) -> JourneyStep {
        let machines = addresses(self.answer, settings, front_end);
        let ((machine, head_start), count) = (self.attempt_address(machines), machines.len());
        let timeout = settings.connect_timeout.unwrap_or(Span(u64::MAX));
        let mut limit = timeout.min(self.os.gives_up_after());
        if let (true, HappyEyeballs::DualStack { delay }) = (head_start, settings.happy_eyeballs) {
            limit = limit.min(delay);
        }
        let elapsed = (env.now() + ahead).since(self.attempt_started);
        if elapsed >= limit {
            return self.next_address(env, count, ahead, Span::ZERO, RequestError::ConnectTimeout);
        }
        let rtt = env.handshake(PathEnd::Client(settings.site), PathEnd::Machine(machine));
        let Some(rtt) = rtt.filter(|rtt| elapsed + *rtt < limit) else {
            let next = self.os.next_syn(elapsed, limit).unwrap_or(limit);
            return JourneyStep::Wait(next - elapsed);
        };
        if !env.listens(machine, MachineService::LoadBalancer) {
            return self.next_address(env, count, ahead, rtt, RequestError::Refused);
        }
        self.load_balancer = machine;
        self.client_trip = rtt;
        self.failed_dials = 0;
        let forward = front_end.load_balancers.forward(machine, settings.listener);
        match forward.and_then(|forward| forward.pick(None)) {
            Some(backend) => {
                self.dial_to(backend, env.now() + ahead + rtt);
                JourneyStep::Continue(rtt)
            }
            None => self.fail_after(rtt + half(rtt), RequestError::NoBackend),
        }
    }

    fn next_address<G: TrafficEnv>(
        &mut self,
        env: &G,
        address_count: usize,
        ahead: Span,
        delay: Span,
        cause: RequestError,
    ) -> JourneyStep {
        self.attempt += 1;
        let families = if self.dual_stack { 2 } else { 1 };
        if usize::from(self.attempt) == address_count * families {
            return self.fail_after(delay, cause);
        }
        self.attempt_started = env.now() + ahead + delay;
        JourneyStep::Continue(delay)
    }
}
