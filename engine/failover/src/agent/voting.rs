//! Every agent polls the witnesses' ballots (their votes on what to avoid) and counts them itself, so the result needs
//! neither a leader nor etcd, and also reaches the machines of a degraded provider. All times are in ticks.

use super::{FailoverAgent, PeerHealth, address_hash};
use crate::ballot::{Avoidance, Ballot, RelayOrder, tally};
use crate::path::{next_return, seconds};
use crate::quality::INTERVAL;
use crate::status::AgentStatus;
use crate::witness::ACTIVE_DURATION;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The interval between polls: normally, and while a ballot may change soon.
const POLL_INTERVAL: u64 = 10;
const ALERT_POLL_INTERVAL: u64 = 2;

/// A witness that has just started measures for this long before it votes.
const WARM_UP: u64 = 70;

/// How long a ballot is valid. This covers a restart of its witness.
const BALLOT_TTL: u64 = 150;

impl FailoverAgent {
    /// Returns the machines and the provider that the witnesses have decided to avoid.
    #[must_use]
    pub fn avoidance(&self) -> &Avoidance {
        &self.avoidance
    }

    /// Responds to the poll of another agent.
    pub fn handle_poll(&mut self, from: Ipv4Addr) -> Option<&Ballot> {
        self.peers.get_mut(&from)?.polls_until = self.ticks + BALLOT_TTL;
        self.own_ballot()
    }

    /// Records a witness's response to a poll. The ballot counts from the next tick.
    pub fn record_ballot(&mut self, from: Ipv4Addr, ballot: Ballot) {
        let last = self.ballots.get(&from).and_then(|it| it.0.tick);
        // A much lower tick means that the witness has restarted.
        let is_reordered = |(last, new): (u64, u64)| new < last && last - new < BALLOT_TTL;
        if !last.zip(ballot.tick).is_some_and(is_reordered) {
            self.ballots.insert(from, (ballot, self.ticks));
        }
    }

    fn own_ballot(&self) -> Option<&Ballot> {
        (self.settings.measures() && self.now() >= WARM_UP).then_some(&self.witness.ballot)
    }

    fn all_ballots(&self) -> impl Iterator<Item = &Ballot> {
        self.ballots
            .values()
            .map(|it| &it.0)
            .chain(self.own_ballot())
    }

    pub(super) fn relay_orders(&self) -> BTreeSet<&RelayOrder> {
        let ballots = self.all_ballots();
        ballots
            .flat_map(|it| it.relays.iter().chain(&it.repeated_relays))
            .collect()
    }

    /// The witnesses to poll at this tick. A poll without a response is repeated at every tick.
    pub(super) fn polls(&self) -> Vec<Ipv4Addr> {
        if !self.settings.degradation.avoids_degraded {
            return Vec::new();
        }
        let is_alert = self.all_ballots().any(|it| it.is_alert);
        let interval = if is_alert {
            ALERT_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        };
        let is_own_slot = self.ticks % interval == address_hash([self.settings.address]) % interval;
        let is_overdue = |witness| {
            self.ballots
                .get(witness)
                .is_some_and(|it| self.ticks > it.1 + interval + 1)
        };
        let witnesses = self.settings.witnesses.iter();
        witnesses
            .filter(|it| (is_own_slot || is_overdue(*it)) && self.peers.contains_key(it))
            .copied()
            .collect()
    }

    /// Updates the ballot of a witness at the end of each interval, and as soon as a machine is lost.
    pub(super) fn vote(&mut self) {
        let ends_interval = self.ticks.is_multiple_of(INTERVAL);
        if self.record_returns() || ends_interval {
            let mut witness = std::mem::take(&mut self.witness);
            let others: Vec<_> = self.ballots.iter().map(|(at, it)| (*at, &it.0)).collect();
            witness.update(&self.evidence(), &others);
            let voted_machines = witness
                .ballot
                .all_machines(&self.settings.degradation.providers);
            witness.ballot.is_agreed = !voted_machines.is_empty()
                && voted_machines.keys().eq(self.avoidance.machines.keys());
            witness.ballot.tick = Some(self.ticks);
            self.witness = witness;
        }
        if ends_interval {
            for (_, peer) in &mut self.peers {
                peer.quality.start_interval();
            }
        }
    }

