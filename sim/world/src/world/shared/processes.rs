//! Processes that die or freeze, and their restarts: by systemd after `RestartSec`, or by the kubelet after its
//! back-off.
//!
//! The etcd model runs the etcd process; this file decides when it restarts. This module does not depend on how a fault
//! picks its targets.

use super::{ProcessState, SharedState, SimMachine};
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::world::events::WorldEvent;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;

/// From power-on to a running etcd: container runtime, kubelet, static pod. Measured on LXC
/// machines: 9.2 to 15.8 s from start to a member with a leader.
const ETCD_START: (Span, Span) = (Span::from_secs(7), Span::from_secs(12));

/// From a running etcd to an API server that serves, on a normal CPU.
const API_START: Span = Span::from_secs(3);

/// `RestartSec` of the load balancer's unit (`backends/adapters/hosts`), plus HAProxy's startup time.
const HAPROXY_RESTART: (Span, Span) = (Span::from_ms(150), Span::from_ms(350));

/// `RestartSec` of the kubelet's unit, plus the time from its start to its first check of static pods.
const KUBELET_RESTART: (Span, Span) = (Span::from_ms(3_000), Span::from_ms(6_000));

/// systemd's default `RestartSec`, plus the startup time of a name server that reads one file.
const NAME_SERVER_RESTART: (Span, Span) = (Span::from_ms(110), Span::from_ms(200));

/// The time until the kubelet, which checks once a second, has noticed a container's exit and created a new container.
const CONTAINER_RESTART: (Span, Span) = (Span::from_ms(500), Span::from_ms(2_000));

/// kubelet's first back-off; it doubles with each death (Kubernetes 1.20, `kubelet.go`:
/// `backOffPeriod`; `client-go/util/flowcontrol`).
const BACK_OFF: Span = Span::from_secs(10);

/// The longest back-off (`MaxContainerBackOff`). After twice this time without a death, the back-off is reset.
const BACK_OFF_MAX: Span = Span::from_secs(300);

/// The kubelet checks a pod in back-off again after at most this time: 1.5 times `backOffPeriod`.
const MAX_RECHECK_DELAY: Span = Span::from_secs(15);

/// The delay before a start that is not possible now is retried.
pub(crate) const RETRY_DELAY: Span = Span::from_secs(1);

/// The states of the processes on one machine, and for each container the number of deaths and the time of the last.
#[derive(Debug, Clone, Default)]
pub(crate) struct MachineProcesses {
    /// Indexed by [`FaultProcess`].
    states: [ProcessState; FaultProcess::COUNT],
    deaths: BTreeMap<FaultProcess, (u32, Time)>,
}

impl MachineProcesses {
    /// The state of a process, which is `Running` unless a fault has changed it.
    pub(crate) fn state(&self, process: FaultProcess) -> ProcessState {
        self.states[process as usize]
    }

    pub(crate) fn set(&mut self, process: FaultProcess, state: ProcessState) {
        self.states[process as usize] = state;
    }

    /// Resets all processes, because the machine was powered off.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Records the death of a container, and returns the back-off until the kubelet restarts it.
    fn back_off(&mut self, process: FaultProcess, now: Time) -> Span {
        let recent = self.deaths.get(&process).copied();
        let recent = recent.filter(|(_, last)| now.since(*last) <= BACK_OFF_MAX.times(2));
        let deaths = recent.map_or(0, |(count, _)| count);
        self.deaths.insert(process, (deaths + 1, now));
        match deaths {
            0 => Span::ZERO,
            _ => BACK_OFF.times(1 << (deaths - 1).min(5)).min(BACK_OFF_MAX),
        }
    }
}

impl SharedState {
    /// The time from power-on to the first static pod.
    pub(crate) fn start_delay(&self, endpoint: EndpointId, boot: u32) -> Span {
        let entity = u64::from(endpoint) << 32 | u64::from(boot);
        let mut rng = self.seed.stream_of(entity, "boot");
        let start = rng.between(ETCD_START.0, ETCD_START.1);
        start + self.slow_cpu_delay(endpoint, start)
    }

