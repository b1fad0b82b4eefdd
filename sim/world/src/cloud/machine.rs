//! The lifecycle of a machine (built, booting, up, off, gone), and how faults affect its power.
//!
//! This module does not depend on what runs on a machine: the world is notified of each change, and stops or starts the
//! machine's software. A `serial` is a resource's index in `SimResources::all`.

mod installed;
mod power;

use super::faults::ResourceLocation;
use super::resources::{MachinePower, MachineRuntime, ResourceState, SimResource, provider_id};
use super::{CloudEffect, CloudEnv, CloudEvent, SimAccount, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// A machine that cannot start during a fault tries again after this time.
const STARTUP_RETRY: Span = Span::from_secs(5);

/// The true state of a machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MachineFact<'a> {
    /// The machine's spec, id and provider.
    pub resource: &'a Arc<Resource>,
    /// The account that owns the machine.
    pub account: &'a SimAccount,
    /// The machine's only address, which is public unless the machine is private.
    pub address: Ipv4Addr,
    /// The machine's power state.
    pub power: MachinePower,
}

impl SimCloud {
    /// Adds a resource that existed before the run: a static host, or part of a scenario's initial cluster. A machine
    /// is up at once, and records are published at once.
    ///
    /// # Panics
    /// If its provider is unknown, or providers have no such resources.
    pub fn place_existing(&mut self, env: &mut dyn CloudEnv, desired: &Arc<Resource>) {
        let kind = desired.spec.kind();
        assert!(kind.at_provider(), "{} is not at a provider", desired.id);
        let account = self.account_index(&desired.provider);
        let serial = self.add_existing(env, account, desired);
        if kind == Kind::Machine {
            let runtime = self.runtime(serial);
            runtime.power = MachinePower::Up;
            runtime.boot_count = 1;
            self.report_up(env, serial);
        }
        if let ResourceSpec::RecordSet { machines, .. } = &desired.spec {
            let with_address = |id: &ResourceId| Some((id.clone(), self.address(id)?));
            let addresses: Vec<_> = machines.iter().filter_map(with_address).collect();
            let resource = &mut self.resources.all[serial];
            resource.fingerprint = desired.spec.fingerprint_with(&addresses);
            resource.addresses = addresses;
            env.changed(self.records(serial));
        }
    }

    fn add_existing(
        &mut self,
        env: &dyn CloudEnv,
        account: usize,
        desired: &Arc<Resource>,
    ) -> usize {
        let prefix = self.accounts[account].profile.prefix;
        let nth = self.resources.serials_of(&desired.id).len();
        let provider_id = provider_id(prefix, account, &desired.id, nth);
        let mut resource = SimResource::new(account, desired, provider_id, env.now());
        if let ResourceSpec::Machine { existing, .. } = &desired.spec {
            let fixed_address = existing.as_ref().and_then(|at| at.parse().ok());
            self.accounts[account].machines += 1;
            resource.address = Some(match fixed_address {
                Some(address) => self.resources.reserve(address),
                None => self.resources.allocate(account, &desired.id),
            });
        }
        self.resources.add(resource, None)
    }

