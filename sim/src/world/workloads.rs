//! Workloads of the cluster, as a user deploys and scales them.

use super::SimWorld;
use crate::kube::WorkloadSpec;
use std::sync::Arc;

impl SimWorld {
    /// Whether every node of the cluster is Ready and accepts pods, as `kubectl wait` checks it.
    #[must_use]
    pub fn nodes_ready(&self) -> bool {
        self.kube.all_ready()
    }

    /// Deploys the manifest's workloads, as a user does once the cluster runs.
    pub fn deploy(&mut self) {
        let manifest = Arc::clone(&self.manifest);
        for workload in &manifest.spec.workloads {
            let spec = WorkloadSpec {
                volumes: self.volume_class(),
                ..WorkloadSpec::of(&manifest, workload)
            };
            let id = self.with_kube(|kube, env| kube.deploy(env, spec));
            if let Some(data) = workload.data {
                self.set_up_storage(|storage| storage.add_workload(id.0, &workload.name, data));
            }
            if let Some(traffic) = &workload.traffic {
                let role = self.role_number(&traffic.through);
                self.role_workloads[usize::from(role)] = Some(id);
            }
        }
        for workload in &manifest.spec.workloads {
            if let Some(id) = self.kube.workload(&workload.name) {
                self.add_database(id, workload);
                self.set_serving(id, workload);
            }
        }
        self.deliver_outbox();
    }

    /// Sets the replicas of a workload; false if there is no such workload.
    pub fn scale(&mut self, workload: &str, replicas: u32) -> bool {
        let Some(id) = self.kube.workload(workload) else {
            return false;
        };
        self.with_kube(|kube, env| kube.scale(env, id, replicas));
        self.deliver_outbox();
        true
    }

    /// The number of pods without a node.
    pub(super) fn pending_pods(&self) -> u32 {
        let workloads = &self.manifest.spec.workloads;
        let ids = workloads
            .iter()
            .filter_map(|workload| self.kube.workload(&workload.name));
        ids.map(|id| self.kube.counts(id).pending).sum()
    }
}
