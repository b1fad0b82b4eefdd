//! Whether the primary of a database may move away from an avoided machine, and to which replica.
//!
//! Over a bad link, a primary that shuts down cannot send the rest of its log, so a replica that was chosen in advance
//! may lack commits that another replica has confirmed. The replicas are therefore disconnected first. From then on the
//! primary can acknowledge nothing, and the replica with the longest log has every acknowledged commit.

use std::cmp::Reverse;
use std::fmt;

/// A switchover of a database is attempted once during an incident, and at most once in this number of seconds.
pub const SWITCHOVER_INTERVAL_SECONDS: u64 = 600;

/// A replica that lags further behind the most advanced one would delay the new primary's commits.
const MAX_BYTES_BEHIND: u64 = 64 << 20;

/// A ready replica on a healthy machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthyReplica<R> {
    /// The replica.
    pub replica: R,
    /// The position up to which the replica has stored the write-ahead log.
    pub received: u64,
    /// The position up to which the replica has applied the write-ahead log.
    pub replayed: u64,
}

/// Why a primary stays on an avoided machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SwitchoverRefusal {
    /// Commits do not wait for a replica.
    Asynchronous,
    /// The new primary would have too few synchronous replicas.
    TooFewReplicas,
    /// The unhealthy replicas alone are enough to confirm a commit, so they may have commits that the others miss.
    UnseenCommits,
}

impl fmt::Display for SwitchoverRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Asynchronous => "synchronous replication to its own instances is not required, so a switchover could lose writes",
            Self::TooFewReplicas => "too few replicas on healthy nodes are ready and up to date for a new primary to accept writes",
            Self::UnseenCommits => "a replica that is not ready or is on an unhealthy node may have writes that the others lack",
        })
    }
}

/// Returns the replica to promote. `instances` includes the primary, and each commit waits for `synchronous` replicas.
/// The choice is safe only if the positions were read after disconnecting the healthy replicas from the primary.
///
/// # Errors
/// A switchover could lose an acknowledged commit, or leave the database unable to commit.
pub fn switchover_target<R: Copy + Ord>(
    instances: usize,
    synchronous: usize,
    healthy: &[HealthyReplica<R>],
) -> Result<R, SwitchoverRefusal> {
    if synchronous == 0 {
        return Err(SwitchoverRefusal::Asynchronous);
    }
    let best = healthy
        .iter()
        .max_by_key(|it| (it.received, it.replayed, Reverse(it.replica)));
    let best = best.ok_or(SwitchoverRefusal::TooFewReplicas)?;
    let is_current =
        |it: &&HealthyReplica<R>| best.received.saturating_sub(it.replayed) <= MAX_BYTES_BEHIND;
    if !is_current(&best) || healthy.iter().filter(is_current).count() <= synchronous {
        Err(SwitchoverRefusal::TooFewReplicas)
    } else if healthy.len() + synchronous < instances {
        Err(SwitchoverRefusal::UnseenCommits)
    } else {
        Ok(best.replica)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use SwitchoverRefusal::{Asynchronous, TooFewReplicas, UnseenCommits};

    #[test]
    fn the_longest_log_wins_if_it_has_every_commit_and_writes_can_continue() {
        for (instances, synchronous, logs, expected) in [
            (3, 1, &[(7, 7), (9, 5)][..], Ok(1)),
            (5, 2, &[(9, 9), (9, 9), (8, 8)], Ok(0)),
            (3, 0, &[(9, 9), (9, 9)], Err(Asynchronous)),
            (2, 1, &[(9, 9)], Err(TooFewReplicas)),
            (3, 1, &[], Err(TooFewReplicas)),
            (3, 2, &[(9, 9), (9, 9)], Err(TooFewReplicas)),
            (3, 1, &[(1 << 30, 1 << 30), (9, 9)], Err(TooFewReplicas)),
            (4, 1, &[(9, 9), (9, 9)], Err(UnseenCommits)),
        ] {
            let healthy = (0..)
                .zip(logs)
                .map(|(replica, &(received, replayed))| HealthyReplica {
                    replica,
                    received,
                    replayed,
                });
            let found = switchover_target(instances, synchronous, &Vec::from_iter(healthy));
            assert_eq!(found, expected, "{instances} {synchronous} {logs:?}");
        }
    }
}
