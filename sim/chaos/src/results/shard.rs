//! A part of a campaign that is run on a machine of its own.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;

/// A merge names each shard that is missing.
const SHARDS_MAX: u64 = 100_000;

/// `3/10`: every tenth run, beginning with the third. The last one may also be called `0/10`, as jobs of
/// Kubernetes count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CampaignShard {
    /// Its number, below `of`: 0 for the last one.
    number: u64,
    /// How many there are.
    of: u64,
}

impl CampaignShard {
    /// How many there are.
    #[must_use]
    pub fn count(self) -> u64 {
        self.of
    }

    /// Whether it has the run or block with this index.
    #[must_use]
    pub fn has(self, index: u64) -> bool {
        (index + 1) % self.of == self.number
    }

    /// All shards of a campaign.
    pub(super) fn all(self) -> impl Iterator<Item = Self> {
        (0..self.of).map(move |number| Self { number, ..self })
    }
}

impl fmt::Display for CampaignShard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = if self.number == 0 {
            self.of
        } else {
            self.number
        };
        write!(f, "{number}/{}", self.of)
    }
}

/// A text that names no shard.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected the shard's number and the number of shards, such as `1/10`; at most {SHARDS_MAX}"
)]
pub struct InvalidShard;

impl FromStr for CampaignShard {
    type Err = InvalidShard;

    fn from_str(text: &str) -> Result<Self, InvalidShard> {
        let (number, of) = text.split_once('/').ok_or(InvalidShard)?;
        let parse = |part: &str| part.parse::<u64>().map_err(|_| InvalidShard);
        let (number, of) = (parse(number)?, parse(of)?);
        if (1..=SHARDS_MAX).contains(&of) && number <= of {
            Ok(Self {
                number: number % of,
                of,
            })
        } else {
            Err(InvalidShard)
        }
    }
}

impl Serialize for CampaignShard {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for CampaignShard {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_run_is_in_one_shard() {
        let first: CampaignShard = "1/3".parse().unwrap();
        let shards: Vec<CampaignShard> = first.all().collect();
        for index in 0..20 {
            let having = shards.iter().filter(|shard| shard.has(index));
            assert_eq!(having.count(), 1, "{index}");
        }
        let own: Vec<u64> = (0..8).filter(|index| first.has(*index)).collect();
        assert_eq!(own, [0, 3, 6]);
        assert_eq!("0/3".parse(), Ok("3/3".parse::<CampaignShard>().unwrap()));
        assert_eq!("0/3".parse::<CampaignShard>().unwrap().to_string(), "3/3");
        for wrong in ["", "1", "4/3", "0/0", "a/3", "1/3/5", "-1/3"] {
            assert_eq!(wrong.parse::<CampaignShard>(), Err(InvalidShard), "{wrong}");
        }
    }
}
