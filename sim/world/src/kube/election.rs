//! Leader election of kube-controller-manager and kube-scheduler, and kubelet's back-off for them.
//!
//! A leader that cannot renew its lease in the API for 10 s exits. A restarted process also exits if it cannot reach
//! the API, so its back-off grows during a long outage, and the control loops recover long after the API does. This
//! module does not depend on etcd's own election.

use super::env::ElectedComponent;
use super::lifecycle::EvictionTaint;
use super::{ApiCaller, KubeEnv, KubeEvent, KubeNote, KubeSettings, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

const COMPONENTS: [ElectedComponent; 2] = [
    ElectedComponent::ControllerManager,
    ElectedComponent::Scheduler,
];

/// A Lease object.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LeaderLease {
    holder: Option<EndpointId>,
    renewed_at: Time,
}

/// The static pod of a component on one control plane.
#[derive(Debug, Clone, Copy)]
pub(super) struct ComponentInstance {
    state: InstanceState,
    /// The number of exits since the back-off was last reset.
    exits: u32,
    started_at: Time,
    is_leader: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InstanceState {
    /// The process waits for its restart until this time.
    Down(Time),
    /// The process has started, and waits for the API until this time.
    Starting(Time),
    /// The process takes part in the election.
    Running,
}

impl ComponentInstance {
    pub(super) fn starting(now: Time, settings: &KubeSettings) -> Self {
        Self {
            state: InstanceState::Down(now + settings.static_start),
            exits: 0,
            started_at: now,
            is_leader: false,
        }
    }

    /// Records that the process exits. Returns the time until kubelet restarts it; the first restart is immediate.
    fn exit(&mut self, now: Time, settings: &KubeSettings) -> Span {
        if now.since(self.started_at) >= settings.crash_backoff_reset {
            self.exits = 0;
        }
        let doubled = |n: u32| settings.crash_backoff.times(1 << n.min(20));
        let wait = match self.exits.checked_sub(1) {
            None => Span::ZERO,
            Some(n) => doubled(n).min(settings.crash_backoff_max),
        };
        self.exits += 1;
        self.is_leader = false;
        self.state = InstanceState::Down(now + wait + settings.static_start);
        wait
    }
}

impl SimKube {
    /// The machine of the leader, even if it cannot work now.
    #[must_use]
    pub fn leader(&self, component: ElectedComponent) -> Option<EndpointId> {
        let machine = self.leases[component as usize].holder?;
        let node = self.node(machine).filter(|node| !node.removed)?;
        node.instances[component as usize]
            .is_leader
            .then_some(machine)
    }

    /// Whether the component can work now: its leader runs and can write to the API.
    pub fn component_works<G: KubeEnv>(&self, env: &mut G, component: ElectedComponent) -> bool {
        self.leader(component).is_some_and(|machine| {
            env.machine_runs(machine) && env.api_writable(ApiCaller::ControlPlane(machine))
        })
    }

    pub(super) fn on_election<G: KubeEnv>(&mut self, env: &mut G) {
        env.after(self.settings.timers.leader_retry, KubeEvent::Election);
        for component in COMPONENTS {
            self.elect(env, component);
        }
        let replicas =
            self.work.replicas && self.component_works(env, ElectedComponent::ControllerManager);
        if replicas || self.work.schedule && self.component_works(env, ElectedComponent::Scheduler)
        {
            self.on_sync(env);
        }
    }

