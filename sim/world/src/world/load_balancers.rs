//! Load balancers: their configuration, and the endpoints of their backends.
//!
//! A configuration names machines. A machine's network endpoint is known only once it has booted, and changes when the
//! machine is replaced.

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

#[derive(Debug, Clone)]
struct ConfiguredLoadBalancer {
    resource: Arc<Resource>,
    /// The endpoint of each backend, by forwarded port; `None`: its machine has not booted yet.
    backends: Vec<Vec<Option<EndpointId>>>,
    /// The first endpoint ID that has not been compared with the configured backends yet. IDs are in order of creation.
    first_unchecked: usize,
}

/// An update for the traffic model about one listener on one machine.
pub(super) struct ForwardChange {
    pub(super) endpoint: EndpointId,
    pub(super) listener: ListenerId,
    /// `None` if the settings are unchanged.
    pub(super) settings: Option<ForwardSettings>,
    pub(super) backends: Vec<EndpointId>,
}

/// The machines that one failover agent steers traffic away from.
#[derive(Debug, Clone, Default)]
struct AvoidedMachines {
    machines: BTreeSet<EndpointId>,
    /// Set if a whole provider is avoided.
    provider: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SimLoadBalancers {
    configured: BTreeMap<EndpointId, ConfiguredLoadBalancer>,
    /// Keyed by the agent's machine, which may become a load balancer later.
    avoided: BTreeMap<EndpointId, AvoidedMachines>,
}

impl SimLoadBalancers {
    /// Configures the load balancer on a machine.
    pub(super) fn configure(
        &mut self,
        shared: &SharedState,
        listeners: &mut Listeners,
        endpoint: EndpointId,
        resource: &Arc<Resource>,
    ) -> Vec<ForwardChange> {
        let (mut port_backends, mut changes) = (Vec::new(), Vec::new());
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
                listener: listeners.register(&forward.listener),
                settings: Some(ForwardSettings::of(kind, &forward.check)),
                backends: used_backends(forward, &backends),
            });
            port_backends.push(backends);
        }
        let balancer = ConfiguredLoadBalancer {
            resource: Arc::clone(resource),
            backends: port_backends,
            first_unchecked: shared.machines.len(),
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

    /// How each listener on the machine `load_balancer` chooses among its backends.
    pub(super) fn steering(
        &self,
        shared: &SharedState,
        load_balancer: EndpointId,
    ) -> Vec<(&str, BackendSteering)> {
        let Some(balancer) = self.configured.get(&load_balancer) else {
            return Vec::new();
        };
        let avoided = self.avoided.get(&load_balancer);
        let provider_of = |at| shared.machine(at).map(|it| &it.place.provider);
        let is_avoided = |at| avoided.is_some_and(|it| it.machines.contains(&at));
        let at_avoided_provider =
            |at| avoided.is_some_and(|it| it.provider.as_ref() == provider_of(at));
        let listeners = forwards(&balancer.resource).iter().zip(&balancer.backends);
        let all = listeners.map(|(forward, backends)| {
            let backends = || backends.iter().flatten().copied();
            let is_bypassed = |at: &EndpointId| {
                if forward.api {
                    !is_avoided(load_balancer) && is_avoided(*at)
                } else {
                    forward.steering.follows_agent
                        && bypasses_backend(load_balancer, *at, is_avoided, at_avoided_provider)
                }
            };
            let local = backends().filter(|it| provider_of(*it) == provider_of(load_balancer));
            let steering = BackendSteering {
                local: forward
                    .local_backends()
                    .map(|it| (it.clone(), local.collect())),
                bypassed: backends().filter(is_bypassed).collect(),
                is_avoided: is_avoided(load_balancer),
                counts_for_rank: forward.counts_for_rank(),
            };
            (forward.listener.as_str(), steering)
        });
        all.collect()
    }

    pub(super) fn remove(&mut self, endpoint: EndpointId) {
        self.configured.remove(&endpoint);
    }

    pub(super) fn is_configured(&self, endpoint: EndpointId) -> bool {
        self.configured.contains_key(&endpoint)
    }

    /// The names of the listeners on a machine.
    pub(super) fn listeners_of(&self, endpoint: EndpointId) -> impl Iterator<Item = &str> {
        let balancer = self.configured.get(&endpoint).into_iter();
        let all = balancer.flat_map(|it| forwards(&it.resource));
        all.map(|forward| forward.listener.as_str())
    }

    /// Finds the endpoints of new backends after a node has joined.
    pub(super) fn refresh(
        &mut self,
        shared: &SharedState,
        listeners: &Listeners,
    ) -> Vec<ForwardChange> {
        let mut changes = Vec::new();
        for (&endpoint, balancer) in &mut self.configured {
            let machine = shared.machine(endpoint);
            if machine.is_none_or(|at| shared.find(&at.id) != Some(endpoint)) {
                continue;
            }
            let count = shared.machines.len();
            let new = std::mem::replace(&mut balancer.first_unchecked, count)..count;
            for (forward, backends) in forwards(&balancer.resource)
                .iter()
                .zip(&mut balancer.backends)
            {
                if find_backends(shared, new.clone(), forward, backends) {
                    changes.push(ForwardChange {
                        endpoint,
                        listener: listeners
                            .find(&forward.listener)
                            .expect("it was configured"),
                        settings: None,
                        backends: used_backends(forward, backends),
                    });
                }
            }
        }
        changes
    }
}

/// Records the new endpoints that are backends. Returns whether there were any.
fn find_backends(
    shared: &SharedState,
    new: Range<usize>,
    forward: &ForwardedPort,
    backends: &mut [Option<EndpointId>],
) -> bool {
    let mut changed = false;
    for index in new {
        let Some(machine) = &shared.machines[index] else {
            continue;
        };
        // Backends are sorted by machine.
        let desired = &forward.backends;
        if let Ok(at) = desired.binary_search_by(|backend| backend.machine.cmp(&machine.id)) {
            backends[at] = Some(EndpointId::at(index));
            changed = true;
        }
    }
    changed
}

/// Omits avoided backends unless all are avoided. Real HAProxy would still use them when all others fail.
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
