//! The node lifecycle controller. Unreachable nodes become NotReady and get the NoExecute taint, at a rate that depends
//! on the state of their zone. Pods are evicted when their toleration expires.
//!
//! Follows `pkg/controller/nodelifecycle` and `pkg/controller/tainteviction` of Kubernetes, even where the result is
//! surprising: no pods are evicted in a small zone that has lost 55 % of its nodes (and at least three), pods are
//! evicted in a completely lost zone, and if all zones are lost no pod is evicted. This module does not depend on why a
//! kubelet is unreachable.

use super::env::{ElectedComponent, ZoneState};
use super::ids::{PodId, WorkloadId};
use super::node_spec::KubeNodeSpec;
use super::{KubeEnv, KubeEvent, KubeNote, KubeSettings, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_rules::{ZoneDisruption, ZoneHealth, all_zones_down};
use std::collections::VecDeque;

/// The NoExecute taint of a node that is not ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EvictionTaint {
    None,
    /// The node gets the taint when the zone's rate limiter allows it.
    Queued,
    On,
}

/// A zone with its eviction rate limiter, a token bucket that holds one token.
#[derive(Debug, Clone)]
pub(super) struct EvictionZone {
    region: String,
    zone: String,
    state: ZoneState,
    queue: VecDeque<EndpointId>,
    /// The time between tokens; `None` if no tokens are issued.
    interval: Option<Span>,
    next_token_at: Time,
    /// When the next pass over the queue is scheduled.
    next_pass_at: Option<Time>,
}

impl EvictionZone {
    /// Sets the limiter's rate. An available token is kept; otherwise the wait for the next token starts now.
    fn set_interval(&mut self, now: Time, interval: Option<Span>) {
        if self.interval == interval {
            return;
        }
        let had_token = self.interval.is_some() && now >= self.next_token_at;
        if !had_token {
            self.next_token_at = now + interval.unwrap_or(Span::ZERO);
        }
        self.interval = interval;
    }

    /// Resets the zone to the state that a new leader starts with.
    pub(super) fn reset(&mut self, now: Time, settings: &KubeSettings) {
        self.state = ZoneState::Initial;
        self.queue.clear();
        self.interval = ZoneHealth::default().taint_interval(&settings.timers);
        self.next_token_at = now;
    }
}

impl SimKube {
    pub(super) fn zone_index(&mut self, spec: &KubeNodeSpec, now: Time) -> u16 {
        let same = |z: &EvictionZone| z.region == spec.region && z.zone == spec.zone;
        let existing = self.zones.iter().position(same);
        existing.unwrap_or_else(|| {
            self.zones.push(EvictionZone {
                region: spec.region.clone(),
                zone: spec.zone.clone(),
                state: ZoneState::Initial,
                queue: VecDeque::new(),
                interval: ZoneHealth::default().taint_interval(&self.settings.timers),
                next_token_at: now,
                next_pass_at: None,
            });
            self.zones.len() - 1
        }) as u16
    }

    /// The state of a zone by index, as last checked by the controller.
    #[cfg(test)]
    pub(crate) fn zone_state(&self, zone: u16) -> ZoneState {
        self.zones[usize::from(zone)].state
    }

    pub(super) fn on_monitor<G: KubeEnv>(&mut self, env: &mut G) {
        env.after(self.settings.timers.monitor, KubeEvent::Monitor);
        if !self.component_works(env, ElectedComponent::ControllerManager) {
            return;
        }
        let mut health = vec![ZoneHealth::default(); self.zones.len()];
        for machine in self.node_machines() {
            self.check_node(env, machine);
            let node = self.node(machine).expect("listed");
            let zone = &mut health[usize::from(node.zone)];
            zone.nodes += 1;
            zone.not_ready += usize::from(!node.ready);
        }
        self.check_zones(env, &health);
        for zone in 0..self.zones.len() {
            self.schedule_taint(env, zone);
        }
    }

