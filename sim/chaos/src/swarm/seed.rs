//! The seed of a run in a search. It is short enough for a command line, and means the same in every process.

use std::fmt;
use std::str::FromStr;

/// The seed of a run. `5.77.79` means world 5, with faults drawn from seed 77 and then varied with seed 79.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SwarmSeed {
    /// The number of the world (a variation of the cluster), which is also the seed of the simulation.
    pub world: u64,
    /// The seed of the faults.
    pub faults: u64,
    /// The seed of each variation, in order.
    pub variations: Vec<u64>,
}

impl SwarmSeed {
    /// Returns this seed with one more variation.
    #[must_use]
    pub fn varied_by(&self, variation: u64) -> Self {
        let mut varied = self.clone();
        varied.variations.push(variation);
        varied
    }
}

impl fmt::Display for SwarmSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.world, self.faults)?;
        let mut variations = self.variations.iter();
        variations.try_for_each(|variation| write!(f, ".{variation}"))
    }
}

/// The error for text that is not a valid [`SwarmSeed`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected a seed as the search printed it, such as `5.77` or `5.77.79`")]
pub struct InvalidSwarmSeed;

impl FromStr for SwarmSeed {
    type Err = InvalidSwarmSeed;

    fn from_str(text: &str) -> Result<Self, InvalidSwarmSeed> {
        let numbers = text.split('.').map(|number| number.parse().ok());
        let numbers: Option<Vec<u64>> = numbers.collect();
        match numbers.as_deref() {
            Some([world, faults, variations @ ..]) => Ok(Self {
                world: *world,
                faults: *faults,
                variations: variations.to_vec(),
            }),
            Some(_) | None => Err(InvalidSwarmSeed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_is_read_as_it_was_printed() {
        let seed: SwarmSeed = "5.77".parse().unwrap();
        assert_eq!(seed.varied_by(79).to_string(), "5.77.79");
        assert_eq!("5.77.79".parse(), Ok(seed.varied_by(79)));
        for wrong in ["", "5", "5.", "5.x", "-1.2", "5 77"] {
            assert_eq!(wrong.parse::<SwarmSeed>(), Err(InvalidSwarmSeed), "{wrong}");
        }
    }
}
