//! `quorate etcd restore`: restores a lost quorum, and shows every step before it asks.
//!
//! The decision is on disk before the first change, and each finished step is recorded there. So
//! the same command continues after an interruption. `quorate-cluster` changes the machines; the
//! engine lets the other control planes join again.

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
use crate::{observe, runtime, snapshot_folder, state};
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

/// What the user asks of a restore.
#[derive(Default)]
pub struct RestoreOptions {
    /// The snapshot to restore. By default, the newest data is chosen.
    pub snapshot: Option<PathBuf>,
    /// The control plane node whose disk is kept.
    pub survivor: Option<String>,
    /// The control plane node onto which a snapshot is restored.
    pub onto: Option<String>,
    /// The unreachable control plane nodes that will never return.
    pub gone: Vec<String>,
    /// Whether to restore although the cluster has a quorum.
    pub despite_quorum: bool,
    /// Keys for encryption at rest that the control plane nodes may lack.
    pub encryption_keys: Option<EncryptionKeys>,
    /// Whether to leave the kubelet disconnected from the API server, so that it starts none of the restored pods.
    pub disconnects_kubelet: bool,
}

/// What a restore works with.
struct RestoreContext {
    cluster: Arc<ClusterAdapter>,
    addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// Control planes with their mesh addresses.
    planes: BTreeMap<ResourceId, Ipv4Addr>,
    /// Locked until the end, so no other process changes the cluster.
    store: StateStore,
    /// The directory for the progress.
    state: PathBuf,
    /// The folder of the cluster's local snapshots.
    snapshots: PathBuf,
    name: String,
    storage: Option<StorageEngine>,
    messages: Messages,
}

/// Restores the quorum, or continues an interrupted restore, and leaves the other control plane nodes
/// to `apply`. `confirm` gets a question before the first change.
pub fn restore(
    context: &ClusterContext,
    options: &RestoreOptions,
    confirm: impl FnOnce(&str) -> bool,
) -> Result<(), OperationError> {
    let (manifest, messages) = (&context.manifest, context.messages);
    let name = context.name().to_owned();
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
        planes: control_planes(manifest, &world),
        state: state::local_dir_of(&store),
        snapshots: snapshot_folder::of(&state::local_dir_of(&store), Some(world.uid)),
        store,
        name,
        storage: manifest.spec.storage.as_ref().map(|it| it.engine),
        messages,
    };
    runtime::runtime().block_on(context.restore(options, confirm))
}

/// The control planes in the mesh, with their mesh addresses.
fn control_planes(manifest: &Manifest, world: &RealWorld) -> BTreeMap<ResourceId, Ipv4Addr> {
    let pools = &manifest.spec.node_pools;
    let plane = |machine: &ResourceId| {
        let pool = machine.as_str().split('/').nth(1);
        let mut pools = pools
            .iter()
            .filter(|known| Some(known.name.as_str()) == pool);
        pools.any(|pool| pool.roles.contains(&Role::ControlPlane))
    };
    let peers = world.peers().into_iter();
    let peers = peers.filter(|peer| plane(&peer.machine));
    peers.map(|peer| (peer.machine, peer.address)).collect()
}

impl RestoreContext {
    async fn restore(
        &self,
        options: &RestoreOptions,
        confirm: impl FnOnce(&str) -> bool,
    ) -> Result<(), OperationError> {
        let unusable = |error| RestoreError::File(RestoreProgress::file(&self.state), error);
        let under_way = RestoreProgress::under_way(&self.state).map_err(unusable)?;
        let (mut recovery, keys) = match under_way {
            // It has got its keys.
            Some(recovery) => (self.resume(options, recovery)?, None),
            None => {
                let recovery = self.decide(options).await?;
                let keys = self
                    .find_keys(&recovery, options.encryption_keys.as_ref())
                    .await?;
                (recovery, keys)
            }
        };
        let begun = recovery.done > 0;
        self.messages.write(&script(&recovery));
        if let Some(engine) = self.storage {
            let limit = restore_limit(engine);
            self.messages.write(&format!(
                "{limit} See \"Storage after a restore\" in docs/guides/etcd.md.\n"
            ));
        }
        let question = if begun {
            "Continue the restore?"
        } else {
            "Everything that was written later will be lost permanently. Start the restore?"
        };
        if !confirm(question) {
            self.messages.write("Nothing was changed.\n");
            return Err(OperationError::Stopped);
        }
        if let Some(keys) = &keys {
            self.put_keys(&recovery.onto, keys).await?;
        }

        recovery.save(&self.state).map_err(unusable)?;
        for (index, step) in recovery.steps().iter().enumerate().skip(recovery.done) {
            self.messages
                .write(&format!("{:>2}  {step} ...\n", index + 1));
            // A disconnected kubelet does not stop static pods, so etcd has to be stopped first.
            if options.disconnects_kubelet && step.action == RestoreAction::Start {
                let client = self.cluster.volume_backups(&self.addresses);
                let nodes = [node_name(&step.machine)];
                client.connect_kubelets(&nodes, false).await?;
            }
            self.carry_out(&recovery, step).await?;
            recovery.advance(&self.state).map_err(unusable)?;
        }
        self.await_service(&recovery).await?;
        let kept = recovery.close(&self.state).map_err(unusable)?;
        self.messages.write(&format!(
            "{} serves the API again, as the only control plane node. The machines keep the old \
             data in {RESTORE}/{}, and {} has a record of the restore\n",
            recovery.onto,
            recovery.id,
            kept.display()
        ));
        Ok(())
    }

    /// Continues an interrupted restore as it was decided.
    fn resume(
        &self,
        options: &RestoreOptions,
        recovery: RestoreProgress,
    ) -> Result<RestoreProgress, RestoreError> {
        if recovery.cluster != self.name {
            return Err(RestoreError::OtherCluster(recovery.cluster));
        }
        if !options_match(options, &recovery) {
            return Err(RestoreError::AlreadyDecided {
                onto: recovery.onto,
                deletable: (recovery.done == 0).then(|| RestoreProgress::file(&self.state)),
            });
        }
        self.messages
            .write("Resuming an interrupted restore with its original options.\n");
        Ok(recovery)
    }
}

/// Whether the options ask for nothing other than the interrupted restore does.
fn options_match(options: &RestoreOptions, recovery: &RestoreProgress) -> bool {
    let is_target = |name: Option<&str>| name.is_none_or(|name| name == recovery.onto.as_str());
    let (survivor, onto) = (options.survivor.as_deref(), options.onto.as_deref());
    match &recovery.source {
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
fn script(recovery: &RestoreProgress) -> String {
    let mut text = String::from("\nSteps:\n");
    for (index, step) in recovery.steps().iter().enumerate() {
        let done = if index < recovery.done { "done" } else { "" };
        text.push_str(&format!("{:>2}  {done:<4}  {step}\n", index + 1));
    }
    if !recovery.gone.is_empty() {
        let gone: Vec<_> = recovery.gone.iter().map(ResourceId::as_str).collect();
        text.push_str(&format!(
            "These machines must never start again with their old data: {}\n",
            gone.join(", ")
        ));
    }
    text
}

/// What a snapshot of etcd does not do for a storage system.
pub fn restore_limit(engine: StorageEngine) -> String {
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
