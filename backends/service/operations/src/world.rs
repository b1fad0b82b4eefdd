//! Opens what a run in the real world needs: the state, the adapters and ssh.
//!
//! No other module of the program reads credentials. Each command decides what to do if something
//! is missing.

mod accounts;
mod adapters;
mod credentials;
mod former;
mod known_machines;
mod opened;
mod ssh_access;

pub(crate) use accounts::Logins;
pub(crate) use credentials::provider_secrets;
#[cfg(feature = "reports")]
pub(crate) use credentials::token as provider_token;
pub(crate) use former::{LastManifestError, last_manifest};
pub(crate) use known_machines::KnownMachines;
pub(crate) use opened::OpenedProviders;

use crate::live::snapshot_folder;
use crate::terminal;
use adapters::adapters_for;
use former::initial_manifest;
use quorate_adapter_contract::{NoteHandler, PreflightProblem, ProviderAdapter};
use quorate_bucket::BucketUrl;
use quorate_cluster::{ClusterAdapter, KnownCluster, SnapshotDir};
use quorate_driver::{Adapters, DriveError, SilentObserver};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::{Manifest, SnapshotSchedule};
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;
use quorate_model::call::AdapterId;
use quorate_model::etcd_version::etcd_version;
use quorate_model::fixed_settings::changed_fixed_settings;
use quorate_model::mesh::MeshPeer;
use quorate_model::random::Seed;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::{Engine, Mode, Safeguards, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::quorum::Policy;
use quorate_state::{StateStore, StoreError, make_private_dir, random_u64};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;
use tokio::task::JoinSet;

/// How long a prepared machine may be silent before it is replaced.
const SILENT_MACHINE_TIMEOUT: Span = Span::from_secs(600);

/// After this time a living user of a state would have been noticed.
const SLOW_OPENING: Duration = Duration::from_secs(5);

/// Adapters by the names of their providers.
pub(crate) type ProviderAdapters = BTreeMap<Arc<str>, Arc<dyn ProviderAdapter>>;

/// What a run in the real world needs.
pub(crate) struct LiveWorld {
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) adapters: ProviderAdapters,
    pub(crate) logins: Arc<Logins>,
    pub(crate) ports: Adapters,
    pub(crate) hosts: Arc<MachineAdapter>,
    /// None if the manifest has no `spec.kubernetes`.
    pub(crate) cluster: Option<Arc<ClusterAdapter>>,
    pub(crate) journal: Vec<JournalEntry>,
    /// What the manifest changes, although the living cluster has to keep it. Commands that plan
    /// changes refuse such a manifest; others can use it.
    pub(crate) refusals: Vec<PreflightProblem>,
    /// Those of its engines.
    pub(crate) safeguards: Safeguards,
    /// The last manifests of earlier runs, the newest first.
    pub(crate) former: Vec<Arc<Manifest>>,
    /// The cluster's identity; a new one if the state has none yet.
    pub(crate) uid: u64,
}

/// The directory with the states of clusters for which the user names no place.
pub(crate) const STATES: &str = ".quorate";

/// The place of a cluster's state: a directory, or a bucket.
pub(crate) fn state_dir(given: Option<&Path>, cluster: &str) -> PathBuf {
    given.map_or_else(|| Path::new(STATES).join(cluster), Path::to_owned)
}

/// The directory of what stays on this machine: beside the state, or where a state without a bucket
/// would be.
pub(crate) fn local_dir(place: &Path, cluster: &str) -> PathBuf {
    if !BucketUrl::is_meant(place) {
        return place.to_owned();
    }
    let dir = state_dir(None, cluster);
    // If that fails, the first file that is written there says so.
    drop(make_private_dir(&dir));
    dir
}

/// The same for a state that is open.
pub(crate) fn local_dir_of(store: &StateStore) -> PathBuf {
    let place = store.dir().unwrap_or(store.place());
    local_dir(place, store.cluster())
}

