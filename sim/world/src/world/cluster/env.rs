//! What the cluster's adapter needs of the rest of the world.

use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::storage::StoragePool;
use crate::world::driver::SimDriver;
use crate::world::env::WorldEtcdEnv;
use crate::world::monitor::{Observer, WorldMonitor};
use crate::world::shared::SharedState;
use crate::world::view::WorldView;
use quorate_manifest::manifest::Taint;
use quorate_model::call::{Call, CallResult};
use quorate_model::resource::{Resource, ResourceId};
use quorate_node::NodeStep;
use quorate_reconcile::engine::Mode;
use std::sync::Arc;

/// All that the adapter can read and do. Each operation takes effect at once.
pub(in crate::world) trait ClusterEnv {
    /// The true state of the world.
    fn world(&self) -> WorldView<'_>;
    /// The queue, the network and the machines.
    fn shared(&self) -> &SharedState;
    /// The same, to set timers and to change machines.
    fn shared_mut(&mut self) -> &mut SharedState;
    /// The orchestrator.
    fn driver(&self) -> &SimDriver;
    /// What was measured.
    fn monitor(&self) -> &WorldMonitor;
    /// Checks the invariants of a change.
    fn observer(&mut self) -> Observer<'_>;
    /// Runs `what` on etcd; `None` if there is none yet.
    fn with_etcd<T>(
        &mut self,
        what: impl FnOnce(&mut SimEtcd, &mut WorldEtcdEnv<'_>) -> T,
    ) -> Option<T>;
    /// Replaces the cluster of etcd.
    fn set_etcd(&mut self, etcd: Option<SimEtcd>);
    /// Begins a step on a node: see `SimNode::begin`.
    fn begin_step(&mut self, endpoint: EndpointId, call: u64, locks: bool, step: NodeStep);
    /// Gives a node these taints, and ends its drain. `is_worker`: the storage may use it.
    fn label_node(&mut self, endpoint: EndpointId, taints: Vec<Taint>, is_worker: bool);
    /// Lets the control plane node `signer` issue the serving certificate of a kubelet. False if it has requested none.
    fn approve_kubelet(&mut self, endpoint: EndpointId, signer: EndpointId) -> bool;
    /// Deletes a node.
    fn remove_node(&mut self, endpoint: EndpointId);
    /// Begins the drain of a node. With `taints`, the pods that tolerate them stay.
    fn drain(&mut self, endpoint: EndpointId, taints: Option<Vec<quorate_placement::Taint>>);
    /// Lets a node take pods again.
    fn uncordon(&mut self, endpoint: EndpointId);
    /// Notes that a machine has a resource, if its node has the mark of that.
    fn note_if_installed(&mut self, endpoint: EndpointId, resource: &Arc<Resource>);
    /// Notes that it has it no more.
    fn unmark_installed(&mut self, machine: &ResourceId, id: &ResourceId);
    /// Destroys a machine with its disk.
    fn destroy(&mut self, machine: &ResourceId);
    /// Installs replicated storage.
    fn install_storage(&mut self, pool: StoragePool);
    /// The storage and all objects are gone with their cluster.
    fn forget_cluster(&mut self);
    /// Answers a call about a machine of the storage.
    fn call_storage(&mut self, call: &Call) -> CallResult;
    /// An API server has stopped or started.
    fn paths_changed(&mut self);
    /// The writes under way get no answer from a former cluster.
    fn fail_writes(&mut self);
    /// Stops the orchestrator.
    fn pause_orchestrator(&mut self);
    /// Starts it again.
    fn resume_orchestrator(&mut self, mode: Mode);
}
