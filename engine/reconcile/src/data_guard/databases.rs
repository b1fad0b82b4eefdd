//! The rule for databases that replicate by themselves: one replica at a time is interrupted or given up, never the
//! primary, and only while all others are current.

use super::{Accepted, DataGuard, DataRefusal, Disruption, Service};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{
    DatabaseRefusal, DatabaseView, ReplicaState, ReplicaView, VolumeView, names_machine,
    names_volume,
};
use quorate_model::resource::ResourceId;

impl<'a> DataGuard<'a> {
    /// The databases that have a replica on a machine, or had one that is given up.
    pub fn databases_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a DatabaseView> {
        let has_disks = self.service(machine) != Service::Emptied;
        let all = self.data.databases.iter();
        all.filter(move |it| has_disks && it.replicas.iter().any(|it| it.machine == *machine))
    }

    /// The replicas on a machine.
    pub fn replicas_on(&self, machine: &ResourceId) -> impl Iterator<Item = &'a ReplicaView> {
        let replicas = self.databases_on(machine).flat_map(|it| &it.replicas);
        replicas.filter(move |replica| replica.machine == *machine)
    }

    /// The replica whose data are in a local volume on this machine.
    pub(super) fn replica_with(
        &self,
        volume: &VolumeView,
        machine: &ResourceId,
    ) -> Option<&'a ReplicaView> {
        let mut replicas = self.replicas_on(machine);
        replicas.find(|replica| replica.volumes.contains(&volume.name))
    }

    /// Whether a replica is given up, or will be by the steps so far.
    pub(super) fn is_retired(&self, replica: &ReplicaView) -> bool {
        replica.state == ReplicaState::Retired || self.replaced.contains(&replica.machine)
    }

    /// Whether the replicas on a machine that leaves have to move: the manifest does not give all of them up.
    #[must_use]
    pub fn has_replicas_to_move(&self, machine: &ResourceId, consent: &VolumeConsent) -> bool {
        let mut databases = self.databases_on(machine);
        databases.any(|database| !self.is_named(database, machine, &consent.may_lose))
    }

    /// Whether a switchover comes before a machine is interrupted. The primary may be anywhere by then. If the
    /// manifest allows the interruption, it does not depend on a switchover that cannot succeed.
    #[must_use]
    pub fn needs_switchover(&self, machine: &ResourceId, consent: &VolumeConsent) -> bool {
        self.databases_on(machine).any(|database| {
            let mut others = database.living().filter(|it| it.machine != *machine);
            let has_candidate = others.any(|it| it.state.is_current() && self.works(&it.machine));
            self.serving(database, machine) > 0
                && (has_candidate || !self.may_interrupt(database, machine, consent))
        })
    }

    /// Drained machines with a replica that a database on this machine lacks until they take pods again, or are gone.
    pub fn awaited_machines(&self, machine: &ResourceId) -> impl Iterator<Item = &'a ResourceId> {
        let replicas = self.databases_on(machine).flat_map(DatabaseView::living);
        let out = replicas.filter(|it| !it.state.is_current() && !self.is_retired(it));
        let machines = out.map(|replica| &replica.machine);
        machines.filter(move |other| *other != machine && self.is_drained(other))
    }

    /// A drained machine whose turn has to end before this one is drained. Its replica may still be evicted, and
    /// cannot return while the node is cordoned. Of two drained machines, the one whose replica is out goes first.
    #[must_use]
    pub fn drained_earlier(&self, machine: &ResourceId) -> Option<&'a ResourceId> {
        if self.is_drained(machine) {
            let waits_too = |other| self.awaited_machines(other).any(|it| it == machine);
            return self.awaited_machines(machine).find(|it| !waits_too(it));
        }
        let replicas = self.databases_on(machine).flat_map(DatabaseView::living);
        let staying = replicas.filter(|it| !self.is_retired(it));
        let mut machines = staying.map(|replica| &replica.machine);
        machines.find(|other| self.is_drained(other))
    }

    /// Why the databases that gave up a replica on this machine are not complete yet.
    #[must_use]
    pub fn replication_left(&self, machine: &ResourceId) -> Option<String> {
        self.databases_on(machine).find_map(|database| {
            let reason = database.why_incomplete(&|it| self.works(it))?;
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

    /// Whether the removed replicas on a machine may get their volumes back. None if it has no such replica.
    #[must_use]
    pub fn allow_rollback(&self, machine: &ResourceId) -> Option<Result<(), DataRefusal>> {
        let verdicts = self.databases_on(machine).filter_map(|database| {
            let old = database.next_to_roll_back(machine)?;
            let verdict = if self.works(machine) {
                database.allow_rollback(old, &|it| self.works(it))
            } else {
                Err(DatabaseRefusal::Down(machine.clone()))
            };
            Some(verdict.map_err(|why| DataRefusal::Database(database.name.clone(), why)))
        });
        verdicts.reduce(Result::and)
    }

    /// Whether a step may do this to the replicas on a machine. Their volumes are guarded like all others.
    pub(super) fn allow_for_databases(
        &self,
        machine: &ResourceId,
        disruption: Disruption,
        consent: &VolumeConsent,
        accepted: &mut Accepted,
    ) -> Result<(), DataRefusal> {
        let mut refusals = Vec::new();
        for database in self.databases_on(machine) {
            let may_interrupt = self.may_interrupt(database, machine, consent);
            if let Some(left) = self.too_few_left(database, machine, disruption) {
                // An invalid declaration makes all replicas needed, so the refusal names that cause.
                let described = match &database.unsettled {
                    Some(why) => format!("{} ({why})", database.name),
                    None => database.name.clone(),
                };
                if may_interrupt {
                    accepted.interrupted.extend([database.name.clone()])
                } else {
                    refusals.push(DataRefusal::Unwritable {
                        volumes: [described].into(),
                        left,
                        needed: database.needed,
                    })
                }
            }
            let is_allowed = match disruption {
                Disruption::Interrupt | Disruption::SwitchOver => may_interrupt,
                Disruption::Retire => false,
                Disruption::Evacuate | Disruption::Destroy | Disruption::Forget => {
                    self.is_named(database, machine, &consent.may_lose)
                }
            };
            let refusal = self.allow_for(database, machine, disruption).err();
            let refusal = refusal.filter(|_| !is_allowed);
            refusals.extend(refusal.map(|why| DataRefusal::Database(database.name.clone(), why)));
        }
        let worst = refusals.into_iter().min_by_key(DataRefusal::passes);
        worst.map_or(Ok(()), Err)
    }

    fn allow_for(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        disruption: Disruption,
    ) -> Result<(), DatabaseRefusal> {
        let works = &|it: &ResourceId| self.works(it);
        let own = || database.replicas.iter().filter(|it| it.machine == *machine);
        match disruption {
            Disruption::Forget => Ok(()),
            Disruption::Retire if !works(machine) && own().any(|it| !self.is_retired(it)) => {
                Err(DatabaseRefusal::Down(machine.clone()))
            }
            Disruption::Retire => database.allow_retirement(machine, works),
            Disruption::Evacuate | Disruption::Destroy => {
                // What is given up may still be of use, until its successor has all data.
                if own().any(|it| it.state == ReplicaState::Retired) {
                    database.has_current(0, |_| true, works)
                } else {
                    Ok(())
                }
            }
            Disruption::Interrupt | Disruption::SwitchOver => {
                match self.serving(database, machine) {
                    0 => return Ok(()),
                    // A PodDisruptionBudget would stop the drain halfway, and leave the database degraded.
                    count @ 2.. if disruption == Disruption::Interrupt => {
                        return Err(DatabaseRefusal::Several(count));
                    }
                    _ => {}
                }
                let living = own().filter(|it| it.state != ReplicaState::Retired);
                database.has_current(living.count() as u32, |it| it.machine != *machine, works)?;
                let has_primary = own().any(|it| it.state == ReplicaState::Primary);
                if has_primary && disruption == Disruption::Interrupt {
                    Err(DatabaseRefusal::Primary)
                } else {
                    Ok(())
                }
            }
        }
    }

    /// The replicas that are left during a step, if a complete database takes no writes with so few.
    fn too_few_left(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        disruption: Disruption,
    ) -> Option<u32> {
        let serving = self.serving(database, machine);
        let taken = match disruption {
            Disruption::Interrupt => serving,
            Disruption::Retire => serving.min(1),
            _ => 0,
        };
        let left = database.wanted.saturating_sub(taken);
        (taken > 0 && left < database.needed).then_some(left)
    }

    /// How many replicas on a machine serve their database now, or may.
    fn serving(&self, database: &DatabaseView, machine: &ResourceId) -> u32 {
        let own = database.living().filter(|it| it.machine == *machine);
        let serving = own.filter(|replica| match self.service(machine) {
            _ if self.is_retired(replica) || replica.state == ReplicaState::Retiring => false,
            Service::Up => true,
            Service::Drained => replica.state.is_current(),
            Service::Down | Service::Emptied => false,
        });
        serving.count() as u32
    }

    /// Replicas that will be replaced stand for their successors, also after their machine is gone.
    fn works(&self, machine: &ResourceId) -> bool {
        matches!(self.service(machine), Service::Up | Service::Drained)
            || self.replaced.contains(machine)
    }

    fn may_interrupt(
        &self,
        database: &DatabaseView,
        machine: &ResourceId,
        consent: &VolumeConsent,
    ) -> bool {
        self.is_named(database, machine, &consent.may_interrupt)
            || self.is_named(database, machine, &consent.may_lose)
    }

    /// Whether the names have that of the machine, or those of all volumes that a database has there.
    fn is_named(&self, database: &DatabaseView, machine: &ResourceId, names: &[String]) -> bool {
        let is_own = |volume: &&VolumeView| {
            let mut replicas = database.replicas.iter();
            replicas.any(|replica| replica.volumes.contains(&volume.name))
        };
        let mut volumes = self.volumes_on(machine).filter(is_own).peekable();
        names_machine(names, machine)
            || (volumes.peek().is_some() && volumes.all(|volume| names_volume(names, volume)))
    }
}

#[cfg(test)]
pub(crate) mod tests;
