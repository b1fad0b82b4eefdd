//! The stages after the connection to the load balancer: backend, request, response.
//!
//! Lost packets of established connections are retransmitted, as in TCP. This module does not depend on DNS, or on how
//! a client connects.

use super::{FROZEN_POLL_INTERVAL, JourneyStage, JourneyStep, RequestJourney, half};
use crate::net::CallBytes;
use crate::traffic::FrontEnd;
use crate::traffic::clients::PopulationSettings;
use crate::traffic::connect::ClientOs;
use crate::traffic::draws::{POD, bits};
use crate::traffic::env::{
    MachineService, PathEnd, RequestKind, ServeResult, ServedRequest, TrafficEnv,
};
use crate::traffic::stats::RequestError;
use quorate_manifest::time::Span;

/// The state of an established connection, from the client to the backend.
enum ConnectionHealth {
    Open,
    /// No packets arrive. The connection closes after this time, or with `None` not before the client gives up.
    Stalled(Option<Span>),
    Reset,
}

/// The first retransmission timeout of an established connection: Linux' minimum (RFC 6298 requires
/// 1 s). It doubles each time.
const RETRANSMIT: Span = Span::from_ms(200);

/// HAProxy waits for this time before it retries a server that refused, or for `timeout connect` if
/// that is shorter.
const TURN_AROUND: Span = Span::from_secs(1);

fn resend_after(resends: u8) -> Span {
    Span(RETRANSMIT.0 << resends.min(9))
}

/// The wait until the next retransmission; `None` if the connection has already been stalled for `limit`.
fn resend_within(resends: u8, limit: Option<Span>) -> Option<Span> {
    let next = resend_after(resends);
    let Some(limit) = limit else {
        return Some(next);
    };
    // Each wait is twice the previous one, so the earlier waits add up to the next wait minus the first.
    let waited = next - RETRANSMIT;
    (waited < limit).then(|| next.min(limit - waited))
}

