//! The environment of the storage model.

use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::kube::SimKube;
use crate::storage::{NodeCondition, StorageEnv};
use crate::world::api_servers::{pod_reaches_api, pods_reach};
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};

pub(in crate::world) struct WorldStorageEnv<'a> {
    pub(in crate::world) shared: &'a SharedState,
    pub(in crate::world) etcd: Option<&'a SimEtcd>,
    pub(in crate::world) kube: &'a SimKube,
}

impl StorageEnv for WorldStorageEnv<'_> {
    fn now(&self) -> Time {
        self.shared.now()
    }

    fn node(&self, machine: EndpointId) -> NodeCondition {
        let is_ready = self.kube.readiness(machine);
        let is_cordoned = self.kube.is_cordoned(machine);
        let is_empty = || self.kube.status(machine).is_some_and(|it| it.pods == 0);
        NodeCondition {
            is_running: self.shared.runs(machine),
            is_registered: is_ready.is_some(),
            is_ready: is_ready == Some(true),
            is_cordoned,
            is_drained: is_cordoned && is_empty() && !self.kube.draining(machine),
        }
    }

    fn reaches(&self, from: EndpointId, to: EndpointId) -> bool {
        pods_reach(self.shared, from, to) && self.shared.reaches_pod(from, to)
    }

    fn round_trip(&self, from: EndpointId, to: EndpointId) -> Span {
        self.shared.net.base_rtt(from, to)
    }

    fn reaches_api(&self, machine: EndpointId) -> bool {
        pod_reaches_api(self.etcd, self.shared, machine)
    }
}
