//! Differences between etcd versions, and the settings of a cluster, as far as the model uses them.
//!
//! Sources: etcd CHANGELOG-3.4, -3.5 and -3.6; `embed/config.go`. This module does not depend on the membership rules
//! of a version ([`super::MembershipRules`]).

use quorate_manifest::time::Span;

/// A release of etcd 3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EtcdRelease {
    /// The minor version: 5 in 3.5.21.
    pub minor: u16,
    /// The patch version: 21 in 3.5.21.
    pub patch: u16,
}

impl EtcdRelease {
    /// The release 3.`minor`.`patch`.
    #[must_use]
    pub const fn new(minor: u16, patch: u16) -> Self {
        Self { minor, patch }
    }

    /// PreVote is off by default up to 3.4 and on from 3.5 (CHANGELOG-3.4, CHANGELOG-3.5).
    #[must_use]
    pub const fn pre_vote(self) -> bool {
        self.minor >= 5
    }

    /// `--snapshot-count`: 100,000 entries up to 3.5, 10,000 from 3.6 (CHANGELOG-3.6).
    #[must_use]
    pub const fn snapshot_count(self) -> u32 {
        if self.minor >= 6 { 10_000 } else { 100_000 }
    }
}

/// The settings of a cluster. [`EtcdOptions::of`] gives a version's defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EtcdOptions {
    /// The release that the members run.
    pub version: EtcdRelease,
    /// `--heartbeat-interval`, which is also the length of a tick.
    pub heartbeat_ms: u32,
    /// `--election-timeout`; etcd requires at least five heartbeat intervals.
    pub election_ms: u32,
    /// `--pre-vote`.
    pub pre_vote: bool,
    /// CheckQuorum and its lease. In etcd it is always on.
    pub check_quorum: bool,
    /// `--snapshot-count`: entries between two compactions of the log.
    pub snapshot_count: u32,
    /// Entries kept behind a compaction for slow followers (`SnapshotCatchUpEntries`, 5,000).
    pub catch_up_entries: u32,
}

impl EtcdOptions {
    /// The defaults of `version`.
    #[must_use]
    pub const fn of(version: EtcdRelease) -> Self {
        Self {
            version,
            heartbeat_ms: 100,
            election_ms: 1000,
            pre_vote: version.pre_vote(),
            check_quorum: true,
            snapshot_count: version.snapshot_count(),
            catch_up_entries: 5_000,
        }
    }

    /// The options of members that Quorate starts: PreVote is always on, and the manifest sets the
    /// timers.
    #[must_use]
    pub const fn of_quorate(version: EtcdRelease, heartbeat_ms: u32, election_ms: u32) -> Self {
        Self {
            heartbeat_ms,
            election_ms,
            pre_vote: true,
            ..Self::of(version)
        }
    }

    /// The length of a tick.
    #[must_use]
    pub const fn tick(&self) -> Span {
        Span::from_ms(self.heartbeat_ms as u64)
    }

    /// The request timeout: 5 s and two election timeouts (`ReqTimeout` in etcd's server
    /// configuration).
    #[must_use]
    pub const fn request_timeout(&self) -> Span {
        Span::from_ms(5_000 + 2 * self.election_ms as u64)
    }

    /// The timers in ticks, as etcd's raft uses them.
    ///
    /// # Panics
    /// If the election timeout is shorter than five heartbeats: etcd does not start then, and the
    /// validation of the manifest refuses it.
    #[must_use]
    pub const fn timers(&self) -> RaftTimers {
        assert!(
            self.heartbeat_ms > 0 && self.election_ms >= 5 * self.heartbeat_ms,
            "an election time-out is at least five heartbeats"
        );
        RaftTimers::etcd(self.election_ms / self.heartbeat_ms)
    }
}

/// Raft's timers, in ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftTimers {
    /// Ticks between two heartbeats of a leader.
    pub heartbeat: u32,
    /// The duration of a leader's lease, and the interval of its CheckQuorum.
    pub election: u32,
    /// The shortest election timeout.
    pub shortest: u32,
    /// The longest election timeout.
    pub longest: u32,
}

impl RaftTimers {
    /// etcd's timers: a heartbeat in each tick, and random election timeouts from `election` to `2 * election - 1`
    /// (`resetRandomizedElectionTimeout`).
    #[must_use]
    pub const fn etcd(election: u32) -> Self {
        Self {
            heartbeat: 1,
            election,
            shortest: election,
            longest: 2 * election - 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pre_vote_default_follows_the_version() {
        let by_minor =
            [3, 4, 5, 6].map(|minor| EtcdOptions::of(EtcdRelease::new(minor, 0)).pre_vote);
        assert_eq!(by_minor, [false, false, true, true]);
    }

    #[test]
    fn election_timeouts_are_ten_to_nineteen_ticks_by_default() {
        let options = EtcdOptions::of(EtcdRelease::new(5, 21));
        let timers = options.timers();
        assert_eq!(
            (timers.heartbeat, timers.shortest, timers.longest),
            (1, 10, 19)
        );
        assert_eq!(options.request_timeout(), Span::from_secs(7));
    }
}
