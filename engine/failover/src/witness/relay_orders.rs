//! Relays around a degraded path between two providers.
//!
//! Both ends of a tunnel must switch together, and their own measurements of loss would differ. So one witness decides
//! for each pair of providers: the first witness that is located at either of them.

use super::{Evidence, Witness};
use crate::ballot::{Ballot, LinkHealth, RelayOrder, Symptom};
use std::net::Ipv4Addr;

/// How long a symptom must persist before a relay is ordered, in ticks. By then all agents poll at the alert rate.
const CONFIRMATION_TICKS: u64 = 20;

/// The maximum number of relay nodes in an order. The limit keeps ballots small.
const MAX_RELAY_NODES: usize = 4;

impl Witness {
    /// Starts and stops the relays that this witness decides on. `others` has the other witnesses' ballots.
    pub(super) fn order_relays(&mut self, evidence: &Evidence<'_>, others: &[(Ipv4Addr, &Ballot)]) {
        let settings = evidence.settings;
        let repeated = others.iter().flat_map(|(_, it)| &it.relays);
        self.ballot.repeated_relays = repeated.cloned().collect();
        for mut order in std::mem::take(&mut self.ballot.relays) {
            order.relay_nodes.retain(|it| self.can_relay(evidence, *it));
            if self.providers.0.contains_key(&order.between[1])
                && self.relay_health(evidence, others, &order) != LinkHealth::Unhealthy
            {
                self.ballot.relays.push(order);
            } else {
                self.relay_ended
                    .insert(order.between[1].clone(), evidence.now);
            }
        }
        let Some(own_provider) = settings.provider_of(settings.address) else {
            return;
        };
        for remote in evidence.providers().filter(|it| *it != own_provider) {
            if !self.needs_relay(evidence, [own_provider, remote]) {
                continue;
            }
            let third_providers = evidence
                .providers()
                .filter(|it| ![own_provider, remote].contains(it));
            let mut orders = third_providers.map(|through| {
                let machines = settings.machines_at(through).iter().copied();
                let relay_nodes = machines.filter(|it| self.can_relay(evidence, *it));
                RelayOrder {
                    between: [own_provider, remote].map(str::to_owned),
                    through: through.to_owned(),
                    relay_nodes: relay_nodes.take(MAX_RELAY_NODES).collect(),
                }
            });
            let order =
                orders.find(|it| self.relay_health(evidence, others, it) == LinkHealth::Healthy);
            self.ballot.relays.extend(order);
        }
    }

    /// Whether the traffic between this witness's provider and another one is relayed.
    pub(super) fn is_relayed(&self, evidence: &Evidence<'_>, remote: &str) -> bool {
        let own_provider = evidence.settings.provider_of(evidence.settings.address);
        let mut orders = self
            .ballot
            .relays
            .iter()
            .chain(&self.ballot.repeated_relays);
        own_provider.is_some() && orders.any(|it| it.other_end(remote) == own_provider)
    }

    fn needs_relay(&self, evidence: &Evidence<'_>, ends @ [_, remote]: [&str; 2]) -> bool {
        let settings = evidence.settings;
        let is_at_an_end = |it: &&Ipv4Addr| {
            settings
                .provider_of(**it)
                .is_some_and(|it| ends.contains(&it))
        };
        // A machine whose agent does not follow the order would be cut off.
        let all_follow = |end: &&str| evidence.at(end).all(|it| it.polls || it.is_lost);
        self.providers.0.get(remote).is_some_and(|it| {
            !matches!(it.symptom, Symptom::Pods | Symptom::Flapping)
                && it.is_confirmed(evidence.now, CONFIRMATION_TICKS)
        }) && !self.is_relayed(evidence, remote)
            && settings.witnesses.iter().find(is_at_an_end) == Some(&settings.address)
            && ends.iter().all(all_follow)
    }

    fn can_relay(&self, evidence: &Evidence<'_>, machine: Ipv4Addr) -> bool {
        evidence.settings.relay_nodes.contains(&machine)
            && evidence
                .machines
                .get(&machine)
                .is_some_and(|it| !it.is_lost && !it.is_long_unreachable)
            && !self.machines.is_active(&machine, evidence.now)
    }

    /// The health of both legs of a relay, as this witness and a witness at the third provider measure it.
    fn relay_health(
        &self,
        evidence: &Evidence<'_>,
        others: &[(Ipv4Addr, &Ballot)],
        order: &RelayOrder,
    ) -> LinkHealth {
        let machines = evidence.settings.machines_at(&order.through);
        let ballots = others
            .iter()
            .filter(|(witness, _)| machines.contains(witness));
        let legs =
            ballots.flat_map(|(_, ballot)| order.between.iter().map(|it| ballot.link_to(it)));
        let worst = legs.max().filter(|_| !order.relay_nodes.is_empty());
        worst.map_or(LinkHealth::Unhealthy, |it| {
            it.max(self.ballot.link_to(&order.through))
        })
    }
}