/// The identity of the cluster that the state at this place knows. None if it cannot be read, too.
pub(crate) fn uid_at(place: &Path) -> Option<u64> {
    let store = StateStore::open_read_only(place).ok()?;
    JournalState::replay(&store.journal().ok()?).uid
}

/// How many snapshots are kept.
pub(crate) fn kept(manifest: &Manifest) -> usize {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let schedule = kubernetes.map_or_else(SnapshotSchedule::default, |k| k.etcd.snapshots);
    // Validation already refuses 0.
    schedule.keep.max(1) as usize
}

/// Warns if this place is a bucket that is reached without encryption.
pub(crate) fn warn_if_unencrypted(place: impl AsRef<Path>) {
    let place = BucketUrl::parse(&place.as_ref().to_string_lossy()).ok();
    if let Some(endpoint) = place.and_then(|place| place.unencrypted_endpoint()) {
        terminal::eprint(&format!(
            "warning: signed requests to {} are not encrypted, so others can replay them\n  fix: \
             use `https://`\n",
            plain(&endpoint)
        ));
    }
}

/// Opens the state for changes, and says so if that takes long: the last user of a state in a bucket may
/// have died, and then its lease has to end first.
pub(crate) fn open_state(
    place: &Path,
    cluster: &str,
    command: &str,
) -> Result<StateStore, StoreError> {
    warn_if_unencrypted(place);
    let (opened, waiting) = mpsc::channel::<()>();
    if BucketUrl::is_meant(place) {
        let shown = place.display().to_string();
        thread::spawn(move || {
            if waiting.recv_timeout(SLOW_OPENING) == Err(RecvTimeoutError::Timeout) {
                terminal::eprint(&format!(
                    "the lock on {} was not released: if its holder has crashed, this command \
                     takes over within 15 s, and from a standby within 30 s\n",
                    plain(&shown)
                ));
            }
        });
    }
    let store = StateStore::open(place, cluster, command);
    drop(opened);
    store
}

/// Gives the state of a destroyed cluster another identity. With the old one, the next cluster would take the old
/// one's snapshots for its own, and delete them as it makes new ones.
pub(crate) fn renew_identity(store: &mut StateStore) -> Result<(), StoreError> {
    let state = JournalState::replay(&store.journal()?);
    // It may have adopted a cluster since.
    if state.destroyed && state.created.is_empty() {
        let uid = random_u64();
        store.append(&[JournalEntry::Initialised { uid }])?;
    }
    Ok(())
}

