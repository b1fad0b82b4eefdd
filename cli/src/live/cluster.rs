//! `quorate kubeconfig`, `quorate etcd snapshot` and `quorate etcd snapshots`.

use crate::args::{ClusterArgs, EtcdSnapshotArgs, EtcdSnapshotsArgs, KubeconfigArgs};
use crate::exit::Exit;
use crate::live::{STDERR, fail, private_file, read_context, refuse};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_cluster::{ClusterAdapter, SnapshotDir, StoredSnapshot, UserCertificate};
use quorate_hosts::SshRunner;
use quorate_manifest::manifest::{EtcdBackup, Manifest};
use quorate_manifest::text::plain;
use quorate_model::call::ApiError;
use quorate_operations::backup::{EtcdBackups, SnapshotError, backup_settings};
use quorate_operations::{format_size, runtime, snapshot_dir, state};
use quorate_state::StateStore;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

/// The default validity period of a user's certificate: one working day.
const WORKING_DAY: Duration = Duration::from_secs(8 * 3_600);

/// The number of backups that a bucket retains if the manifest does not specify it.
const DEFAULT_BACKUPS_KEPT: u32 = 30;

/// Prints the administrator's or a user's kubeconfig, or writes it to a file that only its owner can read.
pub(crate) fn kubeconfig(args: &KubeconfigArgs) -> Exit {
    let validity = args
        .valid_for
        .map_or(WORKING_DAY, |validity| Duration::from_nanos(validity.0.0));
    let user = args.user.as_ref();
    let user = user.map(|name| UserCertificate::new(name, &args.group, validity));
    let user = match user.transpose() {
        Ok(user) => user,
        Err(why) => return refuse(&why),
    };
    let response = query_cluster(&args.wanted, async |context| match &user {
        Some(user) => {
            let cluster = &context.cluster;
            cluster.user_kubeconfig(&context.addresses, user).await
        }
        None => context.cluster.kubeconfig(&context.addresses).await,
    });
    let text = match response {
        Ok(text) => text,
        Err(exit) => return exit,
    };
    match &args.to {
        None => {
            terminal::print(&text);
            Exit::Fine
        }
        Some(path) => match private_file::write(path, text.as_bytes()) {
            Ok(()) => {
                let access = match &args.user {
                    Some(_) => "that user's access",
                    None => "full access",
                };
                terminal::eprint(&format!(
                    "{} gives {access} to the cluster: do not share it\n",
                    path.display()
                ));
                Exit::Fine
            }
            Err(error) => refuse(&format!("{}: {error}", path.display())),
        },
    }
}

/// Takes a snapshot of etcd.
pub(crate) fn snapshot(args: &EtcdSnapshotArgs) -> Exit {
    let response = query_cluster(&args.wanted, async |context| {
        let default_dir = || snapshot_dir::claim(&context.local_dir, context.uid);
        let dir = args.to.clone().unwrap_or_else(default_dir);
        let keep = args.keep.map_or(context.keep_count, usize::from);
        let storage = SnapshotDir::new(dir, keep);
        let taken = context
            .cluster
            .snapshot(&context.addresses, &storage)
            .await?;
        Ok((taken, upload(args, context, &storage).await))
    });
    match response {
        Ok((snapshot, uploaded)) => {
            terminal::print(&format!("{}\n", snapshot.path.display()));
            match uploaded {
                Ok(()) => Exit::Fine,
                Err(why) => refuse(&format!(
                    "the snapshot was not uploaded to the backup bucket: {why}"
                )),
            }
        }
        Err(exit) => exit,
    }
}

