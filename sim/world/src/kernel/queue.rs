//! Virtual time: a queue of events, ordered by time and then by insertion order.
//!
//! This module does not depend on what the events mean. Neither floats nor hashes influence the order.
//!
//! In a small world, few events are due soon, but they cause nearly all the work. They are kept in a sorted list
//! (`soon`), all others in a timing wheel (`later`). If both have an event for the same time, the one in the wheel was
//! inserted first, so it comes first.

mod wheel;

use quorate_manifest::time::{Span, Time};
use wheel::TimingWheel;

/// Events with a shorter delay than this are due soon: messages, disk writes, etcd ticks, steps of requests.
const SOON: Span = Span::from_ms(250);
/// The capacity of the list. It is small because an insertion may have to move all other events.
const LIST_CAPACITY: usize = 24;
/// After the list has overflowed, this many events go to the wheel before the list is used again.
const LIST_BACKOFF: u64 = 4_096;

/// Future events, in the order in which they will happen.
#[derive(Clone)]
pub struct SimQueue<E> {
    now: Time,
    scheduled: u64,
    /// The first `list_len` elements are events, in reverse order: the last of them is due next.
    soon: [(Time, Option<E>); LIST_CAPACITY],
    list_len: usize,
    /// The list accepts events once `scheduled` has reached this value.
    list_resumes_at: u64,
    later: TimingWheel<E>,
}

impl<E> Default for SimQueue<E> {
    fn default() -> Self {
        Self {
            now: Time::ZERO,
            scheduled: 0,
            soon: std::array::from_fn(|_| (Time::ZERO, None)),
            list_len: 0,
            list_resumes_at: 0,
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

    /// The number of events scheduled so far, including future ones.
    #[must_use]
    pub fn scheduled(&self) -> u64 {
        self.scheduled
    }

    /// The number of future events.
    #[must_use]
    pub fn len(&self) -> usize {
        self.list_len + self.later.len()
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
    /// If the time has passed, which is a bug in the simulator.
    pub fn at(&mut self, at: Time, event: E) {
        let now = self.now;
        assert!(at >= now, "an event at {at} was scheduled at {now}");
        self.schedule(at, event);
    }

    /// This function is inlined, so that the event is built in place and never copied.
    #[inline(always)]
    fn schedule(&mut self, at: Time, event: E) {
        *self.reserve(at) = Some(event);
    }

    #[inline(never)]
    fn reserve(&mut self, at: Time) -> &mut Option<E> {
        self.scheduled += 1;
        let mut index = self.list_len;
        if index >= LIST_CAPACITY || at >= self.now + SOON || self.scheduled < self.list_resumes_at
        {
            return self.reserve_later(at);
        }
        self.list_len += 1;
        while index > 0 && self.soon[index - 1].0 <= at {
            self.soon[index] = self.soon[index - 1];
            index -= 1;
        }
        self.soon[index].0 = at;
        &mut self.soon[index].1
    }

    #[inline(never)]
    fn reserve_later(&mut self, at: Time) -> &mut Option<E> {
        if self.list_len == LIST_CAPACITY {
            self.move_list_to_wheel();
        }
        self.later.reserve(self.now.0, at.0)
    }

    #[cold]
    fn move_list_to_wheel(&mut self) {
        for (at, event) in self.soon.iter().rev() {
            *self.later.reserve(self.now.0, at.0) = *event;
        }
        self.list_len = 0;
        self.list_resumes_at = self.scheduled + LIST_BACKOFF;
    }

    /// The time of the next event.
    #[must_use]
    pub fn next_at(&self) -> Option<Time> {
        let wheel_next = Time(self.later.earliest());
        let next = self.soon[..self.list_len]
            .last()
            .map_or(wheel_next, |(at, _)| wheel_next.min(*at));
        (!self.is_empty()).then_some(next)
    }

    /// Removes the next event and moves the clock to its time.
    #[inline]
    pub fn pop(&mut self) -> Option<E> {
        let at = self.next_at()?;
        self.pop_until(at)
    }

    /// Removes the next event if its time is at most `until`; otherwise moves the clock to `until`.
    #[inline(always)]
    pub fn pop_until(&mut self, until: Time) -> Option<E> {
        self.next_until(until).copied()
    }

    /// Like [`SimQueue::pop_until`], but returns a reference, because copying an `Option` of a large event is slow.
    #[inline(always)]
    pub(crate) fn next_until(&mut self, until: Time) -> Option<&E> {
        let wheel_next = Time(self.later.earliest());
        let last_index = self.list_len.wrapping_sub(1);
        match self.soon.get(last_index) {
            Some(&(at, _)) if (at < wheel_next || self.later.len() == 0) && at <= until => {
                self.list_len = last_index;
                self.move_clock(at);
                self.soon[last_index].1.as_ref()
            }
            _ if wheel_next <= until && self.later.len() > 0 => {
                self.move_clock(wheel_next);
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