    /// Records which machines have returned to service, and returns whether any has gone out of service.
    fn record_returns(&mut self) -> bool {
        let changes = self.peers.iter().filter_map(|(address, peer)| {
            let is_in_service = match self.state_of(*address) {
                PeerHealth::Unknown => return None,
                state => state == PeerHealth::Responds,
            };
            // A new machine is unreachable until it has joined the mesh.
            let has_joined = peer.quality.baseline_round_trip.is_some();
            (has_joined && is_in_service == peer.is_out_of_service).then_some(*address)
        });
        let (changes, now, mut has_left) = (changes.collect::<Vec<_>>(), self.now(), false);
        for address in changes {
            let peer = self.peers.get_mut(&address).expect("it was just listed");
            if peer.is_out_of_service {
                peer.returned_at = Some(now);
            }
            peer.is_out_of_service = !peer.is_out_of_service;
            has_left |= peer.is_out_of_service;
        }
        has_left
    }

    pub(super) fn count_ballots(&mut self) {
        let (settings, ticks) = (&self.settings, self.ticks);
        self.ballots.retain(|witness, (_, received)| {
            settings.degradation.avoids_degraded
                && settings.witnesses.contains(witness)
                && ticks < *received + BALLOT_TTL
        });
        let has_vote = |it: &&Ballot| it.provider.is_some() || !it.machines.is_empty();
        let mut ballots: Vec<_> = self.all_ballots().filter(has_vote).collect();
        // The other agents still count the ballot that a witness had before its restart. To reach the same result, the
        // restarted witness counts one ballot that agrees with the majority twice.
        let has_restarted = self.is_witness() && self.own_ballot().is_none();
        // While a control plane node is replaced, there is one more witness. Counting such a ballot twice makes a tie
        // keep the earlier decision.
        let can_tie = settings.witnesses.len() > 2 && settings.witnesses.len().is_multiple_of(2);
        if has_restarted || can_tie {
            ballots.extend(self.all_ballots().find(|it| it.is_agreed));
        }
        self.avoidance = tally(
            &ballots,
            settings.majority(),
            &settings.degradation.providers,
        );
    }

    /// Skips ticks in which no path changes. A simulation calls this instead of [`Self::tick`].
    pub fn skip(&mut self, ticks: u64) {
        self.witness.skip(self.now(), ticks);
        self.skipped_ticks += ticks;
        for (_, peer) in &mut self.peers {
            if ticks > ACTIVE_DURATION && peer.quality.recent().gaps == 0.0 {
                peer.quality.long_term.gaps = 0.0;
            }
        }
    }

    /// Returns the ticks until the next decision if no path changes, such as the return of a recovered machine.
    #[must_use]
    pub fn ticks_until_return(&self) -> Option<u64> {
        let now = self.now();
        let relayed = self.peers.values().filter(|it| it.relay.is_some());
        let relays = relayed.map(|it| it.earliest_return());
        let out_of_service = self.peers.values().filter(|it| it.is_out_of_service);
        let machines = out_of_service.map(|it| next_return(it.returned_at));
        let deadlines = self.witness.deadlines(now).chain(relays).chain(machines);
        deadlines.filter(|it| *it > now).min().map(|it| it - now)
    }

    /// Returns the agent's measurements and decisions.
    #[must_use]
    pub fn status(&self) -> AgentStatus {
        let witness_status = self
            .settings
            .measures()
            .then(|| self.witness.status(&self.evidence()));
        let unreachable_for = |machine| seconds(self.peers[&machine].path.unreachable_for().into());
        AgentStatus {
            provider: self
                .settings
                .provider_of(self.settings.address)
                .map(str::to_owned),
            avoidance: self.avoidance.clone(),
            relays: self.relay_orders().into_iter().cloned().collect(),
            lost: self.lost().map(|it| (it, unreachable_for(it))).collect(),
            ..witness_status.unwrap_or_default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{DegradationSettings, FailoverSettings};

    #[test]
    fn an_overtaken_ballot_is_ignored_unless_its_witness_has_restarted() {
        let witness = Ipv4Addr::new(10, 88, 0, 1);
        let mut agent = FailoverAgent::new(FailoverSettings {
            address: Ipv4Addr::new(10, 88, 0, 2),
            witnesses: vec![witness],
            relay_nodes: Vec::new(),
            degradation: DegradationSettings::default(),
        });
        for (received, kept) in [(1_000, 1_000), (995, 1_000), (70, 70)] {
            let ballot = Ballot {
                tick: Some(received),
                ..Ballot::default()
            };
            agent.record_ballot(witness, ballot);
            assert_eq!(agent.ballots[&witness].0.tick, Some(kept));
        }
    }
}
