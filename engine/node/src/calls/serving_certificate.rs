//! Obtains a kubelet's serving certificate: approves the request, and waits until the kubelet has stored the result.

use super::{CHANGE_TIMEOUT, ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::node::NodeResult;
use crate::serving_certificate::{current, restart_with};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};
use quorate_model::kubelet::requests_serving_certificates;
use std::net::Ipv4Addr;

const POLL: Span = Span::from_ms(300);
/// How long to wait for the certificate of a kubelet that has been running, and of one that has just started.
const RUNNING_WAIT: Span = Span::from_secs(3);
const STARTED_WAIT: Span = Span::from_secs(20);

impl NodeCall<'_> {
    /// Obtains a serving certificate if the kubelet needs one. A node works without that certificate, so a failure does
    /// not fail the call: the next observation shows the missing certificate, and the resulting step reports the cause.
    pub(super) async fn try_issue_serving_certificate(&self, address: Ipv4Addr) {
        let kubernetes = self.manifest.spec.kubernetes.as_ref();
        if kubernetes.is_some_and(requests_serving_certificates) {
            let _ = Box::pin(self.await_new_certificate(None, address, STARTED_WAIT)).await;
        }
    }

    /// Replaces a certificate that is missing or due. By itself, a kubelet may not request one until 90% of the
    /// lifetime has passed, and a `quorate apply` every few months would approve the request too late.
    pub(super) async fn renew_serving_certificate(&self) -> CallResult {
        let address = self.mesh_address()?;
        let old = self.serving_certificate().await?;
        let mut result = self
            .await_new_certificate(old.as_deref(), address, RUNNING_WAIT)
            .await;
        if result
            .as_ref()
            .is_err_and(|it| it.class == ErrorClass::NotFound)
        {
            restart_with(self.node(CHANGE_TIMEOUT)?, None).await?;
            result = self
                .await_new_certificate(None, address, STARTED_WAIT)
                .await;
            if result.is_err() && old.is_some() {
                restart_with(self.node(CHANGE_TIMEOUT)?, old).await?;
            }
        }
        // Report the error as `Invalid`, which is not retried, because retries would delay repairs. The next plan
        // contains the step again.
        result.map_err(|error| ApiError::new(ErrorClass::Invalid, error.detail))?;
        Ok(Reply::Done)
    }

    /// Returns the machine's mesh address from the state, because the address that a node reports cannot be trusted.
    pub(super) fn mesh_address(&self) -> NodeResult<Ipv4Addr> {
        let peer = self.call.peers.get(&self.machine);
        peer.map(|peer| peer.address).ok_or_else(|| {
            let why = format!("{} is not a peer of the mesh", self.machine);
            ApiError::new(ErrorClass::Invalid, why)
        })
    }

    async fn serving_certificate(&self) -> NodeResult<Option<String>> {
        let mut node = self.node(SHORT_TIMEOUT)?;
        node.start_without_facts("find the kubelet's serving certificate");
        current(&mut node).await
    }

    /// Approves the kubelet's requests until it has a certificate other than `old`.
    async fn await_new_certificate(
        &self,
        old: Option<&str>,
        address: Ipv4Addr,
        wait: Span,
    ) -> NodeResult {
        let deadline = self.cluster.now() + wait;
        let mut approval = Ok(());
        while self.serving_certificate().await?.as_deref() == old {
            if self.cluster.now() >= deadline {
                approval?;
                let why = format!(
                    "{}: the kubelet's serving certificate was approved, but has not been issued: check \
                     the log of kube-controller-manager",
                    self.machine
                );
                return Err(ApiError::new(ErrorClass::Busy, why));
            }
            approval = self
                .cluster
                .step(ClusterStep::ApproveKubelet(address))
                .await;
            self.cluster.step(ClusterStep::Pause(POLL)).await?;
        }
        Ok(())
    }
}
