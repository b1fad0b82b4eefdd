//! Populations (groups of clients of one kind): when they send requests, and their results.

use super::SimTraffic;
use crate::traffic::ahead::RequestsAhead;
use crate::traffic::clients::{Arrivals, KeptConnection, PopulationSettings};
use crate::traffic::draws::{ArrivalDraws, CONNECTION, KEEP_ALIVE, RequestDraw, draw};
use crate::traffic::env::{RequestId, TrafficEnv, TrafficEvent};
use crate::traffic::stats::RequestStats;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, below};
use std::collections::VecDeque;

/// A population, its results and its open connections.
#[derive(Debug, Clone)]
pub(crate) struct PopulationState {
    pub(crate) settings: PopulationSettings,
    pub(crate) stats: RequestStats,
    pub(crate) connections: Vec<Option<KeptConnection>>,
    /// Counts starts and stops, so that earlier arrival timers are ignored. It is odd while the clients send requests,
    /// and grows by two when requests are rolled back.
    pub(crate) epoch: u16,
    /// Requests ordered by deadline. Some of them have already finished.
    pub(crate) deadlines: VecDeque<(RequestId, Time)>,
    /// When the deadlines are checked next.
    pub(crate) deadline_at: Option<Time>,
    pub(crate) ahead: RequestsAhead,
    pub(crate) draws: ArrivalDraws,
    total_weight: u64,
}

const MILLIONTHS: u64 = 1_000_000;

impl PopulationState {
    pub(crate) fn new(seed: Seed, index: u16, settings: PopulationSettings) -> Self {
        let total_weight = settings.os_mix.iter().map(|(_, w)| u64::from(*w)).sum();
        assert!(total_weight > 0, "a population of clients without a system");
        assert!(
            settings.interval > Span::ZERO,
            "requests without a gap between them"
        );
        Self {
            stats: RequestStats::default(),
            connections: vec![None; usize::from(settings.connections)],
            epoch: 0,
            deadlines: VecDeque::new(),
            deadline_at: None,
            ahead: RequestsAhead::default(),
            draws: ArrivalDraws {
                gaps: seed.stream_of(u64::from(index), "traffic-arrivals"),
                request_seeds: seed.stream_of(u64::from(index), "traffic-requests"),
            },
            total_weight,
            settings,
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.epoch % 2 == 1
    }

    /// Registers the deadline of an attempt that has started.
    pub(crate) fn add_deadline<G: TrafficEnv>(
        &mut self,
        env: &mut G,
        population: u16,
        request: RequestId,
        deadline: Time,
    ) {
        match self.deadlines.back() {
            // The new request was precomputed, so it started before the last one in the queue.
            Some((_, last)) if *last > deadline => {
                let index = self.deadlines.partition_point(|(_, it)| *it <= deadline);
                self.deadlines.insert(index, (request, deadline));
            }
            _ => self.deadlines.push_back((request, deadline)),
        }
        if self.deadline_at.is_none_or(|at| deadline < at) {
            self.deadline_at = Some(deadline);
            env.after(
                deadline.since(env.now()),
                TrafficEvent::Deadline { population },
            );
        }
    }

    #[inline(always)]
    pub(crate) fn next_gap(&mut self) -> Span {
        match self.settings.arrivals {
            Arrivals::Poisson => self.draws.gaps.exponential(self.settings.interval),
            Arrivals::Regular => self.settings.interval,
        }
    }

    #[inline(always)]
    pub(crate) fn next_request(&mut self, resolvers: u16) -> RequestDraw {
        let seed = self.draws.request_seeds.bits();
        let mut ticket = below(seed, self.total_weight);
        let mut os = self.settings.os_mix[0].0;
        for &(candidate, weight) in &self.settings.os_mix {
            os = candidate;
            if ticket < u64::from(weight) {
                break;
            }
            ticket -= u64::from(weight);
        }
        let pool_size = self.connections.len() as u64;
        let threshold = || (self.settings.keep_alive * MILLIONTHS as f64) as u64;
        let reuses = pool_size > 0 && draw(seed, KEEP_ALIVE, MILLIONTHS) < threshold();
        RequestDraw {
            seed,
            os,
            resolver: below(seed << 32, u64::from(resolvers)) as u16,
            connection: reuses.then(|| draw(seed, CONNECTION, pool_size) as u16),
        }
    }
}

impl SimTraffic {
    /// Adds a population that sends no requests yet; returns its number, from 0.
    ///
    /// # Panics
    /// If the interval is zero or no operating system has a weight.
    pub fn add_population(&mut self, settings: PopulationSettings) -> u16 {
        let number = self.populations.len() as u16;
        self.populations
            .push(PopulationState::new(self.seed, number, settings));
        number
    }

    /// Makes a population start sending requests, unless it already does.
    pub fn start(&mut self, env: &mut impl TrafficEnv, population: u16) {
        self.roll_back(env);
        let clients = &mut self.populations[usize::from(population)];
        if !clients.is_running() {
            clients.epoch = clients.epoch.wrapping_add(1);
            let epoch = clients.epoch;
            env.after(
                clients.next_gap(),
                TrafficEvent::Arrival { population, epoch },
            );
        }
    }

    /// Makes a population stop sending new requests. Requests in flight continue.
    pub fn stop(&mut self, population: u16) {
        self.paths_changed();
        let clients = &mut self.populations[usize::from(population)];
        if clients.is_running() {
            clients.epoch = clients.epoch.wrapping_add(1);
        }
    }

    /// The settings of a population.
    #[must_use]
    pub fn population(&self, population: u16) -> &PopulationSettings {
        &self.populations[usize::from(population)].settings
    }

    /// The results of a population's requests.
    #[must_use]
    pub fn stats(&self, population: u16) -> &RequestStats {
        &self.populations[usize::from(population)].stats
    }

    /// Marks the current time. Each population records its first success after it: see
    /// [`RequestStats::first_success_after`].
    pub fn mark(&mut self, env: &mut impl TrafficEnv) {
        self.roll_back(env);
        for clients in &mut self.populations {
            clients.stats.mark(env.now());
        }
    }

    /// Starts a new part of the run, whose latencies are recorded separately: see [`RequestStats::latencies`].
    pub fn begin_part(&mut self, env: &impl TrafficEnv) {
        for clients in &mut self.populations {
            clients.stats.begin_part(env.now());
        }
    }
}
