//! Opens each provider of a manifest, and SSH. Problems are kept per provider, so that the other providers remain
//! usable.

use super::adapters::{OpenedAdapters, abandoned_providers, open_adapters};
use super::machine_sites::MachineSites;
use super::{Logins, ssh_access, store_problem};
use crate::former_manifests::{abandoned_records, former_manifests, former_records};
use crate::migration_record::share_reader;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::{
    HostSettingsSource, MachineAdapter, MachineSettings, SshTimeouts, StandbySetup, expand_home,
};
use quorate_manifest::manifest::{Manifest, Role, StorageEngine};
use quorate_model::catalog::has_networks;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{
    Accounts, Inventory, LockHolder, PROGRAM, PinnedKeys, StateStore, StoreError, random_u64,
};
use std::path::Path;
use std::sync::Arc;

/// How many ssh sessions may run at the same time.
const SSH_SESSIONS_MAX: usize = 32;

/// The node pools whose machines are set up by a script that runs after sshd has started, so that logins fail for a
/// while after the boot.
fn late_login_pools(manifest: &Manifest) -> Vec<String> {
    let providers = &manifest.spec.providers;
    let late_pools = manifest.spec.node_pools.iter().filter(|pool| {
        pool.hosts.is_empty()
            && providers
                .iter()
                .any(|it| it.name == pool.provider && !has_networks(it.kind))
    });
    late_pools.map(|pool| pool.name.clone()).collect()
}

/// The adapters that reach the providers and machines of a manifest.
pub(crate) struct OpenedProviders {
    /// Static hosts have no adapter of their own: `hosts` reaches them.
    pub(crate) adapters: OpenedAdapters,
    pub(crate) logins: Arc<Logins>,
    pub(crate) hosts: Arc<MachineAdapter>,
    /// Problems that are not specific to one provider.
    pub(crate) problems: Vec<PreflightProblem>,
    pub(super) sites: Arc<MachineSites>,
    pub(super) journal: Vec<JournalEntry>,
    pub(super) state: JournalState,
    pub(super) uid: u64,
}

impl OpenedProviders {
    /// Opens everything that the manifest names.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub(crate) fn open(
        manifest: &Arc<Manifest>,
        store: Option<&StateStore>,
        agent: Option<&Path>,
    ) -> Result<Self, Vec<PreflightProblem>> {
        let unreadable = |error: StoreError| vec![store_problem(&error)];
        let stored = StoredCluster::read(manifest, store).map_err(unreadable)?;
        let (state, former, uid) = (&stored.state, &stored.former, stored.uid);
        let records = former_records(former, state);
        let mut problems = abandoned_providers(manifest, &stored.inventory, state);
        problems.extend(abandoned_records(manifest, former, state));
        let mut adapters = open_adapters(manifest, former, &records, uid, &mut problems);
        let store_with_resources =
            store.filter(|_| !state.created.is_empty() || !state.in_flight.is_empty());
        let accounts = store_with_resources.map_or(Ok(Accounts::new()), StateStore::accounts);
        let logins = Logins::guard(manifest, &accounts.map_err(unreadable)?, &mut adapters);
        let hosts = Arc::new(stored.open_hosts(manifest, store, agent, &mut problems));
        Ok(Self {
            adapters,
            logins,
            hosts,
            problems,
            sites: stored.sites,
            journal: stored.journal,
            state: stored.state,
            uid,
        })
    }
}

/// The information that the state has about a cluster.
pub(crate) struct StoredCluster {
    pub(crate) inventory: Inventory,
    sites: Arc<MachineSites>,
    journal: Vec<JournalEntry>,
    state: JournalState,
    /// The manifests of earlier runs, newest first.
    former: Vec<Manifest>,
    uid: u64,
}