/// Uploads the new snapshot to the bucket that the command line or the manifest specifies, if any.
async fn upload(
    args: &EtcdSnapshotArgs,
    context: &ClusterCommand,
    storage: &SnapshotDir,
) -> Result<(), SnapshotError> {
    let backups = match &args.backup {
        None => EtcdBackups::of(&context.manifest, context.uid, STDERR)?,
        Some(to) => {
            let backup = EtcdBackup {
                to: to.clone(),
                provider: None,
                recipients: args.recipient.clone(),
                keep: backup_settings(&context.manifest).map_or(DEFAULT_BACKUPS_KEPT, |it| it.keep),
            };
            Some(EtcdBackups::new(
                &backup,
                &context.manifest.metadata.name,
                context.uid,
                STDERR,
            )?)
        }
    };
    let Some(backups) = backups else {
        return Ok(());
    };
    let uploaded = backups.upload_newest(&context.cluster, &context.addresses, storage);
    uploaded.await.map(drop)
}

/// Lists the local snapshots. Does not need the cluster.
pub(crate) fn snapshots(args: &EtcdSnapshotsArgs) -> Exit {
    let manifest = match read_manifest_of(&args.wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let name = &manifest.metadata.name;
    let dir = state::state_dir(args.wanted.live.state.as_deref(), name);
    let default_dir = || snapshot_dir::path(&state::local_dir(&dir, name), state::uid_at(&dir));
    let snapshot_dir = args.from.clone().unwrap_or_else(default_dir);
    let list = match SnapshotDir::new(&snapshot_dir, 1).list(name) {
        Ok(list) => list,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return refuse(&format!("{}: {error}", snapshot_dir.display())),
    };
    terminal::print(&if args.json {
        snapshots_json(&list)
    } else if list.is_empty() {
        format!(
            "no snapshots of {name} found in {}\n",
            snapshot_dir.display()
        )
    } else {
        list.iter().map(snapshot_line).collect()
    });
    // Fail, so that scripts notice damaged snapshots.
    if list.iter().all(|one| one.damage.is_none()) {
        Exit::Fine
    } else {
        Exit::Failed
    }
}

fn snapshot_line(snapshot: &StoredSnapshot) -> String {
    let state = snapshot.damage.as_ref().map_or_else(
        || "intact".to_owned(),
        |why| format!("DAMAGED: {}", plain(why)),
    );
    format!(
        "{:.0}  revision {:<10} {:>9}  {state}  {}\n",
        snapshot.taken,
        snapshot.revision,
        format_size(snapshot.bytes),
        snapshot.path.display()
    )
}

fn snapshots_json(list: &[StoredSnapshot]) -> String {
    let to_json = |one: &StoredSnapshot| {
        serde_json::json!({
            "path": one.path,
            "taken": one.taken.to_string(),
            "revision": one.revision,
            "bytes": one.bytes,
            "whole": one.damage.is_none(),
            "damage": one.damage,
        })
    };
    let list: Vec<_> = list.iter().map(to_json).collect();
    let list = serde_json::json!({ "snapshots": list });
    let text = serde_json::to_string_pretty(&list).expect("a list is plain data");
    format!("{text}\n")
}

/// The context of a command that queries the cluster.
struct ClusterCommand {
    manifest: Arc<Manifest>,
    cluster: Arc<ClusterAdapter<SshRunner>>,
    addresses: Vec<(quorate_model::resource::ResourceId, Ipv4Addr)>,
    uid: u64,
    local_dir: std::path::PathBuf,
    keep_count: usize,
}

/// Opens the state read-only, and runs `query` against the cluster. Prints any error.
fn query_cluster<T>(
    args: &ClusterArgs,
    query: impl AsyncFnOnce(&ClusterCommand) -> Result<T, ApiError>,
) -> Result<T, Exit> {
    let context = read_context(args)?;
    let store = StateStore::open_read_only(&context.state_location).map_err(fail)?;
    let world = context.open_world(Some(&store)).map_err(fail)?;
    let manifest = context.manifest;
    let Some(cluster) = world.cluster.clone() else {
        return Err(refuse("the manifest has no `spec.kubernetes`"));
    };
    let context = ClusterCommand {
        manifest: Arc::clone(&manifest),
        cluster,
        addresses: world.addresses(&store),
        uid: world.uid,
        local_dir: state::local_dir_of(&store),
        keep_count: snapshot_dir::keep_count(&manifest),
    };
    let response = runtime::runtime().block_on(query(&context));
    response.map_err(|fault| refuse(&fault))
}
