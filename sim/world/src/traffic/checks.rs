//! Active health checks of a load balancer: when they run, and their results.
//!
//! Without polling, checks are paused while their backend is healthy, or down and cut off, because they could only
//! confirm that. After a change of the environment or of their settings, they resume in their original phase.

use crate::ids::EndpointId;
use crate::traffic::backend::{BackendList, BackendTransition, KnownCheck};
use crate::traffic::env::{
    BackendRef, HealthProbe, HealthResponse, MachineService, PathEnd, TrafficEnv, TrafficEvent,
    TrafficNote,
};
use crate::traffic::load_balancer::LoadBalancerSet;
use quorate_manifest::time::Span;

/// The result of a check that has just started.
enum CheckResult {
    /// The backend is healthy.
    Good,
    /// The check fails after this time.
    Bad(Span),
    /// There is no response yet; the backend's state after this time decides the result.
    Pending(Span),
}

fn run_check(
    env: &mut impl TrafficEnv,
    backends: &BackendList,
    at: BackendRef,
    machine: EndpointId,
) -> CheckResult {
    let settings = &backends.settings;
    let load_balancer = PathEnd::Machine(at.load_balancer);
    let Some(trip) = env.handshake(load_balancer, PathEnd::Machine(machine)) else {
        return CheckResult::Bad(settings.check_connect_timeout);
    };
    if trip > settings.check_connect_timeout {
        return CheckResult::Bad(settings.check_connect_timeout);
    }
    if !env.listens(machine, settings.service) {
        return CheckResult::Bad(trip);
    }
    let to_pod = match settings.service {
        MachineService::Ingress => env.check_handshake(at.listener, machine),
        MachineService::Api | MachineService::LoadBalancer => Some(Span::ZERO),
    };
    if to_pod.is_none_or(|it| trip + it > settings.check_connect_timeout) {
        return CheckResult::Bad(settings.check_connect_timeout);
    }
    let response_time = trip + env.health_delay(machine, settings.service);
    if settings.probe != HealthProbe::Connect && response_time > settings.check_timeout {
        return CheckResult::Bad(trip + settings.check_timeout);
    }
    match env.health(machine, settings.service, settings.probe) {
        HealthResponse::Ready => CheckResult::Good,
        HealthResponse::Unready => CheckResult::Bad(trip + trip),
        HealthResponse::Pending => CheckResult::Pending(trip + settings.check_timeout),
    }
}

impl LoadBalancerSet {
    /// Runs a check, and returns the machine of a backend that went down. With `may_pause`, checks may be paused.
    pub(crate) fn check(
        &mut self,
        env: &mut impl TrafficEnv,
        at: BackendRef,
        may_pause: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(at)?;
        let now = env.now();
        let backend = backends.backend(at)?;
        backend.checked_at = now;
        let machine = backend.machine;
        if !env.listens(at.load_balancer, MachineService::LoadBalancer) {
            backends.reset(at);
            let interval = backends.settings.interval;
            env.after(interval, TrafficEvent::Check(at));
            return None;
        }
        if env.is_frozen(at.load_balancer, MachineService::LoadBalancer) {
            let interval = backends.settings.interval;
            env.after(interval, TrafficEvent::Check(at));
            return None;
        }
        let backend = backends.backend(at)?;
        if may_pause && backend.health == 0 && env.stays_unreachable(at.load_balancer, machine) {
            backend.paused = Some(KnownCheck::TimesOut);
            return None;
        }
        match run_check(env, backends, at, machine) {
            CheckResult::Good => self.finish(env, at, true, may_pause),
            CheckResult::Bad(after) => {
                let (backend, was_pending) = (at, false);
                env.after(
                    after,
                    TrafficEvent::Checked {
                        backend,
                        was_pending,
                    },
                );
                None
            }
            CheckResult::Pending(after) => {
                let (backend, was_pending) = (at, true);
                env.after(
                    after,
                    TrafficEvent::Checked {
                        backend,
                        was_pending,
                    },
                );
                None
            }
        }
    }

    /// Handles the result of a failed or slow check. Returns the machine of a backend that went
    /// down.
    pub(crate) fn checked(
        &mut self,
        env: &mut impl TrafficEnv,
        at: BackendRef,
        was_pending: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(at)?;
        let machine = backends.backend(at)?.machine;
        let ok = was_pending && matches!(run_check(env, backends, at, machine), CheckResult::Good);
        self.finish(env, at, ok, false)
    }

    fn finish(
        &mut self,
        env: &mut impl TrafficEnv,
        at: BackendRef,
        ok: bool,
        may_pause: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(at)?;
        let transition = backends.count(at, ok);
        let settings = backends.settings;
        let none_left = backends.is_empty();
        let backend = backends.backend(at)?;
        let machine = backend.machine;
        let pauses = may_pause
            && ok
            && backend.is_fully_up(&settings)
            && env.accepts_every_check(at.listener, machine);
        backend.paused = pauses.then_some(KnownCheck::Passes);
        if !pauses {
            let next = backend.next_check_after(&settings);
            env.after(next, TrafficEvent::Check(at));
        }
        self.has_changed |= transition != BackendTransition::Stays;
        if at.with_etcd {
            // The preference for backends with etcd changes at each election, and closes no
            // connections.
            return None;
        }
        let (load_balancer, listener) = (at.load_balancer, at.listener);
        match transition {
            BackendTransition::Stays => None,
            BackendTransition::ComesUp => {
                env.note(TrafficNote::BackendUp {
                    load_balancer,
                    listener,
                    machine,
                });
                None
            }
            BackendTransition::GoesDown => {
                env.note(TrafficNote::BackendDown {
                    load_balancer,
                    listener,
                    machine,
                });
                if none_left {
                    env.note(TrafficNote::NoBackend {
                        load_balancer,
                        listener,
                    });
                }
                Some(machine)
            }
        }
    }

    /// Resumes the paused checks of the backends that `filter` selects, each at the next time in its own phase.
    pub(crate) fn wake_checks(
        &mut self,
        env: &mut impl TrafficEnv,
        filter: impl Fn(&BackendRef) -> bool,
    ) {
        let now = env.now();
        for at in self.paused().into_iter().filter(filter) {
            let Some(backends) = self.backend_list(at) else {
                continue;
            };
            let settings = backends.settings;
            if let Some(backend) = backends.backend(at)
                && let Some(known) = backend.paused.take()
            {
                let period = known.period(&settings).0.max(1);
                let passed = now.since(backend.checked_at).0;
                let wait = Span(period - passed % period);
                env.after(wait, TrafficEvent::Check(at));
            }
        }
    }
}