impl StoredCluster {
    pub(crate) fn read(
        manifest: &Arc<Manifest>,
        store: Option<&StateStore>,
    ) -> Result<Self, StoreError> {
        let journal = store.map_or(Ok(Vec::new()), StateStore::journal)?;
        let state = JournalState::replay(&journal);
        let inventory = store.map_or(Ok(Inventory::new()), StateStore::inventory)?;
        Ok(Self {
            sites: Arc::new(MachineSites::new(manifest, &inventory, &state.peers)),
            inventory,
            former: store.map_or(Ok(Vec::new()), former_manifests)?,
            uid: state.uid.unwrap_or_else(random_u64),
            journal,
            state,
        })
    }

    /// Prepares SSH without opening any provider. A machine whose key has a problem is tried with the SSH agent.
    pub(crate) fn open_hosts(
        &self,
        manifest: &Arc<Manifest>,
        store: Option<&StateStore>,
        agent: Option<&Path>,
        problems: &mut Vec<PreflightProblem>,
    ) -> MachineAdapter {
        let pins = store.map_or_else(PinnedKeys::default, StateStore::pins);
        let destinations = ssh_access::destinations(
            manifest,
            &self.former,
            &self.inventory,
            &self.sites,
            problems,
        );
        let is_standby = store.is_some_and(|it| it.command() == LockHolder::STANDBY);
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let hosts = MachineAdapter::new(MachineSettings {
            cluster: manifest.metadata.name.clone(),
            uid: self.uid,
            destinations,
            host_keys: Arc::new(ssh_access::StoredHostKeys::new(
                pins,
                manifest,
                &self.former,
                Arc::clone(&self.sites),
            )),
            agent_binary: agent.map(Path::to_owned),
            packages: kubernetes.and_then(|k| k.packages.clone()),
            image_repository: kubernetes.and_then(|k| k.image_repository.clone()),
            parallel: SSH_SESSIONS_MAX,
            timeouts: SshTimeouts::default(),
        });
        let has_ceph =
            manifest.spec.storage.as_ref().map(|it| it.engine) == Some(StorageEngine::RookCeph);
        let pools = manifest.spec.node_pools.iter();
        let ceph_clients = pools.filter(|pool| has_ceph && pool.roles.contains(&Role::Worker));
        with_shares(hosts, manifest, store)
            .with_ceph_pools(ceph_clients.map(|pool| pool.name.to_string()).collect())
            .with_late_login_pools(late_login_pools(manifest))
            .with_standbys(store.and_then(|store| standby_setup(manifest, store)))
            .with_host_settings(HostSettingsSource {
                manifest: Arc::clone(manifest),
                compares_local_files: !is_standby,
            })
            .with_agent_updates(!is_standby)
            .with_maintenance(manifest.spec.maintenance.clone())
            .with_network_plugin(kubernetes.map(|k| k.cni.name))
            .with_cas_issued_after(kubernetes.and_then(|k| k.ca_issued_after))
    }
}

/// Lets the adapter read the recorded traffic share during a migration.
fn with_shares(
    hosts: MachineAdapter,
    manifest: &Manifest,
    store: Option<&StateStore>,
) -> MachineAdapter {
    let mut listeners = manifest
        .spec
        .load_balancers
        .iter()
        .flat_map(|it| &it.listeners);
    let is_migrating = listeners.any(|it| it.old_cluster.is_some());
    let Some(store) = store.filter(|_| is_migrating) else {
        return hosts;
    };
    let is_service = matches!(store.command(), LockHolder::SERVICE | LockHolder::STANDBY);
    hosts.with_shares(is_service, share_reader(store))
}

/// Returns `None` if the manifest has no standbys, or the state is not in a bucket.
fn standby_setup(manifest: &Manifest, store: &StateStore) -> Option<StandbySetup> {
    let standbys = manifest.spec.standbys.as_ref()?;
    let state = quorate_bucket::BucketUrl::parse(store.location().to_str()?).ok()?;
    // A standby passes its own home directory, which is its working directory, on to new standbys.
    let is_standby = store.command() == LockHolder::STANDBY;
    let home = expand_home(if is_standby { "." } else { &standbys.home });
    Some(StandbySetup::new(
        state.to_string(),
        PROGRAM,
        &home,
        !is_standby,
    ))
}
