//! Access to a cluster: finds a control plane that answers, reads the administrator's credentials
//! there and keeps them in memory only, and opens tunnels to the API server and etcd.
//!
//! Does not know what the requests are about.

mod authorities;
mod background;
mod clients;
pub(crate) mod concurrent;
mod credentials;
mod known;
mod local_api;
mod pem;
mod route;
mod turns;
mod volume_memory;

pub use authorities::ClusterAuthorities;
use background::BackgroundTasks;
pub(crate) use clients::ApiCredentials;
#[cfg(test)]
pub(crate) use credentials::tests::test_credentials;
pub(crate) use credentials::{ClientCredentials, ClusterCredentials};
use known::KnownCa;
pub use known::KnownCluster;
pub(crate) use local_api::LocalApi;
pub(crate) use pem::Certificates;
pub(crate) use route::{ControlPlaneRoute, OpenGateways};
pub(crate) use turns::NodeTurns;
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

/// The addresses of machines, as a call has them. They are public, except for private machines.
pub(crate) type PublicAddresses = [(ResourceId, Ipv4Addr)];

/// How long a route is used without a new check.
const ROUTE_LIFETIME: Duration = Duration::from_secs(5);
/// The limit for a cheap request.
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// The addresses of etcd and of the API server on every control plane.
const LOCAL_ETCD: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 2379);
const LOCAL_API: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 6443);

/// Access to one cluster.
pub struct ClusterAccess<R> {
    hosts: Arc<MachineAdapter<R>>,
    /// The same adapter, for background tasks.
    detached: Arc<dyn DetachedJobs>,
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) snapshots: Option<SnapshotDir>,
    /// The most bytes that any attempt has downloaded of the snapshot before a membership change.
    pub(crate) snapshot_progress: Arc<AtomicU64>,
    /// Changes of etcd's membership that were tried, with the member's id.
    pub(crate) tried: Mutex<BTreeSet<(Verb, u64)>>,
    /// The cluster's network, once it is read.
    pub(crate) network: OnceCell<ClusterNetwork>,
    pub(crate) turns: NodeTurns,
    /// The add-ons that are being applied, and the snapshot before a membership change.
    pub(crate) background: BackgroundTasks,
    pub(crate) dry_runs: DryRuns,
    pub(crate) volume_memory: VolumeMemory,
    known: KnownCluster,
    /// The cluster's certificate authorities, once they are known.
    ca: Mutex<KnownCa>,
    cache: Mutex<AccessCache>,
}

/// Kept between calls; all of it can be found out again.
#[derive(Default)]
struct AccessCache {
    route: Option<(ControlPlaneRoute, Instant)>,
    last: Option<ResourceId>,
    /// Machines with a bad network. Their etcd member and API server respond locally, but reads through them time out.
    degraded: BTreeSet<ResourceId>,
    tunnels: BTreeMap<(ResourceId, SocketAddrV4), Arc<SshTunnel>>,
    healthy_since: HealthySince,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Access through these machines.
    pub fn new(hosts: Arc<MachineAdapter<R>>, manifest: Arc<Manifest>) -> Self
    where
        R: 'static,
    {
        // Fails if the process has a provider already, which is then used.
        drop(rustls::crypto::ring::default_provider().install_default());
        Self {
            detached: Arc::<MachineAdapter<R>>::clone(&hosts),
            hosts,
            manifest,
            snapshots: None,
            snapshot_progress: Arc::default(),
            tried: Mutex::default(),
            network: OnceCell::new(),
            turns: NodeTurns::default(),
            background: BackgroundTasks::default(),
            dry_runs: DryRuns::default(),
            volume_memory: VolumeMemory::default(),
            known: KnownCluster::default(),
            ca: Mutex::default(),
            cache: Mutex::default(),
        }
    }

    /// Compares the answers of machines with what the state says.
    #[must_use]
    pub fn with_known(mut self, known: KnownCluster) -> Self {
        self.ca = Mutex::new(KnownCa::of(&known));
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

    /// Runs a job on a machine. The future is on the heap: many calls have several of them, one in another, and
    /// a thread's stack is small.
    pub(crate) async fn run(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        job: MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        Box::pin(self.hosts.run(machine, addresses, job)).await
    }

    /// Runs jobs on a machine without borrowing this value.
    pub(crate) fn jobs_on(&self, machine: &ResourceId, addresses: &PublicAddresses) -> NodeJobs {
        Arc::clone(&self.detached).on(machine.clone(), addresses.to_vec())
    }

    /// The status of a control plane's etcd member, whether or not it knows a leader.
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
    /// As [`Self::route`], and `Retryable` if no API server answers.
    pub(crate) async fn api(&self, addresses: &PublicAddresses) -> Result<kube::Client, ApiError> {
        let mut route = self.route(addresses, None).await?;
        if !route.api {
            self.lock_cache().route = None;
            route = self.route(addresses, None).await?;
        }
        if !route.api {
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

    /// Passes a result on. After an error that may come from the route, the next request looks for
    /// another.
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
            .is_some_and(|(_, seen)| seen.elapsed() < ROUTE_LIFETIME)
    }

    /// See [`crate::ClusterAdapter::set_degraded`].
    pub(crate) fn set_degraded(&self, machines: BTreeSet<ResourceId>) -> bool {
        let mut kept = self.lock_cache();
        let is_affected = match &kept.last {
            Some(last) => machines.contains(last),
            None => machines
                .iter()
                .any(|it| self.has_role(it, Role::ControlPlane)),
        };
        if is_affected {
            kept.route = None;
        }
        kept.degraded = machines;
        is_affected
    }

    /// Whether any machine is known to have a bad network.
    pub(crate) fn has_degraded(&self) -> bool {
        !self.lock_cache().degraded.is_empty()
    }

    /// Forgets route and tunnels.
    pub(crate) fn forget_route(&self) {
        let mut kept = self.lock_cache();
        kept.route = None;
        kept.tunnels.clear();
    }

    /// An open tunnel. Existing ones are used again, because the shared ssh connection keeps each
    /// forwarded port until it closes.
    async fn tunnel(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        to: SocketAddrV4,
    ) -> Result<Arc<SshTunnel>, ApiError> {
        let key = (machine.clone(), to);
        let there = self.lock_cache().tunnels.get(&key).cloned();
        if let Some(tunnel) = there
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

    /// Works on the health of etcd's members.
    pub(crate) fn with_healthy_since<T>(&self, look: impl FnOnce(&mut HealthySince) -> T) -> T {
        look(&mut self.lock_cache().healthy_since)
    }

    /// Machines with an address that are control planes in the manifest.
    pub(crate) fn control_planes<'a>(&self, addresses: &'a PublicAddresses) -> Vec<&'a ResourceId> {
        let ours = |id: &&ResourceId| self.has_role(id, Role::ControlPlane);
        addresses.iter().map(|(id, _)| id).filter(ours).collect()
    }

    /// Whether the manifest gives a role to a machine's pool.
    pub(crate) fn has_role(&self, machine: &ResourceId, role: Role) -> bool {
        let pool = machine.as_str().split('/').nth(1);
        let pools = &self.manifest.spec.node_pools;
        let mut able = pools.iter().filter(|pool| pool.roles.contains(&role));
        able.any(|able| Some(able.name.as_str()) == pool)
    }

    /// The name of the cluster.
    pub(crate) fn cluster(&self) -> &str {
        &self.manifest.metadata.name
    }
}

#[cfg(test)]
mod tests;
