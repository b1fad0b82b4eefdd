//! The queue of one adapter: waiting steps, calls in flight, and a token bucket for its rate limit.
//!
//! The bucket is stored as a single instant (the generic cell rate algorithm), so it is exact in integers and needs no
//! periodic timer. The queue does not depend on the content of the calls.

use super::limits::RunLimits;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::AdapterId;
use quorate_model::call::AdapterLimits;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A step's position in a queue: the longest remaining path through the plan comes first, then the plan's order.
pub(super) type QueuePosition = (Reverse<Span>, u32);

#[derive(Debug, Clone)]
pub(super) struct AdapterQueue {
    adapter: AdapterId,
    pub(super) limit: AdapterLimits,
    pub(super) waiting: BTreeSet<QueuePosition>,
    in_flight: u32,
    /// When the token bucket will be full again if no further call starts.
    full_at: Time,
    /// The server asked for no calls until this time.
    paused_until: Time,
}

impl AdapterQueue {
    fn new(adapter: AdapterId, limit: AdapterLimits) -> Self {
        assert!(
            limit.in_flight > 0 && limit.burst > 0,
            "adapter {adapter} can make a call"
        );
        Self {
            adapter,
            limit,
            waiting: BTreeSet::new(),
            in_flight: 0,
            full_at: Time::ZERO,
            paused_until: Time::ZERO,
        }
    }

    /// When the next waiting step may start its call. Returns `None` if no step is waiting, or another call must finish
    /// first.
    pub(super) fn next_start(&self) -> Option<Time> {
        if self.waiting.is_empty() || self.in_flight >= self.limit.in_flight {
            return None;
        }
        let burst_allowance = self.limit.refill.times(u64::from(self.limit.burst - 1));
        let token_at = Time(self.full_at.0.saturating_sub(burst_allowance.0));
        Some(token_at.max(self.paused_until))
    }

    /// Takes the first waiting step out of the queue, if it may start now.
    pub(super) fn start_next(&mut self, now: Time) -> Option<u32> {
        if self.next_start()? > now {
            return None;
        }
        let (_, step) = self.waiting.pop_first()?;
        self.in_flight += 1;
        self.full_at = self.full_at.max(now) + self.limit.refill;
        Some(step)
    }

    pub(super) fn finish_call(&mut self) {
        assert!(
            self.in_flight > 0,
            "a call of adapter {} ends once",
            self.adapter
        );
        self.in_flight -= 1;
    }

    pub(super) fn pause_until(&mut self, until: Time) {
        self.paused_until = self.paused_until.max(until);
    }
}

/// The queues of a plan, in the order in which its steps first need them.
#[derive(Default)]
pub(super) struct AdapterQueues {
    index: BTreeMap<AdapterId, u32>,
    list: Vec<AdapterQueue>,
}

impl AdapterQueues {
    /// Returns the index of an adapter's queue, creating the queue if necessary.
    pub(super) fn index(&mut self, adapter: &AdapterId, limits: &RunLimits) -> u32 {
        if let Some(index) = self.index.get(adapter) {
            return *index;
        }
        let index = self.list.len() as u32;
        self.list
            .push(AdapterQueue::new(adapter.clone(), limits.adapter(adapter)));
        self.index.insert(adapter.clone(), index);
        index
    }

    pub(super) fn into_list(self) -> Vec<AdapterQueue> {
        self.list
    }
}