/// Opens the state for reading. None if there is none yet.
pub(crate) fn journal_state(dir: &Path) -> Result<Option<StateStore>, StoreError> {
    match StateStore::open_read_only(dir) {
        Ok(store) => Ok(Some(store)),
        Err(StoreError::Absent { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

impl LiveWorld {
    /// Opens everything that the manifest names.
    ///
    /// # Errors
    /// All problems at once.
    pub(crate) fn open(
        manifest: &Arc<Manifest>,
        store: Option<&StateStore>,
        agent: Option<&Path>,
    ) -> Result<Self, Vec<PreflightProblem>> {
        let opened = OpenedProviders::open(manifest, store, agent)?;
        let OpenedProviders {
            adapters: each,
            logins,
            hosts,
            mut problems,
            journal,
            state,
            uid,
            key_problems: _,
        } = opened;
        let mut adapters = ProviderAdapters::new();
        for (name, adapter) in each {
            match adapter {
                Ok(adapter) => drop(adapters.insert(name, adapter)),
                Err(found) => problems.extend(found),
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let initial = store.map_or(Ok(None), |store| initial_manifest(store, &journal));
        let initial = initial.map_err(|error| vec![problem(&error)])?;
        let former = store.map_or(Ok(Vec::new()), former::recent_manifests);
        let former = former.map_err(|error| vec![problem(&error)])?;
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let cluster = kubernetes.is_some().then(|| {
            let folder = store.map(|store| snapshot_folder::of(&local_dir_of(store), Some(uid)));
            let settings = quorate_cluster::ClusterSettings {
                manifest: Arc::clone(manifest),
                snapshots: folder.map(|folder| SnapshotDir::new(folder, kept(manifest))),
                known: KnownCluster {
                    ca: state.ca,
                    next_ca: state.next_ca,
                    control_planes: state.control_planes().collect(),
                },
            };
            Arc::new(ClusterAdapter::new(Arc::clone(&hosts), settings))
        });
        Ok(Self {
            manifest: Arc::clone(manifest),
            ports: adapters_for(&adapters, &hosts, cluster.as_ref()),
            adapters,
            logins,
            cluster,
            hosts,
            journal,
            safeguards: Safeguards::default(),
            refusals: initial.map_or_else(Vec::new, |living| refusals(&living, manifest)),
            former,
            uid,
        })
    }

    /// The public addresses of machines that the state knows.
    pub(crate) fn addresses(&self, store: &StateStore) -> Vec<(ResourceId, Ipv4Addr)> {
        let made = store.inventory().unwrap_or_default();
        let made = made
            .into_iter()
            .filter_map(|(id, machine)| Some((id, machine.public?)));
        let own = self.peers().into_iter();
        let own = own.filter_map(|peer| Some((peer.machine, peer.public?)));
        let all: BTreeMap<_, _> = own.chain(made).collect();
        all.into_iter().collect()
    }

    /// The peers of the mesh, from the journal.
    pub(crate) fn peers(&self) -> Vec<MeshPeer> {
        let state = JournalState::replay(&self.journal);
        state.peers.values().cloned().collect()
    }

    /// Begins what providers do beside the engine's calls. It ends when the tasks are dropped.
    pub(crate) fn watch(&self) -> JoinSet<()> {
        let note: NoteHandler =
            Arc::new(|text: &str| terminal::eprint(&format!("{}\n", plain(text))));
        let mut tasks = JoinSet::new();
        for adapter in self.adapters.values() {
            tasks.spawn(Arc::clone(adapter).watch(Arc::clone(&note)));
        }
        tasks
    }

    /// Observes this world once.
    pub(crate) async fn observe(&self) -> Result<Engine, DriveError> {
        let task = self.task(Mode::Observe, None, false);
        let ended =
            quorate_driver::observe(task, &self.journal, &self.ports, &mut SilentObserver).await;
        let engine = ended?.engine;
        if let Some(seen) = engine.observation() {
            self.logins.accept(seen);
        }
        Ok(engine)
    }

    /// The task for an engine in this world.
    pub(crate) fn task(&self, mode: Mode, agreed: Option<u64>, force: bool) -> Task {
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
            patience: SILENT_MACHINE_TIMEOUT,
            limits,
            seed: Seed(self.uid),
            uid: self.uid,
            agreed,
            safeguards: Some(self.safeguards.clone()),
        }
    }
}

fn refusals(living: &Manifest, wanted: &Manifest) -> Vec<PreflightProblem> {
    let changed = changed_fixed_settings(living, wanted);
    let refusal = changed.iter().map(|setting| PreflightProblem {
        what: setting.to_string(),
        fix: setting.fix(),
    });
    refusal.collect()
}

fn problem(error: &StoreError) -> PreflightProblem {
    PreflightProblem {
        what: error.to_string(),
        fix: "see `quorate state --help`".to_owned(),
    }
}

/// Prints each problem with its fix.
pub(crate) fn print_problems(problems: &[PreflightProblem]) {
    for problem in problems {
        terminal::eprint(&problem_text(problem));
    }
}

/// A provider's refusal can already end with the fix, which is then printed only once.
fn problem_text(PreflightProblem { what, fix }: &PreflightProblem) -> String {
    let what = what.strip_suffix(&format!("; {fix}")).unwrap_or(what);
    format!("error: {}\n  fix: {}\n", plain(what), plain(fix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_text_has_the_fix_once() {
        for what in ["htz answers 401", "htz answers 401; make a token"] {
            let (what, fix) = (what.to_owned(), "make a token".to_owned());
            let text = problem_text(&PreflightProblem { what, fix });
            assert_eq!(text, "error: htz answers 401\n  fix: make a token\n");
        }
    }
}
