//! Looks for signs of life from machines that are unreachable over SSH: WireGuard handshakes that their peers have
//! seen, and a load balancer's health check.
//!
//! Only machines that were already unreachable in the previous observation are checked. No repair is due any earlier,
//! and the queries add no delay, because they are sent together with the SSH probes.

use super::Engine;
use super::observe::read_step;
use crate::plan::Step;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, CallResult, MachineState, Reply, Verb};
use quorate_model::mesh::MeshKey;
use quorate_model::observation::{LifeSign, Observation};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of peers that are queried for their handshakes.
const QUERIED_PEERS: usize = 3;

/// A WireGuard session expires this long after its handshake. A tunnel in use has a handshake every two minutes.
const SESSION_LIFETIME: Span = Span::from_secs(180);

impl Engine {
    /// Returns the queries for signs of life, to be sent once the providers and the cluster have responded.
    pub(super) fn life_sign_queries(&self, observed: &Observation) -> Vec<Step> {
        let suspects = self.suspects(observed);
        if suspects.is_empty() {
            return Vec::new();
        }
        let read = |id, kind| read_step(Verb::Read, AdapterId::Machines, id, kind);
        let peers = self.peers_to_query().into_iter();
        let handshakes = peers.map(|peer| read(peer.child("handshakes"), Kind::Machine));
        let health_checks = suspects.iter().filter_map(|machine| {
            let balancer = self.resolved.last()?.get(&machine.child("balancer"))?;
            Some(Step {
                desired: Some(Arc::clone(balancer)),
                ..read(balancer.id.clone(), Kind::LoadBalancer)
            })
        });
        handshakes.chain(health_checks).collect()
    }

    /// Machines that were unreachable, are running according to their provider, and are not healthy in the cluster.
    fn suspects<'a>(&self, observed: &'a Observation) -> Vec<&'a ResourceId> {
        let running = observed.usable_machines();
        let running = running.filter(|it| it.state == MachineState::Running);
        let unreachable = running
            .map(|it| &it.id)
            .filter(|id| self.unreachable.contains(id));
        let mut suspects: Vec<_> = unreachable.collect();
        if !suspects.is_empty() {
            let healthy = observed.healthy_machines();
            suspects.retain(|id| !healthy.contains(id));
        }
        suspects
    }

    /// Picks machines that responded last time and have tunnels to all others, from as many networks as possible.
    fn peers_to_query(&self) -> Vec<ResourceId> {
        let responded = |id| {
            let last = self.observation.as_ref();
            last.is_some_and(|it| it.installed(id, Kind::Links).is_some())
        };
        let peers = self.journal.peers.values();
        let mut candidates: Vec<_> = peers.filter(|it| responded(&it.machine)).collect();
        let mut networks = BTreeSet::new();
        candidates.sort_by_cached_key(|peer| (peer.dial_out, !networks.insert(&peer.underlay)));
        let queried = candidates.into_iter().take(QUERIED_PEERS);
        queried.map(|peer| peer.machine.clone()).collect()
    }

    /// Extracts the signs of life from the responses to `life_sign_queries`. A query without a response proves nothing.
    pub(super) fn life_signs(
        &self,
        observed: &Observation,
        responses: &[(&Step, CallResult)],
    ) -> BTreeMap<ResourceId, LifeSign> {
        let mut signs = BTreeMap::new();
        let mut add_sign = |machine: &ResourceId, sign: LifeSign| {
            if signs.get(machine).is_none_or(|known| sign < *known) {
                signs.insert(machine.clone(), sign);
            }
        };
        let (mut has_handshakes, mut failure) = (false, None);
        for (step, response) in responses {
            let queried = step.resource.machine();
            match response {
                Ok(Reply::Done) => add_sign(&queried, LifeSign::HealthCheck),
                Ok(Reply::Handshakes(ages)) => {
                    has_handshakes = true;
                    let ages: BTreeMap<MeshKey, Span> = ages.iter().copied().collect();
                    let peers = self.journal.peers.values();
                    for peer in peers.filter(|it| self.unreachable.contains(&it.machine)) {
                        if let Some(age) =
                            ages.get(&peer.key).filter(|age| **age < SESSION_LIFETIME)
                        {
                            add_sign(&peer.machine, LifeSign::Handshake(*age));
                        }
                    }
                }
                Ok(_) => {}
                Err(error) if step.kind == Kind::LoadBalancer => {
                    let why = format!("its health check did not run: {}", error.detail);
                    add_sign(&queried, LifeSign::Unknown(why));
                }
                Err(error) => failure = failure.or(Some(format!("{queried}: {}", error.detail))),
            }
        }
        if !has_handshakes && self.journal.peers.values().nth(1).is_some() {
            let cause = failure
                .as_deref()
                .unwrap_or("none of them is reachable over SSH");
            let why = format!("no peer has reported its WireGuard handshakes ({cause})");
            let suspects = self.suspects(observed).into_iter();
            for machine in suspects.filter(|id| self.journal.peers.get(id).is_some()) {
                add_sign(machine, LifeSign::Unknown(why.clone()));
            }
        }
        signs
    }
}
