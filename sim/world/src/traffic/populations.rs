//! Populations of clients: when they send requests, and their results.

use super::SimTraffic;
use crate::traffic::clients::{PopulationSettings, PopulationState};
use crate::traffic::env::{TrafficEnv, TrafficEvent};
use crate::traffic::stats::RequestStats;

impl SimTraffic {
    /// Adds clients that send no requests yet; returns their number, from 0.
    ///
    /// # Panics
    /// If the interval is zero or no system has a weight.
    pub fn add_population(&mut self, settings: PopulationSettings) -> u16 {
        let number = self.populations.len() as u16;
        self.populations
            .push(PopulationState::new(self.seed, number, settings));
        number
    }

    /// Clients begin to send requests, unless they do already.
    pub fn start(&mut self, env: &mut impl TrafficEnv, population: u16) {
        self.take_back(env);
        let clients = &mut self.populations[usize::from(population)];
        if !clients.is_running() {
            clients.start = clients.start.wrapping_add(1);
            let start = clients.start;
            env.after(
                clients.next_gap(),
                TrafficEvent::Arrival { population, start },
            );
        }
    }

    /// Clients send no new requests; requests under way continue.
    pub fn stop(&mut self, population: u16) {
        self.ways_changed();
        let clients = &mut self.populations[usize::from(population)];
        if clients.is_running() {
            clients.start = clients.start.wrapping_add(1);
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

    /// Marks the current time, for which all populations record when requests succeed again:
    /// [`RequestStats::first_success_after`].
    pub fn mark(&mut self, env: &mut impl TrafficEnv) {
        self.take_back(env);
        for clients in &mut self.populations {
            clients.stats.mark(env.now());
        }
    }

    /// Latencies of requests that begin from now on are kept apart: [`RequestStats::latencies`].
    pub fn begin_part(&mut self, env: &impl TrafficEnv) {
        for clients in &mut self.populations {
            clients.stats.begin_part(env.now());
        }
    }
}
