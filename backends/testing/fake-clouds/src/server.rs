//! The HTTP server of a fake cloud, and its handle for tests.
//!
//! Independent of vendors. Paths under `/_quorate/` control the server itself. They need no token, because the server
//! listens only on loopback.
//!
//! | request | effect |
//! |---|---|
//! | `GET /_quorate/faults` | lists the active faults, with how often each was triggered |
//! | `POST /_quorate/faults` | adds the faults in the body (YAML or JSON), and returns their IDs |
//! | `DELETE /_quorate/faults` | removes all faults |
//! | `DELETE /_quorate/faults/{id}` | removes one fault |
//! | `GET /_quorate/requests` | counts the requests to the vendor's API |
//! | `GET /_quorate/things` | lists all objects |
//! | `GET /_quorate/company` | shows the company's network and its machine, if the account has them |
//! | `GET /_quorate/machines` | lists the machines, with their addresses and disks |

mod control;
mod machines;

use crate::clock::ScaledClock;
use crate::cloud::{FakeCloudModel, ResponseDelivery, new_vendor_model};
use crate::cuttable::{ConnectionCutter, CuttableListener};
use crate::faults::{VendorFault, VendorFaultId, VendorFaults};
use crate::machines::{MachineHost, SimulatedMachine};
use crate::wire::{VendorRequest, VendorResponse};
use crate::{CloudVendor, FakeCloudObject, FakeCloudSettings, LoggedRequest};
use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{ConnectInfo, Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, header};
use axum::response::Response;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The maximum size of a request body. No vendor accepts larger bodies.
const MAX_BODY_BYTES: usize = 1 << 20;

/// How long a connection hangs during an outage, in virtual time.
const OUTAGE_HANG: Span = Span::from_secs(600);

struct FakeCloudState {
    model: Mutex<FakeCloudModel>,
    clock: ScaledClock,
    vendor: CloudVendor,
    closing: watch::Receiver<bool>,
}

impl FakeCloudState {
    fn model(&self) -> MutexGuard<'_, FakeCloudModel> {
        self.model.lock().expect("no request has panicked")
    }
}

/// A running fake cloud. Dropping it stops the server.
pub struct FakeCloud {
    address: SocketAddr,
    shared: Arc<FakeCloudState>,
    close: watch::Sender<bool>,
    task: JoinHandle<io::Result<()>>,
    /// The task that starts and stops machines, if there is a host for them.
    machines: Option<JoinHandle<()>>,
}

/// Serves a fake cloud whose servers run as machines on `host`, with public addresses from the host's range.
///
/// # Errors
/// The same as for [`serve`].
pub async fn serve_with_machines(
    listener: TcpListener,
    settings: FakeCloudSettings,
    host: Arc<dyn MachineHost>,
) -> io::Result<FakeCloud> {
    let settings = FakeCloudSettings {
        addresses: host.addresses(),
        ..settings
    };
    let mut cloud = serve(listener, settings).await?;
    let sync = machines::sync_machines(Arc::clone(&cloud.shared), host);
    cloud.machines = Some(tokio::spawn(sync));
    Ok(cloud)
}

