//! Cluster-wide services: storage and cluster DNS.

mod ceph;

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use crate::plan::reasons::Deviation;
use crate::plan::{WaitCondition, expected_duration};
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceId};
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Makes a step wait until the creation of a resource has finished, whether it succeeds or fails.
    pub(super) fn after_attempt(&mut self, later: StepRef, id: &ResourceId) {
        if let Some(creation) = self.draft.creating_step(id) {
            self.draft.after_end(later, creation);
        }
    }

    /// Installs and updates the replicated storage after new workers have joined or failed, and waits until it can
    /// provision a volume.
    pub(super) fn plan_storage(&mut self, init: Option<StepRef>) {
        let id = self.desired.topology.id("storage");
        let Some(resource) = self.desired.get(&id).filter(|_| self.cluster_usable(init)) else {
            return;
        };
        let change = match self.cluster().and_then(|cluster| cluster.storage) {
            Some(storage) if storage == resource.spec.fingerprint() => None,
            Some(_) => Some((Verb::Update, Deviation::Differs(None))),
            None => Some((Verb::Create, Deviation::Absent(None))),
        };
        let install = change.map(|(verb, why)| self.draft.correction(verb, resource, why));
        let mut joins = self.draft.joins();
        joins.retain(|join| self.draft.get(*join).kind == Kind::Worker);
        let restart = self.restart_rook(install);
        let unusable = self
            .cluster()
            .and_then(|cluster| cluster.data.unusable.as_ref());
        if let Some(install) = install {
            if let Some(init) = init {
                self.draft.after(install, init);
            }
            let topology = Arc::clone(&self.desired.topology);
            for node in topology.with_role(Role::Worker) {
                self.after_attempt(install, &node.id.child("worker"));
            }
        } else if joins.is_empty() {
            if let Some(cause) = unusable {
                self.draft.block(
                    &id,
                    format!("the storage cannot provision a volume: {cause}"),
                );
            }
            return;
        }
        let (target, why) = (
            (&id, Kind::StoragePool, ""),
            "until the storage can provision a volume",
        );
        let wait = self.draft.step_without_spec(Verb::Read, target, why);
        let expected = expected_duration(Verb::Await, Kind::StoragePool);
        self.draft
            .wait_for_data(wait, WaitCondition::StorageUsable, expected);
        for earlier in install.map_or(joins, |install| vec![install]) {
            self.draft.after(wait, earlier);
        }
        if let Some(restart) = restart {
            self.draft.after_end(wait, restart);
        }
    }

    /// Restores the CoreDNS pod on each node if a node lacks that pod, or does not query it first. Steps on control
    /// plane nodes restore these pods too, so a plan with such steps needs no separate step.
    pub(super) fn plan_cluster_dns(&mut self) {
        let dns = self.cluster().and_then(|cluster| cluster.dns.as_ref());
        if dns.is_none_or(|dns| dns.on_each_node)
            || !self.has_quorum()
            || self.version_refusal.is_some()
            || self.draft.changes_kind(Kind::ControlPlane)
        {
            return;
        }
        let id = self.desired.topology.id("cluster-dns");
        let target = (&id, Kind::ClusterDns, "");
        let why = "not every node has a local CoreDNS pod that it queries first";
        self.draft.step_without_spec(Verb::Update, target, why);
    }
}
