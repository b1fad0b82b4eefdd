//! The name server without its sockets: combines zones, address health and the rate limit.
//!
//! Queries are answered from [`ServedZones`], which is immutable; [`Authority`] builds a new one when the zones or the
//! health of an address change. A simulator uses both in the same way as the server.

use crate::answer::AnswerOrder;
use crate::health::{CheckTarget, HealthChange, HealthTracker, HealthVote, TargetHealth};
use crate::limit::Allowance;
use crate::message::{ResponseCache, ServedZones, slip};
use crate::zone::DnsZones;
use quorate_manifest::time::Time;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

/// Appends the response to the UDP `packet` to `out`, unless the rate limit or the protocol forbids a response. `cache`
/// has the responses that the calling task has already encoded.
pub fn answer_packet(
    view: &ServedZones,
    cache: &mut ResponseCache,
    allowance: Allowance,
    packet: &[u8],
    from: SocketAddr,
    out: &mut Vec<u8>,
) {
    match allowance {
        Allowance::Answer => cache.respond(view, packet, from, out),
        Allowance::Slip => out.extend(slip(packet, from).unwrap_or_default()),
        Allowance::Drop => {}
    }
}

/// The zones and the health of their addresses.
#[derive(Debug, Default)]
pub struct Authority {
    zones: Arc<DnsZones>,
    health: HealthTracker,
    unhealthy_sets: BTreeSet<String>,
    /// The random sequence that orders records. It continues when the zones or their health change.
    order: Arc<AnswerOrder>,
}

impl Authority {
    /// Creates an authority without zones. `seed` determines the order of answers.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            order: Arc::new(AnswerOrder::from_seed(seed)),
            ..Self::default()
        }
    }

    /// Replaces the zones. Addresses that still have their health check keep their health.
    pub fn load(&mut self, zones: Arc<DnsZones>) -> Vec<HealthChange> {
        self.health.watch(&zones.watches);
        self.zones = zones;
        self.update_unhealthy_sets()
    }

    /// Records the result of a check by this instance.
    pub fn observe(&mut self, now: Time, target: &CheckTarget, healthy: bool) -> Vec<HealthChange> {
        let change = self.health.observe(now, target, healthy);
        self.with_set_changes(change.into_iter().collect())
    }

    /// Records the rank that an address publishes. Answers prefer lower ranks.
    pub fn observe_rank(&mut self, target: &CheckTarget, rank: Option<u8>) -> Vec<HealthChange> {
        self.health.observe_rank(target, rank).into_iter().collect()
    }

    /// Records the check results (*votes*) of another name server instance.
    pub fn add_peer_votes(
        &mut self,
        now: Time,
        peer: &str,
        votes: &[(CheckTarget, HealthVote)],
    ) -> Vec<HealthChange> {
        let mut changes = Vec::new();
        for (target, vote) in votes {
            changes.extend(self.health.add_peer_vote(now, peer, target, *vote));
        }
        self.with_set_changes(changes)
    }

    /// Ignores votes that are too old.
    pub fn expire_votes(&mut self, now: Time) -> Vec<HealthChange> {
        let changes = self.health.expire_votes(now);
        self.with_set_changes(changes)
    }

    /// Returns a snapshot of the zones and their health, from which queries are answered.
    #[must_use]
    pub fn view(&self) -> ServedZones {
        let states = self.zones.watches.iter().map(|it| self.health.state(it));
        ServedZones::new(&self.zones, states.collect(), &self.order)
    }

    /// The zones.
    #[must_use]
    pub fn zones(&self) -> &Arc<DnsZones> {
        &self.zones
    }

    /// The health of an address that has a health check.
    #[must_use]
    pub fn target_health(&self, now: Time, target: &CheckTarget) -> Option<TargetHealth> {
        self.health.target_health(now, target)
    }

    /// Record sets without a healthy address, as `NAME TYPE`.
    #[must_use]
    pub fn unhealthy_sets(&self) -> &BTreeSet<String> {
        &self.unhealthy_sets
    }

    fn with_set_changes(&mut self, mut changes: Vec<HealthChange>) -> Vec<HealthChange> {
        if !changes.is_empty() {
            changes.extend(self.update_unhealthy_sets());
        }
        changes
    }

    /// Reports each record set once when its last address becomes unhealthy, and once when an address recovers.
    fn update_unhealthy_sets(&mut self) -> Vec<HealthChange> {
        let zones = &self.zones;
        let mut current = BTreeSet::new();
        let nodes = zones.zones.values().flat_map(|zone| &zone.nodes);
        for (name, node) in nodes {
            for (kind, set) in &node.sets {
                let is_unhealthy =
                    |watch: crate::zone::WatchId| self.health.is_unhealthy(&zones.watches[watch.0]);
                let mut members = set.members.iter();
                if members.all(|member| member.watch.is_some_and(is_unhealthy)) {
                    current.insert(format!("{name} {kind}"));
                }
            }
        }
        let mut changes = Vec::new();
        for records in current.difference(&self.unhealthy_sets).cloned() {
            changes.push(HealthChange::AllSick { records });
        }
        for records in self.unhealthy_sets.difference(&current).cloned() {
            changes.push(HealthChange::SomeWell { records });
        }
        self.unhealthy_sets = current;
        changes
    }
}
