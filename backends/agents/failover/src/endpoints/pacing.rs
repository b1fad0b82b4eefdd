//! Limits the writes that only change topology hints.
//!
//! The EndpointSlice controller responds to each of them with a request of its own, and sends only 20 requests per
//! second by default. A backlog there would delay the removal of terminating pods.

use quorate_model::random::hash_name;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::Instant;

/// After this many writes in an interval, the remaining Services wait for the next interval.
const WRITES_PER_INTERVAL: usize = 8;
pub(super) const INTERVAL: Duration = Duration::from_secs(5);

/// The delay between two writes for one Service doubles up to this limit. While the webhook is down, the controller
/// removes the hints after each write.
const MAX_BACKOFF: Duration = Duration::from_secs(80);

#[derive(Default)]
pub(super) struct Pacing {
    last_batch: Option<Instant>,
    /// The time of the last write for each Service, and the delay before the next one.
    backoffs: BTreeMap<String, (Instant, Duration)>,
}

impl Pacing {
    /// Takes the pending writes of each Service, and returns those that are due.
    pub(super) fn select_due<T>(
        &mut self,
        own_ip: Ipv4Addr,
        mut pending: Vec<(String, Vec<T>)>,
    ) -> Vec<Vec<T>> {
        if self.last_batch.is_some_and(|it| it.elapsed() < INTERVAL) {
            return Vec::new();
        }
        self.backoffs
            .retain(|_, (at, delay)| at.elapsed() < *delay * 3);
        // Each agent has its own order, so that they rarely write the same slice.
        pending.sort_by_cached_key(|(name, _)| hash_name(&format!("{own_ip}/{name}")));
        let (mut due, mut writes, now) = (Vec::new(), 0, Instant::now());
        for (name, patches) in pending {
            let backoff = self.backoffs.get(&name);
            if writes < WRITES_PER_INTERVAL
                && backoff.is_none_or(|(at, delay)| at.elapsed() >= *delay)
            {
                let delay = backoff.map_or(INTERVAL, |(_, delay)| MAX_BACKOFF.min(*delay * 2));
                self.backoffs.insert(name, (now, delay));
                self.last_batch = Some(now);
                writes += patches.len();
                due.push(patches);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second of each write, if the hints of all `services` are removed after each write.
    async fn writes(services: u32, seconds: u32) -> Vec<u32> {
        let (mut pacing, mut writes) = (Pacing::default(), Vec::new());
        for second in 0..seconds {
            let pending = (0..services).map(|it| (it.to_string(), vec![second]));
            writes.extend(
                pacing
                    .select_due(Ipv4Addr::LOCALHOST, pending.collect())
                    .concat(),
            );
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        writes
    }

    #[tokio::test(start_paused = true)]
    async fn writes_are_limited_for_each_service_and_for_the_cluster() {
        assert_eq!(writes(1, 300).await, [0, 5, 15, 35, 75, 155, 235]);
        assert_eq!(writes(1_000, 10).await, [[0; 8], [5; 8]].concat());
    }
}
