//! Compares the queue with a sorted map, and tests its limits. Uses private fields only to count
//! slots.

use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
enum QueueStep {
    Put(u64),
    Burst(u64, u8),
    Pop,
    PopUntil(u64),
}

/// Delays from zero to the end of time, many of them equal.
fn delay() -> impl Strategy<Value = u64> {
    prop_oneof![
        3 => 0..4_u64,
        2 => 0..300_u64,
        4 => 500_000..1_500_000_u64,
        2 => (0..8_u64).prop_map(|quarters| quarters * SOON.0 / 4),
        2 => (0..5_u64).prop_map(|minutes| minutes * 60_000_000_000),
        1 => any::<u64>(),
        1 => Just(u64::MAX),
    ]
}

fn step() -> impl Strategy<Value = QueueStep> {
    prop_oneof![
        6 => delay().prop_map(QueueStep::Put),
        1 => (delay(), 1..40_u8).prop_map(|(delay, n)| QueueStep::Burst(delay, n)),
        6 => Just(QueueStep::Pop),
        2 => delay().prop_map(QueueStep::PopUntil),
    ]
}

/// The queue together with a reference map that is sorted by (time, insertion order).
#[derive(Default)]
struct QueuePair {
    queue: SimQueue<u64>,
    sorted: BTreeMap<(u64, u64), ()>,
    now: u64,
    entered: u64,
}

impl QueuePair {
    fn put(&mut self, delay: u64) {
        let at = self.now.saturating_add(delay);
        self.queue.after(Span(delay), self.entered);
        self.sorted.insert((at, self.entered), ());
        self.entered += 1;
    }

    fn pop_until(&mut self, until: u64) -> Option<u64> {
        let due = self.sorted.first_key_value().map(|(&key, ())| key);
        match due {
            Some((at, seq)) if at <= until => {
                self.sorted.remove(&(at, seq));
                self.now = at;
                Some(seq)
            }
            _ => {
                self.now = self.now.max(until);
                None
            }
        }
    }

    fn pop(&mut self) -> Option<u64> {
        if self.sorted.is_empty() {
            return None;
        }
        self.pop_until(u64::MAX)
    }

    fn step(&mut self, step: &QueueStep) {
        match *step {
            QueueStep::Put(delay) => self.put(delay),
            QueueStep::Burst(delay, n) => (0..n).for_each(|_| self.put(delay)),
            QueueStep::Pop => assert_eq!(self.queue.pop(), self.pop()),
            QueueStep::PopUntil(delay) => {
                let until = self.now.saturating_add(delay);
                assert_eq!(self.queue.pop_until(Time(until)), self.pop_until(until));
            }
        }
        self.assert_agreement();
    }

    fn assert_agreement(&self) {
        let next = self.sorted.first_key_value().map(|(&(at, _), ())| Time(at));
        assert_eq!(self.queue.next_at(), next);
        assert_eq!(self.queue.now(), Time(self.now));
        assert_eq!(self.queue.len(), self.sorted.len());
        assert_eq!(self.queue.is_empty(), self.sorted.is_empty());
        assert_eq!(self.queue.scheduled(), self.entered);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]
    #[test]
    fn queue_pops_like_a_sorted_map(
        steps in prop::collection::vec(step(), 0..400),
    ) {
        let mut pair = QueuePair::default();
        for step in &steps {
            pair.step(step);
        }
        while !pair.sorted.is_empty() {
            pair.step(&QueueStep::Pop);
        }
        pair.step(&QueueStep::Pop);
    }
}

/// The list overflows repeatedly, while both the list and the wheel contain events with equal times.
#[test]
fn order_survives_the_changes_between_list_and_wheel() {
    let mut pair = QueuePair::default();
    let mut stream = quorate_model::random::Seed(5).stream("queue", "delays");
    let mut used = 0;
    for round in 0..8 * LIST_BACKOFF {
        let burst = if round % (2 * LIST_BACKOFF) == 9 {
            2 * LIST_CAPACITY
        } else {
            0
        };
        for _ in 0..=burst {
            pair.put(stream.below(7) * SOON.0 / 4);
        }
        used += u64::from(pair.queue.list_len > 0);
        while pair.sorted.len() > 12 {
            pair.step(&QueueStep::Pop);
        }
    }
    assert!(
        (2 * LIST_BACKOFF..7 * LIST_BACKOFF).contains(&used),
        "{used}"
    );
}

/// The steady traffic of a large world: messages due in about 1 ms, and timers due in minutes.
#[test]
fn queue_keeps_order_with_many_events() {
    let mut pair = QueuePair::default();
    let mut stream = quorate_model::random::Seed(11).stream("queue", "delays");
    for i in 0..3_000 {
        pair.put(if i % 3 == 0 {
            500_000 + stream.below(1_000_000)
        } else {
            i * 100_000_000
        });
    }
    for i in 0..30_000_u64 {
        assert_eq!(pair.queue.pop(), pair.pop());
        let message = 500_000 + stream.below(1_000_000);
        let timer = 60_000_000_000 + stream.below(1_000) * 1_000_000;
        pair.put(if i % 4 == 0 { timer } else { message });
        pair.assert_agreement();
    }
    while !pair.sorted.is_empty() {
        pair.step(&QueueStep::Pop);
    }
}

#[test]
fn pop_orders_by_time_then_by_insertion() {
    let mut queue = SimQueue::default();
    for (ms, name) in [(5, "c"), (1, "a"), (5, "d"), (2, "b")] {
        queue.after(Span::from_ms(ms), name);
    }
    let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
    assert_eq!(order, ["a", "b", "c", "d"]);
    assert_eq!(queue.now(), Time::ZERO + Span::from_ms(5));
}

#[test]
fn pop_until_stops_the_clock_at_its_limit() {
    let mut queue = SimQueue::default();
    queue.after(Span::from_secs(10), ());
    assert!(queue.pop_until(Time::ZERO + Span::from_secs(3)).is_none());
    assert!(queue.pop_until(Time::ZERO + Span::from_secs(1)).is_none());
    assert_eq!(queue.now(), Time::ZERO + Span::from_secs(3), "turned back");
}

#[test]
#[should_panic(expected = "was scheduled at 00:03.000")]
fn at_refuses_an_instant_in_the_past() {
    let mut queue = SimQueue::default();
    assert!(queue.pop_until(Time::ZERO + Span::from_secs(3)).is_none());
    queue.at(Time::ZERO + Span::from_secs(2), ());
}

/// Slots are reused: memory use depends on the number of future events, not of past ones.
#[test]
fn queue_frees_memory_of_past_events() {
    let mut queue = SimQueue::default();
    for i in 0..10_u64 {
        queue.after(Span(i), i);
    }
    for i in 0..100_000_u64 {
        assert!(queue.pop().is_some());
        queue.after(SOON + Span(i % 977 * 1_000), i);
    }
    assert_eq!(queue.later.capacity(), 10);
}
