//! Tracks machines or providers that have shown a symptom, until traffic may return to them. All times are in ticks.

use crate::ballot::Symptom;
use crate::path::{next_return, seconds};
use crate::status::Degradation;
use std::borrow::Borrow;
use std::collections::BTreeMap;

/// A symptom must be absent for this long before traffic returns.
const RECOVERY_TICKS: u64 = 600;

/// A symptom stays active for this long after it was last seen, because a measurement can miss it by chance.
pub(crate) const ACTIVE_DURATION: u64 = 100;

/// A symptom that one machine or provider has shown.
#[derive(Debug, Clone, Copy)]
pub(super) struct Suspicion {
    pub(super) symptom: Symptom,
    /// When the symptom last became active.
    since: u64,
    last_seen: u64,
    /// When the suspicion ends and traffic may return, unless the symptom is seen again.
    pub(super) expires: u64,
}

impl Suspicion {
    pub(super) fn is_active(&self, now: u64) -> bool {
        now < self.last_seen + ACTIVE_DURATION
    }

    /// Whether the symptom is present and appeared at least `ticks` ago. The delay lets a fault that affects all paths
    /// appear on the other paths too. Flapping needs no confirmation, because a majority has already seen it.
    pub(super) fn is_confirmed(&self, now: u64, ticks: u64) -> bool {
        self.last_seen == now && (now >= self.since + ticks || self.symptom == Symptom::Flapping)
    }

    pub(super) fn status(&self, now: u64) -> Degradation {
        let remaining = seconds(self.expires.saturating_sub(now));
        Degradation {
            symptom: self.symptom,
            age_seconds: seconds(now - self.since),
            returns_in_seconds: (!self.is_active(now)).then_some(remaining),
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Suspects<K>(pub(super) BTreeMap<K, Suspicion>);

impl<K> Default for Suspects<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Suspects<K> {
    /// Records a symptom of a machine or provider that last returned to service at `returned_at`.
    pub(super) fn record(&mut self, key: K, symptom: Symptom, now: u64, returned_at: Option<u64>) {
        let earlier = self.0.get(&key).filter(|it| it.is_active(now));
        let suspicion = Suspicion {
            symptom: earlier.map_or(symptom, |it| it.symptom.min(symptom)),
            since: earlier.map_or(now, |it| it.since),
            last_seen: now,
            expires: next_return(returned_at).max(now + RECOVERY_TICKS),
        };
        self.0.insert(key, suspicion);
    }

    pub(super) fn is_active<Q: Ord + ?Sized>(&self, key: &Q, now: u64) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.get(key).is_some_and(|it| it.is_active(now))
    }

    /// Skips `ticks` during which every active symptom has persisted.
    pub(super) fn prolong(&mut self, now: u64, ticks: u64) {
        for suspicion in self.0.values_mut().filter(|it| it.is_active(now)) {
            suspicion.last_seen += ticks;
            suspicion.expires = suspicion.expires.max(suspicion.last_seen + RECOVERY_TICKS);
        }
    }
}
