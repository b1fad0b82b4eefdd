//! One machine's part in restoring etcd after the loss of its quorum. Old data are never deleted.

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

/// What one machine does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreAction {
    /// Upload the snapshot and check it there.
    Upload(PathBuf),
    /// Use the data on the machine's disk instead of a snapshot.
    CopyDisk,
    /// Make the data of a cluster with one member, beside the existing data.
    Prepare,
    /// Stop API server and etcd, and keep their manifests.
    Stop,
    /// Replace the old data by the prepared ones, and keep the old data.
    Replace,
    /// Start etcd and the API server.
    Start,
    /// Move the data of a member aside, so that it can join again.
    MoveAside,
}

/// The folders of a restoration on a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdPaths {
    /// The manifests of static pods.
    pub manifests: String,
    /// The member's data.
    pub member: String,
    /// Its own folder, with its marks and the old data.
    pub keep: String,
}

impl EtcdPaths {
    /// The paths that kubeadm uses, for the restoration `id`.
    #[must_use]
    pub fn of(id: &str) -> Self {
        Self {
            manifests: paths::MANIFESTS.to_owned(),
            member: paths::ETCD_MEMBER.to_owned(),
            keep: format!("{}/{id}", paths::RESTORE),
        }
    }

    fn kept(&self, name: &str) -> String {
        format!("{}/{name}", self.keep)
    }

    fn database(&self) -> String {
        format!("{}/snap/db", self.member)
    }
}

/// The files and folders in [`EtcdPaths::keep`].
const SNAPSHOT: &str = "snapshot.db";
const NEW_DATA: &str = "new";
const NEW_MEMBER: &str = "new/member";
const OLD_MEMBER: &str = "member-before";
/// Marks: the snapshot is a member's database, the old data have made room, and the ends of four actions.
const TAKEN: &str = "taken";
const CLEARED: &str = "cleared";
const PREPARED: &str = "prepared";
const ASIDE: &str = "aside";
const RESTORED: &str = "restored";
const STARTED: &str = "started";

/// The API server stops first, so that nothing is written any more.
const PODS: [Component; 2] = [Component::ApiServer, Component::Etcd];

struct Restoration<'a, 'b> {
    node: NodeSession<'a>,
    paths: &'b EtcdPaths,
}

/// Takes one action. Each can be repeated, also after later ones. `peer` is the URL at which members reach this one.
///
/// # Errors
/// `Busy`: etcd has not stopped yet. `Invalid`: the snapshot is damaged, or there are no data.
pub async fn restore(
    node: NodeSession<'_>,
    paths: &EtcdPaths,
    action: &RestoreAction,
    peer: &str,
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
    let mut here = Restoration::begin(node, paths, title).await?;
    match action {
        RestoreAction::Upload(file) => here.upload(file.clone()).await?,
        RestoreAction::CopyDisk => here.copy_disk().await?,
        RestoreAction::Prepare => here.prepare(peer).await?,
        RestoreAction::Stop => here.stop().await?,
        RestoreAction::Replace => here.replace().await?,
        RestoreAction::Start => here.start(peer)?,
        RestoreAction::MoveAside => here.move_aside().await?,
    }
    here.node.finish(()).await
}

/// A member of etcd that does not run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub struct StoppedMember {
    /// The revision of its data, if it has any and etcd's tool is there to read it.
    pub revision: Option<u64>,
}

/// Finds out what is left of a machine's member: none if it runs. Changes only its own folder.
///
/// # Errors
/// Those of the driver.
pub async fn survey(
    node: NodeSession<'_>,
    paths: &EtcdPaths,
) -> NodeResult<Finished<Option<StoppedMember>>> {
    let mut here = Restoration::begin(node, paths, "read the etcd data").await?;
    let mut member = Some(StoppedMember::default());
    if !here.is_stopped().await? {
        member = None;
    } else if here.node.files().exists(&paths.database()) {
        let copy = paths.kept("look.db");
        here.node
            .change(FileChange::Copy(paths.database(), copy.clone()));
        let status = here.tool(&["status", &copy, "-w", "json"]).await?.output;
        here.node.remove(&copy);
        member = status
            .lines()
            .find_map(|it| serde_json::from_str(it).ok())
            .or(member);
    }
    here.node.finish(member).await
}

impl<'a, 'b> Restoration<'a, 'b> {
    async fn begin(
        mut node: NodeSession<'a>,
        paths: &'b EtcdPaths,
        title: &'static str,
    ) -> NodeResult<Self> {
        node.begin_without_facts(title);
        let folders = [&paths.manifests, &paths.keep];
        let pods = folders
            .iter()
            .flat_map(|folder| PODS.map(|it| it.path_in(folder)));
        let pods = pods.collect();
        let names = vec![
            paths.kept("*"),
            paths.kept(NEW_MEMBER),
            paths.member.clone(),
            paths.database(),
        ];
        node.read(Some(paths.keep.clone()), pods, names).await?;
        Ok(Self { node, paths })
    }

    fn has(&self, name: &str) -> bool {
        self.node.files().exists(&self.paths.kept(name))
    }

    /// All changes so far are on the disk before the mark says so.
    fn mark(&mut self, name: &str) {
        self.node.change(FileChange::Sync);
        self.node.write(&self.paths.kept(name), "yes\n");
    }

