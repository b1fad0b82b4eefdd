//! The effects of a slow disk on etcd: writes to the log take longer, and so do commits of the backend database.
//!
//! The etcd model waits for the log, with all consequences for heartbeats and elections. This file delays the reads and
//! responses that wait for the log or the database. `bench/run slow-disk` compares the result with a real etcd.
//! Kubernetes' own writes, such as leases, are not modelled, nor are image pulls and volumes.

use super::MachineFault;
use crate::etcd::database::DatabaseCommits;
use crate::ids::EndpointId;
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};

#[derive(Debug, Clone, Default)]
pub(super) struct SlowDisk {
    /// When the current write to the member's log finishes.
    log_until: Time,
    database: DatabaseCommits,
}

fn factor(fault: MachineFault) -> Option<u32> {
    match fault {
        MachineFault::SlowDisk(factor) => Some(factor),
        _ => None,
    }
}

impl SharedState {
    /// The duration of a log write that starts now, given its duration on a healthy disk.
    pub(crate) fn log_write(&mut self, endpoint: EndpointId, normal_time: Span) -> Span {
        let now = self.now();
        let Some(machine) = self.machine_faults.0.get_mut(&endpoint) else {
            return normal_time;
        };
        let Some(factor) = machine.factor(factor) else {
            return normal_time;
        };
        let duration = normal_time.times(factor);
        machine.disk.log_until = now + duration;
        duration
    }

    /// How long a member sends nothing, because it is writing its log to a slow disk.
    pub(crate) fn log_wait(&self, endpoint: EndpointId) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        machine.map_or(Span::ZERO, |it| it.disk.log_until.since(self.now()))
    }

    /// How long a read waits for a database on a slow disk.
    pub(crate) fn database_wait(&self, endpoint: EndpointId) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        machine.map_or(Span::ZERO, |it| it.disk.database.wait(self.now()))
    }

    /// Applies a write on all members. Returns how long this machine's member delays its response.
    pub(crate) fn apply_write(&mut self, endpoint: EndpointId) -> Span {
        let (now, normal_time) = (self.now(), self.fsync_median());
        let mut wait = Span::ZERO;
        for (at, machine) in &mut self.machine_faults.0 {
            if let Some(factor) = machine.factor(factor) {
                let delay = machine.disk.database.apply(now, normal_time.times(factor));
                if *at == endpoint {
                    wait = delay;
                }
            }
        }
        wait
    }
}
