//! Load balancers: their configuration, and which endpoints their backends are.
//!
//! A configuration names machines. Their endpoints in the network are known once they have booted,
//! and a replaced machine has another one.

use super::listeners::Listeners;
use super::shared::SharedState;
use crate::ids::{EndpointId, ListenerId};
use crate::traffic::{BackendSteering, ForwardSettings};
use quorate_failover::bypasses_backend;
use quorate_manifest::manifest::LbKind;
use quorate_model::resource::{ForwardedPort, Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A load balancer with its backends.
#[derive(Debug, Clone)]
struct ConfiguredLoadBalancer {
    resource: Arc<Resource>,
    /// The endpoint of each backend, by forwarded port; `None`: its machine has not booted yet.
    backends: Vec<Vec<Option<EndpointId>>>,
    /// Machines from this number on may be backends that are not known yet.
    next: usize,
}

/// What the traffic model has to know of one role on one machine.
pub(super) struct ForwardChange {
    pub(super) endpoint: EndpointId,
    pub(super) role: ListenerId,
    /// `None`: they stay.
    pub(super) settings: Option<ForwardSettings>,
    pub(super) backends: Vec<EndpointId>,
}

/// What the failover agent of a machine avoids.
#[derive(Debug, Clone, Default)]
struct AvoidedMachines {
    machines: BTreeSet<EndpointId>,
    /// Set if a whole provider is avoided.
    provider: Option<String>,
}

/// All load balancers.
#[derive(Debug, Clone, Default)]
pub(super) struct SimLoadBalancers {
    configured: BTreeMap<EndpointId, ConfiguredLoadBalancer>,
    /// By the machine of the agent, which may become a load balancer later.
    avoided: BTreeMap<EndpointId, AvoidedMachines>,
}

impl SimLoadBalancers {
    /// Configures the load balancer on a machine.
    pub(super) fn configure(
        &mut self,
        shared: &SharedState,
        roles: &mut Listeners,
        endpoint: EndpointId,
        resource: &Arc<Resource>,
    ) -> Vec<ForwardChange> {
        let (mut all, mut changes) = (Vec::new(), Vec::new());
        for forward in forwards(resource) {
            let kind = if forward.api {
                LbKind::Api
            } else {
                LbKind::Ingress
            };
            let backends = forward.backends.iter();
            let backends: Vec<_> = backends.map(|it| shared.find(&it.machine)).collect();
            changes.push(ForwardChange {
                endpoint,
                role: roles.number(&forward.role),
                settings: Some(ForwardSettings::of(kind, &forward.check)),
                backends: used_backends(forward, &backends),
            });
            all.push(backends);
        }
        let balancer = ConfiguredLoadBalancer {
            resource: Arc::clone(resource),
            backends: all,
            next: shared.machines.len(),
        };
        self.configured.insert(endpoint, balancer);
        changes
    }

    pub(super) fn set_avoided(
        &mut self,
        agent: EndpointId,
        machines: BTreeSet<EndpointId>,
        provider: Option<String>,
    ) {
        if machines.is_empty() {
            self.avoided.remove(&agent)
        } else {
            self.avoided
                .insert(agent, AvoidedMachines { machines, provider })
        };
    }

    /// How each listener on a machine chooses among its backends.
    pub(super) fn steering(
        &self,
        shared: &SharedState,
        own: EndpointId,
    ) -> Vec<(&str, BackendSteering)> {
        let Some(balancer) = self.configured.get(&own) else {
            return Vec::new();
        };
        let avoided = self.avoided.get(&own);
        let provider_of = |at| shared.machine(at).map(|it| &it.place.provider);
        let is_avoided = |at| avoided.is_some_and(|it| it.machines.contains(&at));
        let is_at_avoided = |at| avoided.is_some_and(|it| it.provider.as_ref() == provider_of(at));
        let listeners = forwards(&balancer.resource).iter().zip(&balancer.backends);
        let all = listeners.map(|(forward, backends)| {
            let backends = || backends.iter().flatten().copied();
            let is_bypassed = |at: &EndpointId| {
                if forward.api {
                    !is_avoided(own) && is_avoided(*at)
                } else {
                    forward.steering.follows_agent
                        && bypasses_backend(own, *at, is_avoided, is_at_avoided)
                }
            };
            let local = backends().filter(|it| provider_of(*it) == provider_of(own));
            let steering = BackendSteering {
                local: forward
                    .local_backends()
                    .map(|it| (it.clone(), local.collect())),
                bypassed: backends().filter(is_bypassed).collect(),
                is_avoided: is_avoided(own),
                counts_for_rank: forward.counts_for_rank(),
            };
            (forward.role.as_str(), steering)
        });
        all.collect()
    }

    pub(super) fn remove(&mut self, endpoint: EndpointId) {
        self.configured.remove(&endpoint);
    }

    pub(super) fn is_on(&self, endpoint: EndpointId) -> bool {
        self.configured.contains_key(&endpoint)
    }

    /// The roles that a machine forwards.
    pub(super) fn roles_of(&self, endpoint: EndpointId) -> impl Iterator<Item = &str> {
        let balancer = self.configured.get(&endpoint).into_iter();
        let all = balancer.flat_map(|it| forwards(&it.resource));
        all.map(|forward| forward.role.as_str())
    }

    /// Finds the endpoints of new backends, because a node has joined.
    pub(super) fn refresh(
        &mut self,
        shared: &SharedState,
        roles: &Listeners,
    ) -> Vec<ForwardChange> {
        let mut changes = Vec::new();
        for (&endpoint, balancer) in &mut self.configured {
            let machine = shared.machine(endpoint);
            if machine.is_none_or(|at| shared.find(&at.id) != Some(endpoint)) {
                continue;
            }
            let all = shared.machines.len();
            let new = std::mem::replace(&mut balancer.next, all)..all;
            for (forward, backends) in forwards(&balancer.resource)
                .iter()
                .zip(&mut balancer.backends)
            {
                if find_backends(shared, new.clone(), forward, backends) {
                    changes.push(ForwardChange {
                        endpoint,
                        role: roles.find(&forward.role).expect("it was configured"),
                        settings: None,
                        backends: used_backends(forward, backends),
                    });
                }
            }
        }
        changes
    }
}

/// Enters those of the new endpoints that are backends. False if none is.
fn find_backends(
    shared: &SharedState,
    new: Range<usize>,
    forward: &ForwardedPort,
    backends: &mut [Option<EndpointId>],
) -> bool {
    let mut changed = false;
    for number in new {
        let Some(machine) = &shared.machines[number] else {
            continue;
        };
        // Backends are in order of machine.
        let known = &forward.backends;
        if let Ok(at) = known.binary_search_by(|backend| backend.machine.cmp(&machine.id)) {
            backends[at] = Some(EndpointId::at(number));
            changed = true;
        }
    }
    changed
}

/// HAProxy would still use avoided backends when all others fail.
fn used_backends(forward: &ForwardedPort, backends: &[Option<EndpointId>]) -> Vec<EndpointId> {
    let has_others = forward.avoided.len() < backends.len();
    let all = forward.backends.iter().zip(backends);
    let used = all.filter(|(it, _)| !(has_others && forward.avoided.contains(&it.address)));
    used.filter_map(|(_, endpoint)| *endpoint).collect()
}

fn forwards(resource: &Resource) -> &[ForwardedPort] {
    match &resource.spec {
        ResourceSpec::LoadBalancer { forwards } => forwards,
        other => panic!("{} is a {}", resource.id, other.kind()),
    }
}
