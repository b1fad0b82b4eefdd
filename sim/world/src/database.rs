//! A database with asynchronous replication: its primary acknowledges a write before the replicas have it.
//!
//! A lock in the Kubernetes API determines which replica is the primary (Patroni, "DCS failsafe mode": without the lock
//! a primary is demoted at once). If the primary loses the lock for long enough, a replica takes over, and the writes
//! that no replica has yet are lost. The old primary still has those writes, so it cannot follow the new primary and
//! must fetch all data again, as GitHub's primary did after 43 s without a connection (post-incident analysis of
//! 2018-10-21; the repair took a day). A replica that was disconnected fetches the writes that it missed.
//!
//! A primary that is shut down gracefully, as in a drain, first sends all its writes to a replica (PostgreSQL,
//! "Streaming Replication Protocol") and then releases the lock. This switchover loses nothing. This module does not
//! depend on pods, machines or networks.

use quorate_manifest::manifest::{Replication, Workload};
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Rate;

/// How long a pod may take to terminate: Kubernetes' default `terminationGracePeriodSeconds`.
const GRACE_PERIOD: Span = Span::from_secs(30);

/// How long writes stop in a switchover by an operator, as measured with CloudNativePG: it shuts the primary down,
/// promotes a replica and moves the Service.
const OPERATOR_SWITCHOVER: Span = Span::from_secs(9);

/// The time until another pod of an operator can become the leader after the old leader is lost: the Lease duration
/// plus controller-runtime's retry period.
#[must_use]
pub fn operator_takeover(replication: &Replication) -> Span {
    let lease = replication.operator_lease;
    lease.map_or(Span::from_secs(15), |it| it.0) + Span::from_secs(2)
}

/// The settings of a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// The replication lag. Zero means synchronous replication.
    pub lag: Span,
    /// How long the primary must be lost before a replica takes over.
    pub failover: Span,
    /// How long a switchover takes after the replica has all writes.
    pub switchover: Span,
    /// The size of the data set, in bytes.
    pub size: u64,
    /// The write rate. `None` means that there are writes, but their number is unknown.
    pub writes: Option<Rate>,
    /// The size of one write, in bytes.
    pub write_size: u64,
}

impl DatabaseSettings {
    /// The settings of a workload, if it is a database.
    #[must_use]
    pub fn of(workload: &Workload) -> Option<Self> {
        let data = workload.data?;
        let replication = data.replication?;
        Some(Self {
            lag: replication.lag.0,
            failover: replication.failover.0,
            switchover: OPERATOR_SWITCHOVER.times(workload.operator.is_some().into()),
            size: data.size.0,
            writes: data.writes,
            write_size: data.bytes_per_write().0,
        })
    }

    /// Returns the number of writes acknowledged in this period. Writes arrive at equal intervals.
    fn writes_between(&self, from: Time, to: Time) -> Option<u64> {
        let rate = u128::from(self.writes?.0);
        // Rates are in thousandths per second.
        let writes_until = |at: Time| u128::from(at.0) * rate / 1_000_000_000_000;
        Some((writes_until(to) - writes_until(from)) as u64)
    }
}

/// The part of the primary's data that a replica is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MissingData {
    /// Nothing except the writes in flight.
    Nothing,
    /// The writes since the replica was disconnected.
    Since(Time),
    Everything,
}

#[derive(Debug, Clone, Copy)]
struct DatabaseReplica {
    missing: MissingData,
    /// When the replica will have fetched the missing data.
    synced_at: Option<Time>,
}

/// The promotion of a replica to primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DatabaseFailover {
    /// The new primary.
    pub to: usize,
    /// The number of acknowledged writes that the new primary is missing, or `None` if that number is unknown.
    pub lost: Option<u64>,
}

/// What happened to a database.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DatabaseHistory {
    /// Acknowledged writes that were lost, with the time of the failover.
    pub lost_writes: Vec<(Time, u64)>,
    /// Whether all replicas are in sync, with an entry for each change.
    pub in_sync: Vec<(Time, bool)>,
    /// When all replicas will be in sync if nothing else happens. `None` if they already are, or if a replica is lost.
    pub in_sync_by: Option<Time>,
}

/// A database with its replicas, numbered from 0.
#[derive(Debug, Clone)]
pub struct SimDatabase {
    settings: DatabaseSettings,
    replicas: Vec<DatabaseReplica>,
    primary: Option<usize>,
    /// When the primary lost its lock.
    lost_since: Option<Time>,
    /// The last time at which the database operator could not detect or handle a lost primary. The failover timer
    /// starts no earlier than this.
    unattended_at: Time,
    /// After a graceful shutdown of the primary: the replica that takes over, and when it will have all writes.
    switchover: Option<(usize, Time)>,
    history: DatabaseHistory,
}

