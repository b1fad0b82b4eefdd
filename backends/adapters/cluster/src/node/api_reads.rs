//! Serves a procedure's reads of the Kubernetes API through a tunnel, which saves an SSH session and a kubectl start.
//!
//! Like kubectl, each request opens a new connection to the node's own port, with the credentials in the node's
//! `admin.conf`. A failed request is repeated with kubectl, because procedures rely on kubectl's error messages.

use super::script::{api_port, object_path};
use crate::ClusterAccess;
use crate::access::{ApiCredentials, Certificates, ClientCredentials, PublicAddresses};
use futures_util::AsyncReadExt as _;
use quorate_hosts::JobRunner;
use quorate_model::resource::ResourceId;
use quorate_node::paths::ADMIN_CONF;
use quorate_node::{
    ClusterRequest, IssuedCertificate, Kubeconfig, NodeFiles, NodeResponse, NodeStep,
};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// After this timeout, this request and all later ones of the procedure fall back to kubectl.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The size limit of a response. It is more than etcd stores for one object.
const MAX_BYTES: u64 = 4 << 20;

/// The state for the API reads of one procedure.
#[derive(Default)]
pub(super) struct ApiReads {
    /// Contains `admin.conf` as long as its current content is known.
    files: NodeFiles,
    has_timed_out: bool,
}

impl ApiReads {
    /// Tracks a step's changes to `admin.conf`. A step without a response may have changed anything.
    pub(super) fn track(&mut self, step: &NodeStep, response: Option<&NodeResponse>) {
        match (step, response) {
            (_, None) => self.files = NodeFiles::default(),
            (NodeStep::Kubeadm(run), _) if run.command.changes_node() => {
                self.files = NodeFiles::default();
            }
            (NodeStep::Read { texts, .. }, Some(read))
                if texts.iter().any(|it| it == ADMIN_CONF) =>
            {
                self.files = read.files.select(&[ADMIN_CONF.to_owned()], &[]);
            }
            (NodeStep::Change(changes), _) => changes.iter().for_each(|it| self.files.apply(it)),
            _ => {}
        }
    }

    /// Performs the step through the tunnel and returns its output, or `None` if the step has to run on the node.
    pub(super) async fn output<R: JobRunner>(
        &mut self,
        access: &ClusterAccess<R>,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        step: &NodeStep,
    ) -> Option<String> {
        let (route, path) = match step {
            _ if self.has_timed_out => return None,
            NodeStep::Api(route, ClusterRequest::IsReady) => (route, "/readyz".to_owned()),
            NodeStep::Api(route, ClusterRequest::Get(object)) => (route, object_path(object)),
            _ => return None,
        };
        let server = SocketAddrV4::new(Ipv4Addr::LOCALHOST, api_port(*route)?);
        let admin = Kubeconfig::parse(self.files.text(ADMIN_CONF)?)?;
        let ca = Certificates::parse(admin.cas()?.as_bytes())?;
        let (certificate, key) = admin.client()?;
        let user = ClientCredentials::from_issued(IssuedCertificate { certificate, key }).ok()?;
        let credentials = ApiCredentials {
            ca: &ca,
            certificate: &user.certificate,
            key: &user.key,
        };
        let read = Box::pin(async {
            let client = access.client_at(machine, addresses, server, credentials);
            get(client.await.ok()?, &path).await
        });
        let read = tokio::time::timeout(TIMEOUT, read).await;
        self.has_timed_out = read.is_err();
        read.ok()?
    }
}

async fn get(client: kube::Client, path: &str) -> Option<String> {
    let request = http::Request::get(path).body(Vec::new()).ok()?;
    let mut body = Box::pin(client.request_stream(request).await.ok()?).take(MAX_BYTES);
    let mut text = String::new();
    body.read_to_string(&mut text).await.ok()?;
    (body.limit() > 0).then_some(text)
}

#[cfg(test)]
mod tests;
