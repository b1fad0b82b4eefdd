//! How a witness turns its measurements into a ballot, its vote on what to avoid. All times are in ticks.
//!
//! Avoiding a machine moves its load to others, so every rule here prefers to do nothing. A vote starts only if the
//! other paths are clearly better, and it ends as soon as the other providers are no longer healthy.

mod evidence;
mod relay_orders;
mod suspects;

pub(crate) use evidence::{Evidence, MachineEvidence};
pub(crate) use suspects::ACTIVE_DURATION;

use crate::ballot::{Ballot, LinkHealth, ProviderVote, Symptom};
use crate::path::{RETURN_INTERVAL, TICKS_PER_SECOND};
use crate::quality::{PathQuality, Replies};
use crate::status::{AgentStatus, LinkStatus, Obstacle};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use suspects::Suspects;

/// How long a symptom must persist before the witness votes on it.
const CONFIRMATION_TICKS: u64 = 10;

/// A path is avoided only if its packet loss is at least this multiple of the loss on every other path.
const MIN_LOSS_RATIO: f32 = 5.0;

/// The gaps that do not count for that comparison. The window has only 30 pings to a machine, so if all paths lose a
/// few percent, one of them regularly has this many gaps by chance.
const CHANCE_GAPS: f32 = 4.0;

/// A healthy path loses at most this share of pings.
const HEALTHY_LOSS: f32 = 0.02;

/// A vote starts only if at least this share of the ready pods remains.
const MIN_REMAINING_PODS: f32 = 0.33;

/// Besides a provider's machines, at most one in four machines is avoided, and at most ten.
const MACHINES_PER_AVOIDED: usize = 4;
const MAX_AVOIDED_MACHINES: usize = 10;

/// The voting state of a witness.
#[derive(Debug, Clone, Default)]
pub(crate) struct Witness {
    pub(crate) ballot: Ballot,
    /// The providers that have recently shown a symptom.
    providers: Suspects<String>,
    /// The machines that have recently shown a symptom.
    machines: Suspects<Ipv4Addr>,
    /// When each vote to avoid a provider started, within the last [`RETURN_INTERVAL`].
    vote_starts: Vec<(String, u64)>,
    /// Until this tick, clients may still connect to the provider that the ballot names.
    drain_until: u64,
    /// When the last relay to each provider ended.
    relay_ended: BTreeMap<String, u64>,
    /// Why the ballot does not name a provider that is degraded.
    obstacle: Option<Obstacle>,
}

impl Witness {
    /// Updates the ballot. `others` has the ballots of the other witnesses.
    pub(crate) fn update(&mut self, evidence: &Evidence<'_>, others: &[(Ipv4Addr, &Ballot)]) {
        self.record_symptoms(evidence);
        if !evidence.settings.degradation.avoids_degraded {
            self.ballot = Ballot::default();
            self.obstacle = (!self.providers.0.is_empty()).then_some(Obstacle::Disabled);
            return;
        }
        let links = evidence
            .providers()
            .map(|it| (it, self.link_health(evidence, it)));
        let links = links.filter(|(_, health)| *health != LinkHealth::Healthy);
        self.ballot.links = links.map(|(name, it)| (name.to_owned(), it)).collect();
        self.order_relays(evidence, others);
        self.ballot.is_alert = !self.is_at_rest() || !self.ballot.repeated_relays.is_empty();
        self.vote_on_providers(evidence);
        self.vote_on_machines(evidence);
    }

    fn record_symptoms(&mut self, evidence: &Evidence<'_>) {
        let now = evidence.now;
        for (address, machine) in &evidence.machines {
            if let Some(symptom) = evidence.machine_symptom(machine) {
                self.machines
                    .record(*address, symptom, now, machine.returned_at);
            }
        }
        for provider in evidence.providers() {
            if let Some(symptom) = evidence.provider_symptom(provider) {
                let returns = evidence.at(provider).filter_map(|it| it.returned_at);
                let returned_at = returns.chain(self.relay_ended.get(provider).copied()).max();
                self.providers
                    .record(provider.to_owned(), symptom, now, returned_at);
            }
        }
        let providers = &evidence.settings.degradation.providers;
        self.providers
            .0
            .retain(|name, it| now < it.expires && providers.contains_key(name));
        self.machines
            .0
            .retain(|address, it| now < it.expires && evidence.machines.contains_key(address));
        self.vote_starts
            .retain(|(_, start)| now < start + RETURN_INTERVAL);
    }

