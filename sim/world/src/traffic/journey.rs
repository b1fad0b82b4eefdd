//! A request in flight: DNS lookup, connection, load balancer, backend, response.
//!
//! The request is a state machine. Without faults it runs ahead of the clock and needs one timer. At a fault it stops,
//! and continues when a packet would be retransmitted. This module does not depend on statistics: `flow` records the
//! result.

mod connecting;
mod exchange;
mod fast_path;

use super::draws::RequestDraw;
use crate::ids::EndpointId;
use crate::traffic::FrontEnd;
use crate::traffic::clients::{KeptConnection, PopulationSettings};
use crate::traffic::connect::ClientOs;
use crate::traffic::env::{RequestId, TrafficEnv};
use crate::traffic::resolver::AnswerId;
use crate::traffic::stats::RequestError;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;

pub(crate) type RequestResult = Result<(), RequestError>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JourneyStage {
    /// The client pauses before the next attempt.
    BackOff,
    /// The client reuses a keep-alive connection.
    Reuse,
    /// The client resolves the host name, after `timeouts` queries that got no response.
    Resolve { timeouts: u8 },
    /// The client connects to an address.
    Connect,
    /// The load balancer connects to a backend.
    Dial,
    /// The TLS handshake and the request are sent.
    Travel,
    /// The request reaches the backend, after `resends` retransmissions.
    Serve { resends: u8 },
    /// The environment responds later.
    Waiting,
    /// The response returns, after `resends` retransmissions.
    Return { ok: bool, resends: u8 },
    /// The request finishes at its next timer.
    Ended(RequestResult),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JourneyStep {
    /// The next stage starts after this time, counted on the request's own clock.
    Continue(Span),
    /// The request waits for this time.
    Wait(Span),
    /// The request waits for the environment.
    Park,
    /// The request has finished.
    Done(RequestResult),
}

/// The interval between checks of whether a frozen process is running again.
const FROZEN_POLL_INTERVAL: Span = Span::from_ms(20);

const NO_MACHINE: EndpointId = EndpointId(u16::MAX);

/// The placeholder ID of a request until it is opened.
const NO_ID: RequestId = RequestId {
    slot: u32::MAX,
    generation: 0,
};

/// A request in flight.
#[derive(Debug, Clone)]
pub(crate) struct RequestJourney {
    pub(crate) id: RequestId,
    pub(crate) is_open: bool,
    pub(crate) population: u16,
    pub(crate) os: ClientOs,
    pub(crate) started: Time,
    pub(crate) deadline: Time,
    /// The index of the population's keep-alive connection that the request uses, if any.
    pub(crate) kept_connection: Option<u16>,
    /// The number of failed attempts that the client has retried.
    pub(crate) retries: u8,
    seed: u64,
    resolver: u16,
    stage: JourneyStage,
    answer: AnswerId,
    dual_stack: bool,
    /// The number of addresses that the client has already tried.
    attempt: u8,
    attempt_started: Time,
    load_balancer: EndpointId,
    backend: EndpointId,
    failed_dials: u8,
    dial_started: Time,
    /// The round trip from the client to the load balancer. The next two fields continue to the backend and to the pod.
    client_trip: Span,
    backend_trip: Span,
    pod_trip: Span,
    /// The version of the environment in which the request's path was last open.
    env_version: u32,
    /// Whether a machine on the connection's path has lost its state, so that no response arrives.
    is_lost: bool,
    reuses_connection: bool,
}

fn half(span: Span) -> Span {
    Span(span.0 / 2)
}

impl RequestJourney {
    #[inline(always)]
    pub(crate) fn new(
        population: u16,
        draw: &RequestDraw,
        (started, deadline): (Time, Time),
        connection: Option<KeptConnection>,
    ) -> Self {
        let stage = match connection {
            Some(_) => JourneyStage::Reuse,
            None => JourneyStage::Resolve { timeouts: 0 },
        };
        Self {
            id: NO_ID,
            is_open: true,
            population,
            os: draw.os,
            started,
            deadline,
            kept_connection: draw.connection,
            retries: 0,
            seed: draw.seed,
            resolver: draw.resolver,
            stage,
            answer: AnswerId::default(),
            dual_stack: false,
            attempt: 0,
            attempt_started: started,
            load_balancer: connection.map_or(NO_MACHINE, |connection| connection.load_balancer),
            backend: connection.map_or(NO_MACHINE, |connection| connection.backend),
            failed_dials: 0,
            dial_started: started,
            client_trip: Span::ZERO,
            backend_trip: Span::ZERO,
            pod_trip: Span::ZERO,
            env_version: 0,
            is_lost: connection.is_some_and(|connection| connection.is_lost),
            reuses_connection: connection.is_some(),
        }
    }

    /// The request's connection, to be kept alive.
    pub(crate) fn established(&self) -> KeptConnection {
        KeptConnection {
            load_balancer: self.load_balancer,
            backend: self.backend,
            is_lost: self.is_lost,
        }
    }

    /// Whether the request has an established connection through this load balancer to this backend.
    pub(crate) fn goes_through(&self, load_balancer: EndpointId, backend: EndpointId) -> bool {
        let established = match self.stage {
            JourneyStage::Travel
            | JourneyStage::Serve { .. }
            | JourneyStage::Waiting
            | JourneyStage::Return { .. } => true,
            JourneyStage::Reuse | JourneyStage::Resolve { .. } | JourneyStage::Connect => false,
            JourneyStage::Dial | JourneyStage::Ended(_) | JourneyStage::BackOff => false,
        };
        established && self.load_balancer == load_balancer && self.backend == backend
    }

    /// Whether this machine is the load balancer or the backend of the request's connection.
    pub(crate) fn is_carried_by(&self, machine: EndpointId) -> bool {
        let dialling = self.stage == JourneyStage::Dial && self.load_balancer == machine;
        let is_on_path = self.load_balancer == machine || self.backend == machine;
        dialling || (is_on_path && self.goes_through(self.load_balancer, self.backend))
    }

    /// The load balancer that the request has reached.
    pub(crate) fn balancer(&self) -> EndpointId {
        self.load_balancer
    }

    /// Records that a machine has lost its state, so that a request through it never gets a response.
    pub(crate) fn machine_lost(&mut self, machine: EndpointId) {
        self.is_lost |= self.is_carried_by(machine);
    }

    /// Records the environment's response. Returns its travel time, or `None` if the request no longer waits for it.
    pub(crate) fn served(&mut self, ok: bool) -> Option<Span> {
        if self.stage != JourneyStage::Waiting {
            return None;
        }
        self.stage = JourneyStage::Return { ok, resends: 0 };
        Some(half(self.round_trip()))
    }

    /// Prepares the next attempt after a failed one, and returns its seed. Timers and responses of the failed attempt
    /// are ignored.
    pub(crate) fn back_off(&mut self) -> u64 {
        self.retries += 1;
        self.id.generation = self.id.generation.wrapping_add(1);
        self.seed = mix(self.seed.wrapping_add(1));
        self.stage = JourneyStage::BackOff;
        (self.load_balancer, self.backend) = (NO_MACHINE, NO_MACHINE);
        (self.is_lost, self.reuses_connection) = (false, false);
        self.seed
    }

    /// Starts the next attempt, with a new DNS lookup.
    pub(crate) fn restart(&mut self, deadline: Time) {
        self.deadline = deadline;
        self.stage = JourneyStage::Resolve { timeouts: 0 };
    }

    /// Makes the request finish at its next timer.
    pub(crate) fn finish_later(&mut self, outcome: RequestResult) {
        self.stage = JourneyStage::Ended(outcome);
    }

    #[inline(always)]
    fn round_trip(&self) -> Span {
        self.client_trip + self.backend_trip
    }

    /// Goes through the stages once, in their fault-free order. `ahead` is how far the request is ahead of the clock.
    /// Returns the step at which it waits or finishes; `Continue` means that it went back to an earlier stage.
    #[inline]
    pub(crate) fn pass<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        mut ahead: Span,
    ) -> (JourneyStep, Span) {
        macro_rules! steps {
            ($($stage:pat => $step:expr,)*) => {
                #[expect(unused_variables, reason = "it only checks that no stage is left out")]
                match self.stage { $($stage => {})* }
                $(if let $stage = self.stage {
                    match $step {
                        JourneyStep::Continue(takes) => ahead += takes,
                        last => return (last, ahead),
                    }
                })*
            };
        }
        steps! {
            JourneyStage::Reuse => self.reuse(settings, front_end, env),
            JourneyStage::Resolve { timeouts } => self.resolve(settings, front_end, env, ahead, timeouts),
            JourneyStage::Connect => self.connect(settings, front_end, env, ahead),
            JourneyStage::Dial => self.dial(settings, front_end, env, ahead),
            JourneyStage::Travel => self.travel(settings, env),
            JourneyStage::Serve { resends } => self.serve(settings, front_end, env, ahead, resends),
            JourneyStage::Return { ok, resends } => self.receive(settings, front_end, env, ok, resends),
            JourneyStage::Ended(outcome) => JourneyStep::Done(outcome),
            JourneyStage::Waiting | JourneyStage::BackOff => self.takes_no_step(),
        }
        (JourneyStep::Continue(Span::ZERO), ahead)
    }

    #[cold]
    fn takes_no_step(&self) -> JourneyStep {
        panic!("a request takes no step in the stage {:?}", self.stage)
    }

    fn fail_after(&mut self, delay: Span, cause: RequestError) -> JourneyStep {
        self.stage = JourneyStage::Ended(Err(cause));
        JourneyStep::Continue(delay)
    }

    #[inline(always)]
    fn dial_to(&mut self, backend: EndpointId, at: Time) {
        self.backend = backend;
        self.dial_started = at;
        self.stage = JourneyStage::Dial;
    }
}