/// Serves a fake cloud until its handle is dropped.
///
/// # Errors
/// Fails if the listener is not on loopback, because anyone who can connect may change the faults.
///
/// # Panics
/// If the speed is not above zero.
pub async fn serve(listener: TcpListener, settings: FakeCloudSettings) -> io::Result<FakeCloud> {
    let address = listener.local_addr()?;
    if !address.ip().is_loopback() {
        let message = format!("{address} is not a loopback address: listen on 127.0.0.1");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    let clock = ScaledClock::new(settings.speed);
    let seed = Seed(settings.seed);
    let mut faults = VendorFaults::new(seed);
    for fault in &settings.faults {
        faults.inject(clock.now(), fault.clone());
    }
    let vendor = new_vendor_model(&settings, clock.calendar());
    let (close, closing) = watch::channel(false);
    let shared = Arc::new(FakeCloudState {
        model: Mutex::new(FakeCloudModel::new(seed, vendor, faults)),
        clock,
        vendor: settings.vendor,
        closing: closing.clone(),
    });
    let router = Router::new()
        .fallback(handle_request)
        .with_state(Arc::clone(&shared))
        .into_make_service_with_connect_info::<ConnectionCutter>();
    let served =
        axum::serve(CuttableListener(listener), router).with_graceful_shutdown(closed(closing));
    let task = tokio::spawn(served.into_future());
    Ok(FakeCloud {
        address,
        shared,
        close,
        task,
        machines: None,
    })
}

/// Completes when the [`FakeCloud`] is stopped or dropped.
async fn closed(mut closing: watch::Receiver<bool>) {
    // An error means that the handle was dropped.
    let _ = closing.wait_for(|closing| *closing).await;
}

impl FakeCloud {
    /// The address of the server.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The endpoint for clients.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}{}", self.address, self.shared.vendor.api().base)
    }

    /// Returns the shell variables that point the vendor's own clients at this server, as arguments for `export`.
    #[must_use]
    pub fn exports(&self, token: &str) -> String {
        (self.shared.vendor.api().exports)(&self.endpoint(), token)
    }

    /// Returns all objects in the order of their creation, including those that are being deleted.
    #[must_use]
    pub fn objects(&self) -> Vec<FakeCloudObject> {
        let now = self.shared.clock.now();
        self.shared.model().vendor.at(now).cloud_objects()
    }

    /// The servers that a [`MachineHost`], if there is one, runs as machines.
    #[must_use]
    pub fn machines(&self) -> Vec<SimulatedMachine> {
        let now = self.shared.clock.now();
        self.shared.model().vendor.at(now).machines()
    }

    /// The complete state of the company's existing network and machine, which Quorate must never change.
    #[must_use]
    pub fn company_objects(&self) -> Value {
        let now = self.shared.clock.now();
        self.shared.model().vendor.at(now).company_objects()
    }

    /// Returns how often each object was created, by kind and name.
    #[must_use]
    pub fn creation_counts(&self) -> BTreeMap<(String, String), u64> {
        self.shared
            .model()
            .vendor
            .account()
            .creation_counts()
            .clone()
    }

    /// All requests so far, in order.
    #[must_use]
    pub fn requests(&self) -> Vec<LoggedRequest> {
        self.shared.model().requests.clone()
    }

    /// Modifies the bodies of all later successful responses, to simulate a change of the vendor's API. `edit` receives
    /// the request's path, and replaces any earlier function. An XML document is passed as a string.
    pub fn edit_responses(&self, edit: impl FnMut(&str, &mut Value) + Send + 'static) {
        self.shared.model().edit = Some(Box::new(edit));
    }

    /// Adds a fault.
    pub fn inject(&self, fault: VendorFault) -> VendorFaultId {
        let now = self.shared.clock.now();
        self.shared.model().faults.inject(now, fault)
    }

    /// Removes a fault. Returns false if it was already removed.
    pub fn remove_fault(&self, id: VendorFaultId) -> bool {
        self.shared.model().faults.remove(id)
    }

    /// Returns how often a fault was triggered, even after its removal.
    #[must_use]
    pub fn hits(&self, id: VendorFaultId) -> u32 {
        self.shared.model().faults.hits(id)
    }

    /// Advances the clock, which completes the pending actions that are due by then.
    pub fn skip(&self, span: Span) {
        self.shared.clock.skip(span);
    }

    /// Stops the server and its machines, and waits until they have stopped. Open connections are closed.
    ///
    /// # Errors
    /// The server's socket had already failed.
    pub async fn stop(self) -> io::Result<()> {
        // An error means that the server has stopped already.
        let _ = self.close.send(true);
        if let Some(machines) = self.machines {
            machines.await.map_err(io::Error::other)?;
        }
        self.task.await.map_err(io::Error::other)?
    }

    /// Waits until the server fails.
    ///
    /// # Errors
    /// The server's socket failed.
    pub async fn wait(&mut self) -> io::Result<()> {
        (&mut self.task).await.map_err(io::Error::other)?
    }
}

