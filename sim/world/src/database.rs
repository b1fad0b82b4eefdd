//! A database whose replicas follow late: its primary acknowledges a write before they have it.
//!
//! A lock in the Kubernetes API says which copy is the primary (Patroni, "DCS failsafe mode": without the
//! lock a primary is demoted at once). If it loses the lock for long enough, a replica takes over, and
//! the writes that no replica has yet are lost. The old primary still has them and cannot follow the new
//! one: it gets all data again, as GitHub's did after 43 s without a connection (post-incident analysis of
//! 2018-10-21; the repair took a day). A replica that was away fetches what it missed.
//!
//! A primary that is shut down in order, as in a drain, first sends all its writes to a replica (PostgreSQL,
//! "Streaming Replication Protocol") and then releases the lock. This switchover loses nothing. Must not know
//! pods, machines or networks.

use quorate_manifest::manifest::{Replication, Workload};
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Rate;

/// How long a pod may take to end: Kubernetes' default of `terminationGracePeriodSeconds`.
const GRACE_PERIOD: Span = Span::from_secs(30);

/// How long writes stop in a switchover by an operator, as measured with CloudNativePG: it shuts the primary down,
/// promotes a replica and moves the Service.
const OPERATOR_SWITCHOVER: Span = Span::from_secs(9);

/// Until another pod of an operator may lead after the loss of its leader: the Lease, and controller-runtime's retry
/// period.
#[must_use]
pub fn operator_takeover(replication: &Replication) -> Span {
    let lease = replication.operator_lease;
    lease.map_or(Span::from_secs(15), |it| it.0) + Span::from_secs(2)
}

/// The settings of a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// How far replicas are behind.
    pub lag: Span,
    /// How long the primary must be lost until a replica takes over.
    pub failover: Span,
    /// How long a switchover takes after the replica has all writes.
    pub switchover: Span,
    /// The size of the data set, in bytes.
    pub size: u64,
    /// Writes; `None`: some, nobody knows how many.
    pub writes: Option<Rate>,
    /// What a write weighs, in bytes.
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

    /// How many writes were acknowledged in this time. They come at equal intervals.
    fn writes_between(&self, from: Time, to: Time) -> Option<u64> {
        let rate = u128::from(self.writes?.0);
        // Rates are in thousandths per second.
        let number = |at: Time| u128::from(at.0) * rate / 1_000_000_000_000;
        Some((number(to) - number(from)) as u64)
    }
}

/// What a copy lacks of the primary's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MissingData {
    /// Nothing but what is on its way.
    Nothing,
    /// The writes since it was away.
    Since(Time),
    /// It has to get everything.
    Everything,
}

#[derive(Debug, Clone, Copy)]
struct DatabaseReplica {
    missing: MissingData,
    /// When it will have fetched that.
    whole_at: Option<Time>,
}

/// A replica has taken over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DatabaseFailover {
    /// The new primary.
    pub to: usize,
    /// Acknowledged writes that it lacks; `None`: nobody knows how many.
    pub lost: Option<u64>,
}

/// What happened to a database.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DatabaseHistory {
    /// Acknowledged writes that were lost, with the time of the failover.
    pub lost_writes: Vec<(Time, u64)>,
    /// Whether all copies are whole, with an entry for each change.
    pub whole: Vec<(Time, bool)>,
    /// When they will be whole again, if nothing else happens. `None`: they are, or a copy is lost.
    pub whole_by: Option<Time>,
}

/// A database with its copies, numbered from 0.
#[derive(Debug, Clone)]
pub struct SimDatabase {
    settings: DatabaseSettings,
    copies: Vec<DatabaseReplica>,
    primary: Option<usize>,
    /// Since when the primary is without its lock.
    lost_since: Option<Time>,
    /// When its operator last could not have known of a loss, or could not have acted.
    unattended_at: Time,
    /// The primary was shut down in order: the replica that takes over, and when it has all writes.
    switchover: Option<(usize, Time)>,
    history: DatabaseHistory,
}

