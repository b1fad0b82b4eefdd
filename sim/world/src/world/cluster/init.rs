//! Creates a cluster when an etcd member starts without data, for the first time or after a former cluster is gone.
//!
//! This module does not depend on why a former cluster is gone.

use super::ClusterEnv;
use crate::etcd::{EtcdOptions, EtcdRelease, SimEtcd};
use crate::ids::EndpointId;
use crate::world::view::WorldView;
use quorate_model::etcd_version::etcd_version;
use quorate_model::random::{Seed, mix};
use quorate_model::resource::Kind;

/// Creates a cluster, replacing one from an unfinished `kubeadm init`. Fails the run if etcd data still exists.
pub(in crate::world) fn create_cluster(
    env: &mut impl ClusterEnv,
    endpoint: EndpointId,
    heartbeat_ms: u32,
    election_ms: u32,
) {
    if env.world().etcd_data_exists() {
        return env.observer().report_second_cluster(endpoint);
    }
    if env.world().etcd.is_some() {
        remove_etcd(env);
        for endpoint in env.shared().endpoints() {
            if env.shared().machine(endpoint).is_some() {
                env.remove_node(endpoint);
            }
        }
        env.forget_cluster();
        env.shared_mut().addons.installed.clear();
    }
    let version = etcd_version(env.world().manifest);
    let version = EtcdRelease::new(version.minor, version.patch);
    let options = EtcdOptions::of_quorate(version, heartbeat_ms, election_ms);
    place_first_member(env, options, endpoint);
}

/// Creates a new etcd cluster with one member, whose pod is about to start.
pub(super) fn place_first_member(
    env: &mut impl ClusterEnv,
    options: EtcdOptions,
    endpoint: EndpointId,
) {
    let etcd = SimEtcd::new(options, env.world().etcd_seed(), 1);
    let member = etcd.members().next().expect("one member founds");
    env.shared_mut().place_member(member, endpoint);
    env.set_etcd(Some(etcd));
}

/// Removes the former etcd cluster. Its pending events are ignored.
pub(super) fn remove_etcd(env: &mut impl ClusterEnv) {
    env.set_etcd(None);
    env.shared_mut().reset_members();
    env.fail_writes();
}

impl WorldView<'_> {
    /// The seed of the next etcd cluster. It differs for each cluster of a run.
    fn etcd_seed(&self) -> Seed {
        match self.shared.former_clusters {
            0 => self.shared.seed,
            former => Seed(mix(self.shared.seed.0 ^ mix(u64::from(former)))),
        }
    }

    /// Whether any machine, running or not, has the data of an etcd member.
    pub(in crate::world) fn etcd_data_exists(&self) -> bool {
        self.machines_by_member().iter().any(|machine| {
            let mut installed = self.cloud.installed(machine);
            installed.any(|resource| resource.spec.kind() == Kind::EtcdMember)
        })
    }
}
