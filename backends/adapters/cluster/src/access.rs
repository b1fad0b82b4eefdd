//! Access to a cluster: finds a control plane node that responds, reads the administrator's credentials from it into
//! memory only, and opens tunnels to the API server and etcd.
//!
//! Does not know what the requests are about.

mod background;
mod cas;
mod clients;
pub(crate) mod concurrent;
mod credentials;
mod known;
mod local_api;
mod node_locks;
mod pem;
mod route;
mod volume_memory;

use background::BackgroundTasks;
pub use cas::ClusterCas;
pub(crate) use clients::ApiCredentials;
#[cfg(test)]
pub(crate) use credentials::tests::test_credentials;
pub(crate) use credentials::{ClientCredentials, ClusterCredentials};
use known::KnownCa;
pub use known::KnownCluster;
pub(crate) use local_api::LocalApi;
pub(crate) use node_locks::NodeLocks;
pub(crate) use pem::Certificates;
pub(crate) use route::{ControlPlaneRoute, OpenGateways};
use volume_memory::VolumeMemory;

use crate::addons::DryRuns;
use crate::detached_jobs::{DetachedJobs, NodeJobs};
use crate::etcd::{EtcdGateway, HealthySince, MemberStatus, SnapshotDir};
use quorate_hosts::{JobOutput, JobRunner, MachineAdapter, MachineJob, SshTunnel};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::call::{ApiError, ClusterNetwork, ErrorClass, Verb};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

/// The machines' addresses, as passed with a call. They are public, except for those of private machines.
pub(crate) type PublicAddresses = [(ResourceId, Ipv4Addr)];

/// How long a cached route (a responding control plane node and its credentials) is used without being checked again.
const ROUTE_LIFETIME: Duration = Duration::from_secs(5);
/// The timeout of the requests that check whether etcd and the API server respond.
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// The addresses of etcd and of the API server on every control plane node.
const LOCAL_ETCD: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 2379);
const LOCAL_API: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 6443);

/// Access to one cluster.
pub struct ClusterAccess<R> {
    hosts: Arc<MachineAdapter<R>>,
    /// The same adapter as `hosts`, for background tasks.
    detached: Arc<dyn DetachedJobs>,
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) snapshots: Option<SnapshotDir>,
    /// The furthest progress, in bytes, of any attempt to download the etcd snapshot before a membership change.
    pub(crate) snapshot_progress: Arc<AtomicU64>,
    /// The etcd membership changes that have been attempted, with the member's ID.
    pub(crate) attempted_changes: Mutex<BTreeSet<(Verb, u64)>>,
    /// The cluster's network, once it has been read.
    pub(crate) network: OnceCell<ClusterNetwork>,
    pub(crate) node_locks: NodeLocks,
    /// Tasks that apply add-ons, and that download the etcd snapshot before a membership change.
    pub(crate) background: BackgroundTasks,
    pub(crate) dry_runs: DryRuns,
    pub(crate) volume_memory: VolumeMemory,
    known: KnownCluster,
    /// The cluster's CAs, once they are known.
    ca: Mutex<KnownCa>,
    cache: Mutex<AccessCache>,
}

/// State that is cached between calls. All of it can be rediscovered.
#[derive(Default)]
struct AccessCache {
    route: Option<(ControlPlaneRoute, Instant)>,
    last_machine: Option<ResourceId>,
    /// Machines with a degraded network: their etcd and API server respond locally, but reads through them time out.
    degraded: BTreeSet<ResourceId>,
    tunnels: BTreeMap<(ResourceId, SocketAddrV4), Arc<SshTunnel>>,
    healthy_since: HealthySince,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Creates access to the cluster through `hosts`.
    pub fn new(hosts: Arc<MachineAdapter<R>>, manifest: Arc<Manifest>) -> Self
    where
        R: 'static,
    {
        // Fails if the process already has a TLS provider, which is then used.
        drop(rustls::crypto::ring::default_provider().install_default());
        Self {
            detached: Arc::<MachineAdapter<R>>::clone(&hosts),
            hosts,
            manifest,
            snapshots: None,
            snapshot_progress: Arc::default(),
            attempted_changes: Mutex::default(),
            network: OnceCell::new(),
            node_locks: NodeLocks::default(),
            background: BackgroundTasks::default(),
            dry_runs: DryRuns::default(),
            volume_memory: VolumeMemory::default(),
            known: KnownCluster::default(),
            ca: Mutex::default(),
            cache: Mutex::default(),
        }
    }

    /// Sets what the state records about the cluster. The machines' responses are verified against these records.
    #[must_use]
    pub fn with_known(mut self, known: KnownCluster) -> Self {
        self.ca = Mutex::new(KnownCa::from_state(&known));
        self.known = known;
        self
    }

    /// Takes a snapshot of etcd before every change of its membership.
    #[must_use]
    pub fn with_snapshots(mut self, snapshots: SnapshotDir) -> Self {
        self.snapshots = Some(snapshots);
        self
    }

    /// The machines of the cluster.
    pub(crate) fn machines(&self) -> &MachineAdapter<R> {
        &self.hosts
    }

