//! One machine's part in restoring etcd after a loss of quorum. Old data is never deleted.

mod plan;

pub use plan::{EtcdRestoreSource, RestoreStep, restore_plan};

use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession, first_lines};
use crate::paths;
use crate::static_pod::Component;
use crate::step::{EtcdStep, NodeResponse, NodeStep};
use quorate_manifest::time::Time;
use quorate_model::call::ErrorClass;
use serde::Deserialize;
use std::path::PathBuf;

/// A restore action on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreAction {
    /// Upload the snapshot and verify it on the machine.
    Upload(PathBuf),
    /// Use the data on the machine's disk instead of a snapshot.
    CopyDisk,
    /// Create the data of a single-member cluster, next to the existing data.
    Prepare,
    /// Stop the API server and etcd, and save their manifests.
    Stop,
    /// Replace the old data with the prepared data, and keep the old data.
    Replace,
    /// Start etcd and the API server.
    Start,
    /// Move the data of a member aside, so that it can join again.
    MoveAside,
}

/// The directories that a restore uses on a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdPaths {
    /// The manifests of static pods.
    pub manifests: String,
    /// The member's data.
    pub member: String,
    /// The restore's working directory, which contains its markers and the old data.
    pub work_dir: String,
}

impl EtcdPaths {
    /// Returns the paths that kubeadm uses, for the restore `id`.
    #[must_use]
    pub fn of(id: &str) -> Self {
        Self {
            manifests: paths::MANIFESTS.to_owned(),
            member: paths::ETCD_MEMBER.to_owned(),
            work_dir: format!("{}/{id}", paths::RESTORE),
        }
    }

    fn work_file(&self, name: &str) -> String {
        format!("{}/{name}", self.work_dir)
    }

    fn database(&self) -> String {
        format!("{}/snap/db", self.member)
    }
}

/// The files and directories in [`EtcdPaths::work_dir`].
const SNAPSHOT: &str = "snapshot.db";
const NEW_DATA: &str = "new";
const NEW_MEMBER: &str = "new/member";
const OLD_MEMBER: &str = "member-before";
/// The marker that the snapshot is a copy of the member's own database.
const COPIED: &str = "taken";
/// The marker that [`RestoreAction::Replace`] has moved the old data away.
const CLEARED: &str = "cleared";
/// The markers that `Prepare`, `MoveAside`, `Replace` and `Start` have finished.
const PREPARED: &str = "prepared";
const ASIDE: &str = "aside";
const RESTORED: &str = "restored";
const STARTED: &str = "started";

/// The pods to stop. The API server comes first, so that there are no further writes.
const PODS: [Component; 2] = [Component::ApiServer, Component::Etcd];

/// A session with one machine during a restore.
struct Restoration<'a, 'b> {
    node: NodeSession<'a>,
    paths: &'b EtcdPaths,
}

/// Executes one action. Each action can be repeated, even after later ones.
///
/// # Errors
/// `Busy` if etcd has not stopped yet. `Invalid` if the snapshot is damaged, or there is no data.
pub async fn restore(
    node: NodeSession<'_>,
    paths: &EtcdPaths,
    action: &RestoreAction,
    peer_url: &str,
) -> NodeResult<Finished> {
    let title = match action {
        RestoreAction::Upload(_) => "upload the etcd snapshot",
        RestoreAction::CopyDisk => "copy the etcd data",
        RestoreAction::Prepare => "prepare the etcd data",
        RestoreAction::Stop => "stop etcd",
        RestoreAction::Replace => "restore etcd",
        RestoreAction::Start => "start etcd",
        RestoreAction::MoveAside => "move the etcd data aside",
    };
    let mut restoration = Restoration::open(node, paths, title).await?;
    match action {
        RestoreAction::Upload(file) => restoration.upload(file.clone()).await?,
        RestoreAction::CopyDisk => restoration.copy_disk().await?,
        RestoreAction::Prepare => restoration.prepare(peer_url).await?,
        RestoreAction::Stop => restoration.stop().await?,
        RestoreAction::Replace => restoration.replace().await?,
        RestoreAction::Start => restoration.start(peer_url)?,
        RestoreAction::MoveAside => restoration.move_aside().await?,
    }
    restoration.node.finish(()).await
}

/// An etcd member that is not running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub struct StoppedMember {
    /// The revision of the member's data, if it has data and etcd's tool is available to read it.
    pub revision: Option<u64>,
}

