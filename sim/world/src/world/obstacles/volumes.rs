//! Why the volume of a pod cannot be used.

use crate::world::view::WorldView;
use quorate_model::call::{VolumeReplicaState, VolumeSystem, VolumeView};

impl WorldView<'_> {
    /// Why a volume of this workload cannot be attached, if the storage system is the cause.
    pub(in crate::world) fn why_volume_waits(&self, workload: &str) -> Option<String> {
        let id = self.kube.workload(workload)?;
        let volumes = self
            .storage
            .volume_views(&self.storage_env(), |it| it.workload == id.0);
        let claim_suffix = format!("/data-{workload}");
        let is_own = |claim: &String| {
            claim
                .rsplit_once('-')
                .is_some_and(|it| it.0.ends_with(&claim_suffix))
        };
        let good = |volume: &VolumeView| {
            let replicas = volume.replicas.iter();
            replicas
                .filter(|it| it.state == VolumeReplicaState::Good)
                .count() as u32
        };
        let mut own = volumes.iter().filter(|it| it.claims.iter().any(is_own));
        let volume = own.rfind(|it| good(it) < it.needed.max(1))?;
        let (good, needed) = (good(volume), volume.needed);
        Some(match volume.system {
            VolumeSystem::CephMonitors => "Ceph's monitors have no quorum".to_owned(),
            _ if volume.replicas.is_empty() => "no disk has a replica of it".to_owned(),
            _ if good == 0 => "none of its replicas is on a healthy node".to_owned(),
            _ => format!("Ceph has {good} of the {needed} replicas that it needs to write"),
        })
    }
}
