//! The quality of the path from a witness to one machine: loss, delay, full-size packets and the path to its pods.
//!
//! A ping counts as lost only when a later ping gets a reply. There is no timeout, so a slow path or a busy CPU does
//! not look like loss. Consecutive lost pings form one *gap*. With random loss, the share of replies that follow a gap
//! equals the loss rate, whereas an outage of any length is only one gap.

use crate::ballot::Symptom;
use std::collections::VecDeque;
use std::iter::Sum;

/// The ticks in one interval of the measurement window.
pub(crate) const INTERVAL: u64 = 5;

/// The number of intervals in the loss window, and in the delay window.
const LOSS_WINDOW: usize = 12;
const DELAY_WINDOW: usize = 6;

/// The factor by which the long-term counts decay in each interval. They halve in about 20 seconds.
const DECAY: f32 = 0.983;

/// A path is slow if even its fastest round trip exceeds the baseline by this much, in microseconds.
const EXTRA_DELAY: u32 = 200_000;

/// The upper limit of the baseline, so that an agent that starts during a fault still detects it.
const MAX_BASELINE: u32 = 300_000;

/// The numbers of consecutive misses after which a check is suspect, and after which it has failed.
const SUSPECT_MISSES: u32 = 3;
const FAILED_MISSES: u32 = 10;

/// The maximum number of pings that await a reply. Older ones are forgotten.
const MAX_PENDING: usize = 64;

/// Counts of replies to pings.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Replies {
    pub(crate) count: f32,
    /// The number of replies that followed one or more lost pings.
    pub(crate) gaps: f32,
}

impl Replies {
    /// The estimated share of pings that get no reply.
    pub(crate) fn loss(self) -> f32 {
        self.gaps / self.count.max(1.0)
    }
}

impl Sum for Replies {
    fn sum<I: Iterator<Item = Self>>(replies: I) -> Self {
        replies.fold(Self::default(), |sum, it| Self {
            count: sum.count + it.count,
            gaps: sum.gaps + it.gaps,
        })
    }
}

/// A check with large pings or pod pings, each of which is sent just before an ordinary ping. The check counts a *miss*
/// if only the ordinary ping gets a reply.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PairedCheck {
    /// The sequence number of the check's oldest ping that awaits a reply.
    pending: Option<u16>,
    misses: u32,
    pub(crate) has_succeeded: bool,
}

impl PairedCheck {
    pub(crate) fn record_ping(&mut self, sequence: u16) {
        self.pending.get_or_insert(sequence);
    }

    pub(crate) fn record_reply(&mut self) {
        (self.pending, self.misses, self.has_succeeded) = (None, 0, true);
    }

    /// Whether the check has started to miss, but has not failed yet.
    pub(crate) fn is_undecided(self) -> bool {
        (1..FAILED_MISSES).contains(&self.misses)
    }

    pub(crate) fn has_failed(self) -> bool {
        self.misses >= FAILED_MISSES
    }