/// Inspects a machine's stopped member, or returns `None` if it is running. Changes only the working directory.
///
/// # Errors
/// Returns the driver's errors.
pub async fn survey(
    node: NodeSession<'_>,
    paths: &EtcdPaths,
) -> NodeResult<Finished<Option<StoppedMember>>> {
    let mut restoration = Restoration::open(node, paths, "read the etcd data").await?;
    let mut member = Some(StoppedMember::default());
    if !restoration.is_stopped().await? {
        member = None;
    } else if restoration.node.files().exists(&paths.database()) {
        let copy = paths.work_file("look.db");
        restoration
            .node
            .change(FileChange::Copy(paths.database(), copy.clone()));
        let status = restoration
            .run_tool(&["status", &copy, "-w", "json"])
            .await?
            .output;
        restoration.node.remove(&copy);
        member = status
            .lines()
            .find_map(|it| serde_json::from_str(it).ok())
            .or(member);
    }
    restoration.node.finish(member).await
}

impl<'a, 'b> Restoration<'a, 'b> {
    async fn open(
        mut node: NodeSession<'a>,
        paths: &'b EtcdPaths,
        title: &'static str,
    ) -> NodeResult<Self> {
        node.start_without_facts(title);
        let dirs = [&paths.manifests, &paths.work_dir];
        let pods = dirs.iter().flat_map(|dir| PODS.map(|it| it.path_in(dir)));
        let pods = pods.collect();
        let names = vec![
            paths.work_file("*"),
            paths.work_file(NEW_MEMBER),
            paths.member.clone(),
            paths.database(),
        ];
        node.read(Some(paths.work_dir.clone()), pods, names).await?;
        Ok(Self { node, paths })
    }

    /// Whether the working directory contains this file or marker.
    fn has(&self, name: &str) -> bool {
        self.node.files().exists(&self.paths.work_file(name))
    }

    /// Syncs all changes so far to disk, and then writes the marker.
    fn write_marker(&mut self, name: &str) {
        self.node.change(FileChange::Sync);
        self.node.write(&self.paths.work_file(name), "yes\n");
    }

    async fn is_stopped(&mut self) -> NodeResult<bool> {
        let step = NodeStep::Etcd(EtcdStep::IsStopped(self.paths.database()));
        Ok(!self.node.step(step).await?.has_failed)
    }

    /// Waits up to `seconds` for etcd to stop.
    async fn require_stopped(&mut self, seconds: u64) -> NodeResult {
        let deadline = self.node.deadline(seconds);
        while !self.is_stopped().await? {
            if !self.node.try_pause(deadline).await? {
                return self.node.fail(ErrorClass::Busy, "etcd is still running");
            }
        }
        Ok(())
    }

    /// Runs `etcdutl snapshot` with these arguments.
    async fn run_tool(&mut self, arguments: &[&str]) -> NodeResult<NodeResponse> {
        let pods =
            [&self.paths.manifests, &self.paths.work_dir].map(|it| Component::Etcd.path_in(it));
        let pod = pods.iter().find_map(|path| self.node.pod_at(path).ok());
        let step = EtcdStep::Tool {
            image: pod.map(|it| it.image().to_owned()),
            dir: self.paths.work_dir.clone(),
            arguments: arguments.iter().map(|it| (*it).to_owned()).collect(),
        };
        self.node.step(NodeStep::Etcd(step)).await
    }

    async fn upload(&mut self, file: PathBuf) -> NodeResult {
        let upload = EtcdStep::Upload(file, self.paths.work_file(SNAPSHOT));
        if self.node.step(NodeStep::Etcd(upload)).await?.has_failed {
            let why = "the snapshot is damaged: its checksum does not match";
            return self.node.fail(ErrorClass::Invalid, why);
        }
        Ok(())
    }

    async fn copy_disk(&mut self) -> NodeResult {
        if self.has(RESTORED) || self.has(PREPARED) {
            return Ok(());
        }
        self.require_stopped(0).await?;
        let database = self.paths.database();
        if !self.node.files().exists(&database) {
            return self
                .node
                .fail(ErrorClass::Invalid, "this machine has no etcd data");
        }
        self.node
            .change(FileChange::Copy(database, self.paths.work_file(SNAPSHOT)));
        self.write_marker(COPIED);
        Ok(())
    }