impl RequestJourney {
    fn connection_health<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
    ) -> ConnectionHealth {
        let load_balancer = PathEnd::Machine(self.load_balancer);
        let Some(client_trip) = env.round_trip(PathEnd::Client(settings.site), load_balancer)
        else {
            return ConnectionHealth::Stalled(None);
        };
        if !env.listens(self.load_balancer, MachineService::LoadBalancer) {
            return ConnectionHealth::Reset;
        }
        let forward = front_end
            .load_balancers
            .forward(self.load_balancer, settings.listener);
        let Some(options) = forward.map(|forward| forward.settings) else {
            return ConnectionHealth::Reset;
        };
        let Some(backend_trip) = env.round_trip(load_balancer, PathEnd::Machine(self.backend))
        else {
            return ConnectionHealth::Stalled(options.user_timeout);
        };
        if self.is_lost || !env.listens(self.backend, options.service) {
            return ConnectionHealth::Reset;
        }
        if env.is_frozen(self.load_balancer, MachineService::LoadBalancer) {
            return ConnectionHealth::Stalled(None);
        }
        self.client_trip = client_trip;
        self.backend_trip = backend_trip;
        self.env_version = front_end.version;
        ConnectionHealth::Open
    }

    pub(super) fn reuse<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
    ) -> JourneyStep {
        match self.connection_health(settings, front_end, env) {
            ConnectionHealth::Open => {
                self.stage = JourneyStage::Travel;
                JourneyStep::Continue(Span::ZERO)
            }
            ConnectionHealth::Stalled(_) => {
                self.stage = JourneyStage::Serve { resends: 1 };
                JourneyStep::Wait(resend_after(0))
            }
            // No server has received the request, so a new connection may send it.
            ConnectionHealth::Reset => {
                self.is_lost = false;
                self.reuses_connection = false;
                self.stage = JourneyStage::Resolve { timeouts: 0 };
                JourneyStep::Continue(Span::ZERO)
            }
        }
    }

    pub(super) fn dial<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        ahead: Span,
    ) -> JourneyStep {
        if self.is_lost || !env.listens(self.load_balancer, MachineService::LoadBalancer) {
            let client = PathEnd::Client(settings.site);
            return match env.round_trip(client, PathEnd::Machine(self.load_balancer)) {
                Some(trip) => self.fail_after(trip, RequestError::Reset),
                None => JourneyStep::Park,
            };
        }
        if env.is_frozen(self.load_balancer, MachineService::LoadBalancer) {
            // The kernel has accepted the connection; HAProxy does not know it yet.
            self.dial_started = env.now() + ahead + FROZEN_POLL_INTERVAL;
            return JourneyStep::Wait(FROZEN_POLL_INTERVAL);
        }
        let forward = front_end
            .load_balancers
            .forward(self.load_balancer, settings.listener);
        let Some(forward) = forward else {
            return self.fail_after(half(self.client_trip), RequestError::NoBackend);
        };
        let options = &forward.settings;
        let elapsed = (env.now() + ahead).since(self.dial_started);
        let ends = (
            PathEnd::Machine(self.load_balancer),
            PathEnd::Machine(self.backend),
        );
        let remaining = options.connect_timeout - elapsed;
        let trip = env.handshake(ends.0, ends.1);
        let trips = trip.zip(env.pod_handshake(self.as_served(settings), self.backend));
        let (delay, refused) = match trips.filter(|(trip, to_pod)| *trip + *to_pod < remaining) {
            Some((trip, to_pod)) if env.listens(self.backend, options.service) => {
                (self.backend_trip, self.pod_trip) = (trip, to_pod);
                self.env_version = front_end.version;
                self.stage = JourneyStage::Travel;
                return JourneyStep::Continue(trip + to_pod);
            }
            Some((trip, _)) => (trip, true),
            None if remaining > Span::ZERO => {
                let next = ClientOs::Linux.next_syn(elapsed, options.connect_timeout);
                return JourneyStep::Wait(next.map_or(remaining, |next| next - elapsed));
            }
            None => (Span::ZERO, false),
        };
        let options = *options;
        self.failed_dials += 1;
        if self.failed_dials > options.retries {
            return self.fail_after(
                delay + half(self.client_trip),
                RequestError::BackendUnreachable,
            );
        }
        let failed_at = env.now() + ahead + delay;
        if options.redispatch && forward.has_other(self.backend) {
            let other = forward.pick(Some(self.backend));
            self.dial_to(other.expect("another backend is up"), failed_at);
            return JourneyStep::Continue(delay);
        }
        let pause = if refused {
            TURN_AROUND.min(options.connect_timeout)
        } else {
            Span::ZERO
        };
        self.dial_started = failed_at + pause;
        JourneyStep::Wait(delay + pause)
    }

    #[inline(always)]
    pub(super) fn as_served(&self, settings: &PopulationSettings) -> ServedRequest {
        ServedRequest {
            id: self.id,
            population: self.population,
            kind: settings.kind,
            connection: bits(self.seed ^ u64::from(self.failed_dials), POD),
        }
    }

    /// Whether the request starts with a TLS handshake.
    #[inline(always)]
    fn needs_tls_handshake(&self, settings: &PopulationSettings) -> bool {
        settings.tls && !self.reuses_connection
    }

    /// The time from connecting until the backend has the request. It includes the slow start of the response.
    #[inline(always)]
    pub(super) fn time_to_backend(&self, settings: &PopulationSettings) -> Span {
        let handshake = if self.needs_tls_handshake(settings) {
            self.round_trip() + self.pod_trip
        } else {
            Span::ZERO
        };
        // A load balancer forwards data as it arrives, so the slower of its two connections determines the duration of
        // slow start.
        let slower = self.client_trip.max(self.backend_trip + self.pod_trip);
        let slow_start = slower.times(settings.bytes.slow_start_round_trips());
        handshake + half(self.round_trip()) + slow_start + settings.work
    }

    /// The time that lost packets add to the request and its response.
    #[inline(always)]
    fn loss_delay<G: TrafficEnv>(
        &self,
        settings: &PopulationSettings,
        env: &mut G,
    ) -> Option<Span> {
        let request = self.as_served(settings);
        let through = (settings.site, self.load_balancer, self.backend);
        let handshake = if self.needs_tls_handshake(settings) {
            env.loss_delay(request, through, CallBytes::TLS_HANDSHAKE)?
        } else {
            Span::ZERO
        };
        Some(handshake + env.loss_delay(request, through, settings.bytes)?)
    }

    pub(super) fn travel<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        env: &mut G,
    ) -> JourneyStep {
        if self.needs_tls_handshake(settings)
            && !env.has_valid_certificate(self.as_served(settings), self.backend)
        {
            return self.fail_after(self.round_trip(), RequestError::Certificate);
        }
        let Some(delay) = self.loss_delay(settings, env) else {
            self.stage = JourneyStage::Waiting;
            return JourneyStep::Park;
        };
        self.stage = JourneyStage::Serve { resends: 0 };
        let duration = self.time_to_backend(settings) + delay;
        match settings.kind {
            // The state of the cluster when the request arrives decides the result.
            RequestKind::ApiWrite => JourneyStep::Wait(duration),
            RequestKind::Ingress if settings.queued => JourneyStep::Wait(duration),
            RequestKind::ApiRead | RequestKind::Ingress => JourneyStep::Continue(duration),
        }
    }

    pub(super) fn serve<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        ahead: Span,
        resends: u8,
    ) -> JourneyStep {
        if ahead == Span::ZERO && self.needs_path_check(front_end) {
            match self.connection_health(settings, front_end, env) {
                ConnectionHealth::Open => {}
                _ if self.is_connection_outdated(front_end) => return self.connect_again(),
                ConnectionHealth::Stalled(limit) => {
                    let Some(next) = resend_within(resends, limit) else {
                        return self.fail_after(half(self.client_trip), RequestError::Reset);
                    };
                    let resends = resends.saturating_add(1);
                    self.stage = JourneyStage::Serve { resends };
                    return JourneyStep::Wait(next);
                }
                ConnectionHealth::Reset => {
                    return self.fail_after(half(self.client_trip), RequestError::Reset);
                }
            }
        }
        let request = self.as_served(settings);
        let (duration, ok) = match env.serve(request, self.backend) {
            ServeResult::After(duration) => (duration, true),
            ServeResult::Fails(duration) => (duration, false),
            ServeResult::Later => {
                self.stage = JourneyStage::Waiting;
                return JourneyStep::Park;
            }
        };
        self.stage = JourneyStage::Return { ok, resends: 0 };
        JourneyStep::Wait(duration + half(self.round_trip()))
    }

    /// Whether the request's next step is its success unless the world changes, and no other request waits for its
    /// connection.
    #[inline]
    pub(crate) fn will_succeed(&self, front_end: &FrontEnd) -> bool {
        matches!(self.stage, JourneyStage::Return { ok: true, .. })
            && self.kept_connection.is_none()
            && !self.needs_path_check(front_end)
    }

    fn needs_path_check(&self, front_end: &FrontEnd) -> bool {
        front_end.polling || self.is_lost || self.env_version != front_end.version
    }

    /// Whether the world changed before the time at which the request's precomputed connection would have been opened.
    /// That connection then never existed.
    fn is_connection_outdated(&self, front_end: &FrontEnd) -> bool {
        !self.reuses_connection
            && self.env_version != front_end.version
            && front_end.changed_at < self.dial_started
    }

    fn connect_again(&mut self) -> JourneyStep {
        self.is_lost = false;
        self.stage = JourneyStage::Connect;
        JourneyStep::Continue(Span::ZERO)
    }

    pub(super) fn receive<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &mut G,
        ok: bool,
        resends: u8,
    ) -> JourneyStep {
        if self.needs_path_check(front_end) {
            match self.connection_health(settings, front_end, env) {
                ConnectionHealth::Open => {}
                _ if self.is_connection_outdated(front_end) => return self.connect_again(),
                ConnectionHealth::Stalled(limit) => {
                    let Some(next) = resend_within(resends, limit) else {
                        return self.fail_after(half(self.client_trip), RequestError::Reset);
                    };
                    let resends = resends.saturating_add(1);
                    self.stage = JourneyStage::Return { ok, resends };
                    return JourneyStep::Wait(next);
                }
                ConnectionHealth::Reset => {
                    return self.fail_after(half(self.client_trip), RequestError::Reset);
                }
            }
        }
        JourneyStep::Done(if ok { Ok(()) } else { Err(RequestError::Error) })
    }
}
