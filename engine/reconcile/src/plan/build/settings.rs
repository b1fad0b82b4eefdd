//! Kubernetes settings on a running cluster: which ones an update changes, and which ones it may not change.

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use crate::plan::reasons::Deviation;
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};

/// The setting that controls how Secrets are written to etcd.
const ENCRYPTION: &str = "apiServer.encryption.provider";

/// Why a control plane node keeps its encryption although the manifest omits the field.
const STILL_ENCRYPTED: &str = "Secrets in etcd are encrypted: apply `apiServer.encryption: {provider: identity}` first, \
     which decrypts them, and then remove the field";

impl PlanBuilder<'_> {
    /// Why a component on a machine is updated, including the settings that change and the ports that close.
    pub(super) fn difference(&self, id: &ResourceId, spec: &ResourceSpec) -> Deviation {
        let machine = id.machine();
        let settings = self.changed_settings(&machine, spec);
        Deviation::Differs(settings.or_else(|| self.closed_ports(&machine, spec)))
    }

    fn changed_settings(&self, machine: &ResourceId, spec: &ResourceSpec) -> Option<String> {
        let desired = spec.settings()?;
        // The worker role on a control plane node has no settings of its own.
        let control_plane = machine.child("control-plane");
        if spec.kind() == Kind::Worker && self.desired.get(&control_plane).is_some() {
            return None;
        }
        let report = self.observed.machines.get(machine)?.as_ref().ok()?;
        desired.changes_since(&report.settings)
    }

    /// Whether the update of a worker changes its kubelet's settings. That restarts the kubelet, but no pod.
    pub(super) fn changes_kubelet(&self, step: StepRef) -> bool {
        let id = &self.draft.get(step).resource;
        let spec = &self.desired(id).spec;
        self.changed_settings(&id.machine(), spec).is_some()
    }

    /// Why a control plane node must not get its new settings: its API server could no longer read the Secrets that it
    /// has encrypted.
    pub(super) fn refused_settings(&self, id: &ResourceId) -> Option<&'static str> {
        let desired = self.desired(id).spec.settings()?;
        let report = self.observed.machines.get(&id.machine())?.as_ref().ok()?;
        let encrypts = report.settings.get(ENCRYPTION) == Some("secretbox");
        (encrypts && desired.get(ENCRYPTION).is_none()).then_some(STILL_ENCRYPTED)
    }
}
