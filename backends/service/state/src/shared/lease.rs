//! The lease, which limits how long the holder of a shared state may act.
//!
//! Clocks of different computers are never compared. The holder measures its lease from before it sent its last
//! heartbeat. Other processes measure their wait from after they saw that heartbeat, and wait longer. So the holder has
//! stopped before another process starts.
//!
//! The timeouts are chosen so that the next command shows its plan within 30 s after a holder has died. That command
//! waits for [`TAKEOVER_DELAY`], and observes the cluster, where an unreachable machine costs 15 s. That leaves 3 s for
//! its bucket requests.

use nix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long a heartbeat lets the holder act. Three more heartbeats can be sent in this time, so two may be lost.
pub(super) const LEASE_DURATION: Duration = Duration::from_secs(9);
/// How long other processes wait without a new heartbeat before they take over. Of the margin over the lease, 0.1 s
/// covers clocks that run up to 0.5 % fast or slow. The rest covers cloud requests that the holder sent at the last
/// moment; requests that are still running when the lease expires are dropped.
pub(super) const TAKEOVER_DELAY: Duration = Duration::from_secs(12);
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

/// How often to check whether the lease has expired, because timers stop while a computer is suspended.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the time since an arbitrary fixed moment.
pub(super) type Clock = Arc<dyn Fn() -> Duration + Send + Sync>;

/// Returns a clock that counts from boot, including suspended time: a laptop that wakes up must not continue after
/// another process has taken over.
pub(super) fn boot_clock() -> Clock {
    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
    // On macOS, this clock continues during sleep. The clock of `Instant` does not.
    #[cfg(target_os = "macos")]
    const CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;
    Arc::new(|| Duration::from(clock_gettime(CLOCK).expect("the system has this clock")))
}

/// The time-limited right to act.
pub(crate) struct Lease {
    clock: Clock,
    /// The expiry in nanoseconds of `clock`, or 0 after the lease was ended.
    expires_at: AtomicU64,
}

impl Lease {
    /// Starts a lease for a takeover request that was sent at `sent_at`.
    pub(super) fn new(clock: Clock, sent_at: Duration) -> Self {
        Self {
            clock,
            expires_at: AtomicU64::new(nanos(sent_at + LEASE_DURATION)),
        }
    }

    /// Whether this process may act now.
    pub(crate) fn is_valid(&self) -> bool {
        !self.remaining().is_zero()
    }

    /// Returns how long the holder may still act without another heartbeat.
    fn remaining(&self) -> Duration {
        let until = self.expires_at.load(Ordering::SeqCst);
        Duration::from_nanos(until.saturating_sub(nanos((self.clock)())))
    }

    /// Extends the lease for a heartbeat that was sent at `sent_at` and is acknowledged now. Returns false for an
    /// expired lease, which is not renewed: other processes may have checked just before the heartbeat arrived.
    pub(super) fn renew(&self, sent_at: Duration) -> bool {
        let was_valid = self.is_valid();
        if was_valid {
            self.expires_at
                .store(nanos(sent_at + LEASE_DURATION), Ordering::SeqCst);
        }
        was_valid
    }

    /// Ends the lease early.
    pub(super) fn end(&self) {
        self.expires_at.store(0, Ordering::SeqCst);
    }

    /// Waits until the lease has expired or was ended.
    pub(crate) async fn expired(&self) {
        while self.is_valid() {
            tokio::time::sleep(self.remaining().min(EXPIRY_CHECK_INTERVAL)).await;
        }
    }
}

fn nanos(time: Duration) -> u64 {
    time.as_nanos() as u64
}