    async fn prepare(&mut self, peer_url: &str) -> NodeResult {
        if self.has(RESTORED) || self.has(PREPARED) {
            return Ok(());
        }
        if !self.has(SNAPSHOT) {
            return self
                .node
                .fail(ErrorClass::Retryable, "the snapshot was not uploaded yet");
        }
        let (data, name) = (self.paths.work_file(NEW_DATA), self.node.name());
        self.node.remove(&data);
        let id = self.paths.work_dir.rsplit('/').next().unwrap_or_default();
        let mut arguments = vec![
            "restore".to_owned(),
            self.paths.work_file(SNAPSHOT),
            format!("--data-dir={data}"),
            format!("--name={name}"),
            format!("--initial-cluster={name}={peer_url}"),
            format!("--initial-advertise-peer-urls={peer_url}"),
            format!("--initial-cluster-token=restored-{id}"),
            // A member's database has no trailing checksum.
            format!("--skip-hash-check={}", self.has(COPIED)),
        ];
        // Clients that watch the API resume at the last revision they know, and would miss all changes until the
        // restored data reaches it. Since 3.4.27 and 3.5.10, restored data can start at a higher revision.
        let help = self.run_tool(&["restore", "--help"]).await?;
        if (help.output + &help.errors).contains("--bump-revision") {
            arguments.extend(["--bump-revision=1000000000", "--mark-compacted"].map(str::to_owned));
        }
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let response = self.run_tool(&arguments).await?;
        if response.has_failed {
            let details = first_lines(response.errors.lines().rev(), 3);
            let why = format!("etcd's tool cannot restore the data: {details}");
            return self.node.fail(ErrorClass::Retryable, why);
        }
        self.write_marker(PREPARED);
        Ok(())
    }

    /// Removes the manifests, which makes the kubelet stop the pods.
    async fn stop(&mut self) -> NodeResult {
        if self.has(STARTED) || self.has(ASIDE) {
            return Ok(());
        }
        for pod in PODS {
            let manifest = pod.path_in(&self.paths.manifests);
            if self.node.files().exists(&manifest) {
                let saved = pod.path_in(&self.paths.work_dir);
                self.node.change(FileChange::Copy(manifest.clone(), saved));
                self.node.remove(&manifest);
            }
        }
        self.require_stopped(60).await
    }

    /// Moves the member's data into the working directory, without overwriting data that an earlier attempt moved
    /// there.
    async fn keep_old_data(&mut self) -> NodeResult {
        self.require_stopped(0).await?;
        let mut destination = self.paths.work_file(OLD_MEMBER);
        if self.has(OLD_MEMBER) {
            destination = format!(
                "{destination}-{}",
                self.node.now().since(Time::ZERO).as_ms()
            );
        }
        if self.node.files().exists(&self.paths.member) {
            self.node
                .change(FileChange::MoveData(self.paths.member.clone(), destination));
        }
        Ok(())
    }

    async fn move_aside(&mut self) -> NodeResult {
        if !self.has(ASIDE) {
            self.keep_old_data().await?;
            self.write_marker(ASIDE);
        }
        Ok(())
    }

    async fn replace(&mut self) -> NodeResult {
        if !self.has(RESTORED) {
            if !self.has(PREPARED) {
                return self.node.fail(
                    ErrorClass::Retryable,
                    "the new data has not been prepared yet",
                );
            }
            if self.has(NEW_MEMBER) {
                if !self.has(CLEARED) {
                    self.keep_old_data().await?;
                    self.write_marker(CLEARED);
                }
                // If the member's directory exists, an interrupted attempt has already moved the new data there. Do not
                // move it again, because the source may be partly deleted.
                if !self.node.files().exists(&self.paths.member) {
                    let new = self.paths.work_file(NEW_MEMBER);
                    self.node
                        .change(FileChange::MoveData(new, self.paths.member.clone()));
                }
            }
            self.write_marker(RESTORED);
        }
        self.node.remove(&self.paths.work_file(NEW_DATA));
        self.node.remove(&self.paths.work_file(SNAPSHOT));
        Ok(())
    }

    /// Restores the manifests of the static pods. etcd starts first, because an API server without etcd would exit.
    fn start(&mut self, peer_url: &str) -> NodeResult {
        if self.has(STARTED) {
            return Ok(());
        }
        if !self.has(RESTORED) {
            return self
                .node
                .fail(ErrorClass::Retryable, "the data has not been restored yet");
        }
        let [server, etcd] = PODS.map(|it| it.path_in(&self.paths.work_dir));
        if self.node.files().exists(&etcd) {
            let mut pod = self.node.pod_at(&etcd)?;
            pod.set_flag(
                "initial-cluster",
                &format!("{}={peer_url}", self.node.name()),
            );
            pod.set_flag("initial-cluster-state", "new");
            self.node.write(
                &Component::Etcd.path_in(&self.paths.manifests),
                pod.to_string(),
            );
            self.node
                .change(FileChange::Move(etcd.clone(), format!("{etcd}.before")));
        }
        if self.node.files().exists(&server) {
            let manifest = Component::ApiServer.path_in(&self.paths.manifests);
            self.node.change(FileChange::Copy(server.clone(), manifest));
            self.node.remove(&server);
        }
        self.write_marker(STARTED);
        Ok(())
    }
}
