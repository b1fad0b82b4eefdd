//! Derives a symptom from the pings through one or more tunnels.

use super::incident::Cause;
use quorate_hosts::LinkHealth;
use std::time::Duration;

/// No healthy path between two data centers is this slow.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(450);

/// The sums of the ping statistics of several tunnels.
#[derive(Debug, Default)]
pub(crate) struct PingTotals {
    links: u32,
    relayed_links: u32,
    /// The number of tunnels in which full-size pings get no reply.
    links_losing_large: u32,
    sent: u32,
    lost: u32,
    min_rtt: Option<Duration>,
}

impl PingTotals {
    pub(crate) fn of<'a>(links: impl IntoIterator<Item = &'a LinkHealth>) -> Self {
        let mut totals = Self::default();
        for link in links {
            totals.add(link);
        }
        totals
    }

    pub(super) fn add(&mut self, link: &LinkHealth) {
        self.links += 1;
        self.relayed_links += u32::from(link.relay.is_some());
        self.links_losing_large += u32::from(link.ping_large_ok == Some(false));
        self.sent += link.pings_sent;
        self.lost += link.pings_lost;
        self.min_rtt = self.min_rtt.into_iter().chain(link.min_rtt).min();
    }

    pub(super) fn loss(&self) -> Option<f64> {
        (self.sent > 0).then(|| f64::from(self.lost) / f64::from(self.sent))
    }

    pub(super) fn rtt_ms(&self) -> Option<f64> {
        self.min_rtt.map(|it| it.as_secs_f64() * 1e3)
    }

    /// Returns the symptom, if any. Packet loss takes precedence over the loss of large packets, which it also causes.
    pub(crate) fn cause(&self) -> Option<Cause> {
        // A healthy path may lose 3%, and three more pings by chance.
        let is_lossy = self.lost > 3 + self.sent * 3 / 100 || self.lost * 2 >= self.sent;
        let causes = [
            (self.lost == self.sent, Cause::Unreachable),
            (is_lossy, Cause::Loss),
            (self.links_losing_large == self.links, Cause::LargePackets),
            (self.min_rtt >= Some(SLOW_ROUND_TRIP), Cause::Delay),
            (self.relayed_links == self.links, Cause::Relayed),
        ];
        causes
            .into_iter()
            .find(|it| it.0 && self.sent > 0)
            .map(|it| it.1)
    }
}
