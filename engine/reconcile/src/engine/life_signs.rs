//! Looks for signs of life of machines that ssh does not reach: WireGuard handshakes that their peers have seen, and
//! the health check of a load balancer.
//!
//! It asks only about machines that were silent in the observation before. No repair is due sooner, and the questions
//! take no time of their own, because they are asked together with the probes.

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

/// So many machines are asked for their handshakes.
const ASKED_PEERS: usize = 3;

/// A WireGuard session ends so long after its handshake. A tunnel in use has a new one every two minutes.
const SESSION_LIFE: Span = Span::from_secs(180);

impl Engine {
    /// The questions to ask, once providers and the cluster have answered.
    pub(super) fn life_questions(&self, observed: &Observation) -> Vec<Step> {
        let suspects = self.suspects(observed);
        if suspects.is_empty() {
            return Vec::new();
        }
        let read = |id, kind| read_step(Verb::Read, AdapterId::Machines, id, kind);
        let peers = self.peers_to_ask().into_iter();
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

    /// Machines that were silent, that run by their provider's word, and of which the cluster knows no sign of life.
    fn suspects<'a>(&self, observed: &'a Observation) -> Vec<&'a ResourceId> {
        let running = observed.usable_machines();
        let running = running.filter(|it| it.state == MachineState::Running);
        let unreachable = running.map(|it| &it.id).filter(|id| self.silent.has(id));
        let mut suspects: Vec<_> = unreachable.collect();
        if !suspects.is_empty() {
            let working = observed.working_machines();
            suspects.retain(|id| !working.contains(id));
        }
        suspects
    }

    /// Machines that answered last time and have a tunnel to every other one, from as many networks as possible.
    fn peers_to_ask(&self) -> Vec<ResourceId> {
        let answered = |id| {
            let last = self.observation.as_ref();
            last.is_some_and(|it| it.installed(id, Kind::Links).is_some())
        };
        let peers = self.journal.peers.values();
        let mut able: Vec<_> = peers.filter(|it| answered(&it.machine)).collect();
        let mut networks = BTreeSet::new();
        able.sort_by_cached_key(|peer| (peer.dial_out, !networks.insert(&peer.underlay)));
        let asked = able.into_iter().take(ASKED_PEERS);
        asked.map(|peer| peer.machine.clone()).collect()
    }

    /// The signs of life in the answers to these questions. A question without an answer proves nothing.
    pub(super) fn life_signs(
        &self,
        observed: &Observation,
        responses: &[(&Step, CallResult)],
    ) -> BTreeMap<ResourceId, LifeSign> {
        let mut signs = BTreeMap::new();
        let mut note = |machine: &ResourceId, sign: LifeSign| {
            if signs.get(machine).is_none_or(|known| sign < *known) {
                signs.insert(machine.clone(), sign);
            }
        };
        let (mut has_handshakes, mut failure) = (false, None);
        for (step, response) in responses {
            let asked = step.resource.machine();
            match response {
                Ok(Reply::Done) => note(&asked, LifeSign::HealthCheck),
                Ok(Reply::Handshakes(ages)) => {
                    has_handshakes = true;
                    let ages: BTreeMap<MeshKey, Span> = ages.iter().copied().collect();
                    let peers = self.journal.peers.values();
                    for peer in peers.filter(|it| self.silent.has(&it.machine)) {
                        if let Some(age) = ages.get(&peer.key).filter(|age| **age < SESSION_LIFE) {
                            note(&peer.machine, LifeSign::Handshake(*age));
                        }
                    }
                }
                Ok(_) => {}
                Err(error) if step.kind == Kind::LoadBalancer => {
                    let why = format!("its health check did not run: {}", error.detail);
                    note(&asked, LifeSign::Unknown(why));
                }
                Err(error) => failure = failure.or(Some(format!("{asked}: {}", error.detail))),
            }
        }
        if !has_handshakes && self.journal.peers.values().nth(1).is_some() {
            let cause = failure
                .as_deref()
                .unwrap_or("none of them is reachable over SSH");
            let why = format!("no peer has reported its WireGuard handshakes ({cause})");
            let suspects = self.suspects(observed).into_iter();
            for machine in suspects.filter(|id| self.journal.peers.get(id).is_some()) {
                note(machine, LifeSign::Unknown(why.clone()));
            }
        }
        signs
    }
}
