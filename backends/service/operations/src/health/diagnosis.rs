//! Finds the smallest set of faults that explains the machines' measurements.
//!
//! Tries providers, regions, nodes and paths, in this order. The tunnels that a fault explains are then ignored, so
//! that a dead node does not look like packet loss at its provider.

use super::incident::{Cause, Incident, IncidentScope, TrafficResponse};
use super::network::{MeasuredLink, MeshMachine, NetworkView, touches};
use super::pings::PingTotals;
use super::witness_view::WitnessView;
use quorate_failover::AgentStatus;
use quorate_manifest::manifest::Manifest;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the faults of the network, with unreachable machines first.
pub fn diagnose(manifest: &Manifest, network: &NetworkView) -> Vec<Incident> {
    let mut diagnosis = Diagnosis {
        manifest,
        network,
        witnesses: network.witnesses(),
        unexplained_links: network.links(),
        incidents: Vec::new(),
    };
    diagnosis.add_incidents(|it, scope| {
        it.cause_by_pings(scope)
            .filter(|it| *it == Cause::Unreachable)
    });
    diagnosis.add_incidents(|it, scope| {
        it.cause_by_witnesses(scope)
            .or_else(|| it.cause_by_pings(scope))
    });
    // The remaining incidents are those that the witnesses still route traffic around, usually after a recovery.
    let active_count = diagnosis.incidents.len();
    diagnosis.add_incidents(|it, scope| {
        let witnesses = it.witnesses_of(scope);
        witnesses.cause().filter(|_| witnesses.is_avoided())
    });
    let mut recovered = diagnosis.incidents.split_off(active_count);
    for incident in &mut recovered {
        if let Some(seconds) = diagnosis.witnesses_of(&incident.scope).returns_in() {
            incident.traffic = TrafficResponse::ReturnsIn(seconds);
        }
    }
    [diagnosis.incidents, recovered].concat()
}

/// The machines that are part of an active incident.
pub fn degraded_machines(incidents: &[Incident]) -> BTreeSet<ResourceId> {
    let active = incidents.iter().filter(|it| it.is_active());
    active.flat_map(|it| it.machines.iter().cloned()).collect()
}

/// All possible scopes of a fault, in the order in which they are tried.
fn scopes(network: &NetworkView) -> Vec<IncidentScope> {
    let providers = network.providers();
    let regions: BTreeSet<_> = network
        .machines
        .values()
        .map(|it| (&it.provider, &it.region))
        .collect();
    let regions = regions
        .into_iter()
        .map(|it| IncidentScope::Region(it.0.clone(), it.1.clone()));
    let mut scopes: Vec<_> = providers
        .iter()
        .map(|it| IncidentScope::Provider((*it).clone()))
        .collect();
    scopes.extend(regions.filter(|it| network.members(it).len() > 1));
    scopes.extend(network.machines.keys().cloned().map(IncidentScope::Node));
    scopes.extend((providers.len() > 2).then_some(IncidentScope::AllPaths));
    scopes.extend(path_scopes(network));
    scopes
}

fn path_scopes(network: &NetworkView) -> Vec<IncidentScope> {
    let providers = network.providers();
    let mut paths = Vec::new();
    for one in &providers {
        let later_providers = providers.iter().filter(|other| one < *other);
        paths.extend(
            later_providers.map(|other| IncidentScope::Path((*one).clone(), (*other).clone())),
        );
    }
    paths
}

struct Diagnosis<'a> {
    manifest: &'a Manifest,
    network: &'a NetworkView,
    /// The witnesses that are outside the scopes of all faults found so far.
    witnesses: Vec<(&'a MeshMachine, AgentStatus)>,
    unexplained_links: Vec<MeasuredLink<'a>>,
    incidents: Vec<Incident>,
}

impl<'a> Diagnosis<'a> {
    fn add_incidents(&mut self, cause_of: impl Fn(&Self, &IncidentScope) -> Option<Cause>) {
        for scope in scopes(self.network) {
            if let Some(cause) = cause_of(self, &scope).filter(|_| !self.is_explained(&scope)) {
                self.add(scope, cause);
            }
        }
    }

    fn add(&mut self, scope: IncidentScope, cause: Cause) {
        let pings = PingTotals::of(self.crossing_links(&scope).map(|it| it.health));
        let witnesses = self.witnesses_of(&scope);
        let incident = Incident {
            cause,
            machines: self
                .network
                .members(&scope)
                .iter()
                .map(|it| it.id.clone())
                .collect(),
            loss: witnesses
                .average(|it| Some(it.loss))
                .filter(|_| witnesses.is_degraded())
                .or(pings.loss()),
            rtt_ms: witnesses.average(|it| it.round_trip_ms).or(pings.rtt_ms()),
            age_s: witnesses.age(cause),
            traffic: witnesses.traffic(self.manifest, cause),
            scope,
        };
        self.unexplained_links
            .retain(|it| !touches(&incident.scope, it.ends));
        self.witnesses.retain(|it| !it.0.is_in(&incident.scope));
        self.incidents.push(incident);
    }

