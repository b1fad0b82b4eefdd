//! Remembers since when each member answers. Like etcd, Quorate counts a member as healthy when it
//! has answered for 5 s without a break (`HealthInterval`, `server/etcdserver/server.go`).
//!
//! At the first observation there is no history. Then a member counts at once if the asked member
//! has an active stream to it (`etcd_network_active_peers`). For a member that has never answered, the time with
//! such a stream counts, as it does for etcd. A member that does not answer is never healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long a member has to answer without a break.
const HEALTH_INTERVAL: Duration = Duration::from_secs(5);

/// Since when each member answers.
#[derive(Debug, Default)]
pub(crate) struct HealthySince {
    begun: bool,
    since: BTreeMap<u64, Instant>,
    /// The members that have answered at some time.
    known: BTreeSet<u64>,
}

impl HealthySince {
    /// Whether there was no observation yet.
    pub(crate) fn is_new(&self) -> bool {
        !self.begun
    }

    /// Adds an observation: the members that answer, and those that the asked member has a stream
    /// to. Returns the healthy ones.
    pub(crate) fn update(
        &mut self,
        now: Instant,
        answering: &BTreeSet<u64>,
        connected: &BTreeSet<u64>,
    ) -> BTreeSet<u64> {
        let first = !std::mem::replace(&mut self.begun, true);
        self.known.extend(answering);
        let present = answering | &(connected - &self.known);
        self.since.retain(|id, _| present.contains(id));
        for id in &present {
            let settled = first && connected.contains(id) && answering.contains(id);
            let since = if settled {
                now.checked_sub(HEALTH_INTERVAL).unwrap_or(now)
            } else {
                now
            };
            self.since.entry(*id).or_insert(since);
        }
        let settled = |(id, since): (&u64, &Instant)| {
            (answering.contains(id) && now.duration_since(*since) >= HEALTH_INTERVAL).then_some(*id)
        };
        self.since.iter().filter_map(settled).collect()
    }
}

/// The members that a member has an active stream to, from its metrics.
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
        let mut sight = HealthySince::default();
        assert!(sight.is_new());
        let now = Instant::now() + Duration::from_secs(60);
        assert_eq!(sight.update(now, &set(&[1, 2]), &set(&[1, 3])), set(&[1]));
        assert!(!sight.is_new());
        let later = now + Duration::from_secs(5);
        assert_eq!(sight.update(later, &set(&[1, 2]), &set(&[])), set(&[1, 2]));
    }

    #[test]
    fn update_counts_members_after_the_health_interval() {
        let mut sight = HealthySince::default();
        let start = Instant::now() + Duration::from_secs(60);
        let at = |s: u64| start + Duration::from_secs(s);
        sight.update(at(0), &set(&[1]), &set(&[1]));
        let connected = set(&[1, 2]);
        assert_eq!(sight.update(at(1), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(sight.update(at(5), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(sight.update(at(6), &set(&[1, 2]), &connected), set(&[1, 2]));
        assert_eq!(
            sight.update(at(7), &set(&[1]), &connected),
            set(&[1]),
            "it is away"
        );
        assert_eq!(sight.update(at(8), &set(&[1, 2]), &connected), set(&[1]));
        assert_eq!(
            sight.update(at(13), &set(&[1, 2]), &connected),
            set(&[1, 2])
        );
    }

    #[test]
    fn a_new_member_counts_from_its_connection_once_it_answers() {
        let mut sight = HealthySince::default();
        let start = Instant::now() + Duration::from_secs(60);
        let at = |s: u64| start + Duration::from_secs(s);
        sight.update(at(0), &set(&[1]), &set(&[1]));
        sight.update(at(1), &set(&[1]), &set(&[2, 3]));
        assert_eq!(sight.update(at(7), &set(&[1]), &set(&[2])), set(&[1]));
        // The third one has lost its connection in between.
        assert_eq!(
            sight.update(at(8), &set(&[1, 2, 3]), &set(&[])),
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
