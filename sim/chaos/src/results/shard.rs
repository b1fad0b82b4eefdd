//! A shard: the part of a campaign (all runs of one command) that runs on one machine.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;

/// The maximum number of shards. A limit is needed because a merge lists every missing shard.
const SHARDS_MAX: u64 = 100_000;

/// One shard of a campaign. `3/10` is every tenth run, starting with the third. The last shard may also be written
/// `0/10`, because Kubernetes Jobs count from zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CampaignShard {
    /// The shard's number modulo `total`, so 0 is the last shard.
    number: u64,
    total: u64,
}

impl CampaignShard {
    /// The number of shards.
    #[must_use]
    pub fn count(self) -> u64 {
        self.total
    }

    /// Whether the shard contains the run, or the block of a search, with this index.
    #[must_use]
    pub fn contains(self, index: u64) -> bool {
        (index + 1) % self.total == self.number
    }

    /// All shards of a campaign.
    pub(super) fn all(self) -> impl Iterator<Item = Self> {
        (0..self.total).map(move |number| Self { number, ..self })
    }
}

impl fmt::Display for CampaignShard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = if self.number == 0 {
            self.total
        } else {
            self.number
        };
        write!(f, "{number}/{}", self.total)
    }
}

/// The error for a text that is not a valid shard.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected the shard's number and the number of shards, such as `1/10`; at most {SHARDS_MAX}"
)]
pub struct InvalidShard;

impl FromStr for CampaignShard {
    type Err = InvalidShard;

    fn from_str(text: &str) -> Result<Self, InvalidShard> {
        let (number, total) = text.split_once('/').ok_or(InvalidShard)?;
        let parse = |part: &str| part.parse::<u64>().map_err(|_| InvalidShard);
        let (number, total) = (parse(number)?, parse(total)?);
        if (1..=SHARDS_MAX).contains(&total) && number <= total {
            Ok(Self {
                number: number % total,
                total,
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
            let having = shards.iter().filter(|shard| shard.contains(index));
            assert_eq!(having.count(), 1, "{index}");
        }
        let own: Vec<u64> = (0..8).filter(|index| first.contains(*index)).collect();
        assert_eq!(own, [0, 3, 6]);
        assert_eq!("0/3".parse(), Ok("3/3".parse::<CampaignShard>().unwrap()));
        assert_eq!("0/3".parse::<CampaignShard>().unwrap().to_string(), "3/3");
        for wrong in ["", "1", "4/3", "0/0", "a/3", "1/3/5", "-1/3"] {
            assert_eq!(wrong.parse::<CampaignShard>(), Err(InvalidShard), "{wrong}");
        }
    }
}
