//! A witness's view of all machines, and how the witnesses share their work without a leader.

use quorate_failover::PeerHealth;
use quorate_model::random::hash_name;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::Instant;

/// If the other witnesses make no progress for this long, a witness does their work.
const STALL_TIMEOUT: Duration = Duration::from_millis(900);

/// The health of all machines. Empty while all respond and none is avoided, and on a machine that is not a witness.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Situation {
    pub(crate) states: BTreeMap<Ipv4Addr, PeerHealth>,
    /// The machines of a degraded provider that traffic avoids, while clients may still connect to its load balancers.
    pub(crate) draining: BTreeSet<Ipv4Addr>,
    /// The witnesses that share the work. An avoided witness is not among them.
    pub(crate) witnesses: Vec<Ipv4Addr>,
}

impl Situation {
    /// Whether the state of any machine passes `test`.
    pub(crate) fn has(&self, test: impl Fn(PeerHealth) -> bool) -> bool {
        self.states.values().any(|it| test(*it))
    }

    /// Returns the state of a machine. Pass `None` for a node whose address is unknown.
    pub(crate) fn state_of(&self, machine: Option<Ipv4Addr>) -> PeerHealth {
        match machine.and_then(|it| self.states.get(&it)) {
            Some(state) => *state,
            None if self.states.is_empty() => PeerHealth::Responds,
            None => PeerHealth::Unknown,
        }
    }

    /// Whether the object with this name is assigned to `witness`.
    pub(crate) fn is_assigned_to(&self, witness: Ipv4Addr, name: &str) -> bool {
        let index = hash_name(name).checked_rem(self.witnesses.len() as u64);
        index.is_none_or(|index| self.witnesses[index as usize] == witness)
    }
}

/// One witness's share of urgent work, which must be done even if another witness cannot do its share.
#[derive(Debug, Default)]
pub(crate) struct WorkShare {
    /// The number of the other witnesses' pending items, and when that number last changed.
    others_pending: Option<(usize, Instant)>,
}

impl WorkShare {
    /// Selects the items that this witness handles now. An item's flag is true if the item is assigned to this witness.
    pub(crate) fn select<T>(&mut self, pending: impl Iterator<Item = (bool, T)>) -> Vec<T> {
        let (own, others): (Vec<_>, Vec<_>) = pending.partition(|it| it.0);
        let unchanged = self
            .others_pending
            .filter(|(count, _)| *count == others.len());
        let since = unchanged.map_or_else(Instant::now, |(_, since)| since);
        self.others_pending = (!others.is_empty()).then_some((others.len(), since));
        let has_stalled = own.is_empty() && since.elapsed() >= STALL_TIMEOUT;
        let selected = if has_stalled { others } else { own };
        selected.into_iter().map(|(_, item)| item).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_object_is_the_work_of_one_witness_and_each_witness_has_some() {
        let witnesses: Vec<_> = (1..=3).map(|n| Ipv4Addr::new(10, 88, 0, n)).collect();
        let situation = Situation {
            witnesses: witnesses.clone(),
            ..Situation::default()
        };
        let count = |witness: &Ipv4Addr| {
            let names = (0..300).map(|n| format!("web-{n}"));
            names
                .filter(|it| situation.is_assigned_to(*witness, it))
                .count()
        };
        let counts: Vec<_> = witnesses.iter().map(count).collect();
        assert_eq!(counts.iter().sum::<usize>(), 300);
        assert!(counts.iter().all(|it| *it > 70), "{counts:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_witness_does_the_work_of_others_only_if_they_get_nothing_done() {
        let mut share = WorkShare::default();
        // Capital letters are this witness's own items.
        for (pending, expected) in [("Abc", "A"), ("b", ""), ("b", "b"), ("", ""), ("d", "")] {
            let items = pending.chars().map(|it| (it.is_uppercase(), it));
            assert_eq!(
                String::from_iter(share.select(items)),
                expected,
                "{pending}"
            );
            tokio::time::advance(STALL_TIMEOUT).await;
        }
    }
}
