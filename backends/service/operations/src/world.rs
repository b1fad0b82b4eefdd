//! Opens everything that a run in the real world needs: the state, the adapters and SSH.
//!
//! No other module of the program reads credentials. Each command decides what to do if something
//! is missing.

mod accounts;
mod adapters;
mod credentials;
mod login_key;
mod machine_sites;
mod opened;
mod ssh_access;

pub use accounts::Logins;
pub use credentials::{provider_secrets, token as provider_token};
pub(crate) use login_key::check_login_key;
pub(crate) use opened::{OpenedProviders, StoredCluster};

use crate::former_manifests::{initial_manifest, recent_manifests};
use crate::messages::Messages;
use crate::{snapshot_dir, state};
use adapters::driver_adapters;
use machine_sites::MachineSites;
use quorate_adapter_contract::{NoteHandler, PreflightProblem, ProviderAdapter};
use quorate_cluster::{ClusterAdapter, KnownCluster, SnapshotDir};
use quorate_driver::{Adapters, DriveError, NoopObserver};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::call::AdapterId;
use quorate_model::etcd_version::etcd_version;
use quorate_model::fixed_settings::{FixedSetting, changed_fixed_settings, switched_networks};
use quorate_model::jump_nodes::ssh_addresses;
use quorate_model::mesh::MeshPeer;
use quorate_model::random::Seed;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::{Engine, Mode, Safeguards, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::quorum::Policy;
use quorate_state::{StateStore, StoreError};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// How long a prepared machine may be unreachable before it is replaced.
const REPAIR_TIMEOUT: Span = Span::from_secs(600);

/// How often a service logs the warnings about the providers' accounts.
const WARNING_INTERVAL: Duration = Duration::from_secs(3_600);

/// How long a provider may take to return its account warnings. They must not delay a repair for long.
const WARNING_TIMEOUT: Duration = Duration::from_secs(10);

/// Adapters by provider name.
pub(crate) type ProviderAdapters = BTreeMap<Arc<str>, Arc<dyn ProviderAdapter>>;

/// The adapters, connections and stored data for a run in the real world.
pub struct RealWorld {
    /// The manifest with which the world was opened.
    pub manifest: Arc<Manifest>,
    pub(crate) adapters: ProviderAdapters,
    /// The account that each provider uses.
    pub logins: Arc<Logins>,
    /// The adapters, in the form that the driver calls.
    pub driver_adapters: Adapters,
    /// Reaches machines over SSH.
    pub hosts: Arc<MachineAdapter>,
    sites: Arc<MachineSites>,
    /// None if the manifest has no `spec.kubernetes`.
    pub cluster: Option<Arc<ClusterAdapter>>,
    /// The journal at the time when the world was opened.
    pub journal: Vec<JournalEntry>,
    /// The manifest's changes to settings that are immutable in a running cluster. Commands that plan changes refuse
    /// such a manifest; other commands can use it.
    pub refusals: Vec<PreflightProblem>,
    /// The safeguards of the engines that run in this world.
    pub safeguards: Safeguards,
    /// The most recent manifests of earlier runs, newest first.
    pub former_manifests: Vec<Arc<Manifest>>,
    /// The cluster's UID, newly generated if the state has none yet.
    pub uid: u64,
}

impl RealWorld {
    /// Opens everything that the manifest names.
    ///
    /// # Errors
    /// Returns all problems at once.
    pub fn open(
        manifest: &Arc<Manifest>,
        store: Option<&StateStore>,
        agent: Option<&Path>,
    ) -> Result<Self, Vec<PreflightProblem>> {
        let opened = OpenedProviders::open(manifest, store, agent)?;
        let OpenedProviders {
            adapters: opened_adapters,
            logins,
            hosts,
            mut problems,
            sites,
            journal,
            state,
            uid,
        } = opened;
        let mut adapters = ProviderAdapters::new();
        for (name, adapter) in opened_adapters {
            match adapter {
                Ok(adapter) => drop(adapters.insert(name, adapter)),
                Err(found) => problems.extend(found),
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let init_manifest = store.map_or(Ok(None), |store| initial_manifest(store, &journal));
        let init_manifest = init_manifest.map_err(|error| vec![store_problem(&error)])?;
        let former_manifests = store.map_or(Ok(Vec::new()), recent_manifests);
        let former_manifests = former_manifests.map_err(|error| vec![store_problem(&error)])?;
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let cluster = kubernetes.is_some().then(|| {
            let dir = store.map(|store| snapshot_dir::path(&state::local_dir_of(store), Some(uid)));
            let settings = quorate_cluster::ClusterSettings {
                manifest: Arc::clone(manifest),
                snapshots: dir.map(|dir| SnapshotDir::new(dir, snapshot_dir::keep_count(manifest))),
                known: KnownCluster {
                    ca: state.ca,
                    next_ca: state.next_ca,
                    control_planes: state.control_planes().collect(),
                },
            };
            Arc::new(ClusterAdapter::new(Arc::clone(&hosts), settings))
        });
        let mut changed_settings = init_manifest.map_or_else(Vec::new, |running| {
            changed_fixed_settings(&running, manifest)
        });
        if let Some(last) = former_manifests.first() {
            changed_settings.extend(switched_networks(last, manifest, &state.created));
        }
        Ok(Self {
            manifest: Arc::clone(manifest),
            driver_adapters: driver_adapters(&adapters, &hosts, cluster.as_ref(), &sites),
            sites,
            adapters,
            logins,
            cluster,
            hosts,
            journal,
            safeguards: Safeguards::default(),
            refusals: fixed_setting_problems(&changed_settings),
            former_manifests,
            uid,
        })
    }

    /// Returns the SSH addresses of the machines in the state.
    pub fn addresses(&self, store: &StateStore) -> Vec<(ResourceId, Ipv4Addr)> {
        let from_inventory = store.inventory().unwrap_or_default();
        let from_inventory = from_inventory.into_iter().filter_map(|(id, machine)| {
            let address = machine.public.or(self.sites.private_address(&id))?;
            Some((id, address))
        });
        let from_peers = ssh_addresses(&self.peers()).into_iter();
        let merged: BTreeMap<_, _> = from_peers.chain(from_inventory).collect();
        merged.into_iter().collect()
    }

    /// The peers of the mesh, from the journal.
    pub fn peers(&self) -> Vec<MeshPeer> {
        let state = JournalState::replay(&self.journal);
        state.peers.values().cloned().collect()
    }

    /// Starts the providers' background tasks, which run beside the engine's calls until the set is dropped.
    pub fn watch(&self, messages: Messages) -> JoinSet<()> {
        let note: NoteHandler = Arc::new(move |text: &str| messages.line(text));
        let mut tasks = JoinSet::new();
        for adapter in self.adapters.values() {
            tasks.spawn(Arc::clone(adapter).watch(Arc::clone(&note)));
        }
        let adapters = self.adapters.clone();
        tasks.spawn(async move {
            loop {
                for warning in account_warnings(&adapters).await {
                    note(&format!("warning: {warning}"));
                }
                tokio::time::sleep(WARNING_INTERVAL).await;
            }
        });
        tasks
    }

    /// Returns the warnings about the providers' accounts, such as a low prepaid balance.
    pub async fn account_warnings(&self) -> Vec<String> {
        account_warnings(&self.adapters).await
    }

    /// Observes this world once.
    pub async fn observe(&self) -> Result<Engine, DriveError> {
        let task = self.task(Mode::Observe, None, false);
        self.observe_through(task, &self.driver_adapters).await
    }

    pub(crate) async fn observe_through(
        &self,
        task: Task,
        adapters: &Adapters,
    ) -> Result<Engine, DriveError> {
        let result =
            quorate_driver::observe(task, &self.journal, adapters, &mut NoopObserver).await;
        let engine = result?.engine;
        if let Some(observation) = engine.observation() {
            self.logins.record_accounts(observation);
        }
        Ok(engine)
    }

    /// The task for an engine in this world. `approved` is the fingerprint of the only plan that may be executed.
    pub fn task(&self, mode: Mode, approved: Option<u64>, force: bool) -> Task {
        let policy = Policy {
            declared: 0,
            scale_down: false,
            force,
        };
        let version = etcd_version(&self.manifest);
        let mut limits = RunLimits::new(QuorumRules { version, policy });
        for (name, adapter) in &self.adapters {
            if let Some(limit) = adapter.limit() {
                limits
                    .adapters
                    .insert(AdapterId::Provider(Arc::clone(name)), limit);
            }
        }
        Task {
            manifest: Arc::clone(&self.manifest),
            mode,
            repair_timeout: REPAIR_TIMEOUT,
            limits,
            seed: Seed(self.uid),
            uid: self.uid,
            approved,
            safeguards: Some(self.safeguards.clone()),
        }
    }
}

async fn account_warnings(adapters: &ProviderAdapters) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, adapter) in adapters {
        warnings.extend(provider_warnings(name, &**adapter).await);
    }
    warnings
}

pub(crate) async fn provider_warnings(name: &str, adapter: &dyn ProviderAdapter) -> Vec<String> {
    let unknown = |why: &str| vec![format!("the state of the account is unknown: {why}")];
    let warnings = match tokio::time::timeout(WARNING_TIMEOUT, adapter.warnings()).await {
        Ok(Ok(warnings)) => warnings,
        Ok(Err(error)) => unknown(&error.detail),
        Err(_) => unknown("the request timed out"),
    };
    warnings
        .iter()
        .map(|text| format!("provider {name}: {text}"))
        .collect()
}

pub(crate) fn fixed_setting_problems(changed_settings: &[FixedSetting]) -> Vec<PreflightProblem> {
    let problems = changed_settings.iter().map(|setting| PreflightProblem {
        what: setting.to_string(),
        fix: setting.fix(),
    });
    problems.collect()
}

fn store_problem(error: &StoreError) -> PreflightProblem {
    PreflightProblem {
        what: error.to_string(),
        fix: "see `quorate state --help`".to_owned(),
    }
}
