//! Handles the steps of a CA rotation on a node. The planner starts a step once every node has taken the previous one.

use super::{CHANGE_TIMEOUT, ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::ca_rotation::{generate_cas, rotate_cas};
use crate::credentials::{IssuedCertificate, issue_certificate};
use crate::encryption::sha256;
use crate::node::{NodeResult, node_name};
use crate::step::ClientCertificate;
use crate::workloads::restart_workloads;
use quorate_model::call::{CallResult, Reply};
use quorate_model::resource::{CaRotationStep, Kind};

const KUBERNETES_CA: &str = "ca.crt";

impl NodeCall<'_> {
    pub(super) async fn rotate_cas(&self, step: CaRotationStep) -> CallResult {
        let node = || self.node(CHANGE_TIMEOUT);
        if step == CaRotationStep::Make {
            let done = Box::pin(generate_cas(node()?)).await?;
            return Ok(Reply::Done.with_notes(done.notes));
        }
        let new_cas = self.cluster.newest_cas().await?;
        let is_worker = self.call.kind == Kind::Worker;
        // A worker signs nothing, and does not connect to etcd.
        let files = new_cas.iter().map(|(path, pem)| (*path, pem.as_str()));
        let files: Vec<_> = files
            .filter(|(path, _)| !is_worker || *path == KUBERNETES_CA)
            .collect();
        let (mut notes, mut kubelet) = (Vec::new(), None);
        if step == CaRotationStep::Use && is_worker {
            kubelet = Some(self.kubelet_certificate().await?);
        } else if step == CaRotationStep::Use {
            // Restart workloads before any API server presents a certificate that only the new CAs have signed.
            let ca = files.iter().find(|(path, _)| *path == KUBERNETES_CA);
            let ca = ca.map_or("", |(_, pem)| pem);
            let ca_hash = sha256(ca);
            let restart = restart_workloads(node()?, ca, &ca_hash[..16]);
            notes = Box::pin(restart).await?.notes;
        }
        let done = Box::pin(rotate_cas(node()?, step, &files, kubelet)).await?;
        self.cluster.step(ClusterStep::ForgetCredentials).await?;
        if let Ok(address) = self.mesh_address() {
            self.try_issue_serving_certificate(address).await;
        }
        notes.extend(done.notes);
        Ok(Reply::Done.with_notes(notes))
    }

    /// Issues the client certificate for a worker's kubelet, on a control plane node.
    async fn kubelet_certificate(&self) -> NodeResult<IssuedCertificate> {
        let other = self.cluster.other_control_plane().await?;
        let node = self.cluster.node(&other.machine, SHORT_TIMEOUT)?;
        let request = ClientCertificate::of_kubelet(&node_name(&self.machine));
        let issued = Box::pin(issue_certificate(node, request)).await?;
        self.cluster.validate_certificate(issued.value)
    }
}