    /// Checks whether a node has renewed its lease or has exceeded its grace period, and updates its taint.
    fn check_node<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let now = env.now();
        let grace = self.settings.timers.grace;
        let node = self.node_status_mut(machine).expect("listed");
        if node.renewed_at > node.seen_renewal {
            (node.seen_renewal, node.observed_at) = (node.renewed_at, now);
        }
        // Real checks are a little more than 5 s apart, so the eighth check already exceeds a grace period of 40 s. The
        // model's checks are exactly 5 s apart, so it compares with `>=`.
        if node.ready && now.since(node.observed_at) >= grace {
            self.set_not_ready(env, machine);
        }
        let node = self.node_mut(machine).expect("listed");
        let zone = usize::from(node.zone);
        match (node.ready, node.taint) {
            (false, EvictionTaint::None) => {
                node.taint = EvictionTaint::Queued;
                self.zones[zone].queue.push_back(machine);
            }
            (true, EvictionTaint::Queued | EvictionTaint::On) => self.untaint(env, machine),
            (true, EvictionTaint::None) | (false, EvictionTaint::Queued | EvictionTaint::On) => {}
        }
    }

    /// Marks a node and its pods as not ready, until its kubelet reports again.
    pub(super) fn set_not_ready<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let Some(node) = self.node_mut(machine).filter(|it| it.ready) else {
            return;
        };
        node.ready = false;
        node.has_pending_work = true;
        let pods: Vec<PodId> = node.pods.iter().copied().collect();
        for pod in pods {
            self.set_ready(pod, false);
        }
        self.work.schedule |= self.waits_for_spread();
        env.note(KubeNote::Node {
            machine,
            ready: false,
        });
    }

    fn untaint<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let node = self.node_mut(machine).expect("the caller has a node");
        let zone = node.zone;
        match std::mem::replace(&mut node.taint, EvictionTaint::None) {
            EvictionTaint::None => {}
            EvictionTaint::Queued => self.leave_queue(zone, machine),
            EvictionTaint::On => {
                node.taint_epoch += 1;
                self.work.schedule = true;
                env.note(KubeNote::Tainted { machine, on: false });
            }
        }
    }

    pub(super) fn leave_queue(&mut self, zone: u16, machine: EndpointId) {
        let queue = &mut self.zones[usize::from(zone)].queue;
        queue.retain(|queued| *queued != machine);
    }

    fn check_zones<G: KubeEnv>(&mut self, env: &mut G, health: &[ZoneHealth]) {
        let now = env.now();
        let timers = self.settings.timers;
        let state = |zone: &ZoneHealth| match zone.disruption(&timers) {
            ZoneDisruption::Normal => ZoneState::Normal,
            ZoneDisruption::Partial => ZoneState::Partial,
            ZoneDisruption::Full => ZoneState::Full,
        };
        let new_states: Vec<ZoneState> = health.iter().map(state).collect();
        let has_nodes = |index: &usize| health[*index].nodes > 0;
        let populated: Vec<usize> = (0..new_states.len()).filter(has_nodes).collect();
        let full = |state: ZoneState| state == ZoneState::Full;
        let all_were_down =
            !populated.is_empty() && populated.iter().all(|index| full(self.zones[*index].state));
        if all_zones_down(health.iter().copied()) {
            // No node is ready: the API is more likely the cause than the nodes, so no pod is
            // evicted.
            for machine in self.node_machines() {
                if self
                    .node(machine)
                    .is_some_and(|node| node.taint == EvictionTaint::On)
                {
                    self.untaint(env, machine);
                }
            }
            for index in populated {
                self.zones[index].set_interval(now, None);
                self.change_state(env, index, ZoneState::Full);
            }
            return;
        }
        // Kubernetes gives every node a new grace period when the zones are no longer all down. Nodes that are Ready at
        // that point have just renewed their lease, so the model can omit this.
        for index in populated {
            if all_were_down || self.zones[index].state != new_states[index] {
                let interval = health[index].taint_interval(&timers);
                self.zones[index].set_interval(now, interval);
                self.change_state(env, index, new_states[index]);
            }
        }
    }

    fn change_state<G: KubeEnv>(&mut self, env: &mut G, index: usize, state: ZoneState) {
        let previous = std::mem::replace(&mut self.zones[index].state, state);
        // The first check of a zone is only reported if it finds a problem.
        if previous != state && (previous, state) != (ZoneState::Initial, ZoneState::Normal) {
            let zone = index as u16;
            env.note(KubeNote::Zone { zone, state });
        }
    }

    /// Schedules the zone's next taint, if a node is queued for one.
    fn schedule_taint<G: KubeEnv>(&mut self, env: &mut G, index: usize) {
        let zone = &mut self.zones[index];
        let wait = zone
            .next_token_at
            .since(env.now())
            .max(self.settings.sync_lag);
        let due = env.now() + wait;
        let is_scheduled = zone.next_pass_at.is_some_and(|pass| pass <= due);
        if zone.queue.is_empty() || zone.interval.is_none() || is_scheduled {
            return;
        }
        zone.next_pass_at = Some(due);
        env.after(wait, KubeEvent::Taint { zone: index as u16 });
    }

    pub(super) fn on_taint<G: KubeEnv>(&mut self, env: &mut G, zone: u16) {
        let index = usize::from(zone);
        self.zones[index].next_pass_at = None;
        if !self.component_works(env, ElectedComponent::ControllerManager) {
            // A leader's next node check schedules the pass again.
            return;
        }
        let now = env.now();
        let zone = &mut self.zones[index];
        if let Some(interval) = zone.interval
            && now >= zone.next_token_at
            && let Some(machine) = zone.queue.pop_front()
        {
            zone.next_token_at = now + interval;
            let node = self
                .node_mut(machine)
                .expect("nodes leave the queue with their object");
            assert_eq!(
                node.taint,
                EvictionTaint::Queued,
                "the queue holds who waits"
            );
            node.taint = EvictionTaint::On;
            env.note(KubeNote::Tainted { machine, on: true });
            self.start_tolerations(env, machine);
        }
        self.schedule_taint(env, index);
    }

    pub(super) fn start_tolerations<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let node = self.node_mut(machine).expect("the caller has a node");
        node.taint_epoch += 1;
        let epoch = node.taint_epoch;
        let node = self.node(machine).expect("the caller has a node");
        for id in &node.pods {
            let pod = &self.pods[id];
            if !pod.terminating && !self.is_daemon(*id) {
                let toleration = self.workloads[usize::from(pod.workload.0)].spec.toleration;
                let wait = toleration.unwrap_or(self.settings.timers.toleration);
                env.after(wait, KubeEvent::Evict { pod: *id, epoch });
            }
        }
    }

    pub(super) fn on_evict<G: KubeEnv>(&mut self, env: &mut G, id: PodId, epoch: u32) {
        let Some(pod) = self.pods.get(&id).filter(|pod| !pod.terminating) else {
            return;
        };
        let (workload, machine) = (pod.workload, pod.node.expect("taints are on nodes"));
        let node = self.node(machine).expect("it has a pod");
        if node.taint != EvictionTaint::On || node.taint_epoch != epoch {
            return;
        }
        if !self.component_works(env, ElectedComponent::ControllerManager) {
            env.after(Span::from_secs(1), KubeEvent::Evict { pod: id, epoch });
            return;
        }
        self.evict(env, id, workload, machine);
    }

    pub(super) fn evict<G: KubeEnv>(
        &mut self,
        env: &mut G,
        id: PodId,
        workload: WorkloadId,
        machine: EndpointId,
    ) {
        env.note(KubeNote::Evicted { workload, machine });
        self.delete_pod(env, id);
    }
}