    fn link_health(&self, evidence: &Evidence<'_>, provider: &str) -> LinkHealth {
        let is_uncertain =
            |it: &MachineEvidence<'_>| it.quality.is_suspect() || it.quality.round_trip().is_none();
        if self.providers.is_active(provider, evidence.now)
            || evidence.is_true_for_most(provider, |it| it.is_long_unreachable)
        {
            LinkHealth::Unhealthy
        } else if evidence.is_true_for_most(provider, is_uncertain)
            || self.background_loss(evidence, provider, None) > HEALTHY_LOSS
        {
            LinkHealth::Uncertain
        } else {
            LinkHealth::Healthy
        }
    }

    /// Returns the loss to a provider, excluding the avoided machines and the `candidate` for avoidance.
    fn background_loss(
        &self,
        evidence: &Evidence<'_>,
        provider: &str,
        candidate: Option<Ipv4Addr>,
    ) -> f32 {
        evidence.background_loss(provider, |it| {
            candidate == Some(it) || self.ballot.machines.contains_key(&it)
        })
    }

    /// Whether the paths to a provider are clearly better than a degraded path with this current symptom and these replies.
    fn is_clearly_better(
        &self,
        evidence: &Evidence<'_>,
        provider: &str,
        (symptom, replies): (Option<Symptom>, Replies),
        candidate: Option<Ipv4Addr>,
    ) -> bool {
        let max_loss = if symptom == Some(Symptom::Loss) {
            (replies.gaps - CHANCE_GAPS).max(0.0) / replies.count.max(1.0) / MIN_LOSS_RATIO
        } else {
            HEALTHY_LOSS.max(replies.loss() / MIN_LOSS_RATIO)
        };
        !self.providers.is_active(provider, evidence.now)
            && !evidence.is_true_for_most(provider, |it| it.quality.is_suspect())
            && self.background_loss(evidence, provider, candidate) <= max_loss
    }

    fn vote_on_providers(&mut self, evidence: &Evidence<'_>) {
        let now = evidence.now;
        let current = self.ballot.provider.take().map(|it| it.name);
        self.obstacle = None;
        for (name, suspicion) in &self.providers.0 {
            let is_new = current.as_ref() != Some(name);
            if is_new && !suspicion.is_active(now) {
                continue;
            }
            self.obstacle = self.obstacle_to_avoiding(evidence, name, is_new);
            if self.obstacle.is_some()
                || (is_new && !suspicion.is_confirmed(now, CONFIRMATION_TICKS))
            {
                continue;
            }
            if is_new {
                self.vote_starts.push((name.clone(), now));
                self.drain_until = now
                    + evidence.settings.degradation.drain_seconds.unwrap_or(0) * TICKS_PER_SECOND;
            }
            self.ballot.provider = Some(ProviderVote {
                name: name.clone(),
                symptom: suspicion.symptom,
                is_draining: now < self.drain_until && suspicion.symptom != Symptom::Pods,
            });
            return;
        }
    }

    /// Returns why a provider cannot be avoided. The conditions for starting a vote (`is_new`) are stricter than those
    /// for keeping it, so that noise in the measurements does not end a vote.
    fn obstacle_to_avoiding(
        &self,
        evidence: &Evidence<'_>,
        provider: &str,
        is_new: bool,
    ) -> Option<Obstacle> {
        let (settings, machines) = (
            &evidence.settings.degradation,
            evidence.settings.machines_at(provider),
        );
        let degraded = (
            evidence.provider_symptom(provider),
            evidence.replies_from(provider),
        );
        let is_unhealthy = |other| {
            self.ballot.link_to(other) == LinkHealth::Unhealthy
                || (is_new && !self.is_clearly_better(evidence, other, degraded, None))
        };
        let pod_share = evidence.remaining_pod_share(|it| {
            machines.contains(&it) || self.ballot.machines.contains_key(&it)
        });
        let earlier_votes = self
            .vote_starts
            .iter()
            .filter(|it| it.0 == provider)
            .count();
        let obstacles = [
            (settings.providers.len() < 3, Obstacle::TooFewProviders),
            (self.is_relayed(evidence, provider), Obstacle::Relayed),
            (
                settings.avoided.iter().any(|it| !machines.contains(it)),
                Obstacle::AvoidedByManifest,
            ),
            (
                evidence
                    .providers()
                    .filter(|it| *it != provider)
                    .any(is_unhealthy),
                Obstacle::OthersUnhealthy,
            ),
            (
                pod_share <= 0.0 || (is_new && pod_share < MIN_REMAINING_PODS),
                Obstacle::TooFewPods,
            ),
            (is_new && earlier_votes >= 2, Obstacle::TooManySwitches),
        ];
        obstacles.into_iter().find(|it| it.0).map(|it| it.1)
    }

