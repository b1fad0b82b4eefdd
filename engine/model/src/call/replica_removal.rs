//! Whether a database can do without a replica. The data guard asks this, and so does the adapter that removes the replica.

use super::databases::{DatabaseView, ReplicaState, ReplicaView, RetainedVolumes};
use crate::resource::ResourceId;

/// Says whether a machine works. The cluster may show its replicas as current for a while after its end.
type Works<'a> = &'a dyn Fn(&ResourceId) -> bool;

/// Why a database cannot do without a replica now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DatabaseRefusal {
    /// All its replicas are on the machine.
    Together,
    /// So many of them are on the machine, and a drain would stop them at once.
    Several(u32),
    /// It has a replica on this machine, which does not work.
    Down(ResourceId),
    /// This replica is not current. None: one is missing.
    Behind(Option<ReplicaView>),
    /// Its state cannot be relied on, for this cause.
    Unsettled(String),
    /// No node could take the successor, for this cause.
    NoSuccessor(String),
    /// An empty successor would count as up to date.
    NoReadinessProbe,
    /// The replica is the primary.
    Primary,
}

impl DatabaseRefusal {
    /// The refusal as a sentence about the named database.
    #[must_use]
    pub fn describe(&self, database: &str) -> String {
        match self {
            Self::Together => format!("the node has all replicas of the database {database}"),
            Self::Several(count) => format!(
                "the node has {count} replicas of the database {database}, and only one may be \
                 down at a time"
            ),
            Self::Down(machine) => {
                format!("the database {database} has a replica on {machine}, which is not ready")
            }
            Self::Behind(None) => format!("the database {database} lacks a replica"),
            Self::Behind(Some(ReplicaView { name, state, .. })) => {
                let state = match state {
                    ReplicaState::CatchingUp => "is catching up",
                    ReplicaState::Retiring => "is being removed",
                    _ => "is not known to be up to date",
                };
                format!("the replica {name} of the database {database} {state}")
            }
            Self::Unsettled(why) => format!("the database {database} is not stable: {why}"),
            Self::NoSuccessor(why) => {
                format!("no node can take a new replica of the database {database}: {why}")
            }
            Self::NoReadinessProbe => format!(
                "the database {database} has no readiness probe, so an empty replica would count \
                 as up to date; add one to the container that mounts its volume, or remove the \
                 annotation quorate.dev/replicas-needed so that Quorate copies the volume"
            ),
            Self::Primary => format!("the node has the primary of the database {database}"),
        }
    }
}

impl DatabaseView {
    /// The replica on a machine that is given up next. None if all are gone from there.
    #[must_use]
    pub fn next_to_retire(&self, machine: &ResourceId) -> Option<&ReplicaView> {
        let own = self.living().filter(|it| it.machine == *machine);
        own.min_by_key(|replica| match replica.state {
            ReplicaState::Retiring | ReplicaState::Retired => 0,
            ReplicaState::CatchingUp | ReplicaState::Unknown => 1,
            ReplicaState::Current => 2,
            ReplicaState::Primary => 3,
        })
    }

    /// Why that replica may not be given up now. An adapter asks this once more right before it deletes a claim.
    #[must_use]
    pub fn reason_not_to_retire(&self, machine: &ResourceId) -> Option<String> {
        let refusal = self.allow_retirement(machine, &|_| true).err()?;
        Some(refusal.describe(&self.name))
    }

    /// The replicas that have not been removed.
    pub fn living(&self) -> impl Iterator<Item = &ReplicaView> {
        let all = self.replicas.iter();
        all.filter(|replica| replica.state != ReplicaState::Retired)
    }

    /// Whether the next replica on a machine may be removed.
    pub fn allow_retirement(
        &self,
        machine: &ResourceId,
        works: Works,
    ) -> Result<(), DatabaseRefusal> {
        let Some(replica) = self.next_to_retire(machine) else {
            return Ok(());
        };
        let own = self.living().filter(|it| it.machine == *machine);
        if own.count() >= self.wanted as usize {
            return Err(DatabaseRefusal::Together);
        }
        if self.lacks_readiness_probe && replica.state != ReplicaState::Retiring {
            return Err(DatabaseRefusal::NoReadinessProbe);
        }
        self.has_current(1, |other| other.name != replica.name, works)?;
        match (replica.state, &replica.no_successor) {
            (ReplicaState::Retiring, _) => Ok(()),
            (_, Some(why)) => Err(DatabaseRefusal::NoSuccessor(why.clone())),
            (ReplicaState::Primary, None) => Err(DatabaseRefusal::Primary),
            (_, None) => Ok(()),
        }
    }

    /// The removed replica on a machine that can get its volumes back, if the database still lacks a replica.
    #[must_use]
    pub fn next_to_roll_back(&self, machine: &ResourceId) -> Option<&ReplicaView> {
        let current = self.living().filter(|it| it.state.is_current()).count();
        let mut own = self.replicas.iter().filter(|it| it.machine == *machine);
        own.find(|it| it.retained == Some(RetainedVolumes::Returnable))
            .filter(|_| current < self.wanted as usize)
    }

    /// Whether a removed replica may take the place of its successor: the other replicas have every write.
    pub fn allow_rollback(&self, old: &ReplicaView, works: Works) -> Result<(), DatabaseRefusal> {
        if self.primary.as_ref() == Some(&old.name) {
            let why = format!("the new replica {} is its primary", old.name);
            return Err(DatabaseRefusal::Unsettled(why));
        }
        self.has_current(1, |it| it.name != old.name, works)
    }

    /// Why the database does not have all its replicas up to date, with the state of a pod that is not Ready.
    #[must_use]
    pub fn why_incomplete(&self, works: Works) -> Option<String> {
        let reason = self
            .has_current(0, |_| true, works)
            .err()?
            .describe(&self.name);
        Some(match &self.pod_problem {
            Some(problem) => format!("{reason}: {problem}"),
            None => reason,
        })
    }

    /// Whether the replicas that `count` are current, and are all but `missing` of the wanted ones.
    pub fn has_current(
        &self,
        missing: u32,
        counts: impl Fn(&ReplicaView) -> bool,
        works: Works,
    ) -> Result<(), DatabaseRefusal> {
        let counted = || self.living().filter(|replica| counts(replica));
        let is_current = |it: &&ReplicaView| it.state.is_current() && works(&it.machine);
        let current = counted().filter(is_current).count() as u32;
        let wanted = self.wanted.saturating_sub(missing).max(1);
        if current < wanted {
            return Err(match counted().find(|it| !works(&it.machine)) {
                Some(down) => DatabaseRefusal::Down(down.machine.clone()),
                None => DatabaseRefusal::Behind(counted().find(|it| !is_current(it)).cloned()),
            });
        }
        let unsettled = self.unsettled.clone().or_else(|| self.unready_primary());
        unsettled.map_or(Ok(()), |why| Err(DatabaseRefusal::Unsettled(why)))
    }

    /// A primary whose pod is not ready has the state of any other broken replica, but may have writes that they lack.
    fn unready_primary(&self) -> Option<String> {
        let primary = self.primary.as_ref()?;
        let state = self.living().find(|it| it.name == *primary)?.state;
        matches!(state, ReplicaState::Unknown | ReplicaState::CatchingUp)
            .then(|| format!("its primary {primary} is not ready"))
    }
}
