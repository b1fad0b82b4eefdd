//! A fake API server with TLS that keeps objects in memory. It supports get, list, merge, apply, delete, evict, exec
//! and dry runs of create. With objects under the paths of etcd's gateway, it also responds as an etcd member.

mod exec;
mod list;

pub use exec::FakeProgram;

use crate::TestPki;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse as _, Json, Response};
use exec::exec;
use list::{list, pod_page};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// Objects by path, and recorded requests.
#[derive(Default)]
pub struct FakeObjects {
    /// Each object, by the path at which it is served.
    pub objects: BTreeMap<String, Value>,
    /// The method, path and query of each received request.
    pub requests: Vec<String>,
    /// The bodies of all requests except `GET`.
    pub bodies: Vec<Value>,
    /// The names of pods that a PodDisruptionBudget protects from eviction.
    pub protected_pods: Vec<String>,
    /// Names of objects that an admission webhook refuses.
    pub denied: Vec<String>,
    /// Whether to behave as Kubernetes before 1.22.
    pub is_before_1_22: bool,
    /// The API groups whose custom resources are defined.
    pub groups: Vec<&'static str>,
    /// Collections that cannot be listed.
    pub unlistable: Vec<&'static str>,
    /// If not empty, the compressed pages of the list of all pods. They take less memory than the same pods as objects.
    pub pod_pages: Vec<Vec<u8>>,
    /// The results of commands in pods, by command line without options. Other commands succeed and print nothing.
    pub programs: BTreeMap<String, FakeProgram>,
    /// The commands that were run, without options.
    pub commands: Vec<String>,
}

/// The running server.
#[derive(Clone)]
pub struct FakeApi {
    /// The loopback address on which the server listens.
    pub address: SocketAddr,
    /// The objects that the server serves, and the requests that it has received.
    pub store: Arc<Mutex<FakeObjects>>,
}

struct TlsTestListener(TcpListener, TlsAcceptor);

impl axum::serve::Listener for TlsTestListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            let Ok((stream, from)) = self.0.accept().await else {
                continue;
            };
            if let Ok(stream) = self.1.accept(stream).await {
                return (stream, from);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        self.0.local_addr()
    }
}

impl FakeApi {
    /// Starts a server that requires a client certificate signed by the CA of `pki`.
    pub async fn serve(pki: &TestPki) -> Self {
        drop(rustls::crypto::ring::default_provider().install_default());
        let pem = |file: &str| pki.text(file).into_bytes();
        let chain = CertificateDer::pem_slice_iter(&pem("node.crt"))
            .collect::<Result<Vec<_>, _>>()
            .unwrap();
        let key = PrivateKeyDer::from_pem_slice(&pem("node.key")).unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots
            .add(CertificateDer::from_pem_slice(&pem("ca.crt")).unwrap())
            .unwrap();
        let verifier = rustls::server::WebPkiClientVerifier::builder(Arc::new(roots));
        let config = rustls::ServerConfig::builder()
            .with_client_cert_verifier(verifier.build().unwrap())
            .with_single_cert(chain, key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let api = Self {
            address,
            store: Arc::default(),
        };
        let router = Router::new()
            .fallback(handle_request)
            .with_state(Arc::clone(&api.store));
        let listener = TlsTestListener(listener, TlsAcceptor::from(Arc::new(config)));
        tokio::spawn(async move { axum::serve(listener, router).await });
        api
    }

    /// Stores an object at a path.
    pub fn put(&self, path: &str, object: Value) {
        self.store
            .lock()
            .unwrap()
            .objects
            .insert(path.to_owned(), object);
    }

    /// A copy of the object at a path.
    pub fn get(&self, path: &str) -> Option<Value> {
        self.store.lock().unwrap().objects.get(path).cloned()
    }

    /// Adds a ready node with this address.
    pub fn node(&self, name: &str, address: &str, labels: Value) {
        let node = json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": name, "labels": labels, "resourceVersion": "1"},
            "spec": {},
            "status": {
                "allocatable": {"cpu": "2", "memory": "4Gi"},
                "addresses": [{"type": "InternalIP", "address": address}],
                "conditions": [{"type": "Ready", "status": "True"}],
            },
        });
        self.put(&format!("/api/v1/nodes/{name}"), node);
    }

    /// Adds a pod on a node. `overrides` is merged into it.
    pub fn pod(&self, name: &str, node: &str, overrides: Value) {
        let mut pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": "default"},
            "spec": {"nodeName": node, "containers": [{
                "name": "c", "resources": {"requests": {"cpu": "500m", "memory": "1Gi"}},
            }]},
            "status": {"phase": "Running"},
        });
        merge(&mut pod, &overrides);
        self.put(&format!("/api/v1/namespaces/default/pods/{name}"), pod);
    }
}

type FakeObjectsState = State<Arc<Mutex<FakeObjects>>>;