    fn vote_on_machines(&mut self, evidence: &Evidence<'_>) {
        let now = evidence.now;
        let provider = self.ballot.provider.as_ref().map(|it| it.name.clone());
        let at_provider = provider
            .as_ref()
            .map_or(&[][..], |it| evidence.settings.machines_at(it));
        let others = evidence
            .providers()
            .filter(|it| provider.as_deref() != Some(*it));
        let limit =
            ((evidence.machines.len() + 1) / MACHINES_PER_AVOIDED).clamp(1, MAX_AVOIDED_MACHINES);
        let affected = evidence.machines.iter().filter(|(address, it)| {
            !at_provider.contains(address)
                && (self.machines.is_active(address, now) || it.quality.needs_comparison())
        });
        let is_widespread = affected.count() > limit;
        // A machine that has recovered returns to service early if most machines of some provider are lost.
        let lacks_capacity = others
            .clone()
            .any(|it| evidence.is_true_for_most(it, |it| it.is_lost && it.is_long_unreachable));
        let suspects = &self.machines.0;
        self.ballot.machines.retain(|it, _| {
            suspects
                .get(it)
                .is_some_and(|it| it.is_active(now) || !lacks_capacity)
        });
        for (address, suspicion) in suspects {
            let is_avoided =
                |it| at_provider.contains(&it) || self.ballot.machines.contains_key(&it);
            if is_widespread
                || is_avoided(*address)
                || !suspicion.is_confirmed(now, CONFIRMATION_TICKS)
            {
                continue;
            }
            let machine = &evidence.machines[address];
            let degraded = (evidence.machine_symptom(machine), machine.quality.recent());
            let avoided_by_manifest = &evidence.settings.degradation.avoided;
            let pod_share = evidence.remaining_pod_share(|it| {
                it == *address || is_avoided(it) || avoided_by_manifest.contains(&it)
            });
            if (pod_share >= MIN_REMAINING_PODS || suspicion.symptom == Symptom::Pods)
                && others
                    .clone()
                    .all(|it| self.is_clearly_better(evidence, it, degraded, Some(*address)))
            {
                self.ballot.machines.insert(*address, suspicion.symptom);
            }
        }
        let mut excess = self.ballot.machines.len().saturating_sub(limit);
        self.ballot.machines.retain(|it, _| {
            let is_dropped =
                excess > 0 && (at_provider.contains(it) || !suspects[it].is_active(now));
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }

    /// Whether no provider and no machine has recently shown a symptom.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.providers.0.is_empty() && self.machines.0.is_empty()
    }

    /// Returns the times at which the ballot changes even if the measurements do not.
    pub(crate) fn deadlines(&self, now: u64) -> impl Iterator<Item = u64> {
        let suspicions = self.providers.0.values().chain(self.machines.0.values());
        let recovering = suspicions.filter(move |it| !it.is_active(now));
        let votes = self
            .vote_starts
            .iter()
            .map(|(_, start)| start + RETURN_INTERVAL);
        let votes = votes.filter(|_| self.obstacle == Some(Obstacle::TooManySwitches));
        recovering
            .map(|it| it.expires)
            .chain(votes)
            .chain(self.ballot.provider.as_ref().map(|_| self.drain_until))
    }

    pub(crate) fn skip(&mut self, now: u64, ticks: u64) {
        self.providers.prolong(now, ticks);
        self.machines.prolong(now, ticks);
    }

    /// The parts of an agent's status that only a witness has.
    pub(crate) fn status(&self, evidence: &Evidence<'_>) -> AgentStatus {
        let link = |provider: &str| {
            let median_ms = |read: fn(&PathQuality) -> Option<u32>| {
                let mut times: Vec<_> = evidence
                    .at(provider)
                    .filter_map(|it| read(it.quality))
                    .collect();
                times.sort_unstable();
                times.get(times.len() / 2).map(|it| *it as f32 / 1000.0)
            };
            let is_down = evidence.at(provider).all(|it| it.is_long_unreachable);
            LinkStatus {
                loss: if is_down {
                    1.0
                } else {
                    evidence.replies_from(provider).loss()
                },
                round_trip_ms: median_ms(PathQuality::round_trip),
                baseline_round_trip_ms: median_ms(|it| it.baseline_round_trip),
                degradation: self
                    .providers
                    .0
                    .get(provider)
                    .map(|it| it.status(evidence.now)),
            }
        };
        let measured = evidence
            .providers()
            .filter(|it| evidence.at(it).next().is_some());
        let machines = self.machines.0.iter();
        AgentStatus {
            links: measured.map(|it| (it.to_owned(), link(it))).collect(),
            degraded_machines: machines
                .map(|(at, it)| (*at, it.status(evidence.now)))
                .collect(),
            obstacle: self.obstacle,
            ..AgentStatus::default()
        }
    }
}
