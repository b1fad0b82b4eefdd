//! Tracks how long each member has been responding. Like etcd, Quorate counts a member as healthy once it has responded
//! continuously for 5 s (`HealthInterval`, `server/etcdserver/server.go`).
//!
//! The first observation has no history, so a member counts immediately if the queried member has an active stream to
//! it (`etcd_network_active_peers`). For a member that has never responded, the 5 s start when such a stream is first
//! seen, as they do for etcd. A member that does not respond is never healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long a member must respond continuously.
const HEALTH_INTERVAL: Duration = Duration::from_secs(5);

/// The time since which each member has been responding.
#[derive(Debug, Default)]
pub(crate) struct HealthySince {
    has_observed: bool,
    since: BTreeMap<u64, Instant>,
    /// The members that have responded at least once.
    has_responded: BTreeSet<u64>,
}

impl HealthySince {
    /// Whether there has been no observation yet.
    pub(crate) fn is_new(&self) -> bool {
        !self.has_observed
    }

    /// Records an observation: the members that respond, and those to which the queried member has a stream. Returns
    /// the healthy members.
    pub(crate) fn update(
        &mut self,
        now: Instant,
        responding: &BTreeSet<u64>,
        connected: &BTreeSet<u64>,
    ) -> BTreeSet<u64> {
        let is_first = !std::mem::replace(&mut self.has_observed, true);
        self.has_responded.extend(responding);
        let present = responding | &(connected - &self.has_responded);
        self.since.retain(|id, _| present.contains(id));
        for id in &present {
            let healthy = is_first && connected.contains(id) && responding.contains(id);
            let since = if healthy {
                now.checked_sub(HEALTH_INTERVAL).unwrap_or(now)
            } else {
                now
            };
            self.since.entry(*id).or_insert(since);
        }
        let healthy = |(id, since): (&u64, &Instant)| {
            (responding.contains(id) && now.duration_since(*since) >= HEALTH_INTERVAL)
                .then_some(*id)
        };
        self.since.iter().filter_map(healthy).collect()
    }
}

/// Parses a member's metrics, and returns the peers to which it has an active stream.
pub(crate) fn active_peers(metrics: &str) -> BTreeSet<u64> {
    let peer = |line: &str| {
        let rest = line.strip_prefix("etcd_network_active_peers{")?;
        let (labels, value) = rest.split_once("} ")?;
        if value.trim().parse::<f64>().ok()? < 1.0 {
            return None;
        }
        let (_, remote) = labels.split_once("Remote=\"")?;
        u64::from_str_radix(remote.split('"').next()?, 16).ok()
    };
    metrics.lines().filter_map(peer).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u64]) -> BTreeSet<u64> {
        ids.iter().copied().collect()
    }

    #[test]
    fn first_update_trusts_active_peers() {
        let mut tracker = HealthySince::default();
        assert!(tracker.is_new());
        let now = Instant::now() + Duration::from_secs(60);
        assert_eq!(tracker.update(now, &set(&[1, 2]), &set(&[1, 3])), set(&[1]));
        assert!(!tracker.is_new());
        let later = now + Duration::from_secs(5);
        assert_eq!(
            tracker.update(later, &set(&[1, 2]), &set(&[])),
            set(&[1, 2])
        );
    }

    #[test]
    fn update_counts_members_after_the_health_interval() {
        let mut tracker = HealthySince::default();
        let start = Instant::now() + Duration::from_secs(60);
        let at = |s: u64| start + Duration::from_secs(s);
        tracker.update(at(0), &set(&[1]), &set(&[1]));
        let connected = set(&[1, 2]);
        assert_eq!(tracker.update(at(1), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(tracker.update(at(5), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(
            tracker.update(at(6), &set(&[1, 2]), &connected),
            set(&[1, 2])
        );
        assert_eq!(
            tracker.update(at(7), &set(&[1]), &connected),
            set(&[1]),
            "it is away"
        );
        assert_eq!(tracker.update(at(8), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(
            tracker.update(at(13), &set(&[1, 2]), &connected),
            set(&[1, 2])
        );
    }

    #[test]
    fn a_new_member_counts_from_its_connection_once_it_responds() {
        let mut tracker = HealthySince::default();
        let start = Instant::now() + Duration::from_secs(60);
        let at = |s: u64| start + Duration::from_secs(s);
        tracker.update(at(0), &set(&[1]), &set(&[1]));
        tracker.update(at(1), &set(&[1]), &set(&[2, 3]));
        assert_eq!(tracker.update(at(7), &set(&[1]), &set(&[2])), set(&[1]));
        // Member 3 has lost its connection in between.
        assert_eq!(
            tracker.update(at(8), &set(&[1, 2, 3]), &set(&[])),
            set(&[1, 2])
        );
    }

    #[test]
    fn active_peers_parses_metrics() {
        let text = "# TYPE etcd_network_active_peers gauge\n\
            etcd_network_active_peers{Local=\"ee5\",Remote=\"52c3d60a3d789\"} 1\n\
            etcd_network_active_peers{Local=\"ee5\",Remote=\"77\"} 0\n\
            etcd_network_client_grpc_sent_bytes_total 12\n";
        assert_eq!(active_peers(text), set(&[0x52c3d60a3d789]));
    }
}
