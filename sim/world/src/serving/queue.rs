//! The requests that wait for one pod.
//!
//! Only the time at which the pod will be free is stored: a queued request is processed whatever its client does in the
//! meantime.

use super::WORK;
use quorate_manifest::time::{Span, Time};

/// The maximum number of waiting connections: `SOMAXCONN` since Linux 5.4 (`include/linux/socket.h`). Some servers
/// allow fewer.
const BACKLOG: u64 = 4_096;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PodQueue {
    /// The pod's start count when this queue was created. A restarted container gets an empty queue.
    start: u32,
    /// When the pod will have processed all queued requests.
    free_at: Time,
}

impl PodQueue {
    /// Adds a request to the queue. Returns how long it waits; `None` if the queue is full.
    ///
    /// `slot_time` is the mean time that a request occupies the pod, and `work` is how long this request takes. A pod
    /// whose `slot_time` is shorter than [`WORK`] works on several requests at once.
    pub(super) fn join(
        &mut self,
        now: Time,
        start: u32,
        slot_time: Span,
        work: Span,
    ) -> Option<Span> {
        if self.start != start {
            (self.start, self.free_at) = (start, now);
        }
        let wait = self.free_at.since(now);
        if wait.0 / slot_time.0.max(1) >= BACKLOG {
            return None;
        }
        let occupied = if slot_time < WORK {
            Span(work.0 * slot_time.0 / WORK.0)
        } else {
            work
        };
        self.free_at = now + wait + occupied;
        Some(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::random::Seed;

    const TURN: Span = Span::from_ms(20);

    /// The mean wait in milliseconds for Poisson arrivals at `load` per cent.
    fn mean_wait(load: u64, turn: Span) -> f64 {
        let mut rng = Seed(1).stream("queue", "test");
        let (mut queue, mut now, mut sum) = (PodQueue::default(), Time::ZERO, 0.0);
        let requests = 400_000;
        let work = turn.max(WORK);
        for _ in 0..requests {
            now += rng.exponential(Span(turn.0 * 100 / load));
            let takes = Span(work.0 / 2 + rng.below(work.0));
            let waits = queue.join(now, 1, turn, takes).expect("there is room");
            sum += waits.0 as f64 / 1e6;
        }
        sum / f64::from(requests)
    }

    /// The Pollaczek-Khinchine formula: load / (1 - load) times half the mean service time times (1 + the squared
    /// coefficient of variation of the work, which is 1/12).
    #[test]
    fn wait_follows_the_formula_for_one_server() {
        for (load, turn) in [(50, TURN), (80, TURN), (80, Span::from_ms(2))] {
            let share = load as f64 / 100.0;
            let half = turn.0 as f64 / 1e6 / 2.0;
            let formula = share / (1.0 - share) * half * (1.0 + 1.0 / 12.0);
            let wait = mean_wait(load, turn);
            assert!(
                (wait / formula - 1.0).abs() < 0.05,
                "{load}: {wait} {formula}"
            );
        }
    }

    #[test]
    fn queue_is_full_after_its_backlog_and_empty_after_a_restart() {
        let mut queue = PodQueue::default();
        let mut join = |start| queue.join(Time::ZERO, start, TURN, TURN);
        let joined = (0..5_000).filter(|_| join(1).is_some()).count();
        assert_eq!(joined as u64, BACKLOG);
        assert_eq!(join(2), Some(Span::ZERO));
        assert_eq!(join(2), Some(TURN));
    }
}