impl SimDatabase {
    /// A database that has never run.
    #[must_use]
    pub fn new(settings: DatabaseSettings) -> Self {
        Self {
            settings,
            replicas: Vec::new(),
            primary: None,
            lost_since: None,
            unattended_at: Time::ZERO,
            switchover: None,
            history: DatabaseHistory::default(),
        }
    }

    /// The primary, which may be lost, or `None` before the first start. Initially it is replica 0.
    #[must_use]
    pub fn primary(&self) -> Option<usize> {
        self.primary
    }

    /// Whether the primary accepts requests.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.primary.is_some() && self.lost_since.is_none()
    }

    /// The number of replicas that each commit waits for.
    #[must_use]
    pub fn synchronous_replicas(&self) -> usize {
        usize::from(self.settings.lag == Span::ZERO)
    }

    /// What happened so far.
    #[must_use]
    pub fn history(&self) -> &DatabaseHistory {
        &self.history
    }

    /// Whether a replica had all data when it was last observed.
    #[must_use]
    pub fn is_in_sync(&self, index: usize) -> bool {
        (self.replicas.get(index)).is_some_and(|replica| replica.missing == MissingData::Nothing)
    }

    /// Whether a replica is fetching missing data.
    #[must_use]
    pub fn is_fetching(&self, index: usize) -> bool {
        (self.replicas.get(index)).is_some_and(|replica| replica.synced_at.is_some())
    }

    /// Starts a switchover: the primary stops accepting writes, and `next` takes over as soon as it has all of them.
    pub fn switch_over(&mut self, now: Time, next: usize) {
        if self.is_serving() && self.is_in_sync(next) {
            self.start_switchover(now, next, now);
        }
    }

    /// Restarts the failover timer, because the operator that promotes replicas is not running, or still sees the
    /// primary as ready.
    pub fn note_unattended(&mut self, now: Time) {
        self.unattended_at = now;
    }

    /// Records that a replica has lost its volume, and must fetch all data again.
    pub fn empty_replica(&mut self, index: usize) {
        if let Some(emptied) = self.replicas.get_mut(index) {
            *emptied = replica_missing(MissingData::Everything);
        }
    }

    /// Records that a replica has an old volume again, which is missing the writes since this time.
    pub fn restore_replica(&mut self, index: usize, since: Time) {
        if let Some(restored) = self.replicas.get_mut(index) {
            *restored = replica_missing(MissingData::Since(since));
        }
    }

    /// Shuts down the primary; call this right after [`Self::observe`]. The first replica to have all of the primary's
    /// writes then takes over. If no replica has them within the grace period, the shutdown counts as a loss of the
    /// primary.
    pub fn shut_down_primary(&mut self, now: Time) {
        let replicas = self
            .replicas
            .iter()
            .enumerate()
            .filter(|(index, _)| Some(*index) != self.primary);
        let synced = replicas.filter_map(|(index, replica)| Some((replica.synced_by(now)?, index)));
        let earliest = synced
            .min()
            .filter(|(synced, _)| *synced <= now + GRACE_PERIOD);
        if let Some((synced, next)) = earliest.filter(|_| self.is_serving()) {
            self.start_switchover(now, next, synced);
        }
    }

    fn start_switchover(&mut self, now: Time, next: usize, synced_at: Time) {
        self.lost_since = Some(now);
        self.switchover = Some((
            next,
            synced_at + self.settings.lag + self.settings.switchover,
        ));
    }

    /// Advances the model; call it at short intervals. `connected` says for each replica whether it is running and
    /// could hold the lock, `desired` is the desired number of replicas, and `transfer` gives the time to send a number
    /// of bytes from one replica to another.
    pub fn observe(
        &mut self,
        now: Time,
        connected: &[bool],
        desired: usize,
        transfer: impl Fn(usize, usize, u64) -> Span,
    ) -> Option<DatabaseFailover> {
        if self.primary.is_none() {
            if connected.first() != Some(&true) {
                return None;
            }
            self.primary = Some(0);
            let in_sync = replica_missing(MissingData::Nothing);
            self.replicas = vec![in_sync; desired.max(connected.len())];
        }
        let replica_count = self.replicas.len().max(connected.len());
        self.replicas
            .resize(replica_count, replica_missing(MissingData::Everything));
        let is_connected = |replica: usize| connected.get(replica).copied().unwrap_or(false);
        let failover = self.replace_primary(now, is_connected);
        let primary = self.primary?;
        for index in (0..self.replicas.len()).filter(|index| *index != primary) {
            let settings = self.settings;
            let has_source = is_connected(index) && is_connected(primary);
            let transfer_time = |bytes| transfer(primary, index, bytes);
            self.replicas[index].follow(
                now,
                &settings,
                is_connected(index),
                has_source,
                transfer_time,
            );
        }
        self.record_sync_state(now, desired);
        failover
    }

    fn replace_primary(
        &mut self,
        now: Time,
        is_connected: impl Fn(usize) -> bool,
    ) -> Option<DatabaseFailover> {
        let old_primary = self.primary?;
        if let Some((next, at)) = self.switchover {
            if now < at {
                return None;
            }
            self.switchover = None;
            if is_connected(next) {
                self.replicas[next] = replica_missing(MissingData::Nothing);
                (self.primary, self.lost_since) = (Some(next), None);
                return Some(DatabaseFailover {
                    to: next,
                    lost: Some(0),
                });
            }
        }
        if is_connected(old_primary) {
            self.lost_since = None;
            return None;
        }
        let since = *self.lost_since.get_or_insert(now);
        if now.since(since.max(self.unattended_at)) < self.settings.failover {
            return None;
        }
        let is_in_sync = |at: &usize| self.replicas[*at].missing == MissingData::Nothing;
        let next = (0..self.replicas.len()).find(|at| is_connected(*at) && is_in_sync(at))?;
        let replicated_until = Time(since.0.saturating_sub(self.settings.lag.0));
        let lost = match self.settings.lag {
            Span::ZERO => Some(0),
            _ => self.settings.writes_between(replicated_until, since),
        };
        self.replicas[old_primary] = replica_missing(match lost {
            Some(0) => MissingData::Since(since),
            Some(_) | None => MissingData::Everything,
        });
        let loss_entry = lost.map(|lost| (now, lost));
        self.history.lost_writes.extend(loss_entry);
        (self.primary, self.lost_since) = (Some(next), None);
        Some(DatabaseFailover { to: next, lost })
    }

    fn record_sync_state(&mut self, now: Time, desired: usize) {
        let mut times: Vec<Time> = self
            .replicas
            .iter()
            .filter_map(|replica| replica.synced_by(now))
            .collect();
        times.sort_unstable();
        let last = desired.checked_sub(1).and_then(|last| times.get(last));
        let in_sync_by = last.copied().filter(|_| self.lost_since.is_none());
        let in_sync = in_sync_by.is_some_and(|at| at <= now);
        self.history.in_sync_by = in_sync_by.filter(|_| !in_sync);
        if self.history.in_sync.last().map(|(_, it)| *it) != Some(in_sync) {
            self.history.in_sync.push((now, in_sync));
        }
    }
}