async fn handle_request(
    State(shared): State<Arc<FakeCloudState>>,
    ConnectInfo(cutter): ConnectInfo<ConnectionCutter>,
    request: axum::extract::Request,
) -> Response {
    let (parts, body) = request.into_parts();
    let Ok(body) = to_bytes(body, MAX_BODY_BYTES).await else {
        return to_http(&VendorResponse {
            status: 413,
            headers: Vec::new(),
            body: None,
        });
    };
    let path = parts.uri.path();
    if let Some(control_path) = path.strip_prefix("/_quorate/") {
        return to_http(&control::control(
            &shared,
            parts.method.as_str(),
            control_path,
            &body,
        ));
    }
    let mut request = to_vendor_request(
        &shared,
        parts.method.as_str(),
        &parts.uri,
        &parts.headers,
        body,
    );
    if let Some(path) = shared.model().vendor.path_of(&request) {
        request.path = path;
    }
    let latency = shared.model().travel_time(&request);
    tokio::time::sleep(shared.clock.real_duration(latency)).await;
    let delay = shared
        .model()
        .vendor
        .queue_time(shared.clock.now(), &request);
    if delay > Span::ZERO {
        tokio::time::sleep(shared.clock.real_duration(delay)).await;
    }
    let delivery = {
        let mut model = shared.model();
        let now = shared.clock.now();
        model.receive(now, &request)
    };
    match delivery {
        ResponseDelivery::Response(reply) => {
            tokio::time::sleep(shared.clock.real_duration(latency)).await;
            return to_http(&reply);
        }
        ResponseDelivery::Cut => tokio::time::sleep(shared.clock.real_duration(latency)).await,
        ResponseDelivery::NoResponse => {
            let mut closing = shared.closing.clone();
            tokio::select! {
                () = tokio::time::sleep(shared.clock.real_duration(OUTAGE_HANG)) => {}
                _ = closing.wait_for(|closing| *closing) => {}
            }
        }
    }
    cutter.cut();
    Response::new(Body::empty())
}

fn to_vendor_request(
    shared: &FakeCloudState,
    method: &str,
    uri: &Uri,
    headers: &HeaderMap,
    body: Bytes,
) -> VendorRequest {
    let path = uri.path();
    let unversioned = path
        .strip_prefix(shared.vendor.api().version)
        .filter(|unversioned| unversioned.starts_with('/'));
    let to_pair = |(name, value): (&HeaderName, &HeaderValue)| {
        Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
    };
    let query = Query::<Vec<(String, String)>>::try_from_uri(uri);
    let target = uri.path_and_query();
    let target = target.map(|it| (":path".to_owned(), it.to_string()));
    VendorRequest {
        method: method.to_owned(),
        path: unversioned.unwrap_or(path).to_owned(),
        query: query.map(|Query(pairs)| pairs).unwrap_or_default(),
        headers: headers.iter().filter_map(to_pair).chain(target).collect(),
        body: body.to_vec(),
    }
}

fn to_http(reply: &VendorResponse) -> Response {
    let (body, media_type) = match &reply.body {
        None => (Body::empty(), None),
        Some(Value::String(xml)) => (Body::from(xml.clone()), Some("text/xml")),
        Some(json) => (Body::from(json.to_string()), Some("application/json")),
    };
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::from_u16(reply.status).expect("a status has three digits");
    let headers = response.headers_mut();
    if let Some(media_type) = media_type {
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    }
    for (name, value) in &reply.headers {
        let value = HeaderValue::from_str(value).expect("headers are plain text");
        headers.insert(HeaderName::from_static(name), value);
    }
    response
}