    /// Starts the API server of a machine, which serves after a delay.
    pub(crate) fn start_api_server(&mut self, endpoint: EndpointId, boot: u32) {
        let start = API_START + self.slow_cpu_delay(endpoint, API_START);
        self.set_api_serves_at(endpoint, Some(self.now() + start));
        self.after(start, WorldEvent::ApiUp(endpoint, boot));
    }

    /// Marks a process as dead. Returns false if it does not exist or is already dead.
    pub(crate) fn kill_process(&mut self, endpoint: EndpointId, process: FaultProcess) -> bool {
        let is_alive = self
            .state_if_present(endpoint, process)
            .is_some_and(|state| state != ProcessState::Dead);
        if is_alive {
            self.machine_mut(endpoint)
                .processes
                .set(process, ProcessState::Dead);
        }
        is_alive
    }

    /// Schedules the restart of a dead process by its supervisor.
    pub(crate) fn schedule_respawn(&mut self, endpoint: EndpointId, process: FaultProcess) {
        let wait = match process {
            FaultProcess::Etcd | FaultProcess::KubeApiserver => {
                self.container_restart_time(endpoint, process)
            }
            FaultProcess::Haproxy => self.random_delay(endpoint, HAPROXY_RESTART),
            FaultProcess::Kubelet => self.random_delay(endpoint, KUBELET_RESTART),
            FaultProcess::NameServer => unreachable!("name servers are no machine's"),
        };
        let boot = self.machine(endpoint).expect("it runs").boot;
        self.after(wait, WorldEvent::Respawn(endpoint, process, boot));
    }

    /// The state of a process, if the machine is running and has that process.
    fn state_if_present(
        &self,
        endpoint: EndpointId,
        process: FaultProcess,
    ) -> Option<ProcessState> {
        let machine = self.machine(endpoint).filter(|_| self.runs(endpoint))?;
        has_process(machine, process).then(|| machine.processes.state(process))
    }

    /// Marks a process as frozen. Returns false if it does not exist or is not running.
    pub(crate) fn freeze(&mut self, endpoint: EndpointId, process: FaultProcess) -> bool {
        let runs = self.state_if_present(endpoint, process) == Some(ProcessState::Running);
        if runs {
            self.machine_mut(endpoint)
                .processes
                .set(process, ProcessState::Frozen);
        }
        runs
    }

    /// Marks a frozen process as running. Returns false if it died or its machine was powered off in the meantime.
    pub(crate) fn thaw(&mut self, endpoint: EndpointId, process: FaultProcess) -> bool {
        let processes = &mut self.machine_mut(endpoint).processes;
        let is_frozen = processes.state(process) == ProcessState::Frozen;
        if is_frozen {
            processes.set(process, ProcessState::Running);
        }
        is_frozen
    }

    /// Restarts a process, as systemd or the kubelet would. Returns false if it is not dead, or cannot restart yet.
    pub(crate) fn respawn(
        &mut self,
        endpoint: EndpointId,
        process: FaultProcess,
        boot: u32,
    ) -> bool {
        let Some(state) = self
            .machine(endpoint)
            .filter(|machine| machine.boot == boot)
        else {
            return false;
        };
        if state.processes.state(process) != ProcessState::Dead {
            return false;
        }
        let is_container = matches!(process, FaultProcess::Etcd | FaultProcess::KubeApiserver);
        // No container restarts without the kubelet, and nothing restarts on a paused machine.
        let has_kubelet = state.processes.state(FaultProcess::Kubelet) == ProcessState::Running;
        if !self.runs(endpoint) || is_container && !has_kubelet {
            self.after(RETRY_DELAY, WorldEvent::Respawn(endpoint, process, boot));
            return false;
        }
        self.machine_mut(endpoint)
            .processes
            .set(process, ProcessState::Running);
        if process == FaultProcess::KubeApiserver {
            self.start_api_server(endpoint, boot);
        }
        true
    }

