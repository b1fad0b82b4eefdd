//! What the world and its faults do to a machine from outside: its power, its loss, its return.

use crate::cloud::resources::{MachinePower, ResourceLife};
use crate::cloud::{CloudEffect, CloudEnv, CloudEvent, SimCloud};
use quorate_model::resource::{ResourceId, ResourceSpec};

impl SimCloud {
    /// Cuts the machine's power; the disk stays, and the provider's API still shows the machine as
    /// running. False if it was off.
    pub fn kill(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        self.power_down(env, machine, true)
    }

    /// Shuts the machine down in order, as the provider's API does and shows. Nothing shows that of a
    /// static host. False if it was off.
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
        let is_shown = !hard && self.resources.all[serial].is_created();
        let life = &mut self.resources.all[serial].life;
        assert_eq!(*life, ResourceLife::Running, "only what runs has power");
        if is_shown {
            *life = ResourceLife::Stopped;
        }
        self.cut_power(env, serial, hard);
        true
    }

    /// Switches a machine on. False if it was not off.
    pub fn start(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        let off = self.runtime(serial).power == MachinePower::Off;
        let built = matches!(
            self.resources.all[serial].life,
            ResourceLife::Running | ResourceLife::Stopped
        );
        if off && built {
            self.power_on(env, serial);
        }
        off && built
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
        let fits = *power == from;
        if fits {
            *power = to;
        }
        fits
    }

    /// The provider loses the machine and its disk. False if there is none, or if it is a static
    /// host, which no provider can lose.
    pub fn destroy(&mut self, env: &mut dyn CloudEnv, machine: &ResourceId) -> bool {
        let ours = |&serial: &usize| self.resources.all[serial].is_created();
        let Some(serial) = self.resources.machine(machine).filter(ours) else {
            return false;
        };
        self.remove_machine(env, serial);
        true
    }

    /// The provider takes a spot machine back after its notice. False if it is no spot machine.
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
