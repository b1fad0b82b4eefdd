//! `quorate etcd restore`: restores a lost quorum, and lists every step before it asks for confirmation.
//!
//! The choice of data and target node is saved to disk before the first change, and each finished step is recorded with
//! it, so the same command resumes after an interruption. `quorate-cluster` changes the machines; the engine rejoins
//! the other control plane nodes.

mod choice;
mod error;
mod keys;
mod steps;
mod survey;

pub(crate) use error::RestoreError;
pub use keys::read_keys;

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::Messages;
use crate::world::RealWorld;
use crate::{observe, runtime, snapshot_dir, state};
use quorate_cluster::{ClusterAdapter, EncryptionKeys, RestoreProgress};
use quorate_manifest::manifest::{Manifest, Role, StorageEngine};
use quorate_model::resource::ResourceId;
use quorate_node::paths::RESTORE;
use quorate_node::{EtcdRestoreSource, RestoreAction, node_name};
use quorate_state::StateStore;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;

/// The user's options for a restore.
#[derive(Default)]
pub struct RestoreOptions {
    /// The snapshot to restore. By default, the newest data is chosen.
    pub snapshot: Option<PathBuf>,
    /// The control plane node whose etcd data is kept, if no snapshot is restored.
    pub survivor: Option<String>,
    /// The control plane node onto which a snapshot is restored.
    pub onto: Option<String>,
    /// The unreachable control plane nodes that will never return.
    pub lost_nodes: Vec<String>,
    /// Whether to restore even though the cluster has a quorum.
    pub despite_quorum: bool,
    /// Keys for encryption at rest that may be missing on the control plane nodes.
    pub encryption_keys: Option<EncryptionKeys>,
    /// Whether to leave the kubelet disconnected from the API server, so that it starts none of the restored pods.
    pub disconnects_kubelet: bool,
}

struct RestoreContext {
    cluster: Arc<ClusterAdapter>,
    addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// The control plane nodes with their mesh addresses.
    control_planes: BTreeMap<ResourceId, Ipv4Addr>,
    /// Locked until the end, so no other process changes the cluster.
    store: StateStore,
    /// The directory of the progress file.
    state_dir: PathBuf,
    snapshot_dir: PathBuf,
    cluster_name: String,
    storage: Option<StorageEngine>,
    messages: Messages,
}

/// Restores the quorum, or resumes an interrupted restore, and leaves the other control plane nodes to `apply`.
/// `confirm` is called with a prompt before the first change.
pub fn restore(
    context: &ClusterContext,
    options: &RestoreOptions,
    confirm: impl FnOnce(&str) -> bool,
) -> Result<(), OperationError> {
    let (manifest, messages) = (&context.manifest, context.messages);
    let cluster_name = context.name().to_owned();
    let store = context.lock_state("quorate etcd restore")?;
    let world = context
        .open_world(Some(&store))
        .map_err(|error| error.report(messages))?;
    let cluster = world.cluster.clone().ok_or(RestoreError::NoKubernetes)?;
    if let Err(error) = observe::require_current_state(&world, messages) {
        error.report(messages);
        return Err(OperationError::Reported);
    }
    let context = RestoreContext {
        cluster,
        addresses: world.addresses(&store),
        control_planes: control_planes(manifest, &world),
        state_dir: state::local_dir_of(&store),
        snapshot_dir: snapshot_dir::path(&state::local_dir_of(&store), Some(world.uid)),
        store,
        cluster_name,
        storage: manifest.spec.storage.as_ref().map(|it| it.engine),
        messages,
    };
    runtime::runtime().block_on(context.restore(options, confirm))
}

/// Returns the control plane nodes in the mesh, with their mesh addresses.
fn control_planes(manifest: &Manifest, world: &RealWorld) -> BTreeMap<ResourceId, Ipv4Addr> {
    let pools = &manifest.spec.node_pools;
    let is_control_plane = |machine: &ResourceId| {
        let pool = machine.as_str().split('/').nth(1);
        let mut pools = pools.iter().filter(|it| Some(it.name.as_str()) == pool);
        pools.any(|pool| pool.roles.contains(&Role::ControlPlane))
    };
    let peers = world.peers().into_iter();
    let peers = peers.filter(|peer| is_control_plane(&peer.machine));
    peers.map(|peer| (peer.machine, peer.address)).collect()
}