    async fn is_stopped(&mut self) -> NodeResult<bool> {
        let step = NodeStep::Etcd(EtcdStep::IsStopped(self.paths.database()));
        Ok(!self.node.step(step).await?.has_failed)
    }

    /// Waits so many seconds for it.
    async fn require_stopped(&mut self, seconds: u64) -> NodeResult {
        let deadline = self.node.deadline(seconds);
        while !self.is_stopped().await? {
            if !self.node.waits(deadline).await? {
                return self.node.fail(ErrorClass::Busy, "etcd is still running");
            }
        }
        Ok(())
    }

    async fn tool(&mut self, arguments: &[&str]) -> NodeResult<NodeResponse> {
        let pods = [&self.paths.manifests, &self.paths.keep].map(|it| Component::Etcd.path_in(it));
        let pod = pods.iter().find_map(|path| self.node.pod_at(path).ok());
        let step = EtcdStep::Tool {
            image: pod.map(|it| it.image().to_owned()),
            folder: self.paths.keep.clone(),
            arguments: arguments.iter().map(|it| (*it).to_owned()).collect(),
        };
        self.node.step(NodeStep::Etcd(step)).await
    }

    async fn upload(&mut self, file: PathBuf) -> NodeResult {
        let upload = EtcdStep::Upload(file, self.paths.kept(SNAPSHOT));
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
            .change(FileChange::Copy(database, self.paths.kept(SNAPSHOT)));
        self.mark(TAKEN);
        Ok(())
    }

    async fn prepare(&mut self, peer: &str) -> NodeResult {
        if self.has(RESTORED) || self.has(PREPARED) {
            return Ok(());
        }
        if !self.has(SNAPSHOT) {
            return self
                .node
                .fail(ErrorClass::Retryable, "the snapshot was not uploaded yet");
        }
        let (data, name) = (self.paths.kept(NEW_DATA), self.node.name());
        self.node.remove(&data);
        let id = self.paths.keep.rsplit('/').next().unwrap_or_default();
        let mut arguments = vec![
            "restore".to_owned(),
            self.paths.kept(SNAPSHOT),
            format!("--data-dir={data}"),
            format!("--name={name}"),
            format!("--initial-cluster={name}={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster-token=restored-{id}"),
            // The database of a member has no checksum at its end.
            format!("--skip-hash-check={}", self.has(TAKEN)),
        ];
        // Clients that watch the API continue at the last revision they know, and would miss all changes until the
        // restored data reach it. Since 3.4.27 and 3.5.10 these can start at a higher one.
        let help = self.tool(&["restore", "--help"]).await?;
        if (help.output + &help.errors).contains("--bump-revision") {
            arguments.extend(["--bump-revision=1000000000", "--mark-compacted"].map(str::to_owned));
        }
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let response = self.tool(&arguments).await?;
        if response.has_failed {
            let words = first_lines(response.errors.lines().rev(), 3);
            let why = format!("etcd's tool cannot restore the data: {words}");
            return self.node.fail(ErrorClass::Retryable, why);
        }
        self.mark(PREPARED);
        Ok(())
    }

    /// The kubelet stops a pod without a manifest.
    async fn stop(&mut self) -> NodeResult {
        if self.has(STARTED) || self.has(ASIDE) {
            return Ok(());
        }
        for pod in PODS {
            let manifest = pod.path_in(&self.paths.manifests);
            if self.node.files().exists(&manifest) {
                let kept = pod.path_in(&self.paths.keep);
                self.node.change(FileChange::Copy(manifest.clone(), kept));
                self.node.remove(&manifest);
            }
        }
        self.require_stopped(60).await
    }

    async fn keep_old_data(&mut self) -> NodeResult {
        self.require_stopped(0).await?;
        let mut kept = self.paths.kept(OLD_MEMBER);
        if self.has(OLD_MEMBER) {
            kept = format!("{kept}-{}", self.node.now().since(Time::ZERO).as_ms());
        }
        if self.node.files().exists(&self.paths.member) {
            self.node
                .change(FileChange::MoveData(self.paths.member.clone(), kept));
        }
        Ok(())
    }

    async fn move_aside(&mut self) -> NodeResult {
        if !self.has(ASIDE) {
            self.keep_old_data().await?;
            self.mark(ASIDE);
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
                    self.mark(CLEARED);
                }
                // Else they have arrived, and what is left of their source may be incomplete.
                if !self.node.files().exists(&self.paths.member) {
                    let new = self.paths.kept(NEW_MEMBER);
                    self.node
                        .change(FileChange::MoveData(new, self.paths.member.clone()));
                }
            }
            self.mark(RESTORED);
        }
        self.node.remove(&self.paths.kept(NEW_DATA));
        self.node.remove(&self.paths.kept(SNAPSHOT));
        Ok(())
    }

    /// etcd starts first, because an API server without etcd would end.
    fn start(&mut self, peer: &str) -> NodeResult {
        if self.has(STARTED) {
            return Ok(());
        }
        if !self.has(RESTORED) {
            return self
                .node
                .fail(ErrorClass::Retryable, "the data has not been restored yet");
        }
        let [server, etcd] = PODS.map(|it| it.path_in(&self.paths.keep));
        if self.node.files().exists(&etcd) {
            let mut pod = self.node.pod_at(&etcd)?;
            pod.set_flag("initial-cluster", &format!("{}={peer}", self.node.name()));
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
        self.mark(STARTED);
        Ok(())
    }
}
