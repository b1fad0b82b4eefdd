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
pub(crate) use keys::read_keys;

use crate::args::EtcdRestoreArgs;
use crate::exit::Exit;
use crate::live::world::{self, LiveWorld};
use crate::live::{refuse, runtime, snapshot_folder};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_cluster::{ClusterAdapter, EncryptionKeys, RestoreProgress};
use quorate_manifest::manifest::{Manifest, Role, StorageEngine};
use quorate_model::resource::ResourceId;
use quorate_node::EtcdRestoreSource;
use quorate_node::paths::RESTORE;
use quorate_state::StateStore;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;

/// Restores the quorum, or continues an interrupted restore.
pub(crate) fn run(args: &EtcdRestoreArgs) -> Exit {
    let given = args.encryption_keys.as_deref().map(read_keys).transpose();
    match given.and_then(|given| restored(args, given.as_ref())) {
        Ok(Exit::Fine) if !args.no_join => {
            say("\nRejoining the other control plane nodes:\n");
            crate::live::apply::apply_confirmed(&args.wanted)
        }
        Ok(exit) => exit,
        Err(error) => refuse(&error),
    }
}

fn say(text: &str) {
    terminal::eprint(text);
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
}

/// Restores the quorum, and leaves the other control planes to `apply`. `given`: keys that control
/// planes may lack.
pub(crate) fn restored(
    args: &EtcdRestoreArgs,
    given: Option<&EncryptionKeys>,
) -> Result<Exit, RestoreError> {
    let Ok(manifest) = read_manifest_of(&args.wanted) else {
        return Ok(Exit::Failed);
    };
    let name = manifest.metadata.name.clone();
    let dir = world::state_dir(args.wanted.live.state.as_deref(), &name);
    let store = world::open_state(&dir, &name, "quorate etcd restore")?;
    let agent = args.wanted.live.agent.as_deref();
    let world = match LiveWorld::open(&manifest, Some(&store), agent) {
        Ok(world) => world,
        Err(problems) => {
            world::print_problems(&problems);
            return Ok(Exit::Failed);
        }
    };
    let cluster = world.cluster.clone().ok_or(RestoreError::NoKubernetes)?;
    if crate::live::observe::require_current_state(&world).is_err() {
        return Ok(Exit::Failed);
    }
    let context = RestoreContext {
        cluster,
        addresses: world.addresses(&store),
        planes: control_planes(&manifest, &world),
        state: world::local_dir_of(&store),
        snapshots: snapshot_folder::of(&world::local_dir_of(&store), Some(world.uid)),
        store,
        name,
        storage: manifest.spec.storage.as_ref().map(|it| it.engine),
    };
    runtime::runtime().block_on(context.restore(args, given))
}

/// The control planes in the mesh, with their mesh addresses.
fn control_planes(manifest: &Manifest, world: &LiveWorld) -> BTreeMap<ResourceId, Ipv4Addr> {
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
        args: &EtcdRestoreArgs,
        given: Option<&EncryptionKeys>,
    ) -> Result<Exit, RestoreError> {
        let unusable = |error| RestoreError::File(RestoreProgress::file(&self.state), error);
        let under_way = RestoreProgress::under_way(&self.state).map_err(unusable)?;
        let (mut recovery, keys) = match under_way {
            // It has got its keys.
            Some(recovery) => (self.resume(args, recovery)?, None),
            None => {
                let recovery = self.decide(args).await?;
                let keys = self.find_keys(&recovery, given).await?;
                (recovery, keys)
            }
        };
        let begun = recovery.done > 0;
        say(&script(&recovery));
        if let Some(engine) = self.storage {
            let limit = crate::live::status::storage::restore_limit(engine);
            say(&format!(
                "{limit} See \"Storage after a restore\" in docs/guides/etcd.md.\n"
            ));
        }
        let question = if begun {
            "Continue the restore?"
        } else {
            "Everything that was written later will be lost permanently. Start the restore?"
        };
        if !args.yes && !crate::live::apply::ask::confirm_in_full(question) {
            say("Nothing was changed.\n");
            return Ok(Exit::Stopped);
        }
        if let Some(keys) = &keys {
            self.put_keys(&recovery.onto, keys).await?;
        }

        recovery.save(&self.state).map_err(unusable)?;
        for (index, step) in recovery.steps().iter().enumerate().skip(recovery.done) {
            say(&format!("{:>2}  {step} ...\n", index + 1));
            self.carry_out(&recovery, step).await?;
            recovery.advance(&self.state).map_err(unusable)?;
        }
        self.await_service(&recovery).await?;
        let kept = recovery.close(&self.state).map_err(unusable)?;
        say(&format!(
            "{} serves the API again, as the only control plane node. The machines keep the old \
             data in {RESTORE}/{}, and {} has a record of the restore\n",
            recovery.onto,
            recovery.id,
            kept.display()
        ));
        Ok(Exit::Fine)
    }

    /// Continues an interrupted restore as it was decided.
    fn resume(
        &self,
        args: &EtcdRestoreArgs,
        recovery: RestoreProgress,
    ) -> Result<RestoreProgress, RestoreError> {
        if recovery.cluster != self.name {
            return Err(RestoreError::OtherCluster(recovery.cluster));
        }
        if !options_match(args, &recovery) {
            return Err(RestoreError::AlreadyDecided {
                onto: recovery.onto,
                deletable: (recovery.done == 0).then(|| RestoreProgress::file(&self.state)),
            });
        }
        say("Resuming an interrupted restore with its original options.\n");
        Ok(recovery)
    }
}

/// Whether the options ask for nothing other than the interrupted restore does.
fn options_match(args: &EtcdRestoreArgs, recovery: &RestoreProgress) -> bool {
    let is_target = |name: Option<&str>| name.is_none_or(|name| name == recovery.onto.as_str());
    let (survivor, onto) = (args.survivor.as_deref(), args.onto.as_deref());
    match &recovery.source {
        EtcdRestoreSource::Disk => args.snapshot.is_none() && onto.is_none() && is_target(survivor),
        EtcdRestoreSource::Snapshot(chosen) => {
            let absolute = |path: &PathBuf| std::path::absolute(path).ok();
            let is_chosen = |path: &PathBuf| absolute(path) == absolute(chosen);
            survivor.is_none() && is_target(onto) && args.snapshot.as_ref().is_none_or(is_chosen)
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
