//! Decides whether addresses are healthy, from the votes of several name servers.
//!
//! Each name server runs its own checks, and changes its vote after a threshold of consecutive results. An address is
//! unhealthy (`sick` in events) when more than half of the recent votes say so. This module takes time as an argument,
//! and does not know how addresses are checked or how votes are exchanged.

pub use crate::check::CheckTarget;

use quorate_manifest::time::Time;
use quorate_model::dns_checks::AddressState;
use serde::Serialize;
use std::collections::BTreeMap;

/// The vote of one name server about one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthVote {
    /// Whether the check fails.
    pub unhealthy: bool,
    /// The time of the last check.
    pub at: Time,
}

/// The health of an address or a record set has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum HealthChange {
    /// The address is unhealthy, and is omitted from answers.
    Sick {
        /// The address and its check.
        target: String,
        /// The number of unhealthy votes, and of all recent votes.
        votes: (usize, usize),
    },
    /// The address is healthy, and is in answers again.
    Well {
        /// The address and its check.
        target: String,
    },
    /// The load balancer publishes a different rank. Rank 0 is preferred; a higher rank asks clients to avoid it.
    Ranked {
        /// The address and its check.
        target: String,
        /// The new rank, or `None` if the load balancer no longer publishes a rank.
        rank: Option<u8>,
    },
    /// Every address of a record set is unhealthy, so answers include all of them.
    AllSick {
        /// The name and type of the record set.
        records: String,
    },
    /// One address of an entirely unhealthy record set has recovered, so answers have only healthy addresses again.
    SomeWell {
        /// The name and type of the record set.
        records: String,
    },
}

/// Returns the log message for [`HealthChange::Ranked`].
#[must_use]
pub fn rank_message(target: &str, rank: Option<u8>) -> String {
    match rank {
        None => format!("{target} no longer publishes a rank"),
        Some(0) => format!("{target} has rank 0: it is not avoided"),
        Some(rank) => format!("{target} has rank {rank}: it is avoided or lacks backends"),
    }
}

#[derive(Debug, Clone, Default)]
struct WatchedTarget {
    own: Option<HealthVote>,
    /// Consecutive results that contradict the current vote.
    contradictions: u8,
    peer_votes: BTreeMap<String, HealthVote>,
    unhealthy: bool,
    rank: Option<u8>,
    /// The number of consecutive readings that were lower than `rank`.
    lower_streak: u8,
}

/// The health of an address, for users and other instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TargetHealth {
    /// This instance's vote, or `None` before its first check.
    pub own: Option<HealthVote>,
    /// Whether the address is left out of answers.
    pub unhealthy: bool,
    /// The number of unhealthy votes, and of all recent votes.
    pub votes: (usize, usize),
}

/// The health of all watched addresses, which are those with a health check.
#[derive(Debug, Clone, Default)]
pub struct HealthTracker {
    targets: BTreeMap<CheckTarget, WatchedTarget>,
}

