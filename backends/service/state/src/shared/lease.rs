//! Until when the holder of a shared state may act.
//!
//! Clocks of different computers are never compared. The holder counts from before it sent its last
//! sign of life, the others from after they have seen it, and they wait longer. So the holder has
//! stopped before another process begins.
//!
//! The next command shows its plan within 30 s after a holder has died: it waits for [`TAKEOVER`], and
//! observes the cluster, in which a silent machine costs 15 s. That leaves 3 s for its own requests.

use nix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long a sign of life lets the holder act. Three more can be sent in this time, so two may get
/// lost.
pub(super) const LEASE: Duration = Duration::from_secs(9);
/// How long the others see no new one before they take over. Of the difference, 0.1 s is for clocks that
/// run up to 0.5 % too fast or too slow. The rest is for requests to clouds that the holder sent at the
/// last moment: those that still run when its lease ends are dropped.
pub(super) const TAKEOVER: Duration = Duration::from_secs(12);
/// The time between two signs of life.
pub(super) const BEAT: Duration = Duration::from_secs(2);

/// How often the end of a lease is looked for, because timers stand still while a computer is suspended.
const LOOK: Duration = Duration::from_millis(500);

/// Time since some moment.
pub(super) type Clock = Arc<dyn Fn() -> Duration + Send + Sync>;

/// The time since this computer started, also while it was suspended: a laptop that wakes up must not
/// continue where another process has taken over.
pub(super) fn boot_clock() -> Clock {
    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
    // On macOS, this clock continues during sleep. The clock of `Instant` does not.
    #[cfg(target_os = "macos")]
    const CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;
    Arc::new(|| Duration::from(clock_gettime(CLOCK).expect("the system has this clock")))
}

/// The right to act, for a while.
pub(crate) struct Lease {
    clock: Clock,
    /// In nanoseconds of the clock; 0 when it was given back.
    until: AtomicU64,
}

impl Lease {
    /// Begins with a takeover that was sent at `sent`.
    pub(super) fn new(clock: Clock, sent: Duration) -> Self {
        Self {
            clock,
            until: AtomicU64::new(nanos(sent + LEASE)),
        }
    }

    /// Whether this process may act now.
    pub(crate) fn is_valid(&self) -> bool {
        !self.left().is_zero()
    }

    /// How long it may still act without another sign of life.
    fn left(&self) -> Duration {
        let until = self.until.load(Ordering::SeqCst);
        Duration::from_nanos(until.saturating_sub(nanos((self.clock)())))
    }

    /// Takes a sign of life that was sent at `sent` and is answered now. After the end it does not
    /// count, because others may have looked just before it arrived.
    pub(super) fn renew(&self, sent: Duration) -> bool {
        let valid = self.is_valid();
        if valid {
            self.until.store(nanos(sent + LEASE), Ordering::SeqCst);
        }
        valid
    }

    /// Gives it back.
    pub(super) fn end(&self) {
        self.until.store(0, Ordering::SeqCst);
    }

    /// Returns when it is over.
    pub(crate) async fn ended(&self) {
        while self.is_valid() {
            tokio::time::sleep(self.left().min(LOOK)).await;
        }
    }
}

fn nanos(time: Duration) -> u64 {
    time.as_nanos() as u64
}
