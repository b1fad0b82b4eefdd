//! Invariants for the resources that the orchestrator creates at providers, and for the user's own hosts.

use crate::world::monitor::{Invariant, Observer};
use crate::world::shared::label;
use quorate_model::call::{AdapterId, Call};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_model::topology::static_hosts;
use quorate_reconcile::engine::Mode;

impl Observer<'_> {
    /// Records the desired static hosts at the start of a plan.
    pub(in crate::world) fn note_desired_hosts(&mut self) {
        let hosts = static_hosts(self.driver.manifest_of_plan());
        self.monitor.memory.hosts = hosts.map(|(_, _, host)| host.address.clone()).collect();
    }

    /// The address of a machine, if it is a static host.
    fn host_address(&self, machine: &ResourceId) -> Option<&String> {
        match &self.world.cloud.machine(machine)?.resource.spec {
            ResourceSpec::Machine { existing, .. } => existing.as_ref(),
            _ => None,
        }
    }

    /// Checks that the orchestrator does not create an existing resource again, for example after a lost response. Some
    /// providers would create a duplicate.
    pub(super) fn check_creation(&mut self, provider: &str, id: &ResourceId) {
        if self.world.cloud.has(provider, id) {
            self.violate(
                Invariant::Owned,
                format!("{id} exists, and is created again"),
            );
        }
    }

    /// Checks that no network is created, changed or deleted in a region with existing subnets. As an exception,
    /// `destroy` deletes a network that Quorate created, whatever the manifest says by then.
    pub(super) fn check_foreign_network(&mut self, call: &Call) {
        let AdapterId::Provider(provider) = &call.adapter else {
            return;
        };
        if call.kind != Kind::Network || !call.verb.mutates() {
            return;
        }
        let region = call.target.as_str().rsplit('/').next().unwrap_or_default();
        let mut providers = self.driver.manifest_of_plan().spec.providers.iter();
        let is_foreign =
            providers.any(|it| it.name == **provider && it.uses_existing_subnets(region));
        let is_destroying =
            self.driver.mode() == Mode::Destroy && self.world.cloud.has(provider, &call.target);
        if is_foreign && !is_destroying {
            let (verb, network) = (call.verb, &call.target);
            let text = format!("{region} has existing subnets, and Quorate calls {verb} {network}");
            self.violate(Invariant::Owned, text);
        }
    }

    /// Checks that a static host that the manifest lists is not reset, even if its number in its pool has changed.
    pub(super) fn check_reset(&mut self, machine: &ResourceId) {
        let is_destroying = self.driver.mode() == Mode::Destroy;
        let desired = &self.monitor.memory.hosts;
        if !is_destroying
            && self
                .host_address(machine)
                .is_some_and(|at| desired.contains(at))
        {
            let text = format!("{} is reset, and is in the manifest", label(machine));
            self.violate(Invariant::Plan, text);
        }
    }

    /// Checks that in a converged world nothing that Quorate installed remains on a host that was removed from the
    /// manifest.
    pub(in crate::world) fn check_former_hosts(&mut self) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let mut machines = self.world.shared.by_machine.keys();
        let removed = machines.find(|id| {
            !engine.expected().contains(*id)
                && self.host_address(id).is_some()
                && self.world.cloud.installed(id).next().is_some()
        });
        if let Some(removed) = removed.map(label) {
            let text = format!("{removed} has left the manifest, and was not reset");
            self.violate(Invariant::Owned, text);
        }
    }

    /// Checks that in a converged world every resource at a provider is desired, and exists only once.
    pub(in crate::world) fn check_owned(&mut self) {
        let Some(engine) = self.driver.engine() else {
            return;
        };
        let orphans: Vec<String> = self
            .world
            .cloud
            .orphans(engine.expected())
            .into_iter()
            .map(|owned| format!("{} at {} is an orphan", owned.view.id, owned.provider))
            .collect();
        for orphan in orphans {
            self.monitor
                .add_violation(Invariant::Owned, self.world.shared.now(), orphan);
        }
    }
}
