//! A slow disk, as etcd feels it: writes to the log take longer, and so do the commits of the
//! database behind it.
//!
//! The etcd model waits for the log, with all that follows for heartbeats and elections. Reads and
//! answers that wait for either are delayed here. `bench/run slow-disk` sets the result beside a
//! real etcd. Writes of Kubernetes itself, such as leases, are left out; so are image pulls and
//! volumes.

use super::MachineFault;
use crate::etcd::database::DatabaseCommits;
use crate::ids::EndpointId;
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};

#[derive(Debug, Clone, Default)]
pub(super) struct SlowDisk {
    /// The write to the member's log that is under way ends then.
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
    /// How long a write to the log takes that begins now, if it `usually` takes this time.
    pub(crate) fn log_write(&mut self, endpoint: EndpointId, usually: Span) -> Span {
        let now = self.now();
        let Some(machine) = self.machine_faults.0.get_mut(&endpoint) else {
            return usually;
        };
        let Some(factor) = machine.factor(factor) else {
            return usually;
        };
        let takes = usually.times(factor);
        machine.disk.log_until = now + takes;
        takes
    }

    /// How long a member sends nothing, because it writes to a log on a slow disk.
    pub(crate) fn log_wait(&self, endpoint: EndpointId) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        machine.map_or(Span::ZERO, |it| it.disk.log_until.since(self.now()))
    }

    /// How long a read waits for a database on a slow disk.
    pub(crate) fn database_wait(&self, endpoint: EndpointId) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        machine.map_or(Span::ZERO, |it| it.disk.database.wait(self.now()))
    }

    /// All members apply a write. Returns how long the one on this machine waits with its answer.
    pub(crate) fn apply_write(&mut self, endpoint: EndpointId) -> Span {
        let (now, usually) = (self.now(), self.fsync_median());
        let mut wait = Span::ZERO;
        for (at, machine) in &mut self.machine_faults.0 {
            if let Some(factor) = machine.factor(factor) {
                let own = machine.disk.database.apply(now, usually.times(factor));
                if *at == endpoint {
                    wait = own;
                }
            }
        }
        wait
    }
}
