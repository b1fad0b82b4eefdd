//! Workarounds for Rook, which overlooks new workers and never moves a monitor back.

use crate::plan::build::PlanBuilder;
use crate::plan::draft::{Milestone, StepRef};
use quorate_manifest::manifest::StorageEngine;
use quorate_model::call::{DataView, Verb};
use quorate_model::resource::{Kind, ResourceId};

impl PlanBuilder<'_> {
    /// The cluster's data, if the manifest declares Ceph, the cluster runs it, and it can be read.
    fn ceph(&self) -> Option<&DataView> {
        let ceph = Some(StorageEngine::RookCeph);
        let is_desired = self
            .desired
            .topology
            .manifest
            .spec
            .storage
            .as_ref()
            .map(|it| it.engine)
            == ceph;
        let data = &self.cluster()?.data;
        (is_desired && data.engine == ceph && data.unread.is_none()).then_some(data)
    }

    /// Restarts Rook's operator after new workers with disks have joined, so that it creates their OSDs.
    ///
    /// The operator looks for disks only at the start of a reconciliation, which does not finish while Ceph refuses
    /// `ok-to-stop` for an OSD. A degraded Ceph refuses it until the new OSD exists. The operator also ignores a node
    /// whose name it has seen before.
    pub(super) fn restart_rook(&mut self, install: Option<StepRef>) -> Option<StepRef> {
        let topology = &self.desired.topology;
        let spec = &topology.manifest.spec;
        let has_disks = |machine: &ResourceId| {
            let node = topology.node(&machine.machine());
            node.is_some_and(|node| spec.stores_volumes(&spec.node_pools[node.pool]))
        };
        let mut joins = self.draft.joins();
        joins.retain(|join| has_disks(&self.draft.get(*join).resource));
        if !self.ceph()?.details.without_osd.iter().any(has_disks) && joins.is_empty() {
            return None;
        }
        let (id, storage) = (
            ResourceId::rook_operator(topology.name()),
            topology.id("storage"),
        );
        let why = "the Rook operator restarts to create OSDs on the new worker nodes";
        let target = (&id, Kind::StorageNode, "");
        let restart = self.draft.step_without_spec(Verb::Update, target, why);
        for earlier in joins.iter().chain(&install) {
            self.draft.after_end(restart, *earlier);
        }
        // Evacuations wait for this milestone: they need the new OSDs, and an operator that replaces their monitor.
        self.draft.register(Milestone::Present(storage), restart);
        Some(restart)
    }

    /// Moves a Ceph monitor out of a failure domain that has two, if there is nothing else to do.
    pub(in crate::plan::build) fn spread_monitors(&mut self) {
        let monitor_machine = self
            .ceph()
            .and_then(|it| it.details.monitor_to_move.as_ref());
        let monitor_machine =
            monitor_machine.filter(|_| self.draft.is_empty() && self.has_quorum());
        if let Some(id) = monitor_machine.map(ResourceId::monitor) {
            let why = "Ceph's monitor moves to a failure domain that has none";
            let target = (&id, Kind::StorageNode, "");
            self.draft.step_without_spec(Verb::Update, target, why);
        }
    }
}
