//! The etcd snapshots that the orchestrator takes: on schedule, and before membership changes.
//!
//! A snapshot is modelled as the number of acknowledged writes in it. This module does not depend on what snapshots are
//! used for.

use super::{ClusterEnv, SimCluster};
use crate::etcd::SimEtcd;
use crate::world::events::{DriverTimer, WorldEvent};
use crate::world::view::WorldView;
use quorate_manifest::time::{Span, Time};

/// How long `quorate run` waits after a snapshot that failed (`RETRY_AFTER` in
/// `backends/service/run/src/snapshots.rs`).
const RETRY_AFTER: Span = Span::from_secs(300);

/// A join needs no new snapshot if there is one younger than this (`JOIN_SNAPSHOT_AGE` in
/// `backends/adapters/cluster/src/etcd/snapshot.rs`).
const JOIN_SNAPSHOT_AGE: Span = Span::from_secs(3_600);

#[derive(Debug, Clone, Copy)]
pub(super) struct EtcdSnapshot {
    /// The date on which the snapshot was taken.
    pub(super) taken_at: Time,
    /// The number of acknowledged writes in the snapshot.
    pub(super) writes: u64,
}

impl SimCluster {
    /// Takes a snapshot if one is due, and schedules the next check.
    pub(in crate::world) fn snapshot_if_due(&mut self, env: &mut impl ClusterEnv) {
        let every = env.world().snapshot_interval();
        let now = env.shared().date();
        let due = self.restores.snapshot.map(|newest| newest.taken_at + every);
        let wait = if every == Span::ZERO {
            RETRY_AFTER // disabled, unless another manifest is applied
        } else if let Some(due) = due.filter(|due| *due > now) {
            due.since(now)
        } else if env.driver().engine().is_some() && self.take_snapshot(env) {
            every
        } else {
            RETRY_AFTER.min(every)
        };
        let timer = WorldEvent::Control(DriverTimer::Snapshot);
        env.shared_mut().after(wait, timer);
    }

    /// Takes a snapshot that became due while idle time was skipped. A skip advances the date, but fires no timer.
    pub(in crate::world) fn snapshot_after_skip(&mut self, env: &impl ClusterEnv) {
        let (every, now) = (env.world().snapshot_interval(), env.shared().date());
        let newest = self.restores.snapshot;
        let is_due = newest.is_some_and(|newest| newest.taken_at + every <= now);
        if every > Span::ZERO && is_due && env.driver().engine().is_some() {
            self.take_snapshot(env);
        }
    }

    /// Takes a snapshot before a member joins, unless the newest one is recent.
    pub(super) fn snapshot_before_join(&mut self, env: &impl ClusterEnv) {
        let (now, newest) = (env.shared().date(), self.restores.snapshot);
        if newest.is_none_or(|newest| now.since(newest.taken_at) >= JOIN_SNAPSHOT_AGE) {
            self.take_snapshot(env);
        }
    }

    /// Takes a snapshot. Returns false if no control plane responds.
    pub(super) fn take_snapshot(&mut self, env: &impl ClusterEnv) -> bool {
        let responds = env.world().reachable_control_plane(None).is_some();
        if responds {
            self.restores.snapshot = Some(EtcdSnapshot {
                taken_at: env.shared().date(),
                writes: self.acknowledged_writes(env),
            });
        }
        responds
    }

    /// The number of acknowledged writes in etcd, including those in restored data.
    pub(super) fn acknowledged_writes(&self, env: &impl ClusterEnv) -> u64 {
        let new = env.world().etcd.map_or(0, SimEtcd::acknowledged_writes);
        self.restores.kept_writes + new
    }
}

impl WorldView<'_> {
    fn snapshot_interval(&self) -> Span {
        let kubernetes = self.manifest.spec.kubernetes.as_ref();
        kubernetes.map_or(Span::ZERO, |kubernetes| kubernetes.etcd.snapshots.every.0)
    }
}