    fn record_ordinary_reply(&mut self, sequence: u16) {
        let is_older = |sent: &mut u16| sequence.wrapping_sub(*sent) <= u16::MAX / 2;
        let has_missed = self.pending.take_if(is_older).is_some();
        self.misses = self.misses.saturating_add(has_missed.into());
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Interval {
    replies: Replies,
    /// The fastest round trip of the interval, in microseconds.
    fastest: Option<u32>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct PathQuality {
    /// The sequence numbers of pings without a reply, oldest first.
    pending: VecDeque<u16>,
    /// The recent intervals, the current one first.
    window: [Interval; LOSS_WINDOW],
    /// The sum of the window.
    recent: Replies,
    /// The replies since the agent started, with older ones weighted less: see [`DECAY`].
    pub(crate) long_term: Replies,
    /// The fastest round trip so far, in microseconds.
    pub(crate) baseline_round_trip: Option<u32>,
    pub(crate) large_packets: PairedCheck,
    pub(crate) pod: PairedCheck,
}

impl PathQuality {
    pub(crate) fn record_ping(&mut self, sequence: u16) {
        if self.pending.len() == MAX_PENDING {
            self.pending.pop_front();
        }
        self.pending.push_back(sequence);
    }

    pub(crate) fn record_reply(&mut self, sequence: u16, round_trip: u32) {
        let Some(lost_count) = self.pending.iter().position(|it| *it == sequence) else {
            return;
        };
        self.pending.drain(..=lost_count);
        let current = &mut self.window[0];
        for replies in [&mut current.replies, &mut self.recent, &mut self.long_term] {
            replies.count += 1.0;
            replies.gaps += f32::from(lost_count > 0);
        }
        for fastest in [&mut current.fastest, &mut self.baseline_round_trip] {
            *fastest = Some(fastest.map_or(round_trip, |it| it.min(round_trip)));
        }
        self.large_packets.record_ordinary_reply(sequence);
        self.pod.record_ordinary_reply(sequence);
    }

    pub(crate) fn start_interval(&mut self) {
        self.window.rotate_right(1);
        let expired = std::mem::take(&mut self.window[0]).replies;
        self.recent.count -= expired.count;
        self.recent.gaps -= expired.gaps;
        self.long_term.count *= DECAY;
        self.long_term.gaps *= DECAY;
    }

    pub(crate) fn recent(&self) -> Replies {
        self.recent
    }

    /// The fastest recent round trip, in microseconds. A busy CPU delays many replies, but not all of them.
    pub(crate) fn round_trip(&self) -> Option<u32> {
        let intervals = self.window[..DELAY_WINDOW].iter();
        intervals.filter_map(|it| it.fastest).min()
    }

    /// Counts the recent intervals in which all replies exceeded the baseline by `margin`; 0 if any reply was faster.
    fn slow_intervals(&self, margin: u32) -> usize {
        let limit = self.baseline_round_trip.unwrap_or(0).min(MAX_BASELINE) + margin;
        if self.round_trip() < Some(limit) {
            return 0;
        }
        let intervals = self.window[..DELAY_WINDOW].iter();
        intervals.filter(|it| it.fastest.is_some()).count()
    }

    pub(crate) fn has_repeated_gaps(&self) -> bool {
        self.recent().gaps >= 2.0
    }

    /// Returns the consecutive misses of the large-packet and pod checks. Ignores misses that packet loss explains, or
    /// that a NetworkPolicy could explain because the pod has never replied.
    fn misses(&self) -> [u32; 2] {
        if self.has_repeated_gaps() {
            return [0; 2];
        }
        let pod = Some(self.pod).filter(|it| it.has_succeeded);
        [self.large_packets.misses, pod.map_or(0, |it| it.misses)]
    }

    /// Whether a check is about to fail, so that the other paths should be checked for comparison.
    pub(crate) fn needs_comparison(&self) -> bool {
        let is_failing = |it| (SUSPECT_MISSES..FAILED_MISSES).contains(it);
        self.misses().iter().any(is_failing)
    }

    /// Whether the path has a symptom, or may be developing one.
    pub(crate) fn is_suspect(&self) -> bool {
        self.has_repeated_gaps()
            || self.slow_intervals(EXTRA_DELAY / 2) > 0
            || self.misses().iter().any(|it| *it >= SUSPECT_MISSES)
    }

    pub(crate) fn symptom(&self) -> Option<Symptom> {
        let [large_packets, pod] = self.misses().map(|it| it >= FAILED_MISSES);
        let symptoms = [
            (
                self.recent().gaps >= 5.0 && self.recent().loss() >= 0.15,
                Symptom::Loss,
            ),
            (
                self.slow_intervals(EXTRA_DELAY) > DELAY_WINDOW / 2,
                Symptom::Delay,
            ),
            (large_packets, Symptom::LargePackets),
            (pod, Symptom::Pods),
        ];
        symptoms.into_iter().find(|it| it.0).map(|it| it.1)
    }
}
