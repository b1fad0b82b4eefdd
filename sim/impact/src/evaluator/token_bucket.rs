//! The rate limits of the API server's clients, and the queues of pods that wait for them.

use quorate_manifest::time::Span;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

/// The token bucket of one client of the API server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimit {
    /// The inverse of `--kube-api-qps`.
    pub interval: Span,
    /// `--kube-api-burst`.
    pub burst: u64,
}

/// The limits of the clients that replace pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimits {
    /// The limit of each controller in the controller manager.
    pub controller: RateLimit,
    /// The limit of the scheduler.
    pub scheduler: RateLimit,
}

/// The defaults of Kubernetes.
impl Default for RateLimits {
    fn default() -> Self {
        let limit = |qps: u64, burst| RateLimit {
            interval: Span::from_ms(1_000 / qps),
            burst,
        };
        Self {
            controller: limit(20, 30),
            scheduler: limit(50, 100),
        }
    }
}

/// When each pod enters a queue and when it leaves, in ascending order.
pub(super) struct Queue(Vec<(Span, Span)>);

impl RateLimit {
    /// Simulates the queue. Each pod has an arrival time and a number of requests, and queues again for each round.
    pub(super) fn queue(self, mut pods: Vec<(Span, u64)>, rounds: u64) -> Queue {
        pods.sort_unstable();
        let events = pods.iter().enumerate();
        let events = events.map(|(id, (at, _))| Reverse((*at, id, rounds)));
        let mut events: BinaryHeap<_> = events.collect();
        let (mut bucket_full_at, mut exits) = (Span::ZERO, Vec::new());
        while let Some(Reverse((at, id, rounds))) = events.pop() {
            bucket_full_at = bucket_full_at.max(at) + self.interval.times(pods[id].1);
            let sent = at.max(bucket_full_at - self.interval.times(self.burst));
            if rounds > 1 {
                events.push(Reverse((sent, id, rounds - 1)));
            } else {
                exits.push(sent);
            }
        }
        Queue(pods.iter().map(|it| it.0).zip(exits).collect())
    }

    /// Simulates the queue of a periodic loop, which handles the pods that are due when a pass starts. A pod that just
    /// misses a pass waits for the end of that pass, and for the `pause` after it.
    pub(super) fn periodic_queue(self, mut pods: Vec<Span>, requests: u64, pause: Span) -> Queue {
        pods.sort_unstable();
        let (mut pass_start, mut sent_requests) =
            (pods.first().copied().unwrap_or_default(), 0_u64);
        let (mut previous_arrival, mut pass_end) = (pass_start, pass_start);
        let pods = pods.into_iter().map(|at| {
            if at > pass_start {
                (pass_start, sent_requests) =
                    (at.max(pass_end + pause.min(at - previous_arrival)), 0);
            }
            sent_requests += requests;
            previous_arrival = at;
            pass_end = pass_start
                + self
                    .interval
                    .times(sent_requests.saturating_sub(self.burst));
            (at, pass_end)
        });
        Queue(pods.collect())
    }
}

impl Queue {
    pub(super) fn exits(&self) -> impl Iterator<Item = Span> {
        self.0.iter().map(|it| it.1)
    }

    /// Returns the latest time at which a pod leaves, if it and `pods_behind` later pods have entered by `time`.
    pub(super) fn exit_time(&self, time: Span, pods_behind: usize) -> Span {
        let entered = self.0.partition_point(|it| it.0 <= time);
        let index = entered.checked_sub(pods_behind + 1);
        index.map_or(Span::ZERO, |it| self.0[it].1)
    }

    /// Returns the exit time of the last pod that has entered by `time`, which is never before `time`.
    pub(super) fn last_exit_time(&self, time: Span) -> Span {
        self.exit_time(time, 0).max(time)
    }

    /// Returns a function that gives each pod its own exit time: the next unused one for the pod's entry time.
    pub(super) fn exit_time_allocator(&self) -> impl FnMut(Span) -> Span {
        let mut used_exits = BTreeMap::<Span, usize>::new();
        move |time| {
            let pods_behind = used_exits.entry(time).or_default();
            *pods_behind += 1;
            self.exit_time(time, *pods_behind - 1).max(time)
        }
    }
}
