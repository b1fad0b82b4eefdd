//! The throughput of one TCP flow through the mesh.
//!
//! It is the smaller of a mesh agent's single-flow throughput and one TCP window per round trip (RFC 7323, 1.1). Packet
//! loss reduces it. This module does not depend on who sends what.

use quorate_manifest::time::Span;

/// The limits of a flow.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct FlowLimits {
    /// The throughput of a mesh agent for one flow, in megabits per second.
    pub agent_mbit_per_s: f64,
    /// The maximum amount of data in flight, in bytes.
    pub window_bytes: f64,
}

impl FlowLimits {
    /// The values of the planning tables `mesh.rate` and `tcp.window`, which list their sources.
    pub const DEFAULT: Self = Self {
        agent_mbit_per_s: 5_000.0,
        window_bytes: 3_145_728.0,
    };

    /// The throughput that the window allows, in megabits per second.
    #[must_use]
    pub fn by_window(self, round_trip_ms: f64) -> f64 {
        // Bytes per millisecond are kilobytes per second.
        self.window_bytes * 8.0 / 1_000.0 / round_trip_ms.max(0.001)
    }

    /// The throughput, in megabits per second.
    #[must_use]
    pub fn mbit_per_s(self, round_trip_ms: f64) -> f64 {
        self.by_window(round_trip_ms).min(self.agent_mbit_per_s)
    }

    /// The bytes that a flow carries in `span`. Uses integer arithmetic, so that the result is deterministic.
    #[must_use]
    pub fn bytes_in(self, span: Span, round_trip: Span) -> u64 {
        let by_window = u128::from(self.window_bytes as u64) * u128::from(span.0)
            / u128::from(round_trip.0.max(1));
        let by_agent = u128::from(self.agent_mbit_per_s as u64) * u128::from(span.0) / 8_000;
        by_window.min(by_agent) as u64
    }

    /// How long it takes to transfer `bytes`.
    #[must_use]
    pub fn transfer_time(self, bytes: u64, round_trip: Span) -> Span {
        let rate = self.mbit_per_s(round_trip.0 as f64 / 1e6);
        // A byte takes 8,000 ns at one megabit per second.
        Span((bytes as f64 * 8_000.0 / rate) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_time_follows_the_window_or_the_agent() {
        let terabyte = 1_000_000_000_000;
        let near = FlowLimits::DEFAULT.transfer_time(terabyte, Span::from_ms(1));
        assert_eq!(near, Span::from_secs(1_600), "at 5 Gbit/s");
        // Three MiB every 70 ms are 360 Mbit/s.
        let far = FlowLimits::DEFAULT.transfer_time(terabyte, Span::from_ms(70));
        assert_eq!(far.as_secs() / 60, 370);
        for (span, round_trip) in [(near, 1), (far, 70)] {
            let bytes = FlowLimits::DEFAULT.bytes_in(span, Span::from_ms(round_trip));
            assert!(bytes.abs_diff(terabyte) < 1_000, "{bytes}");
        }
    }
}