    /// The true state of a machine; `None` if it does not exist or is being deleted.
    #[must_use]
    pub fn machine(&self, id: &ResourceId) -> Option<MachineFact<'_>> {
        Some(self.fact(self.resources.machine(id)?))
    }

    /// All machines, one for each id, the oldest first.
    pub fn machines(&self) -> impl Iterator<Item = MachineFact<'_>> {
        let all = 0..self.resources.all.len();
        all.filter(|&serial| self.is_current(serial))
            .map(|serial| self.fact(serial))
    }

    fn fact(&self, serial: usize) -> MachineFact<'_> {
        let resource = &self.resources.all[serial];
        MachineFact {
            resource: &resource.desired,
            account: &self.accounts[resource.account].account,
            address: resource.address.expect("a machine has an address"),
            power: resource
                .runtime
                .as_ref()
                .expect("a machine has a runtime")
                .power,
        }
    }

    fn address(&self, id: &ResourceId) -> Option<Ipv4Addr> {
        self.machine(id).map(|machine| machine.address)
    }

    pub(super) fn runtime(&mut self, serial: usize) -> &mut MachineRuntime {
        let resource = &mut self.resources.all[serial];
        resource.runtime.as_mut().expect("only machines have power")
    }

    /// Whether this machine is the one that its id refers to: of duplicates, the oldest that is not being deleted.
    fn is_current(&self, serial: usize) -> bool {
        self.resources.machine(self.resources.all[serial].id()) == Some(serial)
    }

    fn report_up(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let resource = &self.resources.all[serial];
        if self.is_current(serial) && self.fact(serial).power == MachinePower::Up {
            let address = resource.address.expect("a machine has an address");
            let machine = resource.id().clone();
            env.changed(CloudEffect::MachineUp { machine, address });
        }
    }

    pub(super) fn on_built(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let resource = &self.resources.all[serial];
        if resource.state != ResourceState::Building {
            return;
        }
        let name = self.accounts[resource.account].account.name.as_str();
        let location = ResourceLocation::of(&resource.desired.spec);
        if self.faults.blocks_startup(name, location, false) {
            env.after(STARTUP_RETRY, CloudEvent::Built(serial as u64));
        } else if resource.will_fail {
            self.resources.all[serial].state = ResourceState::Failed;
        } else {
            self.power_on(env, serial);
        }
    }

    pub(super) fn power_on(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let resource = &mut self.resources.all[serial];
        assert!(
            matches!(
                resource.state,
                ResourceState::Building | ResourceState::Stopped | ResourceState::Running
            ),
            "{} can be switched on",
            resource.id()
        );
        resource.state = ResourceState::Running;
        let (account, id) = (resource.account, resource.id().clone());
        let runtime = self.runtime(serial);
        assert_eq!(runtime.power, MachinePower::Off, "{id} is switched on once");
        runtime.power = MachinePower::Booting;
        runtime.boot_count += 1;
        let boot = runtime.boot_count;
        let nth = ((serial as u64) << 32) | u64::from(boot);
        let mut rng: SeededRng = self.rng(account, &id, nth, "boot");
        let duration = self.accounts[account].profile.boot.draw(&mut rng);
        env.after(duration, CloudEvent::Booted(serial as u64, boot));
    }

    pub(super) fn on_booted(&mut self, env: &mut dyn CloudEnv, serial: usize, boot: u32) {
        let runtime = self.runtime(serial);
        if runtime.boot_count != boot || runtime.power != MachinePower::Booting {
            return;
        }
        let resource = &self.resources.all[serial];
        let name = self.accounts[resource.account].account.name.as_str();
        let location = ResourceLocation::of(&resource.desired.spec);
        if self.faults.blocks_startup(name, location, true) {
            return env.after(STARTUP_RETRY, CloudEvent::Booted(serial as u64, boot));
        }
        self.runtime(serial).power = MachinePower::Up;
        self.report_up(env, serial);
    }

    /// Resets a machine that is running or hung. A booting machine continues to boot, and a machine without power stays
    /// off.
    pub(super) fn reset(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let power = self.runtime(serial).power;
        if matches!(power, MachinePower::Up | MachinePower::Paused) {
            self.cut_power(env, serial, true);
            self.power_on(env, serial);
        }
    }

    fn cut_power(&mut self, env: &mut dyn CloudEnv, serial: usize, hard: bool) {
        let is_current = self.is_current(serial);
        let runtime = self.runtime(serial);
        let previous = runtime.power;
        runtime.power = MachinePower::Off;
        runtime.locks.clear();
        if is_current && matches!(previous, MachinePower::Up | MachinePower::Paused) {
            let machine = self.resources.all[serial].id().clone();
            env.changed(CloudEffect::MachineDown { machine, hard });
        }
    }

    /// Starts the deletion of a machine: it is off now, and gone later.
    pub(super) fn start_deletion(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let was_current = self.is_current(serial);
        let resource = &mut self.resources.all[serial];
        resource.state = ResourceState::Deleting;
        let (account, id) = (resource.account, resource.id().clone());
        self.report_gone(env, serial, was_current);
        let mut rng = self.rng(account, &id, serial as u64, "delete");
        let duration = self.accounts[account].profile.delete.draw(&mut rng);
        env.after(duration, CloudEvent::Deleted(serial as u64));
    }

    pub(super) fn on_deleted(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        if self.resources.all[serial].exists() {
            self.remove(env, serial);
        }
    }

    /// Removes a machine at once, if it exists.
    pub(super) fn remove_machine(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        if !self.resources.all[serial].is_active() {
            return;
        }
        let was_current = self.is_current(serial);
        self.remove(env, serial);
        self.report_gone(env, serial, was_current);
    }

    /// Tells the world that a machine is gone. A duplicate with the same id takes its place.
    fn report_gone(&mut self, env: &mut dyn CloudEnv, serial: usize, was_current: bool) {
        self.runtime(serial).power = MachinePower::Off;
        if was_current {
            let machine = self.resources.all[serial].id().clone();
            let next = self.resources.machine(&machine);
            let deleted = self.resources.all[serial].state == ResourceState::Deleting;
            env.changed(CloudEffect::MachineGone { machine, deleted });
            if let Some(next) = next {
                self.report_up(env, next);
            }
        }
    }
}
