//! The adapter for one libvirt host: networks, packet filters and machines.
//!
//! It speaks libvirt's own RPC protocol in Rust. The C library is not linked, because a fresh
//! machine does not have it. The crate `libvirt-pure` rejects `test:` URIs. The output of `virsh`
//! is not a stable interface, and the state of `test:///default` ends with the process that opened
//! it.
//!
//! The manifest's `endpoint` is the URI: `lxc:///system` creates containers on this host, `qemu:///system` creates
//! virtual machines, `test:///default` only simulates states, and `qemu+ssh://` reaches another host. Quorate's own URI
//! parameters are not passed to libvirt: `pool` (for volumes, `default`), `roots` (for root file systems,
//! `/var/lib/quorate/roots`), `forward` (`nat`, `open`, `route` or `isolated` for networks), `firewall` (`nwfilter` or
//! `none`).
//!
//! - **Ownership** is stored in the `<metadata>` of domains and networks and in the comments of filter rules. UUIDs are
//!   derived from the owner and the ID, so a definition never replaces another owner's.
//! - **The definition is created first and deleted last.** A domain exists as long as its files do, so a crash never
//!   leaves files without an owner. During its creation and its deletion, a domain is marked as unfinished. If it has
//!   that marker, is not running and has no `autostart`, the operation was interrupted. A list then shows it as failed,
//!   so that it is cleaned up, and a read shows it as absent, so that its creation is repeated from the start.
//! - **A domain that a person has paused counts as running**, because a start would immediately resume it. If the
//!   machine stays unreachable, the engine's own timeout applies. A domain that QEMU has paused, for example because
//!   the host's disk is full, counts as stopped: it is resumed, and never replaced.
//! - **Packet filters** are nwfilters in front of each machine (for which containers need a port with a fixed name). If
//!   the connection does not support nwfilter (`test:`), or with `firewall=none`, a network that is never started
//!   stores the firewall's spec, and **no packet is filtered**. For routed traffic, nwfilter's rules act on replies:
//!   connections to a closed port fail, but single packets get in.
//! - **Addresses** stay the same for a machine's life. An address is a hash of the machine's ID, moved to the next free
//!   address of the network, and stored in the domain. The public and the private address are the same.

mod address;
mod containers;
mod domain;
mod error_class;
mod firewall;
mod inventory;
mod machine;
mod message;
mod metadata;
mod network;
mod preflight;
mod provision;
mod rootfs;
mod rpc;
mod seed;
mod session;
#[cfg(test)]
mod tests;
mod transport;
mod uri;
mod volumes;
mod xdr;

pub use containers::{ContainerHost, ContainerInterface, ContainerOrder};

use quorate_adapter_contract::{
    BoxFuture, Owner, PreflightReport, ProviderAdapter, ProviderInstance,
};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterLimits, ApiError, Call, CallResult, ErrorClass, Verb};
use quorate_model::resource::{Kind, Resource, ResourceId};
use quorate_vendor_http::xml;
use rpc::RpcError;
use session::HypervisorSession;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use tokio::sync::{Mutex, OwnedMutexGuard};
use uri::{HypervisorDriver, LibvirtUri};

const DEFAULT_ENDPOINT: &str = "qemu:///system";

/// The adapter for one libvirt host.
pub struct LibvirtAdapter {
    instance: ProviderInstance,
    target: Result<LibvirtUri, uri::LibvirtUriError>,
    /// The ssh program for remote hosts.
    ssh: String,
    session: Mutex<Option<Arc<HypervisorSession>>>,
    /// One lock per resource, so that a retry waits until the earlier call has finished.
    locks: std::sync::Mutex<BTreeMap<ResourceId, Arc<Mutex<()>>>>,
    /// Held from the choice of an address until it is stored in a definition.
    address_lock: Mutex<()>,
}

/// Adds the failed operation to an error.
fn error_while(what: &str) -> impl Fn(RpcError) -> ApiError + '_ {
    move |error| error_class::api_error(what, &error)
}

/// Returns the error for a name that another owner's object already has.
fn name_taken(name: &str, kind: &str) -> ApiError {
    let message = format!("there is a {kind} called {name} that this cluster did not create");
    ApiError::new(ErrorClass::Exists, message)
}

/// Treats another owner's object with the same name as absent, for reads, updates and deletions.
fn ignore_foreign<T>(found: Result<Option<T>, ApiError>) -> Result<Option<T>, ApiError> {
    match found {
        Err(error) if error.class == ErrorClass::Exists => Ok(None),
        found => found,
    }
}

impl LibvirtAdapter {
    /// Creates the adapter. An invalid endpoint is reported later, by [`ProviderAdapter::preflight`] and every call.
    #[must_use]
    pub fn new(instance: ProviderInstance) -> Self {
        let endpoint = instance.provider.endpoint.as_deref();
        let target = LibvirtUri::parse(endpoint.unwrap_or(DEFAULT_ENDPOINT));
        Self {
            instance,
            target,
            ssh: "ssh".to_owned(),
            session: Mutex::new(None),
            locks: std::sync::Mutex::default(),
            address_lock: Mutex::new(()),
        }
    }

