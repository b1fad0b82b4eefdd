//! The state of one network path, as pings have measured it. All times are in ticks.

/// After this many ticks without a reply, ping at every tick.
const OVERDUE_AFTER: u32 = 3;

/// After this many ticks without a reply, the peer is unreachable. At least six consecutive pings have then been lost.
/// With 2 % packet loss, that happens by chance to fewer than one in 200 million pings.
pub(crate) const UNREACHABLE_AFTER: u32 = 8;

/// After this many ticks without a reply, probe less often.
pub(crate) const SLOW_PROBE_AFTER: u32 = 100;

/// The interval between pings after [`SLOW_PROBE_AFTER`].
const SLOW_PROBE_INTERVAL: u32 = 5;

/// The time between two ticks, in milliseconds. Ticks that an agent misses are not made up for.
pub const TICK_MS: u64 = 100;
pub(crate) const TICKS_PER_SECOND: u64 = 1000 / TICK_MS;

/// Traffic returns to a machine or path at most once in this interval, so a flapping link causes at most three switches
/// in ten minutes: away, back and away again. The extra seconds let all agents follow a vote.
pub(crate) const RETURN_INTERVAL: u64 = 605 * TICKS_PER_SECOND;

/// Returns the earliest time at which traffic may return, given the time of the last return.
pub(crate) fn next_return(last: Option<u64>) -> u64 {
    last.map_or(0, |it| it + RETURN_INTERVAL)
}

pub(crate) fn seconds(ticks: u64) -> u64 {
    ticks / TICKS_PER_SECOND
}

/// Tracks the pings and replies on one path, to tell whether the peer is reachable.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PathWatch {
    /// The age of the first ping that was sent after the last reply, if any.
    ticks_since_ping: Option<u32>,
    ticks_since_reply: u32,
    /// The time since the first reply after the peer was last unreachable.
    ticks_reachable: Option<u32>,
    /// One bit for each of the last 16 ticks, set if a ping was sent in that tick.
    pings: u16,
    /// One bit for each of the last 16 ticks, set if a reply arrived in that tick.
    replies: u16,
}

impl PathWatch {
    pub(crate) fn tick(&mut self) {
        let increment = |ticks: u32| ticks.saturating_add(1);
        self.ticks_since_ping = self.ticks_since_ping.map(increment);
        self.ticks_since_reply = increment(self.ticks_since_reply);
        self.ticks_reachable = self
            .ticks_reachable
            .map(increment)
            .filter(|_| !self.is_unreachable());
        self.pings <<= 1;
        self.replies <<= 1;
    }

    pub(crate) fn record_ping(&mut self) {
        self.ticks_since_ping.get_or_insert(0);
        self.pings |= 1;
    }

    pub(crate) fn record_reply(&mut self) {
        (self.ticks_since_ping, self.ticks_since_reply) = (None, 0);
        self.ticks_reachable.get_or_insert(0);
        self.replies |= 1;
    }

    /// Returns how many ticks a reply has been outstanding.
    pub(crate) fn unreachable_for(&self) -> u32 {
        self.ticks_since_ping.unwrap_or(0)
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.unreachable_for() >= OVERDUE_AFTER
    }

    pub(crate) fn is_unreachable(&self) -> bool {
        self.unreachable_for() >= UNREACHABLE_AFTER
    }

    /// Whether some of the recent pings got a reply, but fewer than half of them.
    pub(crate) fn is_lossy(&self) -> bool {
        self.replies != 0 && 2 * self.replies.count_ones() < self.pings.count_ones()
    }

    /// Whether an overdue reply requires another ping now.
    pub(crate) fn needs_ping(&self) -> bool {
        let unreachable_for = self.unreachable_for();
        self.is_overdue()
            && (unreachable_for < SLOW_PROBE_AFTER
                || unreachable_for.is_multiple_of(SLOW_PROBE_INTERVAL))
    }

    /// Whether the peer has replied recently, and has been reachable for at least `ticks`.
    pub(crate) fn has_worked_for(&self, ticks: u32) -> bool {
        self.ticks_since_reply < UNREACHABLE_AFTER
            && self.ticks_reachable.is_some_and(|working| working >= ticks)
    }
}
