//! Virtual time: a queue of events, ordered by time and then by entry.
//!
//! Must not know what the events mean. Neither floats nor hashes influence the order.
//!
//! In a small world few events are due soon, and nearly all work is theirs. They stand in a sorted list, and all others
//! in a timing wheel. Of two events with the same time, one in the wheel has always entered before one in the list.

mod wheel;

use quorate_manifest::time::{Span, Time};
use wheel::TimingWheel;

/// An event with a shorter delay is due soon: messages, writes to disks, ticks of etcd, steps of requests.
const SOON: Span = Span::from_ms(250);
/// The most events in the list: a new one may have to move all others.
const FEW: usize = 24;
/// After the list has run over, so many events go to the wheel before it is tried again.
const PAUSE: u64 = 4_096;

/// Future events, in the order in which they will happen.
#[derive(Clone)]
pub struct SimQueue<E> {
    now: Time,
    scheduled: u64,
    /// The first `listed` are events; the next one is the last of them.
    soon: [(Time, Option<E>); FEW],
    listed: usize,
    /// The list takes events when so many were scheduled.
    list_from: u64,
    later: TimingWheel<E>,
}

impl<E> Default for SimQueue<E> {
    fn default() -> Self {
        Self {
            now: Time::ZERO,
            scheduled: 0,
            soon: std::array::from_fn(|_| (Time::ZERO, None)),
            listed: 0,
            list_from: 0,
            later: TimingWheel::default(),
        }
    }
}

impl<E: Copy> SimQueue<E> {
    /// The current time: that of the last event, or the limit of the last [`SimQueue::pop_until`].
    #[must_use]
    #[inline]
    pub fn now(&self) -> Time {
        self.now
    }

    /// The number of events so far, including future ones.
    #[must_use]
    pub fn scheduled(&self) -> u64 {
        self.scheduled
    }

    /// The number of future events.
    #[must_use]
    pub fn len(&self) -> usize {
        self.listed + self.later.len()
    }

    /// Whether there are no future events.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Schedules an event `delay` from now.
    #[inline(always)]
    pub fn after(&mut self, delay: Span, event: E) {
        self.schedule(self.now + delay, event);
    }

    /// Schedules an event at a time.
    ///
    /// # Panics
    /// If the time has passed, which is a bug of the simulator.
    pub fn at(&mut self, at: Time, event: E) {
        let now = self.now;
        assert!(at >= now, "an event at {at} was scheduled at {now}");
        self.schedule(at, event);
    }

    /// Inlined, so that the event is built in its place and never copied.
    #[inline(always)]
    fn schedule(&mut self, at: Time, event: E) {
        *self.reserve(at) = Some(event);
    }

    #[inline(never)]
    fn reserve(&mut self, at: Time) -> &mut Option<E> {
        self.scheduled += 1;
        let mut place = self.listed;
        if place >= FEW || at >= self.now + SOON || self.scheduled < self.list_from {
            return self.reserve_later(at);
        }
        self.listed += 1;
        while place > 0 && self.soon[place - 1].0 <= at {
            self.soon[place] = self.soon[place - 1];
            place -= 1;
        }
        self.soon[place].0 = at;
        &mut self.soon[place].1
    }

    #[inline(never)]
    fn reserve_later(&mut self, at: Time) -> &mut Option<E> {
        if self.listed == FEW {
            self.empty_list();
        }
        self.later.reserve(self.now.0, at.0)
    }

    #[cold]
    fn empty_list(&mut self) {
        for (at, event) in self.soon.iter().rev() {
            *self.later.reserve(self.now.0, at.0) = *event;
        }
        self.listed = 0;
        self.list_from = self.scheduled + PAUSE;
    }

    /// The time of the next event.
    #[must_use]
    pub fn next_at(&self) -> Option<Time> {
        let later = Time(self.later.earliest());
        let next = self.soon[..self.listed]
            .last()
            .map_or(later, |(at, _)| later.min(*at));
        (!self.is_empty()).then_some(next)
    }

    /// Removes the next event and moves the clock to its time.
    #[inline]
    pub fn pop(&mut self) -> Option<E> {
        let at = self.next_at()?;
        self.pop_until(at)
    }

    /// Removes the next event if its time is at most `until`; else moves the clock to `until`.
    #[inline(always)]
    pub fn pop_until(&mut self, until: Time) -> Option<E> {
        self.next_until(until).copied()
    }

    /// The same, and the event stays in its place: an `Option` of a large one is copied in slow pieces.
    #[inline(always)]
    pub(crate) fn next_until(&mut self, until: Time) -> Option<&E> {
        let later = Time(self.later.earliest());
        let first = self.listed.wrapping_sub(1);
        match self.soon.get(first) {
            Some(&(at, _)) if (at < later || self.later.len() == 0) && at <= until => {
                self.listed = first;
                self.move_clock(at);
                self.soon[first].1.as_ref()
            }
            _ if later <= until && self.later.len() > 0 => {
                self.move_clock(later);
                self.later.pop()
            }
            _ => {
                self.now = self.now.max(until);
                None
            }
        }
    }

    #[inline(always)]
    fn move_clock(&mut self, to: Time) {
        assert!(to >= self.now, "time went backwards");
        self.now = to;
    }
}

#[cfg(test)]
mod tests;