impl SimDatabase {
    /// A database that has never run.
    #[must_use]
    pub fn new(settings: DatabaseSettings) -> Self {
        Self {
            settings,
            copies: Vec::new(),
            primary: None,
            lost_since: None,
            unattended_at: Time::ZERO,
            switchover: None,
            history: DatabaseHistory::default(),
        }
    }

    /// The primary, which may be lost; `None` before the first start. At first it is copy 0.
    #[must_use]
    pub fn primary(&self) -> Option<usize> {
        self.primary
    }

    /// Whether the primary takes requests.
    #[must_use]
    pub fn serves(&self) -> bool {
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

    /// Whether a copy had all data when it was last observed.
    #[must_use]
    pub fn is_whole(&self, at: usize) -> bool {
        (self.copies.get(at)).is_some_and(|copy| copy.missing == MissingData::Nothing)
    }

    /// Whether a replica is fetching data that it lacks.
    #[must_use]
    pub fn is_fetching(&self, at: usize) -> bool {
        (self.copies.get(at)).is_some_and(|copy| copy.whole_at.is_some())
    }

    /// The primary stops taking writes, and this replica takes over as soon as it has all of them.
    pub fn switch_over(&mut self, now: Time, next: usize) {
        if self.serves() && self.is_whole(next) {
            self.begin_switchover(now, next, now);
        }
    }

    /// The operator that promotes replicas does not run, or sees a primary that is ready. The time until a
    /// failover begins again.
    pub fn note_unattended(&mut self, now: Time) {
        self.unattended_at = now;
    }

    /// A replica has lost its volume, and has to get all data again.
    pub fn empty_copy(&mut self, at: usize) {
        if let Some(emptied) = self.copies.get_mut(at) {
            *emptied = copy(MissingData::Everything);
        }
    }

    /// A replica has an old volume again, which lacks the writes since this time.
    pub fn restore_copy(&mut self, at: usize, since: Time) {
        if let Some(restored) = self.copies.get_mut(at) {
            *restored = copy(MissingData::Since(since));
        }
    }

    /// The primary, which was just observed, is told to end. The replica that has all its writes first takes over
    /// then. If none has them within the grace period, the end counts as a loss of the primary.
    pub fn shut_down_primary(&mut self, now: Time) {
        let replicas = self
            .copies
            .iter()
            .enumerate()
            .filter(|(at, _)| Some(*at) != self.primary);
        let whole = replicas.filter_map(|(at, copy)| Some((copy.whole_by(now)?, at)));
        let first = whole
            .min()
            .filter(|(whole, _)| *whole <= now + GRACE_PERIOD);
        if let Some((whole, next)) = first.filter(|_| self.serves()) {
            self.begin_switchover(now, next, whole);
        }
    }

    /// `whole`: when the replica has caught up.
    fn begin_switchover(&mut self, now: Time, next: usize, whole: Time) {
        self.lost_since = Some(now);
        self.switchover = Some((next, whole + self.settings.lag + self.settings.switchover));
    }

    /// To be called at short intervals. `connected` tells for each copy whether it runs and could hold the
    /// lock, `wanted` is the number of copies that there should be, and `transfer` the time that so many
    /// bytes take from one copy to another.
    pub fn observe(
        &mut self,
        now: Time,
        connected: &[bool],
        wanted: usize,
        transfer: impl Fn(usize, usize, u64) -> Span,
    ) -> Option<DatabaseFailover> {
        if self.primary.is_none() {
            if connected.first() != Some(&true) {
                return None;
            }
            self.primary = Some(0);
            let whole = copy(MissingData::Nothing);
            self.copies = vec![whole; wanted.max(connected.len())];
        }
        let known = self.copies.len().max(connected.len());
        self.copies.resize(known, copy(MissingData::Everything));
        let is_connected = |copy: usize| connected.get(copy).copied().unwrap_or(false);
        let failover = self.replace_primary(now, is_connected);
        let primary = self.primary?;
        for at in (0..self.copies.len()).filter(|at| *at != primary) {
            let settings = self.settings;
            let source = is_connected(at) && is_connected(primary);
            let takes = |bytes| transfer(primary, at, bytes);
            self.copies[at].follow(now, &settings, is_connected(at), source, takes);
        }
        self.note_whole(now, wanted);
        failover
    }

    fn replace_primary(
        &mut self,
        now: Time,
        is_connected: impl Fn(usize) -> bool,
    ) -> Option<DatabaseFailover> {
        let old = self.primary?;
        if let Some((next, at)) = self.switchover {
            if now < at {
                return None;
            }
            self.switchover = None;
            if is_connected(next) {
                self.copies[next] = copy(MissingData::Nothing);
                (self.primary, self.lost_since) = (Some(next), None);
                return Some(DatabaseFailover {
                    to: next,
                    lost: Some(0),
                });
            }
        }
        if is_connected(old) {
            self.lost_since = None;
            return None;
        }
        let since = *self.lost_since.get_or_insert(now);
        if now.since(since.max(self.unattended_at)) < self.settings.failover {
            return None;
        }
        let is_whole = |at: &usize| self.copies[*at].missing == MissingData::Nothing;
        let next = (0..self.copies.len()).find(|at| is_connected(*at) && is_whole(at))?;
        let behind = Time(since.0.saturating_sub(self.settings.lag.0));
        let lost = match self.settings.lag {
            Span::ZERO => Some(0),
            _ => self.settings.writes_between(behind, since),
        };
        self.copies[old] = copy(match lost {
            Some(0) => MissingData::Since(since),
            Some(_) | None => MissingData::Everything,
        });
        let known = lost.map(|lost| (now, lost));
        self.history.lost_writes.extend(known);
        (self.primary, self.lost_since) = (Some(next), None);
        Some(DatabaseFailover { to: next, lost })
    }

    fn note_whole(&mut self, now: Time, wanted: usize) {
        let mut times: Vec<Time> = self
            .copies
            .iter()
            .filter_map(|copy| copy.whole_by(now))
            .collect();
        times.sort_unstable();
        let last = wanted.checked_sub(1).and_then(|last| times.get(last));
        let whole_by = last.copied().filter(|_| self.lost_since.is_none());
        let whole = whole_by.is_some_and(|at| at <= now);
        self.history.whole_by = whole_by.filter(|_| !whole);
        if self.history.whole.last().map(|(_, known)| *known) != Some(whole) {
            self.history.whole.push((now, whole));
        }
    }
}

fn copy(missing: MissingData) -> DatabaseReplica {
    DatabaseReplica {
        missing,
        whole_at: None,
    }
}

impl DatabaseReplica {
    /// When it lacks nothing; `None` while it fetches nothing.
    fn whole_by(&self, now: Time) -> Option<Time> {
        match self.missing {
            MissingData::Nothing => Some(now),
            MissingData::Since(_) | MissingData::Everything => self.whole_at,
        }
    }

    /// A replica follows the primary if it is connected; `source`: the primary is, too.
    fn follow(
        &mut self,
        now: Time,
        settings: &DatabaseSettings,
        connected: bool,
        source: bool,
        takes: impl Fn(u64) -> Span,
    ) {
        let bytes = match self.missing {
            MissingData::Nothing if connected => return,
            MissingData::Nothing => {
                *self = copy(MissingData::Since(now));
                return;
            }
            MissingData::Since(since) => {
                let writes = settings.writes_between(since, now).unwrap_or(0);
                let bytes = writes.saturating_mul(settings.write_size);
                bytes.min(settings.size)
            }
            MissingData::Everything => settings.size,
        };
        match self.whole_at {
            _ if !source => self.whole_at = None,
            None => self.whole_at = Some(now + takes(bytes)),
            Some(at) if at <= now => *self = copy(MissingData::Nothing),
            // The connection may have been slow only when the copy began.
            Some(at) => self.whole_at = Some(at.min(now + takes(bytes))),
        }
    }
}

#[cfg(test)]
mod tests;
