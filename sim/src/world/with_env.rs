//! Runs each model with its environment.

use super::SimWorld;
use super::env::{WorldCloudEnv, WorldEtcdEnv, WorldKubeEnv, WorldServingEnv, WorldTrafficEnv};
use crate::cloud::SimCloud;
use crate::etcd::SimEtcd;
use crate::kube::SimKube;
use crate::serving::SimServing;
use crate::traffic::SimTraffic;

impl SimWorld {
    /// Runs `what` on the traffic model with its environment.
    pub(super) fn with_traffic<T>(
        &mut self,
        what: impl FnOnce(&mut SimTraffic, &mut WorldTrafficEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldTrafficEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
            serving: &self.serving,
            workloads: &self.role_workloads,
            asked: &self.population_workloads,
        };
        what(&mut self.traffic, &mut env)
    }

    pub(super) fn with_kube<T>(
        &mut self,
        what: impl FnOnce(&mut SimKube, &mut WorldKubeEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldKubeEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
        };
        what(&mut self.kube, &mut env)
    }

    pub(super) fn with_cloud<T>(
        &mut self,
        what: impl FnOnce(&mut SimCloud, &mut WorldCloudEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldCloudEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
        };
        what(&mut self.cloud, &mut env)
    }

    /// Runs `what` on etcd with its environment; `None` if there is no etcd yet.
    pub(super) fn with_etcd<T>(
        &mut self,
        what: impl FnOnce(&mut SimEtcd, &mut WorldEtcdEnv<'_>) -> T,
    ) -> Option<T> {
        let etcd = self.etcd.as_mut()?;
        Some(what(
            etcd,
            &mut WorldEtcdEnv {
                shared: &mut self.shared,
            },
        ))
    }

    /// Runs `what` on the pods with their environment.
    pub(super) fn with_serving<T>(
        &mut self,
        what: impl FnOnce(&mut SimServing, &mut WorldServingEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldServingEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
            databases: &self.databases,
        };
        what(&mut self.serving, &mut env)
    }
}