/// A replica that lacks this data and has not started to fetch it.
fn replica_missing(missing: MissingData) -> DatabaseReplica {
    DatabaseReplica {
        missing,
        synced_at: None,
    }
}

impl DatabaseReplica {
    /// When the replica will have all data. `None` while it is missing data and not fetching it.
    fn synced_by(&self, now: Time) -> Option<Time> {
        match self.missing {
            MissingData::Nothing => Some(now),
            MissingData::Since(_) | MissingData::Everything => self.synced_at,
        }
    }

    /// Lets a connected replica follow the primary. `has_source` is true if the primary is also connected.
    fn follow(
        &mut self,
        now: Time,
        settings: &DatabaseSettings,
        connected: bool,
        has_source: bool,
        transfer_time: impl Fn(u64) -> Span,
    ) {
        let bytes = match self.missing {
            MissingData::Nothing if connected => return,
            MissingData::Nothing => {
                *self = replica_missing(MissingData::Since(now));
                return;
            }
            MissingData::Since(since) => {
                let writes = settings.writes_between(since, now).unwrap_or(0);
                let bytes = writes.saturating_mul(settings.write_size);
                bytes.min(settings.size)
            }
            MissingData::Everything => settings.size,
        };
        match self.synced_at {
            _ if !has_source => self.synced_at = None,
            None => self.synced_at = Some(now + transfer_time(bytes)),
            Some(at) if at <= now => *self = replica_missing(MissingData::Nothing),
            // The connection may have been slow only when the transfer started.
            Some(at) => self.synced_at = Some(at.min(now + transfer_time(bytes))),
        }
    }
}

#[cfg(test)]
mod tests;