impl HealthTracker {
    /// Replaces the watched addresses. Known addresses keep their health, and new ones count as healthy.
    pub fn watch<'a>(&mut self, targets: impl IntoIterator<Item = &'a CheckTarget>) {
        let mut previous = std::mem::take(&mut self.targets);
        for target in targets {
            let watched = previous.remove(target).unwrap_or_default();
            self.targets.insert(target.clone(), watched);
        }
    }

    /// Marks an unchecked address as unhealthy until its checks succeed, because another process found it unhealthy.
    pub fn assume_unhealthy(&mut self, now: Time, target: &CheckTarget) {
        if let Some(watched) = self.targets.get_mut(target)
            && watched.own.is_none()
        {
            watched.own = Some(HealthVote {
                unhealthy: true,
                at: now,
            });
            watched.unhealthy = true;
        }
    }

    /// Records the result of a check by this instance.
    pub fn observe(
        &mut self,
        now: Time,
        target: &CheckTarget,
        healthy: bool,
    ) -> Option<HealthChange> {
        let watched = self.targets.get_mut(target)?;
        let unhealthy = watched.own.is_some_and(|own| own.unhealthy);
        watched.contradictions = if healthy == unhealthy {
            watched.contradictions + 1
        } else {
            0
        };
        let has_flipped = watched.contradictions >= target.check.threshold;
        if has_flipped {
            watched.contradictions = 0;
        }
        let own = HealthVote {
            unhealthy: unhealthy != has_flipped,
            at: now,
        };
        assert!(
            watched.own.is_none_or(|last| last.at <= now),
            "time goes back"
        );
        watched.own = Some(own);
        self.update_health(now, target)
    }

    /// Records the rank that an address publishes. A lower or missing rank applies only after `threshold` consecutive
    /// readings. The address reports its own rank, so name servers do not vote on it.
    pub fn observe_rank(&mut self, target: &CheckTarget, rank: Option<u8>) -> Option<HealthChange> {
        let watched = self.targets.get_mut(target)?;
        if rank < watched.rank && watched.lower_streak + 1 < target.check.threshold {
            watched.lower_streak += 1;
            return None;
        }
        watched.lower_streak = 0;
        let target = target.to_string();
        (std::mem::replace(&mut watched.rank, rank) != rank)
            .then_some(HealthChange::Ranked { target, rank })
    }

    /// Returns the health and the rank of an address.
    #[must_use]
    pub fn state(&self, target: &CheckTarget) -> AddressState {
        AddressState {
            is_unhealthy: self.is_unhealthy(target),
            rank: self.targets.get(target).and_then(|it| it.rank),
        }
    }

    /// Records the vote of the instance `peer`. It must be that instance's own vote, because forwarded votes would
    /// never expire.
    pub fn add_peer_vote(
        &mut self,
        now: Time,
        peer: &str,
        target: &CheckTarget,
        vote: HealthVote,
    ) -> Option<HealthChange> {
        let watched = self.targets.get_mut(target)?;
        let at = vote.at.min(now);
        // The votes of peers that were removed from the configuration expire here.
        let lifetime = target.check.vote_lifetime();
        watched
            .peer_votes
            .retain(|_, other| now.since(other.at) <= lifetime);
        watched
            .peer_votes
            .insert(peer.to_owned(), HealthVote { at, ..vote });
        self.update_health(now, target)
    }

    /// Ignores votes that are too old.
    pub fn expire_votes(&mut self, now: Time) -> Vec<HealthChange> {
        let targets: Vec<_> = self.targets.keys().cloned().collect();
        let changes = targets
            .iter()
            .filter_map(|target| self.update_health(now, target));
        changes.collect()
    }

    /// Whether an address is left out of answers.
    #[must_use]
    pub fn is_unhealthy(&self, target: &CheckTarget) -> bool {
        self.targets
            .get(target)
            .is_some_and(|watched| watched.unhealthy)
    }

    /// The health of an address.
    #[must_use]
    pub fn target_health(&self, now: Time, target: &CheckTarget) -> Option<TargetHealth> {
        let watched = self.targets.get(target)?;
        Some(TargetHealth {
            own: watched.own,
            unhealthy: watched.unhealthy,
            votes: votes(now, target, watched),
        })
    }

    fn update_health(&mut self, now: Time, target: &CheckTarget) -> Option<HealthChange> {
        let watched = self.targets.get_mut(target)?;
        let (failing, all) = votes(now, target, watched);
        // Without recent votes, the last known health is the best estimate.
        let unhealthy = if all == 0 {
            watched.unhealthy
        } else {
            failing * 2 > all
        };
        if unhealthy == watched.unhealthy {
            return None;
        }
        watched.unhealthy = unhealthy;
        let name = target.to_string();
        Some(if unhealthy {
            HealthChange::Sick {
                target: name,
                votes: (failing, all),
            }
        } else {
            HealthChange::Well { target: name }
        })
    }
}

/// Returns the number of recent unhealthy votes, and of all recent votes.
fn votes(now: Time, target: &CheckTarget, watched: &WatchedTarget) -> (usize, usize) {
    let is_recent = |vote: &&HealthVote| now.since(vote.at) <= target.check.vote_lifetime();
    let all = watched.own.iter().chain(watched.peer_votes.values());
    let counted: Vec<_> = all.filter(is_recent).collect();
    let failing = counted.iter().filter(|vote| vote.unhealthy).count();
    (failing, counted.len())
}

#[cfg(test)]
mod tests;
