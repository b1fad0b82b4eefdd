//! The fast path: computes a new request in one step, if nothing can disturb it.
//!
//! The fast path must leave the request in the same state as the stage-by-stage simulation, which takes over if
//! anything may interfere. Both choose the same address and the same pod, so that the fast path does not bias requests
//! away from faulty addresses or pods.

use super::connecting::{addresses, races};
use super::{JourneyStage, RequestJourney, half};
use crate::ids::EndpointId;
use crate::traffic::FrontEnd;
use crate::traffic::clients::{ClientTarget, PopulationSettings};
use crate::traffic::draws::{TIMES, bits};
use crate::traffic::env::{MachineService, RequestPath, TrafficEnv, UncertainPart};
use crate::traffic::port_forward::PortForward;
use crate::traffic::resolver::AnswerId;
use quorate_manifest::time::{Span, Time};

impl RequestJourney {
    /// Advances a new request to the stage where its response returns, and returns the arrival time. `limit` is
    /// [`PopulationSettings::shortest_timeout`].
    #[inline(always)]
    pub(crate) fn take_fast_path<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        limit: Span,
        front_end: &mut FrontEnd,
        env: &G,
    ) -> Result<Time, UncertainPart> {
        let version = front_end.version;
        let forward = self
            .find_forward(settings, front_end)
            .ok_or(UncertainPart::Front)?;
        let limit = limit.min(forward.settings.connect_timeout);
        let backends = forward.preferred();
        let backend = backends.next().ok_or(UncertainPart::Front)?;
        let response_at = self.complete(settings, limit, backend, env)?;
        backends.advance();
        self.env_version = version;
        Ok(response_at)
    }

    /// Undoes the request's effect on its load balancer's rotation, which no other request may have advanced since.
    pub(crate) fn undo_fast_path(&self, settings: &PopulationSettings, front_end: &mut FrontEnd) {
        let forward = front_end
            .load_balancers
            .forward(self.load_balancer, settings.listener);
        forward.expect("it was just used").preferred().rewind();
    }

    /// The listener that the request reaches, if it opens a new connection to a workload and its DNS answer is cached.
    #[inline(always)]
    fn find_forward<'a>(
        &mut self,
        settings: &PopulationSettings,
        front_end: &'a mut FrontEnd,
    ) -> Option<&'a mut PortForward> {
        if self.kept_connection.is_some() {
            return None;
        }
        self.answer = match settings.target {
            ClientTarget::LoadBalancer(_) => AnswerId::default(),
            ClientTarget::Name(record) if races(settings, front_end, record) => return None,
            ClientTarget::Name(record) => {
                let resolver = (settings.resolver_group, self.resolver);
                front_end.resolvers.cached(resolver, record, self.started)?
            }
        };
        let machines = addresses(self.answer, settings, front_end);
        if machines.is_empty() {
            return None;
        }
        self.load_balancer = self.address_at(machines, 0);
        let forward = front_end
            .load_balancers
            .forward(self.load_balancer, settings.listener)?;
        (forward.settings.service == MachineService::Ingress).then_some(forward)
    }

    #[inline(always)]
    fn complete<G: TrafficEnv>(
        &mut self,
        settings: &PopulationSettings,
        limit: Span,
        backend: EndpointId,
        env: &G,
    ) -> Result<Time, UncertainPart> {
        let path = RequestPath {
            site: settings.site,
            load_balancer: self.load_balancer,
            backend,
            limit,
        };
        let random_bits = [bits(self.seed, TIMES), bits(self.seed, TIMES + 1)];
        let times = env.fast_path(self.as_served(settings), path, random_bits)?;
        (self.client_trip, self.backend_trip) = (times.client_trip, times.backend_trip);
        self.pod_trip = times.pod_trip;
        self.dial_to(backend, self.started + times.client_trip);
        self.stage = JourneyStage::Return {
            ok: true,
            resends: 0,
        };
        let at_backend =
            self.started + self.round_trip() + self.pod_trip + self.time_to_backend(settings);
        Ok(at_backend + times.service + half(self.round_trip()))
    }

    /// Recomputes the response time of a request that has taken the fast path.
    #[cfg(test)]
    pub(crate) fn recompute<G: TrafficEnv>(
        &self,
        settings: &PopulationSettings,
        front_end: &mut FrontEnd,
        env: &G,
    ) -> Option<Time> {
        let mut copy = self.clone();
        let forward = copy.find_forward(settings, front_end)?;
        let limit = settings
            .shortest_timeout()
            .min(forward.settings.connect_timeout);
        let response_at = copy.complete(settings, limit, self.backend, env).ok();
        response_at.filter(|_| forward.preferred().is_up(self.backend))
    }
}
