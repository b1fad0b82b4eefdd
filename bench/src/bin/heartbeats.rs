//! The heartbeat benchmark on Quorate's simulation core. Prints one line, as `measure` describes.
//!
//! A leader sends a heartbeat to each follower every 100 ms, and each follower acknowledges. The
//! latency of a message comes from the random stream of its link; each delivery is an event and a
//! link of the trace's hash chain, as in the product. There are no faults and no other protocol.

use quorate_bench::measure::{self, BenchRequest, HeartbeatCounts, PERIOD};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::kernel::{HashChain, SimQueue};
use std::process::ExitCode;
use std::time::Duration;

#[derive(Debug, Clone, Copy)]
enum HeartbeatEvent {
    /// The leader's timer.
    Beat,
    /// A heartbeat of this round reaches a follower.
    Heartbeat { to: u32, round: u32 },
    /// A follower's acknowledgement of this round reaches the leader.
    Ack { from: u32, round: u32 },
}

/// A follower: the two directions of its link, and what both ends know.
struct FollowerLink {
    to_follower: SeededRng,
    to_leader: SeededRng,
    /// The latest round that the follower received.
    heard: u32,
    /// The latest round that the leader knows to be received.
    acknowledged: u32,
}

struct HeartbeatWorld {
    queue: SimQueue<HeartbeatEvent>,
    chain: HashChain,
    links: Vec<FollowerLink>,
    round: u32,
    traffic: HeartbeatCounts,
}

/// Latency of one message, of 1 ms on average.
fn latency(stream: &mut SeededRng) -> Span {
    stream.between(Span::from_us(500), Span::from_us(1_500))
}

impl HeartbeatWorld {
    fn new(nodes: usize, seed: Seed) -> Self {
        let followers = 1..nodes as u64;
        let links = followers.map(|node| FollowerLink {
            to_follower: seed.stream_of(node, "latency to follower"),
            to_leader: seed.stream_of(node, "latency to leader"),
            heard: 0,
            acknowledged: 0,
        });
        let mut world = Self {
            queue: SimQueue::default(),
            chain: HashChain::default(),
            links: links.collect(),
            round: 0,
            traffic: HeartbeatCounts {
                heartbeats: 0,
                acks: 0,
            },
        };
        world.queue.after(Span::from_ms(1), HeartbeatEvent::Beat);
        world
    }

    fn advance(&mut self, slice: Duration) -> HeartbeatCounts {
        let until = self.queue.now() + Span::from_ns(slice.as_nanos() as u64);
        while let Some(event) = self.queue.pop_until(until) {
            self.happen(event);
        }
        self.traffic
    }

    fn happen(&mut self, event: HeartbeatEvent) {
        let now = self.queue.now();
        match event {
            HeartbeatEvent::Beat => self.beat(now),
            HeartbeatEvent::Heartbeat { to, round } => {
                self.chain.add(trace_word(1, to, round), now.0);
                let link = &mut self.links[to as usize];
                link.heard = link.heard.max(round);
                let delay = latency(&mut link.to_leader);
                self.queue
                    .after(delay, HeartbeatEvent::Ack { from: to, round });
                self.traffic.heartbeats += 1;
            }
            HeartbeatEvent::Ack { from, round } => {
                self.chain.add(trace_word(2, from, round), now.0);
                let link = &mut self.links[from as usize];
                assert!(
                    round <= link.heard,
                    "an acknowledgement of what was never heard"
                );
                link.acknowledged = link.acknowledged.max(round);
                self.traffic.acks += 1;
            }
        }
    }

    fn beat(&mut self, now: Time) {
        self.round += 1;
        let round = self.round;
        self.chain.add(trace_word(0, 0, round), now.0);
        for (to, link) in self.links.iter_mut().enumerate() {
            let to = to as u32;
            let delay = latency(&mut link.to_follower);
            self.queue
                .after(delay, HeartbeatEvent::Heartbeat { to, round });
        }
        let period = Span::from_ns(PERIOD.as_nanos() as u64);
        self.queue.after(period, HeartbeatEvent::Beat);
    }
}

/// An event as one word of the trace.
fn trace_word(kind: u64, node: u32, round: u32) -> u64 {
    kind << 62 ^ u64::from(node) << 32 ^ u64::from(round)
}

fn run(request: BenchRequest) -> Result<String, String> {
    let mut world = HeartbeatWorld::new(request.nodes, Seed(7));
    let sample = measure::measure(request, PERIOD, |slice| world.advance(slice));
    sample.verify()?;
    let HeartbeatCounts { heartbeats, acks } = world.traffic;
    let beats = u64::from(world.round);
    assert_eq!(
        world.chain.links(),
        heartbeats + acks + beats,
        "something happened outside the trace"
    );
    Ok(sample.line())
}

fn main() -> ExitCode {
    match measure::request(std::env::args().skip(1)).and_then(run) {
        Ok(line) => {
            println!("{line}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
