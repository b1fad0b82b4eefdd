//! Lets a child process reach the Kubernetes API: a loopback port forwards to the SSH tunnel.
//!
//! The port forwards TLS unchanged, so it gives no access without credentials. It closes with this process, so a
//! child that outlives Quorate cannot change the cluster.

use super::{ClusterAccess, LOCAL_API, PublicAddresses};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_hosts::{JobRunner, SshTunnel};
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::json;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::net::{TcpListener, UnixStream};
use tokio::task::JoinSet;
use zeroize::Zeroizing;

const EXEC_API: &str = "client.authentication.k8s.io/v1";

/// An open port to an API server. It closes when this value is dropped.
pub(crate) struct LocalApi {
    /// Contains no secret, so the administrator's key is never written to disk.
    pub(crate) kubeconfig: String,
    /// The value for [`Self::ENV_VAR`].
    pub(crate) credential: Zeroizing<String>,
    _forwarding: JoinSet<()>,
}

impl LocalApi {
    /// The environment variable from which the kubeconfig takes the credentials.
    pub(crate) const ENV_VAR: &str = "QUORATE_EXEC_CREDENTIAL";
}

impl<R: JobRunner> ClusterAccess<R> {
    pub(crate) async fn local_api(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<LocalApi, ApiError> {
        let route = self.route(addresses, None).await?;
        let tunnel = self.tunnel(&route.machine, addresses, LOCAL_API).await?;
        let failed = |error: std::io::Error| {
            ApiError::new(
                ErrorClass::Retryable,
                format!("cannot open a port on loopback: {error}"),
            )
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let credentials = &route.credentials;
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "quorate",
            "contexts": [{"name": "quorate", "context": {"cluster": "quorate", "user": "quorate"}}],
            "clusters": [{"name": "quorate", "cluster": {
                "server": format!("https://{address}"), "tls-server-name": "kubernetes",
                "certificate-authority-data": STANDARD.encode(credentials.ca.pem()),
            }}],
            "users": [{"name": "quorate", "user": {"exec": {
                "apiVersion": EXEC_API, "interactiveMode": "Never",
                "command": "printenv", "args": [LocalApi::ENV_VAR],
            }}}],
        });
        let credential = json!({"apiVersion": EXEC_API, "kind": "ExecCredential", "status": {
            "clientCertificateData": credentials.certificate.pem(),
            "clientKeyData": credentials.key.as_str(),
        }});
        let mut forwarding = JoinSet::new();
        forwarding.spawn(forward(listener, tunnel));
        Ok(LocalApi {
            kubeconfig: kubeconfig.to_string(),
            credential: Zeroizing::new(credential.to_string()),
            _forwarding: forwarding,
        })
    }
}

async fn forward(listener: TcpListener, tunnel: Arc<SshTunnel>) {
    let mut connections = JoinSet::new();
    while let Ok((mut local, _)) = listener.accept().await {
        let tunnel = Arc::clone(&tunnel);
        connections.spawn(async move {
            local.set_nodelay(true)?;
            let mut remote = UnixStream::connect(tunnel.socket()).await?;
            tokio::io::copy_bidirectional(&mut local, &mut remote).await
        });
    }
}
