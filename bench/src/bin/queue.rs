//! Compares the event queue of the simulation core with a binary heap on (time, sequence).
//!
//! Each workload keeps a number of events in the queue: one is taken out, one put in (the "hold"
//! model of Jones 1986). Prints nanoseconds for such a pair.

use quorate_bench::is_quick;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::kernel::SimQueue;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::{Duration, Instant};

/// As large as the events of a simulated world.
type QueuedEvent = [u64; 4];
/// How long each workload is measured, three times over.
const WALL: Duration = Duration::from_millis(150);
const QUICK_WALL: Duration = Duration::from_millis(10);

trait EventQueue: Default {
    fn put(&mut self, delay: Span, event: QueuedEvent);
    fn take(&mut self) -> QueuedEvent;
    fn now(&self) -> Time;
}

impl EventQueue for SimQueue<QueuedEvent> {
    fn put(&mut self, delay: Span, event: QueuedEvent) {
        self.after(delay, event);
    }
    fn take(&mut self) -> QueuedEvent {
        self.pop().expect("an event waits")
    }
    fn now(&self) -> Time {
        SimQueue::now(self)
    }
}

#[derive(Default)]
struct HeapQueue {
    now: Time,
    sequence: u64,
    heap: BinaryHeap<Reverse<(Time, u64, QueuedEvent)>>,
}

impl EventQueue for HeapQueue {
    fn put(&mut self, delay: Span, event: QueuedEvent) {
        self.heap
            .push(Reverse((self.now + delay, self.sequence, event)));
        self.sequence += 1;
    }
    fn take(&mut self) -> QueuedEvent {
        let Reverse((at, _, event)) = self.heap.pop().expect("an event waits");
        self.now = at;
        event
    }
    fn now(&self) -> Time {
        self.now
    }
}

/// The number of waiting events, and the delay of a new one.
struct QueueWorkload {
    name: &'static str,
    waiting: usize,
    delay: fn(&mut SeededRng) -> Span,
}

/// A message of 1 ms on average.
fn message(stream: &mut SeededRng) -> Span {
    stream.between(Span::from_us(500), Span::from_us(1_500))
}

/// Mostly messages; every twentieth event is a client's timer, up to ten minutes ahead.
fn mixed(stream: &mut SeededRng) -> Span {
    if stream.below(20) == 0 {
        stream.between(Span::from_secs(1), Span::from_secs(600))
    } else {
        message(stream)
    }
}

/// All at a multiple of 1 ms: many events at one instant.
fn same_instant(stream: &mut SeededRng) -> Span {
    Span::from_ms(stream.below(2))
}

const WORKLOADS: [QueueWorkload; 8] = [
    QueueWorkload {
        name: "messages",
        waiting: 4,
        delay: message,
    },
    QueueWorkload {
        name: "messages",
        waiting: 100,
        delay: message,
    },
    QueueWorkload {
        name: "messages",
        waiting: 1_000,
        delay: message,
    },
    QueueWorkload {
        name: "messages",
        waiting: 100_000,
        delay: message,
    },
    QueueWorkload {
        name: "mixed horizons",
        waiting: 100,
        delay: mixed,
    },
    QueueWorkload {
        name: "mixed horizons",
        waiting: 10_000,
        delay: mixed,
    },
    QueueWorkload {
        name: "mixed horizons",
        waiting: 1_000_000,
        delay: mixed,
    },
    QueueWorkload {
        name: "same instant",
        waiting: 1_000,
        delay: same_instant,
    },
];

/// Nanoseconds for one event taken out and one put in: the median of three measurements.
fn hold<A: EventQueue>(workload: &QueueWorkload, wall: Duration) -> f64 {
    let mut agenda = A::default();
    let mut stream = Seed(7).stream(workload.name, "delays");
    for i in 0..workload.waiting as u64 {
        agenda.put((workload.delay)(&mut stream), [i; 4]);
    }
    let mut rates = [0.0; 3];
    for rate in &mut rates {
        let start = Instant::now();
        let mut pairs = 0_u64;
        while start.elapsed() < wall {
            for _ in 0..10_000 {
                let event = agenda.take();
                agenda.put((workload.delay)(&mut stream), event);
            }
            pairs += 10_000;
        }
        *rate = start.elapsed().as_nanos() as f64 / pairs as f64;
    }
    assert!(agenda.now() > Time::ZERO, "time stood still");
    rates.sort_unstable_by(f64::total_cmp);
    rates[1]
}

fn main() -> Result<(), String> {
    let quick = is_quick(std::env::args().skip(1))?;
    let wall = if quick { QUICK_WALL } else { WALL };
    println!(
        "{:<16} {:>9} {:>10} {:>10} {:>9}",
        "workload", "waiting", "queue ns", "heap ns", "quotient"
    );
    for workload in &WORKLOADS {
        let (queue, heap) = (
            hold::<SimQueue<QueuedEvent>>(workload, wall),
            hold::<HeapQueue>(workload, wall),
        );
        println!(
            "{:<16} {:>9} {:>10.1} {:>10.1} {:>9.2}",
            workload.name,
            workload.waiting,
            queue,
            heap,
            heap / queue
        );
    }
    Ok(())
}
