//! A leader's view of one follower's log, modelled on etcd's `tracker.Progress`.
//!
//! This module only tracks log indices; the raft member sends the messages.

use super::log::LogIndex;

/// How entries are sent to a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgressState {
    /// One append at a time, until the follower's position is known.
    Probe {
        /// Whether an append is in flight. If so, wait for the response to it or to the next heartbeat.
        paused: bool,
    },
    /// Entries are sent at once, without waiting for responses.
    Replicate,
    /// A snapshot is in flight.
    Snapshot {
        /// The snapshot's last index.
        pending: LogIndex,
    },
}

/// The leader's view of one follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerProgress {
    /// The follower has the leader's log up to this index.
    pub matched: LogIndex,
    /// The next entry to send.
    pub next: LogIndex,
    /// How entries are sent.
    pub state: ProgressState,
    /// Whether the follower has responded since the last CheckQuorum.
    pub active: bool,
}

impl FollowerProgress {
    /// The progress of a follower whose log is unknown; sending starts at `next`.
    #[must_use]
    pub const fn new(next: LogIndex) -> Self {
        Self {
            matched: 0,
            next,
            state: ProgressState::Probe { paused: false },
            active: false,
        }
    }

    /// Whether the leader must wait before it sends more.
    #[must_use]
    pub const fn is_paused(&self) -> bool {
        match self.state {
            ProgressState::Probe { paused } => paused,
            ProgressState::Replicate => false,
            ProgressState::Snapshot { .. } => true,
        }
    }

    /// Allows one more probe, because the follower responded to a heartbeat.
    pub fn resume(&mut self) {
        if let ProgressState::Probe { paused } = &mut self.state {
            *paused = false;
        }
    }

    /// Records that entries up to `last` were sent.
    pub fn record_sent(&mut self, last: LogIndex) {
        match &mut self.state {
            ProgressState::Probe { paused } => *paused = true,
            ProgressState::Replicate => self.next = last + 1,
            ProgressState::Snapshot { .. } => {
                panic!("entries were sent while a snapshot is under way")
            }
        }
    }

    /// Records that the follower acknowledged `last`. Returns whether that advanced `matched`.
    pub fn record_ack(&mut self, last: LogIndex) -> bool {
        let is_new = self.matched < last;
        if is_new {
            self.matched = last;
            self.resume();
        }
        self.next = self.next.max(last + 1);
        if is_new {
            match self.state {
                ProgressState::Probe { .. } => self.replicate(),
                ProgressState::Snapshot { pending } if self.matched >= pending => self.probe(),
                ProgressState::Snapshot { .. } | ProgressState::Replicate => {}
            }
        }
        is_new
    }

    /// Records that the follower rejected `prev` and suggested `hint`. Returns false if the rejection is stale.
    pub fn record_rejection(&mut self, prev: LogIndex, hint: LogIndex) -> bool {
        match self.state {
            ProgressState::Replicate => {
                let is_new = prev > self.matched;
                if is_new {
                    self.probe();
                }
                is_new
            }
            ProgressState::Probe { .. } | ProgressState::Snapshot { .. } => {
                if self.next != prev + 1 {
                    return false;
                }
                self.next = prev.min(hint + 1).max(1);
                self.resume();
                true
            }
        }
    }

    /// Returns to one append at a time.
    pub fn probe(&mut self) {
        self.next = match self.state {
            ProgressState::Snapshot { pending } => self.matched.max(pending) + 1,
            ProgressState::Probe { .. } | ProgressState::Replicate => self.matched + 1,
        };
        self.state = ProgressState::Probe { paused: false };
    }

    /// Starts to send without waiting for responses.
    pub fn replicate(&mut self) {
        self.state = ProgressState::Replicate;
        self.next = self.matched + 1;
    }

    /// Records the transport's report of whether a snapshot arrived.
    pub fn report_snapshot(&mut self, delivered: bool) {
        if let ProgressState::Snapshot { pending } = &mut self.state {
            if !delivered {
                *pending = 0;
            }
            self.probe();
            // Wait for the next heartbeat's response before probing, as etcd does.
            self.state = ProgressState::Probe { paused: true };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledged_probe_starts_replication() {
        let mut p = FollowerProgress::new(8);
        p.record_sent(9);
        assert!(p.is_paused());
        assert!(p.record_rejection(7, 3));
        assert_eq!((p.next, p.is_paused()), (4, false));
        assert!(!p.record_rejection(7, 3), "the same refusal again is old");
        assert!(p.record_ack(6));
        assert_eq!((p.state, p.next), (ProgressState::Replicate, 7));
        p.record_sent(9);
        assert!(!p.record_ack(6));
        assert_eq!(p.next, 10);
        assert!(p.record_rejection(9, 6));
        assert_eq!(
            (p.state, p.next),
            (ProgressState::Probe { paused: false }, 7)
        );
    }

    #[test]
    fn lost_snapshot_returns_to_probing() {
        let mut p = FollowerProgress::new(1);
        p.state = ProgressState::Snapshot { pending: 50 };
        p.report_snapshot(false);
        assert_eq!((p.next, p.is_paused()), (1, true));
        p.state = ProgressState::Snapshot { pending: 50 };
        p.report_snapshot(true);
        assert_eq!((p.next, p.is_paused()), (51, true));
    }
}
