//! Runs each model with its environment.

use crate::cloud::SimCloud;
use crate::etcd::SimEtcd;
use crate::failover::SimFailover;
use crate::kube::SimKube;
use crate::serving::SimServing;
use crate::traffic::SimTraffic;
use crate::world::SimWorld;
use crate::world::env::{
    WorldCloudEnv, WorldEtcdEnv, WorldKubeEnv, WorldServingEnv, WorldTrafficEnv,
};
use crate::world::monitor::Observer;
use crate::world::view::WorldView;

/// A macro rather than a method, so that the view borrows only these fields of the world.
macro_rules! view_of {
    ($world:ident) => {
        WorldView {
            shared: &$world.shared,
            manifest: &$world.manifest,
            cloud: &$world.cloud,
            nodes: &$world.nodes,
            etcd: $world.etcd.as_ref(),
            kube: &$world.kube,
            traffic: &$world.traffic,
            storage: &$world.storage,
            databases: &$world.databases,
            listeners: &$world.listeners,
            populations: &$world.populations,
            load_balancers: &$world.load_balancers,
            dns_records: &$world.dns_records,
            name_servers: &$world.name_servers,
            outages: &$world.outages,
        }
    };
}

impl SimWorld {
    /// A read-only view of the world.
    pub(in crate::world) fn view(&self) -> WorldView<'_> {
        view_of!(self)
    }

    /// The monitor, together with the state that it reads.
    pub(in crate::world) fn observer(&mut self) -> Observer<'_> {
        Observer::new(view_of!(self), &self.driver, &mut self.monitor)
    }

    /// Runs `action` on the monitor and the failover agents.
    pub(super) fn observe_failover(
        &mut self,
        action: impl FnOnce(&mut Observer<'_>, &SimFailover),
    ) {
        let mut observer = Observer::new(view_of!(self), &self.driver, &mut self.monitor);
        action(&mut observer, &self.failover);
    }

    pub(in crate::world) fn with_traffic<T>(
        &mut self,
        action: impl FnOnce(&mut SimTraffic, &mut WorldTrafficEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldTrafficEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
            serving: &self.serving,
            listeners: &self.listeners,
            populations: &self.populations,
            dns_records: &self.dns_records,
        };
        action(&mut self.traffic, &mut env)
    }

    pub(in crate::world) fn with_kube<T>(
        &mut self,
        action: impl FnOnce(&mut SimKube, &mut WorldKubeEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldKubeEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
        };
        action(&mut self.kube, &mut env)
    }

    pub(in crate::world) fn with_cloud<T>(
        &mut self,
        action: impl FnOnce(&mut SimCloud, &mut WorldCloudEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldCloudEnv {
            shared: &mut self.shared,
            nodes: &self.nodes,
        };
        action(&mut self.cloud, &mut env)
    }

    /// Runs `action` on etcd with its env. Returns `None` if there is no etcd yet.
    pub(in crate::world) fn with_etcd<T>(
        &mut self,
        action: impl FnOnce(&mut SimEtcd, &mut WorldEtcdEnv<'_>) -> T,
    ) -> Option<T> {
        let etcd = self.etcd.as_mut()?;
        Some(action(
            etcd,
            &mut WorldEtcdEnv {
                shared: &mut self.shared,
            },
        ))
    }

    pub(in crate::world) fn with_serving<T>(
        &mut self,
        action: impl FnOnce(&mut SimServing, &mut WorldServingEnv<'_>) -> T,
    ) -> T {
        let mut env = WorldServingEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
            databases: &self.databases,
        };
        action(&mut self.serving, &mut env)
    }
}
