//! Clients of etcd and of the Kubernetes API that connect through a tunnel.

use super::{Certificates, ClusterAccess, ControlPlaneRoute, LOCAL_API, PublicAddresses};
use crate::etcd::EtcdGateway;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::client::ConfigExt as _;
use kube::config::AuthInfo;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::Instant;
use tokio::net::UnixStream;

/// The API server's URL, with a host name that kubeadm puts in every API server certificate.
const API_URL: &str = "https://kubernetes:6443/";

/// The parts of `admin.conf` that a client uses. The rest is ignored, because a kubeconfig can name programs to run.
pub(crate) struct ApiCredentials<'a> {
    pub(crate) ca: &'a Certificates,
    pub(crate) certificate: &'a Certificates,
    /// The key, in PEM.
    pub(crate) key: &'a str,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Returns a client of etcd's HTTP gateway at `to`, tunneled through the route's control plane node.
    pub(crate) async fn gateway(
        &self,
        route: &ControlPlaneRoute,
        addresses: &PublicAddresses,
        to: SocketAddrV4,
    ) -> Result<EtcdGateway, ApiError> {
        let key = (route.machine.clone(), to);
        let cache = route.gateways.as_deref();
        let cached = cache.and_then(|it| it.lock().ok()?.get(&key).cloned());
        if let Some(gateway) = cached {
            return Ok(gateway);
        }
        let tunnel = self.tunnel(&route.machine, addresses, to).await?;
        let gateway = EtcdGateway::new(tunnel, to, &route.machine, &route.credentials)?;
        if let Some(mut cache) = cache.and_then(|it| it.lock().ok()) {
            cache.insert(key, gateway.clone());
        }
        Ok(gateway)
    }

    /// Returns a client of the API server on the route's control plane node.
    pub(super) async fn client(
        &self,
        route: &ControlPlaneRoute,
        addresses: &PublicAddresses,
    ) -> Result<kube::Client, ApiError> {
        let credentials = ApiCredentials {
            ca: &route.credentials.ca,
            certificate: &route.credentials.certificate,
            key: &route.credentials.key,
        };
        self.client_at(&route.machine, addresses, LOCAL_API, credentials)
            .await
    }

    /// A client of the API server at an address that a machine can reach.
    pub(crate) async fn client_at(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        server: SocketAddrV4,
        credentials: ApiCredentials<'_>,
    ) -> Result<kube::Client, ApiError> {
        let tunnel = self.tunnel(machine, addresses, server).await?;
        let mut config = kube::Config::new(API_URL.parse().expect("a constant URL"));
        config.root_cert = Some(credentials.ca.der().map(<[u8]>::to_vec).collect());
        config.auth_info = AuthInfo {
            client_certificate_data: Some(STANDARD.encode(credentials.certificate.pem())),
            client_key_data: Some(STANDARD.encode(credentials.key.as_bytes()).into()),
            ..AuthInfo::default()
        };
        let connect = tower::service_fn(move |_| {
            let tunnel = Arc::clone(&tunnel);
            async move { UnixStream::connect(tunnel.socket()).await.map(TokioIo::new) }
        });
        let failed = |_| {
            // The library's own message could contain a key.
            let message = format!("{machine}: its admin.conf has invalid credentials");
            ApiError::new(ErrorClass::Invalid, message)
        };
        let https = config
            .rustls_https_connector_with_connector(connect)
            .map_err(failed)?;
        let client = hyper_util::client::legacy::Client::builder(TokioExecutor::new()).build(https);
        let machine = machine.clone();
        // Logs neither headers nor bodies, which can have secrets.
        let client = tower::service_fn(move |request: http::Request<kube::client::Body>| {
            let (client, machine) = (client.clone(), machine.clone());
            async move {
                let request_line = format!("{} {}", request.method(), request.uri().path());
                let started = Instant::now();
                let response = client.request(request).await;
                let status = response
                    .as_ref()
                    .map_or(0, |response| response.status().as_u16());
                let ms = started.elapsed().as_millis() as u64;
                tracing::debug!(%machine, request = request_line, status, ms, "Kubernetes API");
                response
            }
        });
        let service = tower::ServiceBuilder::new()
            .layer(config.base_uri_layer())
            .service(client);
        Ok(kube::Client::new(service, config.default_namespace))
    }
}
