//! The admission webhook that keeps endpoint removals and topology hints when Kubernetes' controller writes a slice.
//!
//! Each API server calls the `identity` process on its own machine, and only for slices with removals or a hint policy.
//! The webhook never removes an additional endpoint, and never denies a request. If it does not respond, the
//! controller's write goes through as is.

use super::slice::{Cause, HINTS_KEY, RECORD_KEY, Record, Slice};
use crate::api;
use crate::system::ErrorLog;
use crate::writes::{FIELD_MANAGER, ObjectPatch};
use axum::{Json, Router, routing};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_failover::{PeerHealth, ServiceEndpoint, endpoints_to_remove};
use quorate_model::graph::FAILOVER_PORT;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde::Deserialize;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

pub(crate) const NAME: &str = "quorate-withdrawn-endpoints";
const GROUP: &str = "admissionregistration.k8s.io/v1";

/// The API server's own certificate is also valid for 127.0.0.1, and Quorate renews it.
const CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";
const KEY: &str = "/etc/kubernetes/pki/apiserver.key";
pub(crate) const CA: &str = "/etc/kubernetes/pki/ca.crt";

/// How long an API server waits for an agent that hangs.
const TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
struct Review {
    request: Request,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    uid: String,
    object: Slice,
    old_object: Slice,
    #[serde(default)]
    options: Value,
}

fn collection_path() -> String {
    format!("/apis/{GROUP}/mutatingwebhookconfigurations")
}

/// The API path of the webhook's configuration.
pub(crate) fn path() -> String {
    format!("{}/{NAME}", collection_path())
}

/// Returns the patch that creates the webhook's configuration, or updates it with the current CA.
pub(crate) fn registration(ca: &str) -> ObjectPatch {
    let url = format!("https://{}:{FAILOVER_PORT}/", Ipv4Addr::LOCALHOST);
    let webhook = json!({
        "name": "withdrawn-endpoints.quorate.dev",
        "clientConfig": {"url": url, "caBundle": BASE64.encode(ca)},
        "rules": [{
            "apiGroups": ["discovery.k8s.io"],
            "apiVersions": ["v1"],
            "operations": ["UPDATE"],
            "resources": ["endpointslices"],
        }],
        "objectSelector": {"matchExpressions": [{"key": RECORD_KEY, "operator": "Exists"}]},
        "failurePolicy": "Ignore",
        "timeoutSeconds": TIMEOUT.as_secs(),
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    });
    // A label selector cannot express "either of two labels", so there is a second webhook for slices with hints. It
    // skips slices that have both labels, for which the first webhook is called.
    let mut for_hints = webhook.clone();
    for_hints["name"] = json!("topology-hints.quorate.dev");
    for_hints["objectSelector"]["matchExpressions"] = json!([
        {"key": HINTS_KEY, "operator": "Exists"},
        {"key": RECORD_KEY, "operator": "DoesNotExist"},
    ]);
    let body = json!({"apiVersion": GROUP, "webhooks": [webhook, for_hints]});
    ObjectPatch::apply(
        &collection_path(),
        "MutatingWebhookConfiguration",
        NAME,
        body,
    )
}

pub(crate) async fn unregister(client: &kube::Client) -> io::Result<()> {
    api::send(client, http::Method::DELETE, &path(), &json!({}))
        .await
        .map(drop)
}

pub(crate) async fn run_loop() -> Infallible {
    let mut errors = ErrorLog::default();
    loop {
        errors.check("serve the admission webhook", serve().await);
        sleep(RETRY_DELAY).await;
    }
}

async fn serve() -> io::Result<()> {
    let listener = TlsListener {
        tcp: crate::exchange::listen(Ipv4Addr::LOCALHOST, FAILOVER_PORT).await?,
        handshakes: JoinSet::new(),
        errors: ErrorLog::default(),
    };
    let handler = async |Json(review): Json<Review>| Json(review_response(&review.request));
    axum::serve(listener, Router::new().route("/", routing::post(handler))).await
}

fn review_response(request: &Request) -> Value {
    let mut response = json!({"uid": request.uid, "allowed": true});
    if request.options["fieldManager"] != FIELD_MANAGER {
        let operations = json!(reapply_removals(&request.old_object, &request.object));
        response["patchType"] = json!("JSONPatch");
        response["patch"] = json!(BASE64.encode(operations.to_string()));
    }
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})
}

/// Returns the operations that repeat the old slice's removals, as far as the new slice can spare those endpoints. They
/// also apply the old slice's hint policy, unless Kubernetes now sets hints that the policy does not override.
pub(super) fn reapply_removals(old: &Slice, new: &Slice) -> Vec<Value> {
    let (old_record, new_record) = (old.record(), new.record());
    let ready = new.endpoints().iter().filter(|it| it.is_ready(&new_record));
    let ready = ready.map(|it| Some((&it.target_ref.uid, old_record.cause(it)?)));
    let other_slice_pod = old_record.others_serve.then_some(None);
    let endpoints = ready.chain(other_slice_pod).map(|pod| ServiceEndpoint {
        pod,
        ready: true,
        node: match pod {
            Some((_, Cause::Lost)) => PeerHealth::Lost,
            Some((_, Cause::Avoided)) => PeerHealth::Avoided,
            None => PeerHealth::Responds,
        },
        was_lost: false,
    });
    let pods = endpoints_to_remove(&endpoints.collect::<Vec<_>>())
        .into_iter()
        .flatten();
    let desired = Record {
        pods: pods.map(|(uid, cause)| (uid.clone(), cause)).collect(),
        others_serve: old_record.others_serve,
    };
    let policy = old
        .policy()
        .filter(|it| it.overrides || !new.has_native_hints());
    let stamp = old.stamp().filter(|_| !desired.pods.is_empty());
    new.operations(&desired, stamp, policy.as_ref())
}

/// Runs TLS handshakes concurrently, so that a client that does not finish its handshake delays no other client.
struct TlsListener {
    tcp: TcpListener,
    handshakes: JoinSet<io::Result<(TlsStream<TcpStream>, SocketAddr)>>,
    errors: ErrorLog,
}

impl axum::serve::Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            tokio::select! {
                (stream, from) = axum::serve::Listener::accept(&mut self.tcp) => {
                    if let Some(tls) = self.errors.check("read the API server's certificate", acceptor()) {
                        let _ = stream.set_nodelay(true);
                        self.handshakes.spawn(async move { Ok((timeout(TIMEOUT, tls.accept(stream)).await??, from)) });
                    }
                }
                Some(done) = self.handshakes.join_next() => {
                    if let Ok(Ok(connection)) = done {
                        return connection;
                    }
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        self.tcp.local_addr()
    }
}

/// Returns a TLS acceptor. The certificate and key are read for each connection, because they may have been renewed.
fn acceptor() -> io::Result<TlsAcceptor> {
    // The parser's error is not shown, because it could quote the private key.
    let unusable = |_| io::Error::other(format!("{CERTIFICATE} or its key cannot be used"));
    let chain = CertificateDer::pem_file_iter(CERTIFICATE).and_then(Iterator::collect);
    let key = PrivateKeyDer::from_pem_file(KEY).map_err(unusable)?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_single_cert(chain.map_err(unusable)?, key)
        .map_err(io::Error::other)?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}
