//! When etcd's leadership moves away from an avoided machine, and to which member.
//!
//! The leader first transfers its leadership. That finishes only when the successor has the leader's whole log, which
//! may never happen over a bad link. Shortly afterward, a healthy member therefore starts the election with which a
//! transfer normally ends. Raft elects only a member that has every committed entry.

use crate::PeerHealth;
use std::cmp::Reverse;

/// How long the healthy members wait for the leader's own transfer, in milliseconds.
pub const TRANSFER_WAIT_MS: u64 = 500;

/// A voting member of etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EtcdVoter<M> {
    /// The member.
    pub member: M,
    /// The state of its machine, or `Unknown` if the member does not respond. A machine that only the manifest avoids
    /// does not count as `Avoided`.
    pub state: PeerHealth,
    /// The member's commit index, or 0 if that is not known.
    pub index: u64,
}

/// Returns the members that may succeed an avoided leader, the most up-to-date first. Returns none unless the healthy
/// members form a quorum, because every write would otherwise still cross a bad link.
#[must_use]
pub fn etcd_successors<M: Copy + Ord>(leader: M, voters: &[EtcdVoter<M>]) -> Vec<M> {
    let is_avoided = |it: &EtcdVoter<M>| it.member == leader && it.state == PeerHealth::Avoided;
    let healthy = voters.iter().filter(|it| it.state == PeerHealth::Responds);
    let mut healthy: Vec<_> = healthy.collect();
    if !voters.iter().any(is_avoided) || healthy.len() * 2 <= voters.len() {
        return Vec::new();
    }
    healthy.sort_by_key(|it| (Reverse(it.index), it.member));
    healthy.iter().map(|it| it.member).collect()
}

/// The backoff after this many attempts to move the leader. A failed attempt can stop writes for an election timeout.
#[must_use]
pub fn etcd_pause_seconds(attempts: u32) -> u64 {
    15 << attempts.clamp(1, 5)
}

#[cfg(test)]
mod tests {
    use super::*;
    use PeerHealth::{Avoided, Lost, Responds, Unknown};

    #[test]
    fn an_avoided_leader_has_successors_only_if_they_have_quorum() {
        for (states, expected) in [
            (&[Avoided, Responds, Responds][..], &[2, 1][..]),
            (
                &[Avoided, Responds, Avoided, Responds, Responds],
                &[4, 3, 1],
            ),
            (&[Responds, Avoided, Responds], &[]),
            (&[Lost, Responds, Responds], &[]),
            (&[Avoided, Responds, Unknown], &[]),
            (&[Avoided, Avoided, Responds, Responds], &[]),
        ] {
            let voters = (0..).zip(states).map(|(member, &state)| EtcdVoter {
                member,
                state,
                index: member,
            });
            assert_eq!(
                etcd_successors(0, &Vec::from_iter(voters)),
                expected,
                "{states:?}"
            );
        }
    }
}
