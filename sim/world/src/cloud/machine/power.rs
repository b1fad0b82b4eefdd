//! Actions of the world and its faults on a machine: power changes, loss, and reclaiming of spot machines.

use crate::cloud::resources::{MachinePower, ResourceState};
use crate::cloud::{CloudEffect, CloudEnv, CloudEvent, SimCloud};
use quorate_model::resource::{ResourceId, ResourceSpec};

impl SimCloud {
    /// Cuts the machine's power; the disk stays, and the provider's API still shows the machine as
    /// running. False if it was off.
    pub fn kill(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        self.power_down(env, machine, true)
    }

    /// Shuts the machine down gracefully. The provider's API shows it as stopped, unless it is a static host. False if
    /// it was off.
    pub fn stop(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        self.power_down(env, machine, false)
    }

    fn power_down(&mut self, env: &mut dyn CloudEnv, id: &ResourceId, hard: bool) -> bool {
        let Some(serial) = self.resources.machine(id) else {
            return false;
        };
        if self.runtime(serial).power == MachinePower::Off {
            return false;
        }
        let shows_stopped = !hard && self.resources.all[serial].is_created();
        let state = &mut self.resources.all[serial].state;
        assert_eq!(*state, ResourceState::Running, "only what runs has power");
        if shows_stopped {
            *state = ResourceState::Stopped;
        }
        self.cut_power(env, serial, hard);
        true
    }

    /// Switches a machine on. False if it was not off.
    pub fn start(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        let is_off = self.runtime(serial).power == MachinePower::Off;
        let is_built = matches!(
            self.resources.all[serial].state,
            ResourceState::Running | ResourceState::Stopped
        );
        if is_off && is_built {
            self.power_on(env, serial);
        }
        is_off && is_built
    }

    /// Cuts the power and switches the machine on again. False if it was off.
    pub fn reboot(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        self.kill(env, machine) && self.start(env, machine)
    }

    /// Pauses the machine, which keeps its memory. False if it was not up.
    pub fn pause(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let changed = self.change_power(machine, MachinePower::Up, MachinePower::Paused);
        if changed {
            let machine = machine.clone();
            env.changed(CloudEffect::MachinePaused { machine });
        }
        changed
    }

    /// Lets a paused machine run again. False if it was not paused.
    pub fn resume(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let changed = self.change_power(machine, MachinePower::Paused, MachinePower::Up);
        if changed {
            let machine = machine.clone();
            env.changed(CloudEffect::MachineResumed { machine });
        }
        changed
    }

    fn change_power(&mut self, machine: &ResourceId, from: MachinePower, to: MachinePower) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        let power = &mut self.runtime(serial).power;
        let applies = *power == from;
        if applies {
            *power = to;
        }
        applies
    }

    /// The provider loses the machine and its disk. False if there is none, or if it is a static
    /// host, which no provider can lose.
    pub fn destroy(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let is_created = |&serial: &usize| self.resources.all[serial].is_created();
        let Some(serial) = self.resources.machine(machine).filter(is_created) else {
            return false;
        };
        self.remove_machine(env, serial);
        true
    }

    /// The provider reclaims a spot machine after its notice period. False if it is not a spot machine.
    pub fn reclaim(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        let resource = &self.resources.all[serial];
        if !matches!(
            resource.desired.spec,
            ResourceSpec::Machine { spot: true, .. }
        ) {
            return false;
        }
        let notice = self.accounts[resource.account].profile.notice;
        let machine = machine.clone();
        env.changed(CloudEffect::Reclaimed { machine, notice });
        env.after(notice, CloudEvent::Reclaim(serial as u64));
        true
    }
}
