//! Node registration: a machine joins or rejoins, or its Node object is deleted.

use super::election::ComponentInstance;
use super::lifecycle::EvictionTaint;
use super::node::KubeNodeState;
use super::node_spec::KubeNodeSpec;
use super::routing::NodeLocation;
use super::{KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_placement::label::ZONE;
use quorate_placement::{NodeId, NodeState};
use std::collections::BTreeSet;
use std::sync::Arc;

impl SimKube {
    /// Registers a node, which becomes Ready about 7 s later if it can renew its lease. If the machine already has a
    /// Node object, it rejoins: the node gets the new spec, and is no longer cordoned or out of service.
    pub fn add_node<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId, spec: &KubeNodeSpec) {
        let index = usize::from(machine);
        if self.nodes.len() <= index {
            self.nodes.resize_with(index + 1, || None);
        }
        self.has_port_change = true;
        let zone = self.zone_index(spec, env.now());
        match self.nodes[index].take() {
            Some(mut old) => {
                if old.taint == EvictionTaint::Queued {
                    old.taint = EvictionTaint::None;
                    self.leave_queue(old.zone, machine);
                }
                self.abort_drain(env, machine);
                self.scheduler.update_node(old.id, spec.node.clone());
                old.location = self.location_index(spec);
                let node = rejoined_node(old, spec, zone);
                self.nodes[index] = Some(node);
                self.update_eviction_timers(env, machine);
            }
            None => {
                let id = self.scheduler.add_node(spec.node.clone());
                self.machines.push(machine);
                let node = self.new_node_state(machine, spec, id, zone, env.now());
                self.nodes[index] = Some(node);
            }
        }
        self.start_timers(env);
        let epoch = self.node(machine).expect("just put there").epoch;
        let mut stream = self
            .seed
            .stream_of(u64::from(machine) << 32 | u64::from(epoch), "join");
        let jitter = Span::from_ms(500);
        let delay = stream.between(self.settings.join - jitter, self.settings.join + jitter);
        env.after(delay, KubeEvent::Lease { machine, epoch });
        self.work.schedule = true;
        self.queue_follow_ups(env);
    }

    fn location_index(&mut self, spec: &KubeNodeSpec) -> usize {
        let location = NodeLocation {
            provider: spec.provider.clone(),
            zone: spec.node.labels.get(ZONE).cloned(),
        };
        let existing = self.locations.iter().position(|it| *it == location);
        existing.unwrap_or_else(|| {
            self.locations.push(location);
            self.locations.len() - 1
        })
    }

    fn new_node_state(
        &mut self,
        machine: EndpointId,
        spec: &KubeNodeSpec,
        id: NodeId,
        zone: u16,
        now: Time,
    ) -> KubeNodeState {
        KubeNodeState {
            id,
            control_plane: spec.control_plane,
            zone,
            location: self.location_index(spec),
            epoch: 0,
            removed: false,
            ready: false,
            cordoned: false,
            out_of_service: false,
            renewed_at: now,
            tainted_as_lost: None,
            seen_renewal: now,
            observed_at: now,
            taint: EvictionTaint::None,
            taint_epoch: 0,
            pods: BTreeSet::new(),
            running: vec![0; self.workloads.len()],
            has_pending_work: false,
            endpoints: Arc::default(),
            proxy_runs: false,
            instances: [ComponentInstance::starting(now, &self.settings); 2],
            jitter: self.seed.stream_of(u64::from(machine), "kubelet"),
        }
    }

    /// Deletes the Node object. Garbage collection deletes the remaining pods 40 to 60 s later; a
    /// running kubelet can no longer change anything.
    pub fn remove_node<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let Some(node) = self.node_mut(machine).filter(|node| !node.removed) else {
            return;
        };
        node.removed = true;
        node.ready = false;
        node.epoch += 1;
        let (id, epoch, zone) = (node.id, node.epoch, node.zone);
        node.taint = EvictionTaint::None;
        node.taint_epoch += 1;
        self.scheduler.set_state(id, NodeState::Deleted);
        self.close_host_ports(machine);
        self.leave_queue(zone, machine);
        let mut stream = self
            .seed
            .stream_of(u64::from(machine) << 32 | u64::from(epoch), "gc");
        let wait = self.settings.timers.pod_gc_quarantine
            + stream.between(Span::ZERO, self.settings.timers.pod_gc);
        env.after(wait, KubeEvent::Collect { machine, epoch });
        self.queue_follow_ups(env);
    }
}

/// The state of a node that rejoins. Its pods stay bound, because the API identifies nodes by name.
fn rejoined_node(mut node: KubeNodeState, spec: &KubeNodeSpec, zone: u16) -> KubeNodeState {
    node.control_plane = spec.control_plane;
    node.zone = zone;
    node.epoch += 1;
    node.removed = false;
    node.cordoned = false;
    node.out_of_service = false;
    node
}
