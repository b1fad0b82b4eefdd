//! Whether a database can tolerate the removal of a replica. Both the data guard and the adapter check this.

use super::databases::{DatabaseView, ReplicaState, ReplicaView, RetainedVolumes};
use crate::resource::ResourceId;

/// Tests whether a machine is healthy. The cluster may report a failed machine's replicas as current for a while.
type IsHealthy<'a> = &'a dyn Fn(&ResourceId) -> bool;

/// Why a database cannot currently tolerate the removal of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DatabaseRefusal {
    /// All of the database's replicas are on the machine that is to be removed or drained.
    AllOnMachine,
    /// This many of the database's replicas are on the machine, and a drain would stop them all at once.
    Several(u32),
    /// The database has a replica on the given machine, which is not healthy.
    Down(ResourceId),
    /// The given replica is not up to date. `None` means that a replica is missing.
    Behind(Option<ReplicaView>),
    /// The database's reported state is unreliable, for the given reason.
    Unsettled(String),
    /// No node could run the successor (the replica that replaces the removed one), for the given reason.
    NoSuccessor(String),
    /// The pods have no readiness probe, so a successor without data would count as up to date.
    NoReadinessProbe,
    /// The replica is the primary.
    Primary,
}

impl DatabaseRefusal {
    /// The refusal as a sentence about the named database.
    #[must_use]
    pub fn describe(&self, database: &str) -> String {
        match self {
            Self::AllOnMachine => format!("the node has all replicas of the database {database}"),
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
    /// Returns the replica on a machine to remove next, or `None` if the machine has none left.
    #[must_use]
    pub fn next_to_retire(&self, machine: &ResourceId) -> Option<&ReplicaView> {
        let on_machine = self
            .remaining_replicas()
            .filter(|it| it.machine == *machine);
        on_machine.min_by_key(|replica| match replica.state {
            ReplicaState::Retiring | ReplicaState::Retired => 0,
            ReplicaState::CatchingUp | ReplicaState::Unknown => 1,
            ReplicaState::Current => 2,
            ReplicaState::Primary => 3,
        })
    }

    /// Returns why [`Self::next_to_retire`] must not be removed now. The adapter rechecks before deleting a claim.
    #[must_use]
    pub fn reason_not_to_retire(&self, machine: &ResourceId) -> Option<String> {
        let refusal = self.allow_retirement(machine, &|_| true).err()?;
        Some(refusal.describe(&self.name))
    }

    /// The replicas that have not been removed.
    pub fn remaining_replicas(&self) -> impl Iterator<Item = &ReplicaView> {
        let all = self.replicas.iter();
        all.filter(|replica| replica.state != ReplicaState::Retired)
    }

    /// Checks whether the next replica on a machine may be removed.
    pub fn allow_retirement(
        &self,
        machine: &ResourceId,
        is_healthy: IsHealthy,
    ) -> Result<(), DatabaseRefusal> {
        let Some(replica) = self.next_to_retire(machine) else {
            return Ok(());
        };
        let on_machine = self
            .remaining_replicas()
            .filter(|it| it.machine == *machine);
        if on_machine.count() >= self.desired as usize {
            return Err(DatabaseRefusal::AllOnMachine);
        }
        if self.lacks_readiness_probe && replica.state != ReplicaState::Retiring {
            return Err(DatabaseRefusal::NoReadinessProbe);
        }
        self.require_current(1, |other| other.name != replica.name, is_healthy)?;
        match (replica.state, &replica.no_successor) {
            (ReplicaState::Retiring, _) => Ok(()),
            (_, Some(why)) => Err(DatabaseRefusal::NoSuccessor(why.clone())),
            (ReplicaState::Primary, None) => Err(DatabaseRefusal::Primary),
            (_, None) => Ok(()),
        }
    }

    /// Returns the removed replica on a machine that can get its volumes back, if the database still misses a replica.
    #[must_use]
    pub fn next_to_roll_back(&self, machine: &ResourceId) -> Option<&ReplicaView> {
        let current_count = self
            .remaining_replicas()
            .filter(|it| it.state.is_current())
            .count();
        let mut on_machine = self.replicas.iter().filter(|it| it.machine == *machine);
        on_machine
            .find(|it| it.retained == Some(RetainedVolumes::Returnable))
            .filter(|_| current_count < self.desired as usize)
    }

    /// Checks whether the removed replica `old` may get its volumes back and replace its successor. The other replicas
    /// must have every write.
    pub fn allow_rollback(
        &self,
        old: &ReplicaView,
        is_healthy: IsHealthy,
    ) -> Result<(), DatabaseRefusal> {
        if self.primary.as_ref() == Some(&old.name) {
            let why = format!("the new replica {} is its primary", old.name);
            return Err(DatabaseRefusal::Unsettled(why));
        }
        self.require_current(1, |it| it.name != old.name, is_healthy)
    }

    /// Returns why the database's replicas are not all up to date, with the state of a pod that is not Ready.
    #[must_use]
    pub fn why_incomplete(&self, is_healthy: IsHealthy) -> Option<String> {
        let reason = self
            .require_current(0, |_| true, is_healthy)
            .err()?
            .describe(&self.name);
        Some(match &self.pod_problem {
            Some(problem) => format!("{reason}: {problem}"),
            None => reason,
        })
    }

    /// Checks that the database is stable, and that `include` selects at least `desired - allowed_missing` up-to-date
    /// replicas.
    pub fn require_current(
        &self,
        allowed_missing: u32,
        include: impl Fn(&ReplicaView) -> bool,
        is_healthy: IsHealthy,
    ) -> Result<(), DatabaseRefusal> {
        let selected_replicas = || self.remaining_replicas().filter(|replica| include(replica));
        let is_current = |it: &&ReplicaView| it.state.is_current() && is_healthy(&it.machine);
        let current = selected_replicas().filter(is_current).count() as u32;
        let required = self.desired.saturating_sub(allowed_missing).max(1);
        if current < required {
            return Err(
                match selected_replicas().find(|it| !is_healthy(&it.machine)) {
                    Some(down) => DatabaseRefusal::Down(down.machine.clone()),
                    None => DatabaseRefusal::Behind(
                        selected_replicas().find(|it| !is_current(it)).cloned(),
                    ),
                },
            );
        }
        let unsettled = self.unsettled.clone().or_else(|| self.unready_primary());
        unsettled.map_or(Ok(()), |why| Err(DatabaseRefusal::Unsettled(why)))
    }

    /// Returns a message if the primary is not ready. Such a primary has the same [`ReplicaState`] as any broken
    /// replica, but may have writes that the other replicas lack.
    fn unready_primary(&self) -> Option<String> {
        let primary = self.primary.as_ref()?;
        let state = self
            .remaining_replicas()
            .find(|it| it.name == *primary)?
            .state;
        matches!(state, ReplicaState::Unknown | ReplicaState::CatchingUp)
            .then(|| format!("its primary {primary} is not ready"))
    }
}