    fn target(&self) -> Result<&LibvirtUri, ApiError> {
        let invalid_uri =
            |error: &uri::LibvirtUriError| ApiError::new(ErrorClass::Invalid, error.to_string());
        self.target.as_ref().map_err(invalid_uri)
    }

    /// Returns the current connection, or a new one if it has closed or one of its calls was cancelled. Calls in
    /// progress keep the old connection.
    async fn session(&self) -> Result<Arc<HypervisorSession>, ApiError> {
        let target = self.target()?;
        let action = format!("connecting to {}", target.uri);
        self.session_with(target)
            .await
            .map_err(error_while(&action))
    }

    async fn session_with(&self, target: &LibvirtUri) -> Result<Arc<HypervisorSession>, RpcError> {
        let mut current = self.session.lock().await;
        if let Some(session) = current.as_ref().filter(|session| !session.must_reconnect()) {
            return Ok(Arc::clone(session));
        }
        let session = Arc::new(HypervisorSession::open(target, &self.ssh).await?);
        *current = Some(Arc::clone(&session));
        Ok(session)
    }

    /// Waits until no other call changes the resource.
    async fn lock(&self, id: &ResourceId) -> OwnedMutexGuard<()> {
        let lock = {
            // Ignore lock poisoning, because a panic cannot leave the map inconsistent.
            let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(locks.entry(id.clone()).or_default())
        };
        lock.lock_owned().await
    }

    async fn execute(&self, call: &Call) -> CallResult {
        match (call.verb, call.kind) {
            (Verb::List, _) => self.list().await,
            (Verb::Await, Kind::Network) => self.read_network(&call.target).await,
            (Verb::Await, Kind::Firewall) => self.read_firewall(&call.target).await,
            (Verb::Await, Kind::Machine) => self.read_machine(&call.target).await,
            (Verb::Delete, Kind::Network) => self.delete_network(&call.target).await,
            (Verb::Delete, Kind::Firewall) => self.delete_firewall(&call.target).await,
            (Verb::Delete, Kind::Machine) => self.delete_machine(&call.target).await,
            (Verb::Start, Kind::Machine) => self.start_machine(&call.target).await,
            (Verb::Restart, Kind::Machine) => self.restart_machine(&call.target).await,
            (Verb::Create | Verb::Update, Kind::Network | Kind::Firewall | Kind::Machine) => {
                self.create_or_update(call, Self::resource_of(call)?).await
            }
            (
                Verb::Await
                | Verb::Delete
                | Verb::Create
                | Verb::Update
                | Verb::Probe
                | Verb::Read
                | Verb::Init
                | Verb::AddLearner
                | Verb::Promote
                | Verb::MoveLeader
                | Verb::RemoveMember
                | Verb::Drain
                | Verb::Start
                | Verb::Restart
                | Verb::Evacuate
                | Verb::Evict
                | Verb::Detach
                | Verb::SwitchOver
                | Verb::Retire,
                _,
            ) => {
                let message = format!("libvirt cannot {} a {}", call.verb, call.kind);
                Err(ApiError::new(ErrorClass::Invalid, message))
            }
        }
    }

    async fn create_or_update(&self, call: &Call, desired: &Resource) -> CallResult {
        let creates = call.verb == Verb::Create;
        match (call.kind, creates) {
            (Kind::Network, true) => self.create_network(desired, call.key).await,
            (Kind::Network, false) => self.update_network(desired, call.key).await,
            (Kind::Firewall, _) => self.put_firewall(desired, call.key, creates).await,
            (Kind::Machine, true) => self.create_machine(desired, call.key).await,
            (Kind::Machine, false) => self.update_machine(desired, call.key).await,
            (other, _) => panic!("the caller excludes a {other}"),
        }
    }

    fn resource_of(call: &Call) -> Result<&Resource, ApiError> {
        let invalid = |why: &str| {
            let message = format!("{} {}: {why}", call.verb, call.target);
            Err(ApiError::new(ErrorClass::Invalid, message))
        };
        let Some(desired) = call.resource.as_deref() else {
            return invalid("the spec is missing");
        };
        if desired.id != call.target || desired.spec.kind() != call.kind {
            return invalid("the spec belongs to another resource");
        }
        Ok(desired)
    }
}

impl ProviderAdapter for LibvirtAdapter {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move { self.preflight_problems(desired).await.into() })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(self.all_owners())
    }

    /// A daemon handles five concurrent requests per client (`max_client_requests`), and one creation needs several.
    /// Creating a container copies files and uses this host's processors, so the engine creates containers one at a
    /// time, the most urgent first.
    fn limit(&self) -> Option<AdapterLimits> {
        let is_lxc = matches!(&self.target, Ok(target) if target.driver == HypervisorDriver::Lxc);
        let in_flight = if is_lxc { 1 } else { 4 };
        Some(AdapterLimits {
            in_flight,
            burst: in_flight,
            refill: Span::ZERO,
            // A cancelled start finishes or is undone within this time.
            settle: Span::from_secs(3),
            poll: None,
        })
    }
}