impl RestoreContext {
    async fn restore(
        &self,
        options: &RestoreOptions,
        confirm: impl FnOnce(&str) -> bool,
    ) -> Result<(), OperationError> {
        let file_error = |error| RestoreError::File(RestoreProgress::file(&self.state_dir), error);
        let interrupted = RestoreProgress::in_progress(&self.state_dir).map_err(file_error)?;
        let (mut progress, keys) = match interrupted {
            // A resumed restore needs no keys: they were copied to the node before the progress was first saved.
            Some(progress) => (self.resume(options, progress)?, None),
            None => {
                let progress = self.survey_and_choose(options).await?;
                let keys = self
                    .find_keys(&progress, options.encryption_keys.as_ref())
                    .await?;
                (progress, keys)
            }
        };
        let has_started = progress.done > 0;
        self.messages.write(&render_steps(&progress));
        if let Some(engine) = self.storage {
            let warning = storage_warning(engine);
            self.messages.write(&format!(
                "{warning} See \"Storage after a restore\" in docs/guides/etcd.md.\n"
            ));
        }
        let question = if has_started {
            "Continue the restore?"
        } else {
            "Everything that was written later will be lost permanently. Start the restore?"
        };
        if !confirm(question) {
            self.messages.write("Nothing was changed.\n");
            return Err(OperationError::Stopped);
        }
        if let Some(keys) = &keys {
            self.put_keys(&progress.onto, keys).await?;
        }

        progress.save(&self.state_dir).map_err(file_error)?;
        for (index, step) in progress.steps().iter().enumerate().skip(progress.done) {
            self.messages
                .write(&format!("{:>2}  {step} ...\n", index + 1));
            // A disconnected kubelet does not stop static pods, so etcd has to be stopped first.
            if options.disconnects_kubelet && step.action == RestoreAction::Start {
                let client = self.cluster.volume_backups(&self.addresses);
                let nodes = [node_name(&step.machine)];
                client.connect_kubelets(&nodes, false).await?;
            }
            self.run_step(&progress, step).await?;
            progress.advance(&self.state_dir).map_err(file_error)?;
        }
        self.wait_for_api(&progress).await?;
        let record_file = progress.close(&self.state_dir).map_err(file_error)?;
        self.messages.write(&format!(
            "{} serves the API again, as the only control plane node. The machines keep the old \
             data in {RESTORE}/{}, and {} has a record of the restore\n",
            progress.onto,
            progress.id,
            record_file.display()
        ));
        Ok(())
    }

    /// Resumes an interrupted restore with its original data and target node.
    fn resume(
        &self,
        options: &RestoreOptions,
        progress: RestoreProgress,
    ) -> Result<RestoreProgress, RestoreError> {
        if progress.cluster != self.cluster_name {
            return Err(RestoreError::OtherCluster(progress.cluster));
        }
        if !options_match(options, &progress) {
            return Err(RestoreError::AlreadyDecided {
                onto: progress.onto,
                deletable: (progress.done == 0).then(|| RestoreProgress::file(&self.state_dir)),
            });
        }
        self.messages
            .write("Resuming an interrupted restore with its original options.\n");
        Ok(progress)
    }
}

/// Whether the options are compatible with the interrupted restore.
fn options_match(options: &RestoreOptions, progress: &RestoreProgress) -> bool {
    let is_target = |name: Option<&str>| name.is_none_or(|name| name == progress.onto.as_str());
    let (survivor, onto) = (options.survivor.as_deref(), options.onto.as_deref());
    match &progress.source {
        EtcdRestoreSource::Disk => {
            options.snapshot.is_none() && onto.is_none() && is_target(survivor)
        }
        EtcdRestoreSource::Snapshot(chosen) => {
            let absolute = |path: &PathBuf| std::path::absolute(path).ok();
            let is_chosen = |path: &PathBuf| absolute(path) == absolute(chosen);
            survivor.is_none() && is_target(onto) && options.snapshot.as_ref().is_none_or(is_chosen)
        }
    }
}

/// Lists all steps, and marks those that are done.
fn render_steps(progress: &RestoreProgress) -> String {
    let mut text = String::from("\nSteps:\n");
    for (index, step) in progress.steps().iter().enumerate() {
        let done = if index < progress.done { "done" } else { "" };
        text.push_str(&format!("{:>2}  {done:<4}  {step}\n", index + 1));
    }
    if !progress.gone.is_empty() {
        let gone: Vec<_> = progress.gone.iter().map(ResourceId::as_str).collect();
        text.push_str(&format!(
            "These machines must never start again with their old data: {}\n",
            gone.join(", ")
        ));
    }
    text
}

/// Returns a warning about what an etcd snapshot does not restore for a storage engine.
pub fn storage_warning(engine: StorageEngine) -> String {
    let risk = match engine {
        StorageEngine::Longhorn => {
            "Longhorn may treat a replica as healthy although it failed after the snapshot"
        }
        StorageEngine::RookCeph => {
            "Rook may look for monitors that were replaced after the snapshot"
        }
    };
    format!(
        "etcd snapshots do not contain the data of volumes. After a snapshot is restored, {risk}."
    )
}