    /// Runs a job on a machine. The future is boxed, because many calls nest several of them and a thread's stack is
    /// small.
    pub(crate) async fn run(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        job: MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        Box::pin(self.hosts.run(machine, addresses, job)).await
    }

    /// Returns a handle that runs jobs on a machine without borrowing `self`.
    pub(crate) fn jobs_on(&self, machine: &ResourceId, addresses: &PublicAddresses) -> NodeJobs {
        Arc::clone(&self.detached).jobs_on(machine.clone(), addresses.to_vec())
    }

    /// Returns the status of a control plane node's etcd member, whether or not it has a leader.
    pub(crate) async fn status_at(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
    ) -> Result<MemberStatus, ApiError> {
        let (_, status) = Box::pin(self.connect_to_etcd(machine, addresses)).await?;
        Ok(status)
    }

    /// A client of the Kubernetes API.
    ///
    /// # Errors
    /// As [`Self::route`], and `Retryable` if no API server responds.
    pub(crate) async fn api(&self, addresses: &PublicAddresses) -> Result<kube::Client, ApiError> {
        let mut route = self.route(addresses, None).await?;
        if !route.api_responds {
            self.lock_cache().route = None;
            route = self.route(addresses, None).await?;
        }
        if !route.api_responds {
            self.lock_cache().route = None;
            return Err(ApiError::new(
                ErrorClass::Retryable,
                "no API server responds",
            ));
        }
        self.client(&route, addresses).await
    }

    /// The gateway of the etcd member on the route's own machine.
    pub(crate) async fn local_etcd(
        &self,
        route: &ControlPlaneRoute,
        addresses: &PublicAddresses,
    ) -> Result<EtcdGateway, ApiError> {
        self.gateway(route, addresses, LOCAL_ETCD).await
    }

    /// Returns `outcome` unchanged. If it is an error that the route may have caused, the next request searches for a
    /// new route.
    pub(crate) fn forget_route_on_error<T>(
        &self,
        outcome: Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        if let Err(error) = &outcome
            && matches!(error.class, ErrorClass::Retryable | ErrorClass::Unknown)
        {
            self.forget_route();
        }
        outcome
    }

    /// Whether the next request uses the cached route.
    pub(crate) fn has_cached_route(&self) -> bool {
        let route = &self.lock_cache().route;
        route
            .as_ref()
            .is_some_and(|(_, checked)| checked.elapsed() < ROUTE_LIFETIME)
    }

    /// Records the machines with a degraded network. See [`crate::ClusterAdapter::set_degraded`].
    pub(crate) fn set_degraded(&self, machines: BTreeSet<ResourceId>) -> bool {
        let mut cache = self.lock_cache();
        let is_affected = match &cache.last_machine {
            Some(last) => machines.contains(last),
            None => machines
                .iter()
                .any(|it| self.has_role(it, Role::ControlPlane)),
        };
        if is_affected {
            cache.route = None;
        }
        cache.degraded = machines;
        is_affected
    }

    /// Whether any machine is known to have a degraded network.
    pub(crate) fn has_degraded(&self) -> bool {
        !self.lock_cache().degraded.is_empty()
    }

    /// Drops the cached route and tunnels.
    pub(crate) fn forget_route(&self) {
        let mut cache = self.lock_cache();
        cache.route = None;
        cache.tunnels.clear();
    }

    /// Returns an open tunnel. Existing tunnels are reused, because the shared SSH connection keeps each forwarded port
    /// until it closes.
    async fn tunnel(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        to: SocketAddrV4,
    ) -> Result<Arc<SshTunnel>, ApiError> {
        let key = (machine.clone(), to);
        let cached = self.lock_cache().tunnels.get(&key).cloned();
        if let Some(tunnel) = cached
            && tokio::net::UnixStream::connect(tunnel.socket())
                .await
                .is_ok()
        {
            return Ok(tunnel);
        }
        let tunnel = Arc::new(self.hosts.tunnel(machine, addresses, to).await?);
        self.lock_cache().tunnels.insert(key, Arc::clone(&tunnel));
        Ok(tunnel)
    }

    fn lock_cache(&self) -> MutexGuard<'_, AccessCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `update` on the record of how long each etcd member has been healthy.
    pub(crate) fn with_healthy_since<T>(&self, update: impl FnOnce(&mut HealthySince) -> T) -> T {
        update(&mut self.lock_cache().healthy_since)
    }

    /// The machines that have an address and are control plane nodes in the manifest.
    pub(crate) fn control_planes<'a>(&self, addresses: &'a PublicAddresses) -> Vec<&'a ResourceId> {
        let is_control_plane = |id: &&ResourceId| self.has_role(id, Role::ControlPlane);
        addresses
            .iter()
            .map(|(id, _)| id)
            .filter(is_control_plane)
            .collect()
    }

    /// Whether the machine's pool has `role` in the manifest.
    pub(crate) fn has_role(&self, machine: &ResourceId, role: Role) -> bool {
        let pool = machine.as_str().split('/').nth(1);
        let pools = &self.manifest.spec.node_pools;
        let mut with_role = pools.iter().filter(|pool| pool.roles.contains(&role));
        with_role.any(|it| Some(it.name.as_str()) == pool)
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.manifest.metadata.name
    }
}

#[cfg(test)]
mod tests;
