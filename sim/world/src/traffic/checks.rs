//! Active health checks of a load balancer: when they run, and their results.
//!
//! Without polling, checks are paused while their backend is healthy, or down and cut off, because they could only
//! confirm that state. After a change of the environment or of their settings, they resume on their original schedule.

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
    Good,
    /// The check fails after this time.
    Bad(Span),
    /// There is no response yet; the backend's state after this time decides the result.
    Pending(Span),
}

fn run_check(
    env: &mut impl TrafficEnv,
    backends: &BackendList,
    id: BackendRef,
    machine: EndpointId,
) -> CheckResult {
    let settings = &backends.settings;
    let load_balancer = PathEnd::Machine(id.load_balancer);
    let Some(rtt) = env.handshake(load_balancer, PathEnd::Machine(machine)) else {
        return CheckResult::Bad(settings.check_connect_timeout);
    };
    if rtt > settings.check_connect_timeout {
        return CheckResult::Bad(settings.check_connect_timeout);
    }
    if !env.listens(machine, settings.service) {
        return CheckResult::Bad(rtt);
    }
    let pod_rtt = match settings.service {
        MachineService::Ingress => env.check_handshake(id.listener, machine),
        MachineService::Api | MachineService::LoadBalancer => Some(Span::ZERO),
    };
    if pod_rtt.is_none_or(|it| rtt + it > settings.check_connect_timeout) {
        return CheckResult::Bad(settings.check_connect_timeout);
    }
    let response_time = rtt + env.health_delay(machine, settings.service);
    if settings.probe != HealthProbe::Connect && response_time > settings.check_timeout {
        return CheckResult::Bad(rtt + settings.check_timeout);
    }
    match env.health(machine, settings.service, settings.probe) {
        HealthResponse::Ready => CheckResult::Good,
        HealthResponse::Unready => CheckResult::Bad(rtt + rtt),
        HealthResponse::Pending => CheckResult::Pending(rtt + settings.check_timeout),
    }
}

impl LoadBalancerSet {
    /// Runs a check, and returns the machine of a backend that went down. With `may_pause`, checks may be paused.
    pub(crate) fn check(
        &mut self,
        env: &mut impl TrafficEnv,
        id: BackendRef,
        may_pause: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(id)?;
        let now = env.now();
        let backend = backends.backend(id)?;
        backend.checked_at = now;
        let machine = backend.machine;
        if !env.listens(id.load_balancer, MachineService::LoadBalancer) {
            backends.reset(id);
            let interval = backends.settings.interval;
            env.after(interval, TrafficEvent::Check(id));
            return None;
        }
        if env.is_frozen(id.load_balancer, MachineService::LoadBalancer) {
            let interval = backends.settings.interval;
            env.after(interval, TrafficEvent::Check(id));
            return None;
        }
        let backend = backends.backend(id)?;
        if may_pause && backend.health == 0 && env.stays_unreachable(id.load_balancer, machine) {
            backend.paused = Some(KnownCheck::TimesOut);
            return None;
        }
        match run_check(env, backends, id, machine) {
            CheckResult::Good => self.finish(env, id, true, may_pause),
            CheckResult::Bad(after) => {
                let (backend, was_pending) = (id, false);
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
                let (backend, was_pending) = (id, true);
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
        id: BackendRef,
        was_pending: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(id)?;
        let machine = backends.backend(id)?.machine;
        let ok = was_pending && matches!(run_check(env, backends, id, machine), CheckResult::Good);
        self.finish(env, id, ok, false)
    }

    fn finish(
        &mut self,
        env: &mut impl TrafficEnv,
        id: BackendRef,
        ok: bool,
        may_pause: bool,
    ) -> Option<EndpointId> {
        let backends = self.backend_list(id)?;
        let transition = backends.count(id, ok);
        let settings = backends.settings;
        let none_left = backends.is_empty();
        let backend = backends.backend(id)?;
        let machine = backend.machine;
        let pauses = may_pause
            && ok
            && backend.is_fully_up(&settings)
            && env.accepts_every_check(id.listener, machine);
        backend.paused = pauses.then_some(KnownCheck::Passes);
        if !pauses {
            let delay = backend.next_check_after(&settings);
            env.after(delay, TrafficEvent::Check(id));
        }
        self.has_changed |= transition != BackendTransition::Stays;
        if id.with_etcd {
            // This list only marks the backends with a working etcd as preferred. It changes at each election, so its
            // transitions are not reported and close no connections.
            return None;
        }
        let (load_balancer, listener) = (id.load_balancer, id.listener);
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

    /// Resumes the paused checks of the backends that `filter` selects, each on its original schedule.
    pub(crate) fn wake_checks(
        &mut self,
        env: &mut impl TrafficEnv,
        filter: impl Fn(&BackendRef) -> bool,
    ) {
        let now = env.now();
        for id in self.paused().into_iter().filter(filter) {
            let Some(backends) = self.backend_list(id) else {
                continue;
            };
            let settings = backends.settings;
            if let Some(backend) = backends.backend(id)
                && let Some(paused) = backend.paused.take()
            {
                let period = paused.period(&settings).0.max(1);
                let elapsed = now.since(backend.checked_at).0;
                let wait = Span(period - elapsed % period);
                env.after(wait, TrafficEvent::Check(id));
            }
        }
    }
}
