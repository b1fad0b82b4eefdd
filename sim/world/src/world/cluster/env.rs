//! The interface through which the cluster adapter uses the rest of the world.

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

/// Everything that the cluster adapter can read and do. Each operation takes effect at once.
pub(in crate::world) trait ClusterEnv {
    /// The true state of the world.
    fn world(&self) -> WorldView<'_>;
    /// The queue, the network and the machines.
    fn shared(&self) -> &SharedState;
    /// Mutable access to the shared state, to set timers and to change machines.
    fn shared_mut(&mut self) -> &mut SharedState;
    /// The orchestrator's driver.
    fn driver(&self) -> &SimDriver;
    /// The measurements so far.
    fn monitor(&self) -> &WorldMonitor;
    /// The observer, which checks changes against the invariants.
    fn observer(&mut self) -> Observer<'_>;
    /// Runs `action` on etcd. Returns `None` if there is no etcd cluster yet.
    fn with_etcd<T>(
        &mut self,
        action: impl FnOnce(&mut SimEtcd, &mut WorldEtcdEnv<'_>) -> T,
    ) -> Option<T>;
    /// Replaces the etcd cluster.
    fn set_etcd(&mut self, etcd: Option<SimEtcd>);
    /// Starts a step on a node: see `SimNode::start_step`.
    fn begin_step(&mut self, endpoint: EndpointId, work_id: u64, locks: bool, step: NodeStep);
    /// Gives a node these taints, and ends its drain. If `is_worker` is set, the storage system may use the node.
    fn label_node(&mut self, endpoint: EndpointId, taints: Vec<Taint>, is_worker: bool);
    /// Lets the control plane node `signer` issue a kubelet's serving certificate. False if none was requested.
    fn approve_kubelet(&mut self, endpoint: EndpointId, signer: EndpointId) -> bool;
    /// Deletes a node.
    fn remove_node(&mut self, endpoint: EndpointId);
    /// Starts to drain a node. With `taints`, the pods that tolerate them stay.
    fn drain(&mut self, endpoint: EndpointId, taints: Option<Vec<quorate_placement::Taint>>);
    /// Makes a node schedulable again.
    fn uncordon(&mut self, endpoint: EndpointId);
    /// Records that a machine has a resource, if its node has the resource's marker file.
    fn note_if_installed(&mut self, endpoint: EndpointId, resource: &Arc<Resource>);
    /// Records that a machine no longer has a resource.
    fn unmark_installed(&mut self, machine: &ResourceId, id: &ResourceId);
    /// Destroys a machine with its disk.
    fn destroy(&mut self, machine: &ResourceId);
    /// Installs replicated storage.
    fn install_storage(&mut self, pool: StoragePool);
    /// Discards the storage and all objects, because their cluster is gone.
    fn forget_cluster(&mut self);
    /// Handles a call about a storage node.
    fn call_storage(&mut self, call: &Call) -> CallResult;
    /// Reports that an API server has stopped or started.
    fn paths_changed(&mut self);
    /// Fails the API writes in progress, because a removed etcd cluster never responds.
    fn fail_writes(&mut self);
    /// Stops the orchestrator.
    fn pause_orchestrator(&mut self);
    /// Restarts the orchestrator.
    fn resume_orchestrator(&mut self, mode: Mode);
}
