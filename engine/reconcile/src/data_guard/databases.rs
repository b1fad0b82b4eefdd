//! The rule for databases that replicate their own data: only one replica at a time is interrupted or retired
//! (removed), never the primary, and only while all other replicas are up to date.

use super::{AcceptedImpact, Availability, DataGuard, DataRefusal, Disruption};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{
    DatabaseRefusal, DatabaseView, ReplicaState, ReplicaView, VolumeView, names_machine,
    names_volume,
};
use quorate_model::resource::ResourceId;

impl<'a> DataGuard<'a> {
    /// The databases that have a replica on a machine, including a retired one.
    pub fn databases_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a DatabaseView> {
        let has_disks = self.availability(machine) != Availability::Emptied;
        let all = self.data.databases.iter();
        all.filter(move |it| has_disks && it.replicas.iter().any(|it| it.machine == *machine))
    }

    /// The database replicas on a machine.
    pub fn replicas_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a ReplicaView> {
        let replicas = self.databases_on(machine).flat_map(|it| &it.replicas);
        replicas.filter(move |replica| replica.machine == *machine)
    }

    /// The database replica that stores its data in this local volume on this machine.
    pub(super) fn replica_using(
        &self,
        volume: &VolumeView,
        machine: &ResourceId,
    ) -> Option<&'a ReplicaView> {
        let mut replicas = self.replicas_on(machine);
        replicas.find(|replica| replica.volumes.contains(&volume.name))
    }

    /// Whether a replica is retired, or will be after the steps so far.
    pub(super) fn is_retired(&self, replica: &ReplicaView) -> bool {
        replica.state == ReplicaState::Retired || self.replaced.contains(&replica.machine)
    }

    /// Whether a machine that is being removed has replicas that must move, because `mayLose` does not cover them.
    #[must_use]
    pub fn has_replicas_to_move(&self, machine: &ResourceId, approval: &VolumeConsent) -> bool {
        let mut databases = self.databases_on(machine);
        databases.any(|database| !self.is_listed(database, machine, &approval.may_lose))
    }

    /// Whether a switchover must precede the interruption of a machine. The primary may be on any machine by then. If
    /// the manifest allows the interruption, a switchover that cannot succeed is not required.
    #[must_use]
    pub fn needs_switchover(&self, machine: &ResourceId, approval: &VolumeConsent) -> bool {
        self.databases_on(machine).any(|database| {
            let mut others = database
                .remaining_replicas()
                .filter(|it| it.machine != *machine);
            let has_candidate =
                others.any(|it| it.state.is_current() && self.is_available(&it.machine));
            self.serving_count(database, machine) > 0
                && (has_candidate || !self.may_interrupt(database, machine, approval))
        })
    }

    /// The drained machines that this machine's databases wait for: each has a replica that is out of date until the
    /// machine is uncordoned or removed.
    pub fn awaited_machines(&self, machine: &ResourceId) -> impl Iterator<Item = &'a ResourceId> {
        let replicas = self
            .databases_on(machine)
            .flat_map(DatabaseView::remaining_replicas);
        let unavailable = replicas.filter(|it| !it.state.is_current() && !self.is_retired(it));
        let machines = unavailable.map(|replica| &replica.machine);
        machines.filter(move |other| *other != machine && self.is_drained(other))
    }

    /// Finds a drained machine with a replica of the same database. That machine must be uncordoned or removed before
    /// this one is drained, because its replica may still be evicted, and cannot return to a cordoned node. Of two
    /// drained machines, the one whose replica is unavailable goes first.
    #[must_use]
    pub fn drained_earlier(&self, machine: &ResourceId) -> Option<&'a ResourceId> {
        if self.is_drained(machine) {
            let waits_too = |other| self.awaited_machines(other).any(|it| it == machine);
            return self.awaited_machines(machine).find(|it| !waits_too(it));
        }
        let replicas = self
            .databases_on(machine)
            .flat_map(DatabaseView::remaining_replicas);
        let staying = replicas.filter(|it| !self.is_retired(it));
        let mut machines = staying.map(|replica| &replica.machine);
        machines.find(|other| self.is_drained(other))
    }

    /// Explains why a database that retired a replica on this machine is not fully replicated yet.
    #[must_use]
    pub fn pending_replication(&self, machine: &ResourceId) -> Option<String> {
        self.databases_on(machine).find_map(|database| {
            let reason = database.why_incomplete(&|it| self.is_available(it))?;
            let can_roll_back = database.next_to_roll_back(machine).is_some();
            Some(if can_roll_back && database.pod_problem.is_some() {
                format!(
                    "{reason}; to give the pod its old volume back, put {machine} back into the \
                     manifest and apply it"
                )
            } else {
                reason
            })
        })
    }

    /// Whether the retired replicas on a machine may get their volumes back. Returns `None` if it has no such replica.
    #[must_use]
    pub fn allow_rollback(&self, machine: &ResourceId) -> Option<Result<(), DataRefusal>> {
        let verdicts = self.databases_on(machine).filter_map(|database| {
            let retired = database.next_to_roll_back(machine)?;
            let verdict = if self.is_available(machine) {
                database.allow_rollback(retired, &|it| self.is_available(it))
            } else {
                Err(DatabaseRefusal::Down(machine.clone()))
            };
            Some(verdict.map_err(|why| DataRefusal::Database(database.name.clone(), why)))
        });
        verdicts.reduce(Result::and)
    }

    /// Whether a step may disrupt the database replicas on a machine. Their volumes are guarded like all other volumes.
    pub(super) fn allow_for_databases(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        approval: &VolumeConsent,
        accepted: &mut AcceptedImpact,
    ) -> Result<(), DataRefusal> {
        let mut refusals = Vec::new();
        for database in self.databases_on(machine) {
            let may_interrupt = self.may_interrupt(database, machine, approval);
            if let Some(left) = self.too_few_left(database, machine, disruption) {
                // A database with an invalid declaration needs all its replicas. `unsettled` then has that cause, so
                // the refusal includes it.
                let label = match &database.unsettled {
                    Some(why) => format!("{} ({why})", database.name),
                    None => database.name.clone(),
                };
                if may_interrupt {
                    accepted.interrupted.extend([database.name.clone()])
                } else {
                    refusals.push(DataRefusal::Unwritable {
                        volumes: [label].into(),
                        left,
                        needed: database.needed,
                    })
                }
            }
            let is_waived = match disruption {
                Disruption::Interrupt | Disruption::SwitchOver => may_interrupt,
                Disruption::Retire => false,
                Disruption::Evacuate | Disruption::Destroy | Disruption::Forget => {
                    self.is_listed(database, machine, &approval.may_lose)
                }
            };
            let refusal = self.allow_for_database(database, machine, disruption).err();
            let refusal = refusal.filter(|_| !is_waived);
            refusals.extend(refusal.map(|why| DataRefusal::Database(database.name.clone(), why)));
        }
        let worst = refusals.into_iter().min_by_key(DataRefusal::is_transient);
        worst.map_or(Ok(()), Err)
    }

    fn allow_for_database(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        disruption: Disruption,
    ) -> Result<(), DatabaseRefusal> {
        let works = &|it: &ResourceId| self.is_available(it);
        let local_replicas = || database.replicas.iter().filter(|it| it.machine == *machine);
        match disruption {
            Disruption::Forget => Ok(()),
            Disruption::Retire
                if !works(machine) && local_replicas().any(|it| !self.is_retired(it)) =>
            {
                Err(DatabaseRefusal::Down(machine.clone()))
            }
            Disruption::Retire => database.allow_retirement(machine, works),
            Disruption::Evacuate | Disruption::Destroy => {
                // A retired replica may still be needed until its replacement has all the data.
                if local_replicas().any(|it| it.state == ReplicaState::Retired) {
                    database.require_current(0, |_| true, works)
                } else {
                    Ok(())
                }
            }
            Disruption::Interrupt | Disruption::SwitchOver => {
                match self.serving_count(database, machine) {
                    0 => return Ok(()),
                    // A PodDisruptionBudget would stop the drain halfway, and leave the database degraded.
                    count @ 2.. if disruption == Disruption::Interrupt => {
                        return Err(DatabaseRefusal::Several(count));
                    }
                    _ => {}
                }
                let active = local_replicas().filter(|it| it.state != ReplicaState::Retired);
                database.require_current(
                    active.count() as u32,
                    |it| it.machine != *machine,
                    works,
                )?;
                let has_primary = local_replicas().any(|it| it.state == ReplicaState::Primary);
                if has_primary && disruption == Disruption::Interrupt {
                    Err(DatabaseRefusal::Primary)
                } else {
                    Ok(())
                }
            }
        }
    }

    /// Returns how many replicas a fully replicated database keeps during a step, if they are too few to accept writes.
    fn too_few_left(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        disruption: Disruption,
    ) -> Option<u32> {
        let serving = self.serving_count(database, machine);
        let stopped_count = match disruption {
            Disruption::Interrupt => serving,
            Disruption::Retire => serving.min(1),
            _ => 0,
        };
        let left = database.desired.saturating_sub(stopped_count);
        (stopped_count > 0 && left < database.needed).then_some(left)
    }

    /// The number of replicas on a machine that are serving their database now, or may be.
    fn serving_count(&self, database: &DatabaseView, machine: &ResourceId) -> u32 {
        let local_replicas = database
            .remaining_replicas()
            .filter(|it| it.machine == *machine);
        let serving = local_replicas.filter(|replica| match self.availability(machine) {
            _ if self.is_retired(replica) || replica.state == ReplicaState::Retiring => false,
            Availability::Up => true,
            Availability::Drained => replica.state.is_current(),
            Availability::Down | Availability::Emptied => false,
        });
        serving.count() as u32
    }

    /// Whether a machine's database replicas count as available. If they were replaced, they represent their
    /// replacements, and so count even after the machine is gone.
    fn is_available(&self, machine: &ResourceId) -> bool {
        matches!(
            self.availability(machine),
            Availability::Up | Availability::Drained
        ) || self.replaced.contains(machine)
    }

    fn may_interrupt(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        approval: &VolumeConsent,
    ) -> bool {
        self.is_listed(database, machine, &approval.may_interrupt)
            || self.is_listed(database, machine, &approval.may_lose)
    }

    /// Whether `names`, from `mayLose` or `mayInterrupt`, lists the machine or all of the database's volumes on it.
    fn is_listed(&self, database: &DatabaseView, machine: &ResourceId, names: &[String]) -> bool {
        let in_database = |volume: &&VolumeView| {
            let mut replicas = database.replicas.iter();
            replicas.any(|replica| replica.volumes.contains(&volume.name))
        };
        let mut volumes = self.volumes_on(machine).filter(in_database).peekable();
        names_machine(names, machine)
            || (volumes.peek().is_some() && volumes.all(|volume| names_volume(names, volume)))
    }
}

#[cfg(test)]
pub(crate) mod tests;
