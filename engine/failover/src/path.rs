//! What pings have shown about one path. All times are ticks.

/// A ping is overdue: more follow at each tick.
const OVERDUE: u32 = 3;

/// A path is silent. At least six pings in a row have had no answer then. If 2 % of all packets are lost, that
/// happens by chance to fewer than one of 200 million pings.
pub(crate) const SILENT: u32 = 8;

/// A silence is no news any more, and is watched with fewer packets.
pub(crate) const LASTING: u32 = 100;

/// Between pings during a lasting silence.
const LASTING_INTERVAL: u32 = 5;

/// The time between two ticks, in milliseconds. A driver that is late does not catch up.
pub const TICK_MS: u64 = 100;
pub(crate) const TICKS_PER_SECOND: u64 = 1000 / TICK_MS;

/// Traffic returns to a machine or path at most once in this time. So a flapping link causes at most three switches in
/// ten minutes: away, back and away again. The extra seconds cover the time that agents need to follow a vote.
pub(crate) const RETURN_INTERVAL: u64 = 605 * TICKS_PER_SECOND;

/// The earliest time for a return, given the time of the last one.
pub(crate) fn next_return(last: Option<u64>) -> u64 {
    last.map_or(0, |it| it + RETURN_INTERVAL)
}

pub(crate) fn seconds(ticks: u64) -> u64 {
    ticks / TICKS_PER_SECOND
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PathWatch {
    /// Since the first ping after the last answer.
    waited: Option<u32>,
    /// Since the last answer.
    unheard: u32,
    /// Since the first answer after the last silence.
    working: Option<u32>,
    /// One bit for each of the last 16 ticks, which is set if a ping was sent, or if a reply arrived.
    pings: u16,
    replies: u16,
}

impl PathWatch {
    pub(crate) fn tick(&mut self) {
        let older = |ticks: u32| ticks.saturating_add(1);
        self.waited = self.waited.map(older);
        self.unheard = older(self.unheard);
        self.working = self.working.map(older).filter(|_| !self.is_silent());
        self.pings <<= 1;
        self.replies <<= 1;
    }

    pub(crate) fn pinged(&mut self) {
        self.waited.get_or_insert(0);
        self.pings |= 1;
    }

    pub(crate) fn answered(&mut self) {
        (self.waited, self.unheard) = (None, 0);
        self.working.get_or_insert(0);
        self.replies |= 1;
    }

    /// How long an answer has been missing.
    pub(crate) fn silence(&self) -> u32 {
        self.waited.unwrap_or(0)
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.silence() >= OVERDUE
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.silence() >= SILENT
    }

    /// Whether some of the recent pings got a reply, but fewer than half of them.
    pub(crate) fn is_lossy(&self) -> bool {
        self.replies != 0 && 2 * self.replies.count_ones() < self.pings.count_ones()
    }

    /// Whether a missing answer calls for another ping now.
    pub(crate) fn needs_ping(&self) -> bool {
        let silence = self.silence();
        self.is_overdue() && (silence < LASTING || silence.is_multiple_of(LASTING_INTERVAL))
    }

    /// Whether it has just answered, and was not silent for so long.
    pub(crate) fn has_worked_for(&self, ticks: u32) -> bool {
        self.unheard < SILENT && self.working.is_some_and(|working| working >= ticks)
    }
}