async fn handle_request(State(store): FakeObjectsState, request: Parts, body: Bytes) -> Response {
    let mut store = store.lock().unwrap();
    let (method, uri) = (request.method.clone(), request.uri.clone());
    store.requests.push(format!("{method} {uri}"));
    let path = uri.path().to_owned();
    let body: Value = serde_json::from_slice(&body).unwrap_or(Value::Null);
    if method != Method::GET {
        store.bodies.push(body.clone());
    }
    let content_type = request
        .headers
        .get("content-type")
        .and_then(|content_type| content_type.to_str().ok());
    match method {
        Method::GET if path.ends_with("/exec") => exec(&mut store, request),
        Method::GET if path == "/api/v1/pods" && !store.pod_pages.is_empty() => {
            pod_page(&store, &request)
        }
        Method::GET => get(&store, &path, uri.query().unwrap_or_default()),
        Method::POST if path.ends_with("/eviction") => evict(&mut store, &path, &body),
        Method::POST if path.starts_with("/v3/") => get(&store, &path, ""),
        Method::POST if uri.query().is_some_and(|it| it.contains("dryRun=All")) => {
            let name = body["metadata"]["name"].as_str().unwrap_or_default();
            let path = format!("{path}/{name}");
            match denied(&store, &path) {
                Some(denied) => denied,
                None if store.objects.contains_key(&path) => status(409, "AlreadyExists", &path),
                None => Json(body).into_response(),
            }
        }
        Method::PATCH => patch(&mut store, &path, content_type.unwrap_or_default(), &body),
        Method::DELETE if denied(&store, &path).is_some() => denied(&store, &path).unwrap(),
        Method::DELETE => match store.objects.remove(&path) {
            Some(object) => Json(object).into_response(),
            None => status(404, "NotFound", &path),
        },
        _ => status(405, "MethodNotAllowed", &path),
    }
}

fn get(store: &FakeObjects, path: &str, query: &str) -> Response {
    if path == "/version" {
        return Json(json!({
            "major": "1", "minor": "30", "gitVersion": "v1.30.4", "gitCommit": "", "gitTreeState": "",
            "buildDate": "", "goVersion": "", "compiler": "", "platform": "",
        }))
        .into_response();
    }
    if path == "/api/v1" {
        let version = if store.is_before_1_22 {
            "v1beta1"
        } else {
            "v1"
        };
        let plain = |name: &str, kind: &str, namespaced: bool| {
            json!({"name": name, "singularName": "", "namespaced": namespaced, "kind": kind,
                "verbs": ["get", "patch"]})
        };
        let mut eviction = plain("pods/eviction", "Eviction", true);
        eviction["group"] = json!("policy");
        eviction["version"] = json!(version);
        let all = [
            eviction,
            plain("namespaces", "Namespace", false),
            plain("configmaps", "ConfigMap", true),
        ];
        let list = json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": all});
        return Json(list).into_response();
    }
    match store.objects.get(path) {
        Some(Value::String(text)) => return text.clone().into_response(),
        Some(object) => return Json(object).into_response(),
        None => {}
    }
    list(store, path, query)
}

fn evict(store: &mut FakeObjects, path: &str, body: &Value) -> Response {
    let expected = if store.is_before_1_22 {
        "policy/v1beta1"
    } else {
        "policy/v1"
    };
    if body["apiVersion"] != expected {
        return status(400, "BadRequest", "no kind \"Eviction\" is registered");
    }
    let pod = path.trim_end_matches("/eviction");
    let name = pod.rsplit('/').next().unwrap_or_default();
    if store
        .protected_pods
        .iter()
        .any(|protected| protected == name)
    {
        let text = "Cannot evict pod as it would violate the pod's disruption budget.";
        let cause = format!("The disruption budget {name}-pdb needs 2 healthy pods and has 2");
        return (
            StatusCode::TOO_MANY_REQUESTS,
            Json(json!({
                "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": text,
                "reason": "TooManyRequests", "code": 429,
                "details": {"causes": [{"reason": "DisruptionBudget", "message": cause}]},
            })),
        )
            .into_response();
    }
    let is_dry_run = body["deleteOptions"]["dryRun"].is_array();
    let found = if is_dry_run {
        store.objects.get(pod).cloned()
    } else {
        store.objects.remove(pod)
    };
    match found {
        Some(_) => (
            StatusCode::CREATED,
            Json(json!({"kind": "Status", "status": "Success"})),
        )
            .into_response(),
        None => status(404, "NotFound", pod),
    }
}

fn denied(store: &FakeObjects, path: &str) -> Option<Response> {
    let name = path.rsplit('/').next();
    let denied = store.denied.iter().any(|denied| Some(&**denied) == name);
    let message = "admission webhook \"policy\" denied the request: no";
    denied.then(|| status(400, "BadRequest", message))
}

fn patch(store: &mut FakeObjects, path: &str, content_type: &str, body: &Value) -> Response {
    if content_type == "application/apply-patch+yaml" {
        let existing = store
            .objects
            .get(path)
            .map(|existing| &existing["parameters"]);
        if body["kind"] == "StorageClass" && existing.is_some_and(|it| *it != body["parameters"]) {
            let message = "is invalid: parameters: Forbidden: updates to parameters are forbidden.";
            return status(422, "Invalid", message);
        }
        if let Some(denied) = denied(store, path) {
            return denied;
        }
        store.objects.insert(path.to_owned(), body.clone());
        return Json(body).into_response();
    }
    let Some(object) = store.objects.get_mut(path) else {
        return status(404, "NotFound", path);
    };
    let version = &body["metadata"]["resourceVersion"];
    if !version.is_null() && *version != object["metadata"]["resourceVersion"] {
        return status(409, "Conflict", "the object has been modified");
    }
    merge(object, body);
    Json(object.clone()).into_response()
}

fn status(code: u16, reason: &str, message: &str) -> Response {
    let body = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message,
        "reason": reason, "code": code,
    });
    (StatusCode::from_u16(code).unwrap(), Json(body)).into_response()
}

/// Applies a JSON Merge Patch (RFC 7386).
pub fn merge(into: &mut Value, patch: &Value) {
    let (Some(fields), true) = (patch.as_object(), into.is_object()) else {
        *into = patch.clone();
        return;
    };
    for (key, value) in fields {
        if value.is_null() {
            into.as_object_mut().unwrap().remove(key);
        } else {
            merge(&mut into[key.as_str()], value);
        }
    }
}
