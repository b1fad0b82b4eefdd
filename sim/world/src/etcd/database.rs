//! The database behind a member's log (bbolt). etcd commits it every 100 ms if something was
//! applied, and requests wait until the commit is on disk.
//!
//! On a normal disk that takes a millisecond or two, so only slow disks need this model. Source: etcd 3.4 to 3.6,
//! `mvcc/backend` (`defaultBatchInterval`; `batchTxBuffered.commit` locks out reads and writes), and a system-call
//! trace of etcd 3.4.23: two `fdatasync` calls for each commit, in addition to one for each write to the log. This
//! module does not depend on why a disk is slow.

use quorate_manifest::time::{Span, Time};

/// `defaultBatchInterval`: the timer starts again at the end of a commit.
const INTERVAL: Span = Span::from_ms(100);

/// The number of synced writes in a commit: the pages, then the root.
const SYNCED_WRITES: u64 = 2;

/// The commits of one database.
#[derive(Debug, Clone, Copy, Default)]
pub struct DatabaseCommits {
    /// The end time of the last commit that has started.
    busy_until: Time,
    /// The start and end of the next commit, which contains the entries applied since the last one.
    next_commit: (Time, Time),
}

impl DatabaseCommits {
    /// How long a request that reaches the database now has to wait.
    #[must_use]
    pub fn wait(&self, now: Time) -> Span {
        let (begin, end) = self.next_commit;
        let until = if now >= begin { end } else { self.busy_until };
        until.since(now)
    }

    /// Applies an entry now, on a disk where a synced write takes `sync`. Returns how long the response is delayed.
    pub fn apply(&mut self, now: Time, sync: Span) -> Span {
        let wait = self.wait(now);
        let (begin, end) = self.next_commit;
        if now >= begin {
            let free_at = now + wait;
            let since_timer = free_at.since(end).0 % INTERVAL.0;
            let start = free_at + Span(INTERVAL.0 - since_timer);
            self.busy_until = free_at;
            self.next_commit = (start, start + sync.times(SYNCED_WRITES));
        }
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Time {
        Time::ZERO + Span::from_ms(ms)
    }

    #[test]
    fn requests_wait_for_the_commit_in_progress() {
        let (mut database, sync) = (DatabaseCommits::default(), Span::from_ms(100));
        // The timer runs out at 300, and the commit lasts until 500.
        assert_eq!(database.apply(ms(250), sync), Span::ZERO);
        assert_eq!(database.apply(ms(299), sync), Span::ZERO);
        assert_eq!(database.wait(ms(299)), Span::ZERO);
        assert_eq!(database.apply(ms(320), sync), Span::from_ms(180));
        assert_eq!(database.apply(ms(400), sync), Span::from_ms(100));
        // The entries that waited are committed from 600 to 800.
        assert_eq!(database.apply(ms(550), sync), Span::ZERO);
        assert_eq!(database.wait(ms(700)), Span::from_ms(100));
        assert_eq!(database.wait(ms(800)), Span::ZERO);
        assert_eq!(database.apply(ms(5_000), sync), Span::ZERO);
    }
}
