//! Chooses the runs of a search. Runs are grouped into blocks: the runs of a block share a world, and a run depends
//! only on the coverage points (`Sometimes` states) that earlier runs of its own block reached.
//!
//! Blocks therefore give the same runs on any number of threads and machines.

use super::{
    CHANGING_WORLDS, DATABASE_WORLDS, MOMENT_WORLDS, OPERATOR_WORLDS, PROCEDURE_WORLDS,
    STORAGE_WORLDS, SUBNET_WORLDS, SwarmCorpus, SwarmSeed, VOLUME_WORLDS,
};
use quorate_model::random::Seed;
use quorate_world::sometimes::Sometimes;
use std::collections::BTreeSet;

/// The runs per block. A single run would spend most of its time building its world.
pub const RUNS_PER_BLOCK: u64 = 16;

/// The number of runs with fresh seeds at the start of a block, before runs are derived from earlier ones.
const FRESH_RUNS: u64 = 6;

const WORLD_KINDS: usize = 9;

/// A block of runs.
#[derive(Debug, Clone)]
pub struct SwarmBlock {
    number: u64,
    /// The seed from an earlier search that this block derives its runs from, if any.
    parent: Option<SwarmSeed>,
    /// The states reached so far, and the seeds that reached something new.
    corpus: SwarmCorpus,
    /// The number of seeds from earlier searches in `corpus`. They precede this block's seeds.
    earlier_seeds: usize,
    runs_started: u64,
}

impl SwarmBlock {
    /// Creates the block with this zero-based number. Every second block varies a run of an earlier search, if there is
    /// one.
    #[must_use]
    pub fn new(number: u64, earlier: &SwarmCorpus) -> Self {
        let seeds = earlier.seeds();
        let parent_index = Seed(number)
            .stream("block", "swarm-parent")
            .below(seeds.len() as u64);
        let parent = seeds.get(parent_index as usize).filter(|_| number % 2 == 1);
        Self {
            number,
            parent: parent.cloned(),
            corpus: earlier.clone(),
            earlier_seeds: seeds.len(),
            runs_started: 0,
        }
    }

    /// Returns the number of the world in which the block's runs are simulated.
    #[must_use]
    pub fn world(&self) -> u64 {
        let parent = self.parent.as_ref();
        // Kinds are assigned to pairs of blocks, because every second block may vary an earlier search.
        let pair = (self.number / 2) as usize;
        let with_subnets = [CHANGING_WORLDS, 0, MOMENT_WORLDS];
        let kinds: [u64; WORLD_KINDS] = [
            0,
            CHANGING_WORLDS,
            MOMENT_WORLDS,
            STORAGE_WORLDS,
            PROCEDURE_WORLDS,
            DATABASE_WORLDS,
            OPERATOR_WORLDS,
            VOLUME_WORLDS,
            SUBNET_WORLDS + with_subnets[pair / WORLD_KINDS % with_subnets.len()],
        ];
        let own_world = self.number + 1 + kinds[pair % WORLD_KINDS];
        parent.map_or(own_world, |parent| parent.world)
    }

    /// Returns the next run's one-based number in the whole search, and its seed.
    pub fn next_run(&mut self) -> (u64, SwarmSeed) {
        let run = self.number * RUNS_PER_BLOCK + self.runs_started + 1;
        let mut rng = Seed(run).stream("block", "swarm-varied");
        let block_seeds = &self.corpus.seeds()[self.earlier_seeds..];
        let seed_to_vary = match (&self.parent, block_seeds.len() as u64) {
            (None, 0) => None,
            (None, _) if self.runs_started < FRESH_RUNS => None,
            (None, count) => Some(&block_seeds[rng.below(count) as usize]),
            // The index after the last seed selects the parent itself.
            (Some(parent), count) => Some(
                block_seeds
                    .get(rng.below(count + 1) as usize)
                    .unwrap_or(parent),
            ),
        };
        let seed = match seed_to_vary {
            Some(seed) => seed.varied_by(run),
            None => SwarmSeed {
                world: self.world(),
                faults: run,
                variations: Vec::new(),
            },
        };
        self.runs_started += 1;
        (run, seed)
    }

    /// Records the states that a run reached, so that later runs can be variations of that run.
    pub fn learn(&mut self, seed: &SwarmSeed, reached: &BTreeSet<Sometimes>) {
        self.corpus.add(seed, reached);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_reach_something_new_are_varied_in_their_own_world() {
        let (nothing, new) = (BTreeSet::new(), BTreeSet::from([Sometimes::QuorumLost]));
        let mut block = SwarmBlock::new(18, &SwarmCorpus::default());
        let mut seeds = Vec::new();
        for _ in 0..RUNS_PER_BLOCK {
            let (run, seed) = block.next_run();
            assert_eq!(run, 289 + seeds.len() as u64);
            // The third run reaches a new state.
            let reached = if seeds.len() < 2 { &nothing } else { &new };
            block.learn(&seed, reached);
            seeds.push(seed.to_string());
        }
        assert_eq!(seeds[..4], ["19.289", "19.290", "19.291", "19.292"]);
        assert_eq!(seeds[6..8], ["19.291.295", "19.291.296"]);
    }

    #[test]
    fn every_other_block_varies_an_earlier_search() {
        let mut earlier = SwarmCorpus::default();
        earlier.add(
            &"9.3".parse().unwrap(),
            &BTreeSet::from([Sometimes::QuorumLost]),
        );
        let first = |number: u64| {
            let mut block = SwarmBlock::new(number, &earlier);
            (block.world(), block.next_run().1.to_string())
        };
        assert_eq!(first(0), (1, "1.1".to_owned()));
        assert_eq!(first(1), (9, "9.3.17".to_owned()));
    }
}