    /// Whether known faults already affect all tunnels of a scope.
    fn is_explained(&self, scope: &IncidentScope) -> bool {
        let machines = || self.network.machines.values();
        let pairs = machines().flat_map(|one| machines().map(move |other| [one, other]));
        let mut tunnels = pairs.filter(|it| it[0].id < it[1].id && touches(scope, *it));
        tunnels.all(|ends| self.incidents.iter().any(|it| touches(&it.scope, ends)))
    }

    fn witnesses_of<'b>(&'b self, scope: &'b IncidentScope) -> WitnessView<'b> {
        WitnessView::new(self.network, &self.witnesses, scope)
    }

    /// The unexplained tunnels along a path, or between a group of machines and all others.
    fn crossing_links(&self, scope: &IncidentScope) -> impl Iterator<Item = &MeasuredLink<'a>> {
        self.unexplained_links.iter().filter(move |link| {
            touches(scope, link.ends) && !link.ends.iter().all(|it| it.is_in(scope))
        })
    }

    fn cause_by_witnesses(&self, scope: &IncidentScope) -> Option<Cause> {
        let witnesses = self.witnesses_of(scope);
        let cause = witnesses.cause().filter(|_| witnesses.is_degraded())?;
        let is_degraded = |path: &IncidentScope| self.witnesses_of(path).is_degraded();
        let is_everywhere =
            path_scopes(self.network).iter().all(is_degraded) && self.network.providers().len() > 1;
        let is_scope_at_fault = match scope {
            IncidentScope::AllPaths => is_everywhere,
            IncidentScope::Path(..) => true,
            _ => witnesses.is_avoided() || !is_everywhere,
        };
        is_scope_at_fault.then_some(cause)
    }

    fn cause_by_pings(&self, scope: &IncidentScope) -> Option<Cause> {
        let cause = PingTotals::of(self.crossing_links(scope).map(|it| it.health)).cause()?;
        let is_scope_at_fault = match scope {
            IncidentScope::AllPaths => path_scopes(self.network)
                .iter()
                .all(|it| self.cause_by_pings(it) == Some(cause)),
            IncidentScope::Path(..) => self.is_uniform(scope, cause),
            _ => self.is_uniform(scope, cause) && self.is_own_fault(scope),
        };
        is_scope_at_fault.then_some(cause)
    }

    /// Whether the symptom affects nearly all machines in the scope, and most machines at each provider outside it.
    fn is_uniform(&self, scope: &IncidentScope, cause: Cause) -> bool {
        let mut machines = BTreeMap::<_, PingTotals>::new();
        // A side is a provider, together with whether its machines are inside the scope.
        let mut sides = BTreeMap::<_, PingTotals>::new();
        for link in self.crossing_links(scope) {
            for end in link.ends {
                let side = (end.is_in(scope), &end.provider);
                machines
                    .entry((side, &end.id))
                    .or_default()
                    .add(link.health);
                sides.entry(side).or_default().add(link.health);
            }
        }
        sides.iter().all(|(side, totals)| {
            // A single machine has too few pings to prove slight loss, so a third of the average loss is enough.
            let is_affected = |it: &&PingTotals| match cause {
                Cause::Loss => it.loss() >= totals.loss().map(|average| average / 3.0),
                _ => it.cause() == Some(cause),
            };
            let side_machines = machines.iter().filter(|it| it.0.0 == *side).map(|it| it.1);
            let (count, affected) = (
                side_machines.clone().count(),
                side_machines.filter(is_affected).count(),
            );
            let min_affected = if side.0 {
                count - count / 10
            } else {
                count / 2 + 1
            };
            totals.cause() == Some(cause) && affected >= min_affected
        })
    }

    /// Whether the scope's machines are at fault, rather than the other ends of their bad tunnels. They are at fault if
    /// none of them responds to Quorate either, or if a path outside the scope is healthy. If the scope is a whole
    /// provider, that healthy path must connect two other providers.
    fn is_own_fault(&self, scope: &IncidentScope) -> bool {
        let members = self.network.members(scope);
        let is_whole_provider = self
            .network
            .machines
            .values()
            .all(|it| it.is_in(scope) || it.provider != members[0].provider);
        let needs_two_providers = is_whole_provider && !matches!(scope, IncidentScope::Node(_));
        let mut other_paths = BTreeMap::<_, PingTotals>::new();
        for link in self
            .unexplained_links
            .iter()
            .filter(|it| !touches(scope, it.ends))
        {
            let mut providers = link.ends.map(|it| &it.provider);
            providers.sort_unstable();
            if !needs_two_providers || providers[0] != providers[1] {
                other_paths.entry(providers).or_default().add(link.health);
            }
        }
        members
            .iter()
            .all(|it| self.network.report(&it.id).is_none())
            || other_paths.values().any(|it| it.cause().is_none())
    }
}
