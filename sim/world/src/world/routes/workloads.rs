//! Workloads of the cluster, as a user deploys and scales them.

use crate::ids::EndpointId;
use crate::kube::{VolumeClass, WorkloadId, WorkloadSpec};
use crate::traffic::RequestId;
use crate::world::SimWorld;
use std::sync::Arc;

impl SimWorld {
    /// Deploys the manifest's workloads, as a user does once the cluster runs.
    pub fn deploy(&mut self) {
        let manifest = Arc::clone(&self.manifest);
        for workload in &manifest.spec.workloads {
            let volumes = if workload.data.is_some_and(|it| it.local) {
                VolumeClass::Local
            } else {
                self.view().volume_class()
            };
            let spec = WorkloadSpec {
                volumes,
                ..WorkloadSpec::of(&manifest, workload)
            };
            let id = self.with_kube(|kube, env| kube.deploy(env, spec));
            if let Some(data) = workload.data {
                self.set_up_storage(|storage| storage.add_workload(id.0, &workload.name, data));
            }
            if let Some(traffic) = &workload.traffic {
                self.listeners.set_workload(&traffic.through, id);
            }
        }
        for workload in &manifest.spec.workloads {
            if let Some(id) = self.kube.workload(&workload.name) {
                self.databases.add(&mut self.shared, id, workload);
                if let Some(settings) = self.view().serving_settings(id, workload) {
                    self.serving.set_workload(id.0, settings);
                    self.traffic.paths_changed();
                }
            }
        }
        self.deliver_outbox();
    }

    /// Sets the replica count of a workload. Returns false if there is no such workload.
    pub fn scale(&mut self, workload: &str, replicas: u32) -> bool {
        let Some(id) = self.kube.workload(workload) else {
            return false;
        };
        self.with_kube(|kube, env| kube.scale(env, id, replicas));
        self.deliver_outbox();
        true
    }

    /// Serves a request that has reached a node, which forwards it to the workload.
    pub(in crate::world) fn serve(
        &mut self,
        request: RequestId,
        connection: u64,
        endpoint: EndpointId,
        workload: WorkloadId,
    ) {
        let packed_id = u64::from(request.slot) << 32 | u64::from(request.generation);
        self.with_serving(|serving, env| {
            serving.serve(env, packed_id, connection, endpoint, workload.0)
        });
    }
}
