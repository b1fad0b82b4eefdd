//! The witnesses' measurements and decisions for one provider, region, node or path.

use super::incident::{Cause, IncidentScope, TrafficResponse};
use super::network::{MeshMachine, NetworkView};
use quorate_failover::{AgentStatus, Degradation, LinkStatus, Obstacle, Symptom};
use quorate_manifest::manifest::{Manifest, Role};

/// The statuses of the witnesses that can evaluate a scope.
pub(super) struct WitnessView<'a> {
    scope: &'a IncidentScope,
    /// The machines in the scope. Empty for a path.
    members: Vec<&'a MeshMachine>,
    statuses: Vec<&'a AgentStatus>,
    /// The number of votes that a decision needs.
    majority: usize,
}

impl<'a> WitnessView<'a> {
    /// Excludes the witnesses inside the scope, because everything else looks degraded to them.
    pub(super) fn new(
        network: &'a NetworkView,
        witnesses: &'a [(&MeshMachine, AgentStatus)],
        scope: &'a IncidentScope,
    ) -> Self {
        let outside_witnesses = witnesses.iter().filter(|it| !it.0.is_in(scope));
        let control_planes = network
            .machines
            .values()
            .filter(|it| it.roles.contains(&Role::ControlPlane));
        Self {
            scope,
            members: network.members(scope),
            statuses: outside_witnesses.map(|it| &it.1).collect(),
            majority: (control_planes.count() / 2 + 1).max(2),
        }
    }

    /// A witness's measurement of its link to the scope, or along the scope if that is a path.
    fn link(&self, status: &'a AgentStatus) -> Option<&'a LinkStatus> {
        let own_provider = status.provider.as_ref()?;
        match self.scope {
            IncidentScope::Provider(name) => status.links.get(name),
            IncidentScope::Path(one, other) if own_provider == one => status.links.get(other),
            IncidentScope::Path(one, other) if own_provider == other => status.links.get(one),
            IncidentScope::AllPaths => status
                .links
                .iter()
                .find(|it| it.0 != own_provider)
                .map(|it| it.1),
            _ => None,
        }
    }

    fn degradation(&self, status: &'a AgentStatus) -> Option<Degradation> {
        if let Some(link) = self.link(status) {
            return link.degradation;
        }
        let per_member = self
            .members
            .iter()
            .map(|it| status.degraded_machines.get(&it.address).copied());
        per_member.collect::<Option<Vec<_>>>()?.pop()
    }

    fn degradations(&self) -> impl Iterator<Item = Degradation> {
        self.statuses.iter().filter_map(|it| self.degradation(it))
    }

    /// The symptom that the witnesses report, even if it has ended.
    pub(super) fn cause(&self) -> Option<Cause> {
        let primary = self
            .degradations()
            .min_by_key(|it| (it.returns_in_seconds.is_some(), it.symptom))?;
        Some(match primary.symptom {
            Symptom::Loss => Cause::Loss,
            Symptom::Delay => Cause::Delay,
            Symptom::LargePackets => Cause::LargePackets,
            Symptom::Pods => Cause::Pods,
            Symptom::Flapping => Cause::Flapping,
        })
    }

    /// Whether enough witnesses currently measure a symptom. A path can be measured only by the witnesses at its ends.
    pub(super) fn is_degraded(&self) -> bool {
        let active = self
            .degradations()
            .filter(|it| it.returns_in_seconds.is_none());
        let min_witnesses = if self.members.is_empty() || self.is_avoided() {
            1
        } else {
            self.majority
        };
        active.count() >= min_witnesses
    }

    /// The seconds until traffic may return, if the symptom has ended for all witnesses.
    pub(super) fn returns_in(&self) -> Option<u64> {
        self.degradations().map(|it| it.returns_in_seconds).min()?
    }

    /// Whether the witnesses avoid exactly this scope, or a larger one.
    pub(super) fn is_avoided(&self) -> bool {
        let avoids = |status: &&AgentStatus| {
            self.members
                .iter()
                .all(|it| status.avoidance.machines.contains_key(&it.address))
        };
        !self.members.is_empty() && self.statuses.iter().any(avoids)
    }

    /// For each witness that has lost all machines of the scope, the seconds since the last reply from any of them.
    fn unreachable_for(&self) -> impl Iterator<Item = u64> {
        self.statuses.iter().filter_map(|status| {
            self.members
                .iter()
                .map(|it| status.lost.get(&it.address).copied())
                .min()?
        })
    }

    /// The seconds since the fault started, according to the witnesses.
    pub(super) fn age(&self, cause: Cause) -> Option<u64> {
        let lost_for = self
            .unreachable_for()
            .min()
            .filter(|_| cause == Cause::Unreachable);
        lost_for.or(self.degradations().map(|it| it.age_seconds).max())
    }

    /// The average of a measurement over the witnesses.
    pub(super) fn average(&self, measurement: fn(&LinkStatus) -> Option<f32>) -> Option<f64> {
        let values: Vec<_> = self
            .statuses
            .iter()
            .filter_map(|it| measurement(self.link(it)?).map(f64::from))
            .collect();
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    }

    pub(super) fn traffic(&self, manifest: &Manifest, cause: Cause) -> TrafficResponse {
        let mut relays = self.statuses.iter().flat_map(|it| &it.relays);
        let is_relayed = matches!(self.scope, IncidentScope::Path(one, other)
            if relays.any(|it| it.between.contains(one) && it.between.contains(other)));
        let failover = manifest.spec.failover;
        // An agent reports a machine as lost only after a majority has agreed.
        let is_lost =
            failover.is_some_and(|it| it.endpoints) && self.unreachable_for().next().is_some();
        if is_lost || self.is_avoided() {
            TrafficResponse::Avoided
        } else if is_relayed || cause == Cause::Relayed {
            TrafficResponse::Relayed
        } else if self
            .members
            .iter()
            .any(|it| manifest.spec.avoids(&it.provider))
        {
            TrafficResponse::AvoidedByManifest
        } else if !failover.is_some_and(|it| it.endpoints) {
            TrafficResponse::NoFailover
        } else if self.statuses.is_empty() {
            TrafficResponse::Unknown
        } else {
            let mut reporting_witnesses = self
                .statuses
                .iter()
                .filter(|it| self.link(it).is_some_and(|it| it.degradation.is_some()));
            let disabled = (failover.is_some_and(|it| !it.degraded) && cause != Cause::Unreachable)
                .then_some(Obstacle::Disabled);
            let obstacle = reporting_witnesses.find_map(|it| it.obstacle).or(disabled);
            obstacle.map_or(TrafficResponse::Undecided, TrafficResponse::Refused)
        }
    }
}
