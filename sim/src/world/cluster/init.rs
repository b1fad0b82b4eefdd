//! `kubeadm init`: creates a cluster, for the first time or after a former one is completely gone.
//!
//! Must not know why a former cluster is gone.

use super::SimWorld;
use crate::etcd::{EtcdOptions, EtcdRelease, SimEtcd};
use quorate_engine::engine::etcd_version;
use quorate_engine::random::{Seed, mix};
use quorate_engine::resource::{Kind, ResourceSpec};
use quorate_engine::seam::Call;
use std::sync::Arc;

impl SimWorld {
    /// Idempotent: a cluster with any data left stays.
    pub(super) fn init(&mut self, call: &Call) {
        let machine = call.target.machine();
        let endpoint = self.shared.find(&machine).expect("it was reached");
        if self.etcd.is_some() {
            if self.etcd_data_exists() {
                return;
            }
            self.reset_cluster();
        }
        let resource = call.resource.as_ref().expect("what founds has a spec");
        let ResourceSpec::EtcdMember {
            heartbeat_ms,
            election_ms,
            ..
        } = &resource.spec
        else {
            unreachable!("a member of etcd founds")
        };
        let version = etcd_version(&self.manifest);
        let version = EtcdRelease::new(version.minor, version.patch);
        let options = EtcdOptions::of_quorate(version, *heartbeat_ms, *election_ms);
        self.start_first_member(options, endpoint);
        self.cloud.mark_installed(&machine, Arc::clone(resource));
        self.make_authorities(endpoint);
        self.issue_certificates(endpoint);
        self.serve_api(&machine, endpoint);
    }

    /// Starts a new cluster of etcd with one member.
    pub(super) fn start_first_member(&mut self, options: EtcdOptions, endpoint: u16) {
        let etcd = SimEtcd::new(options, self.etcd_seed(), 1);
        let member = etcd.members().next().expect("one member founds");
        self.shared.place_member(member, endpoint);
        self.etcd = Some(etcd);
        self.with_etcd(|etcd, env| etcd.start(env, member));
    }

    /// Each new cluster has its own random draws.
    fn etcd_seed(&self) -> Seed {
        match self.shared.former_clusters {
            0 => self.shared.seed,
            former => Seed(mix(self.shared.seed.0 ^ mix(u64::from(former)))),
        }
    }

    /// Whether any machine, running or not, has the data of an etcd member.
    fn etcd_data_exists(&self) -> bool {
        self.machines_by_member().iter().any(|machine| {
            let mut installed = self.cloud.installed(machine);
            installed.any(|resource| resource.spec.kind() == Kind::EtcdMember)
        })
    }

    /// Removes the state of the former cluster; its events become void.
    fn reset_cluster(&mut self) {
        let running = self.etcd.as_ref().map_or(0, |etcd| {
            let members = etcd.members();
            members.filter(|m| etcd.status(*m).running).count()
        });
        assert_eq!(running, 0, "no member runs without its data");
        self.etcd = None;
        self.shared.reset_members();
        for endpoint in 0..self.shared.machines.len() as u16 {
            if self.shared.machine(endpoint).is_some() {
                self.shared.set_api_from(endpoint, None);
                self.with_kube(|kube, env| kube.remove_node(env, endpoint));
            }
        }
        self.fail_writes();
        self.storage.uninstall();
    }

    /// The writes under way get no answer from a former cluster.
    pub(super) fn fail_writes(&mut self) {
        for request in std::mem::take(&mut self.writes).into_values() {
            self.with_traffic(|traffic, env| traffic.served(env, request, false));
        }
    }
}