    fn elect<G: KubeEnv>(&mut self, env: &mut G, component: ElectedComponent) {
        let now = env.now();
        let index = component as usize;
        let mut candidates = Vec::new();
        for machine in self.node_machines() {
            let node = self.nodes[usize::from(machine)].as_mut().expect("listed");
            if !node.control_plane || !env.machine_runs(machine) {
                continue;
            }
            let can_write = env.api_writable(ApiCaller::ControlPlane(machine));
            let (instance, lease) = (&mut node.instances[index], &mut self.leases[index]);
            if retry_lease(instance, lease, machine, now, can_write, &self.settings) {
                let backoff = instance.exit(now, &self.settings);
                env.note(KubeNote::Exited {
                    component,
                    machine,
                    backoff,
                });
            } else if instance.state == InstanceState::Running && can_write && !instance.is_leader {
                candidates.push(machine);
            }
        }
        let lease = self.leases[index];
        let vacant = lease.holder.is_none()
            || now.since(lease.renewed_at) >= self.settings.timers.leader_lease;
        if !vacant || candidates.is_empty() {
            return;
        }
        let mut rng = self.seed.stream_of(now.0, "leader");
        let machine = candidates[rng.below(candidates.len() as u64) as usize];
        self.acquire(env, component, machine);
    }

    fn acquire<G: KubeEnv>(
        &mut self,
        env: &mut G,
        component: ElectedComponent,
        machine: EndpointId,
    ) {
        self.leases[component as usize] = LeaderLease {
            holder: Some(machine),
            renewed_at: env.now(),
        };
        let node = self.node_mut(machine).expect("a candidate");
        node.instances[component as usize].is_leader = true;
        env.note(KubeNote::Leads { component, machine });
        match component {
            ElectedComponent::ControllerManager => self.on_new_controller(env),
            ElectedComponent::Scheduler => self.work.schedule = true,
        }
    }

    /// A controller manager that has just become leader only knows the state in the API: it has
    /// seen no renewal of a lease yet, and restarts tolerations and detach timeouts.
    fn on_new_controller<G: KubeEnv>(&mut self, env: &mut G) {
        let now = env.now();
        for machine in self.node_machines() {
            let node = self.node_mut(machine).expect("listed");
            (node.seen_renewal, node.observed_at) = (node.renewed_at, now);
            match node.taint {
                EvictionTaint::None => {}
                EvictionTaint::Queued => node.taint = EvictionTaint::None,
                EvictionTaint::On => self.start_tolerations(env, machine),
            }
        }
        for zone in &mut self.zones {
            zone.reset(now, &self.settings);
        }
        self.restart_detach_timers(env);
        self.work.replicas = true;
        self.work.endpoints = true;
    }

    /// Makes the first control plane the leader, at the start of a run.
    pub(super) fn settle_leaders<G: KubeEnv>(&mut self, env: &mut G) {
        let now = env.now();
        let is_control_plane =
            |machine: &EndpointId| self.node(*machine).is_some_and(|node| node.control_plane);
        let machines: Vec<EndpointId> = self
            .node_machines()
            .into_iter()
            .filter(is_control_plane)
            .collect();
        for machine in &machines {
            for instance in &mut self.node_mut(*machine).expect("listed").instances {
                instance.state = InstanceState::Running;
                instance.started_at = now;
            }
        }
        for component in COMPONENTS {
            if let Some(machine) = machines
                .first()
                .filter(|_| self.leader(component).is_none())
            {
                self.acquire(env, component, *machine);
            }
        }
    }
}

/// Simulates one retry period of an instance on a running machine. Returns whether the instance exits.
fn retry_lease(
    instance: &mut ComponentInstance,
    lease: &mut LeaderLease,
    machine: EndpointId,
    now: Time,
    can_write: bool,
    settings: &KubeSettings,
) -> bool {
    if let InstanceState::Down(until) = instance.state
        && now >= until
    {
        instance.state = InstanceState::Starting(now + settings.api_wait);
        instance.started_at = now;
    }
    if let InstanceState::Starting(until) = instance.state {
        if can_write {
            instance.state = InstanceState::Running;
        } else {
            return now >= until;
        }
    }
    if !instance.is_leader {
        return false;
    }
    assert_eq!(
        instance.state,
        InstanceState::Running,
        "only what runs can lead"
    );
    if lease.holder != Some(machine) {
        return true;
    }
    if can_write {
        lease.renewed_at = now;
        return false;
    }
    now.since(lease.renewed_at) >= settings.leader_renew
}
