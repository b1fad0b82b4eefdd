//! The corpus of a search: runs that reached a new state (a `Sometimes` coverage point), to derive more runs from.

use super::SwarmSeed;
use quorate_world::sometimes::Sometimes;
use std::collections::BTreeSet;

/// The seeds of runs that reached a new state, and all states reached so far.
///
/// A new pair of states in one run also counts as new. A search that has seen a lost leader and a membership change is
/// thus guided towards both at once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SwarmCorpus {
    seeds: Vec<SwarmSeed>,
    seen_pairs: BTreeSet<(Sometimes, Sometimes)>,
}

impl SwarmCorpus {
    /// Records a run. Returns `true`, and keeps its seed, if it reached something that no earlier run did.
    pub fn add(&mut self, seed: &SwarmSeed, reached: &BTreeSet<Sometimes>) -> bool {
        let before = self.seen_pairs.len();
        for one in reached {
            let others = reached.range(*one..);
            self.seen_pairs.extend(others.map(|other| (*one, *other)));
        }
        let is_new = self.seen_pairs.len() > before;
        if is_new {
            self.seeds.push(seed.clone());
        }
        is_new
    }

    /// Returns the seeds in the order in which they were added.
    #[must_use]
    pub fn seeds(&self) -> &[SwarmSeed] {
        &self.seeds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corpus_keeps_what_reaches_a_new_state_or_two_together() {
        let (lost, added, refused) = (
            Sometimes::QuorumLost,
            Sometimes::VoterAdded,
            Sometimes::MembershipChangeRefused,
        );
        let mut corpus = SwarmCorpus::default();
        let mut add = |faults: u64, reached: &[Sometimes]| {
            let seed = SwarmSeed {
                world: 1,
                faults,
                variations: Vec::new(),
            };
            corpus.add(&seed, &reached.iter().copied().collect())
        };
        assert!(!add(1, &[]));
        assert!(add(2, &[lost]));
        assert!(add(3, &[added]));
        assert!(!add(4, &[added]));
        assert!(add(5, &[lost, added]), "both in one run");
        assert!(add(6, &[refused]));
        assert!(!add(7, &[added, lost]));
        let kept = corpus.seeds().iter().map(|seed| seed.faults);
        assert_eq!(kept.collect::<Vec<_>>(), [2, 3, 5, 6]);
    }
}