    /// The time that killed name servers need to restart.
    pub(crate) fn name_server_restart_time(&self) -> Span {
        self.random_delay(EndpointId(0), NAME_SERVER_RESTART)
    }

    fn container_restart_time(&mut self, endpoint: EndpointId, process: FaultProcess) -> Span {
        let now = self.now();
        let back_off = self.machine_mut(endpoint).processes.back_off(process, now);
        let restart_time = self.random_delay(endpoint, CONTAINER_RESTART);
        if back_off == Span::ZERO {
            return restart_time;
        }
        back_off + restart_time + self.random_delay(endpoint, (Span::ZERO, MAX_RECHECK_DELAY))
    }

    fn random_delay(&self, endpoint: EndpointId, (min, max): (Span, Span)) -> Span {
        let key = stream_key(endpoint, self.now());
        let mut rng = self.seed.stream_of(key, "respawn");
        rng.between(min, max)
    }
}

fn stream_key(endpoint: EndpointId, now: Time) -> u64 {
    quorate_model::random::mix(u64::from(endpoint)) ^ now.0
}

fn has_process(machine: &SimMachine, process: FaultProcess) -> bool {
    match process {
        FaultProcess::Etcd => machine.member.is_some() && machine.has_etcd_pod,
        FaultProcess::KubeApiserver => machine.api_serves_at.is_some(),
        // A fault targets only machines whose role has this process.
        FaultProcess::Kubelet | FaultProcess::Haproxy => true,
        FaultProcess::NameServer => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::SimWorld;
    use crate::world::shared::mesh::tests::built;

    #[test]
    fn dead_process_restarts_only_after_the_pause_of_its_machine() {
        let mut world = built();
        let members = world.etcd.as_ref().expect("it was built").members();
        let member = members.last().expect("it has members");
        let endpoint = world.shared.machine_of(member);
        let machine = world.shared.machine(endpoint).expect("it runs").id.clone();
        let runs_after = |world: &mut SimWorld, secs: u64| {
            world.deliver_outbox();
            world.run(world.now() + Span::from_secs(secs));
            let etcd = world.etcd.as_ref().expect("it was built");
            etcd.status(member).running
        };
        assert!(world.kill_process(endpoint, FaultProcess::Etcd));
        assert!(world.with_cloud(|cloud, env| cloud.pause(env, &machine)));
        assert!(!runs_after(&mut world, 20));
        world.with_cloud(|cloud, env| cloud.resume(env, &machine));
        assert!(runs_after(&mut world, 5));
    }

    #[test]
    fn back_off_grows_with_each_death_of_a_container() {
        let mut processes = MachineProcesses::default();
        let mut at = Time::ZERO + Span::from_secs(1_000);
        let mut seen = Vec::new();
        for _ in 0..8 {
            seen.push(processes.back_off(FaultProcess::Etcd, at).as_secs());
            at += Span::from_secs(400);
        }
        assert_eq!(seen, [0, 10, 20, 40, 80, 160, 300, 300]);
        assert_eq!(
            processes.back_off(FaultProcess::KubeApiserver, at),
            Span::ZERO
        );
        at += Span::from_secs(300);
        assert_eq!(
            processes.back_off(FaultProcess::Etcd, at),
            Span::ZERO,
            "all was well"
        );
    }

    #[test]
    fn reset_clears_the_back_off() {
        let mut processes = MachineProcesses::default();
        processes.set(FaultProcess::Kubelet, ProcessState::Dead);
        processes.back_off(FaultProcess::Etcd, Time::ZERO);
        assert_eq!(processes.state(FaultProcess::Kubelet), ProcessState::Dead);
        assert_eq!(
            processes.state(FaultProcess::Haproxy),
            ProcessState::Running
        );
        processes.reset();
        assert_eq!(
            processes.state(FaultProcess::Kubelet),
            ProcessState::Running
        );
        assert_eq!(
            processes.back_off(FaultProcess::Etcd, Time::ZERO),
            Span::ZERO
        );
    }
}
