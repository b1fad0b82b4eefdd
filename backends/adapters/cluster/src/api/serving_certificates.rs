//! Approves a kubelet's request for a serving certificate, if the request matches the kubelet's machine.
//!
//! Clients trust the cluster's CA for API servers, too. So a certificate for any other name or address would let a
//! node impersonate them. The addresses in a Node's status are not used, because its kubelet writes them.
//!
//! A request is approved only if it comes from the kubelet of one of the cluster's machines, has that kubelet as its
//! subject, names only the Node and its mesh address, and is for server authentication only. Other requests stay
//! pending.

use super::error::with_timeout;
use super::pages::{PAGE_TIMEOUT, Pages};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use k8s_openapi::api::certificates::v1::{
    CertificateSigningRequest, CertificateSigningRequestSpec,
};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use quorate_hosts::{JobRunner, requested_names};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::json;
use std::net::Ipv4Addr;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const KUBELET_SIGNER: &str = "spec.signerName=kubernetes.io/kubelet-serving";
const NODES_GROUP: &str = "system:nodes";
const USAGES: [&str; 3] = ["digital signature", "key encipherment", "server auth"];

impl<R: JobRunner> ClusterAccess<R> {
    /// Approves a kubelet's newest CertificateSigningRequest, the only one that the kubelet waits for. See
    /// [`quorate_node::ClusterStep::ApproveKubelet`].
    pub(crate) async fn approve_kubelet(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        mesh_address: Ipv4Addr,
    ) -> Result<(), ApiError> {
        let client = self.api(addresses).await?;
        let pages = Pages::new(
            &client,
            REQUESTS,
            ListParams::default().fields(KUBELET_SIGNER),
        );
        let all = pages.all::<CertificateSigningRequest>(|it| it.metadata.managed_fields = None);
        let all = all.await?;
        let node = node_name(machine);
        let user = format!("system:node:{node}");
        let newest = (all.iter())
            .filter(|it| it.spec.username.as_ref() == Some(&user))
            .max_by_key(|it| (it.creation_timestamp(), conditions(it).is_empty()));
        let Some(request) = newest.filter(|it| !is_issued(it)) else {
            let why = format!("{machine}: the kubelet has not requested a serving certificate");
            return Err(ApiError::new(ErrorClass::NotFound, why));
        };
        let name = request.name_any();
        let refusal = match conditions(request)[..] {
            [] => mismatch(&request.spec, &node, mesh_address),
            ["Approved"] => return Ok(()),
            _ => Some("it was denied or has failed".to_owned()),
        };
        if let Some(why) = refusal {
            let why = format!(
                "{machine}: the certificate signing request {name:?} is not approved: {why}"
            );
            return Err(ApiError::new(ErrorClass::Invalid, why));
        }
        // The resource version prevents approving another request that has since taken this name.
        let patch = Patch::Merge(json!({
            "metadata": {"resourceVersion": request.metadata.resource_version},
            "status": {"conditions": [{
                "type": "Approved", "status": "True", "reason": "QuorateApproved",
                "message": format!("The request matches the machine {machine}."),
            }]},
        }));
        let (api, params) = (
            Api::<CertificateSigningRequest>::all(client),
            PatchParams::default(),
        );
        with_timeout(
            PAGE_TIMEOUT,
            true,
            api.patch_approval(&name, &params, &patch),
        )
        .await?;
        Ok(())
    }
}

fn conditions(request: &CertificateSigningRequest) -> Vec<&str> {
    let all = request
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    all.map(|it| it.type_.as_str()).collect()
}

fn is_issued(request: &CertificateSigningRequest) -> bool {
    request
        .status
        .as_ref()
        .is_some_and(|it| it.certificate.is_some())
}

/// Describes how a request differs from that of the kubelet with this name and address.
fn mismatch(spec: &CertificateSigningRequestSpec, node: &str, address: Ipv4Addr) -> Option<String> {
    if !spec
        .groups
        .iter()
        .flatten()
        .any(|group| group == NODES_GROUP)
    {
        return Some(format!("its user is not in the group {NODES_GROUP}"));
    }
    let mut usages = spec.usages.iter().flatten();
    if let Some(usage) = usages.find(|it| !USAGES.contains(&it.as_str())) {
        return Some(format!("it asks for the usage {usage:?}"));
    }
    let expected = [
        format!("CN=system:node:{node}"),
        format!("DNS:{node}"),
        format!("IP:{address}"),
        format!("O={NODES_GROUP}"),
    ];
    match requested_names(&spec.request.0) {
        Some(names) if names == expected => None,
        Some(names) => Some(format!(
            "it asks for {:.400} instead of {}",
            names.join(", ").escape_debug().collect::<String>(),
            expected.join(", ")
        )),
        None => Some("it does not ask for DNS names and IPv4 addresses only".to_owned()),
    }
}

#[cfg(test)]
mod tests;
