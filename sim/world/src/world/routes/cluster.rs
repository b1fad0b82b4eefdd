//! Routes each operation of the cluster's adapter to the model that it changes.

use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::storage::StoragePool;
use crate::world::SimWorld;
use crate::world::cluster::{ClusterEnv, EtcdRestore, SimCluster};
use crate::world::driver::SimDriver;
use crate::world::env::WorldEtcdEnv;
use crate::world::events::{DriverTimer, WorldEvent};
use crate::world::monitor::{Observer, WorldMonitor};
use crate::world::shared::SharedState;
use crate::world::view::WorldView;
use quorate_manifest::manifest::{Role, Taint};
use quorate_manifest::time::Span;
use quorate_model::call::{Call, CallResult};
use quorate_model::resource::{Kind, Resource, ResourceId};
use quorate_node::NodeStep;
use quorate_reconcile::engine::Mode;
use std::sync::Arc;

impl SimWorld {
    /// Restores etcd as a human operator would. The orchestrator stops and then resumes. Unless `keeps_running` is set,
    /// the orchestrator exits once all control plane nodes have joined.
    pub fn restore_etcd(&mut self, source: EtcdRestore, keeps_running: bool) {
        self.with_cluster(|cluster, env| cluster.restore_etcd(env, source, keeps_running));
        self.deliver_outbox();
    }

    /// Takes scheduled snapshots from now on, as `quorate run` does. Only runs that restore etcd need snapshots.
    pub fn schedule_snapshots(&mut self) {
        self.shared
            .after(Span::ZERO, WorldEvent::Control(DriverTimer::Snapshot));
    }

    /// Runs `action` on the adapter, which is moved out of the world meanwhile: no [`ClusterEnv`] method needs it.
    pub(in crate::world) fn with_cluster(
        &mut self,
        action: impl FnOnce(&mut SimCluster, &mut Self),
    ) {
        let mut cluster = std::mem::take(&mut self.cluster);
        action(&mut cluster, self);
        self.cluster = cluster;
    }
}

impl ClusterEnv for SimWorld {
    fn world(&self) -> WorldView<'_> {
        self.view()
    }

    fn shared(&self) -> &SharedState {
        &self.shared
    }

    fn shared_mut(&mut self) -> &mut SharedState {
        &mut self.shared
    }

    fn driver(&self) -> &SimDriver {
        &self.driver
    }

    fn monitor(&self) -> &WorldMonitor {
        &self.monitor
    }

    fn observer(&mut self) -> Observer<'_> {
        Self::observer(self)
    }

    fn with_etcd<T>(
        &mut self,
        action: impl FnOnce(&mut SimEtcd, &mut WorldEtcdEnv<'_>) -> T,
    ) -> Option<T> {
        Self::with_etcd(self, action)
    }

    fn set_etcd(&mut self, etcd: Option<SimEtcd>) {
        self.etcd = etcd;
    }

    fn begin_step(&mut self, endpoint: EndpointId, work_id: u64, locks: bool, step: NodeStep) {
        self.with_node(endpoint, |node, env| {
            node.start_step(env.now(), work_id, locks, step)
        });
    }

    fn label_node(&mut self, endpoint: EndpointId, taints: Vec<Taint>, is_worker: bool) {
        Self::observer(self).check_taints(endpoint, &taints);
        self.set_node(endpoint, taints, is_worker);
    }

    fn approve_kubelet(&mut self, endpoint: EndpointId, signer: EndpointId) -> bool {
        let cas = self
            .nodes
            .get(signer)
            .map(|it| it.read(quorate_node::paths::CA).to_owned());
        let (cas, lifetime) = (cas.unwrap_or_default(), self.shared.certificate_life);
        let issued = self.with_node(endpoint, |node, env| {
            node.issue_serving_certificate(&cas, env.date(), lifetime)
        });
        issued == Some(true)
    }

    fn remove_node(&mut self, endpoint: EndpointId) {
        self.with_kube(|kube, env| kube.remove_node(env, endpoint));
    }

    fn drain(&mut self, endpoint: EndpointId, taints: Option<Vec<quorate_placement::Taint>>) {
        self.with_kube(|kube, env| kube.drain_for(env, endpoint, taints));
    }

    fn uncordon(&mut self, endpoint: EndpointId) {
        self.with_kube(|kube, env| kube.uncordon(env, endpoint));
    }

    fn note_if_installed(&mut self, endpoint: EndpointId, resource: &Arc<Resource>) {
        let (machine, kind) = (resource.id.machine(), resource.spec.kind());
        let node = self.nodes.get(endpoint);
        let mut markers = node.into_iter().flat_map(|it| it.fingerprints());
        let has_marker = markers.any(|it| it.0 == kind && it.1 == resource.spec.fingerprint());
        drop(markers);
        if has_marker && self.shared.find(&machine) == Some(endpoint) {
            self.cloud.mark_installed(&machine, Arc::clone(resource));
            if kind == Kind::Worker && !self.view().has_role(&machine, Role::ControlPlane) {
                Self::observer(self).note_worker(&machine);
            }
        }
    }

    fn unmark_installed(&mut self, machine: &ResourceId, id: &ResourceId) {
        self.cloud.unmark_installed(machine, id);
    }

    fn destroy(&mut self, machine: &ResourceId) {
        self.with_cloud(|cloud, env| cloud.destroy(env, machine));
    }

    fn install_storage(&mut self, pool: StoragePool) {
        self.set_up_storage(|storage| storage.install(pool));
        let class = self.view().volume_class();
        self.kube.set_volume_class(class);
    }

    fn forget_cluster(&mut self) {
        self.storage.uninstall();
        self.nodes.forget_objects();
    }

    fn call_storage(&mut self, call: &Call) -> CallResult {
        self.storage_call(call)
    }

    fn paths_changed(&mut self) {
        Self::paths_changed(self);
    }

    fn fail_writes(&mut self) {
        for request in self.writes.take_all() {
            self.respond(request, false);
        }
    }

    fn pause_orchestrator(&mut self) {
        self.stop_orchestrator();
    }

    fn resume_orchestrator(&mut self, mode: Mode) {
        self.set_mode(mode);
        self.start_orchestrator();
    }
}
