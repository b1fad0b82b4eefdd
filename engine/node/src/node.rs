//! One procedure's session with a node: the *facts* (files read from the node), pending file changes, and the time.
//!
//! This module does not depend on any procedure.

use crate::config::KubeadmConfig;
use crate::files::{FileChange, NodeFiles};
use crate::paths;
use crate::static_pod::{Component, StaticPod};
use crate::step::{NodeDriver, NodeResponse, NodeStep};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;

/// The polling interval while waiting for a condition.
const POLL: Span = Span::from_ms(500);

/// The files whose content procedures read first, besides the static pod manifests.
const FILES_TO_READ: [&str; 16] = [
    paths::PROGRESS_MARKER,
    paths::DEFAULTS,
    paths::MEMBER_MARKER,
    paths::NAMES,
    paths::RENEWED,
    paths::UPGRADING,
    paths::SETTINGS,
    paths::CA_ROTATION_STAGE,
    "/var/lib/quorate/pods.before/*.yaml",
    paths::ADMIN_CONF,
    paths::KUBELET_CONF,
    paths::ENCRYPTED,
    paths::CA,
    paths::ETCD_CA,
    paths::PROXY_CONFIG,
    paths::KUBELET_FLAGS,
];

/// The paths for which procedures only check whether they exist.
const PATHS_TO_CHECK: [&str; 19] = [
    paths::OWNER,
    paths::CONTROL_PLANE_MARKER,
    paths::WORKER_MARKER,
    paths::RENEWING,
    paths::SETTINGS_CHANGING,
    paths::KUBELET_BACKUP,
    paths::OLD_CAS,
    paths::MANIFESTS,
    "/etc/kubernetes/quorate/*",
    paths::SIGNER,
    paths::NEW_CERTIFICATE,
    "/etc/kubernetes/pki/apiserver.new/*",
    paths::ETCD_MEMBER,
    paths::KUBELET_CONFIG,
    paths::KUBELET_LINK,
    "/opt/quorate/kubernetes/*/bin/kube*",
    paths::PROXY_SOCKET,
    paths::KUBELET_OUTDATED,
    paths::JOIN_DROP_IN,
];

/// The result of a procedure, or of a part of it.
pub type NodeResult<T = ()> = Result<T, ApiError>;

/// The outcome of a successful procedure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finished<T = ()> {
    /// The procedure's result.
    pub value: T,
    /// Notes for the user.
    pub notes: Vec<String>,
}

/// The role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRole {
    /// The node runs an etcd member and an API server.
    ControlPlane,
    /// The node runs only a kubelet.
    Worker,
}

impl NodeRole {
    /// Returns the path of the marker file with the fingerprint of the node's spec for this role.
    #[must_use]
    pub fn marker_path(self) -> &'static str {
        match self {
            Self::ControlPlane => paths::CONTROL_PLANE_MARKER,
            Self::Worker => paths::WORKER_MARKER,
        }
    }
}

/// Whether a procedure needs exclusive access to the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockMode {
    /// The procedure waits for the node's lock, and holds it.
    Exclusive,
    /// The procedure takes no lock, because it changes nothing that other procedures work on.
    Shared,
}

/// Returns the name of a machine's node and etcd member: `shop-htz-cp-1` for `shop/htz-cp/1`. Providers use the same
/// name.
#[must_use]
pub fn node_name(machine: &ResourceId) -> String {
    machine.as_str().replace('/', "-")
}

/// A session with a node, for one procedure.
pub struct NodeSession<'a> {
    driver: Box<dyn NodeDriver + 'a>,
    config: KubeadmConfig<'a>,
    machine: ResourceId,
    name: String,
    /// The procedure's description, for error messages.
    title: &'static str,
    /// The files that were read, with later changes applied.
    files: NodeFiles,
    /// Pending changes. They are sent as one batch before the next step, which saves round trips.
    changes: Vec<FileChange>,
    /// The time of the node's last response.
    now: Time,
    notes: Vec<String>,
    has_lost_response: bool,
    /// See [`Self::before_another_join`].
    pub(crate) another_join_follows: bool,
}

impl<'a> NodeSession<'a> {
    /// Creates a session with a machine.
    ///
    /// # Errors
    /// As [`KubeadmConfig::of`].
    pub fn new(
        driver: impl NodeDriver + 'a,
        manifest: &'a Manifest,
        machine: &ResourceId,
    ) -> NodeResult<Self> {
        Ok(Self {
            driver: Box::new(driver),
            config: KubeadmConfig::of(manifest)?,
            machine: machine.clone(),
            name: node_name(machine),
            title: "",
            files: NodeFiles::default(),
            changes: Vec::new(),
            now: Time::ZERO,
            notes: Vec::new(),
            has_lost_response: false,
            another_join_follows: false,
        })
    }

    /// Sets whether another control plane node joins next. If so, this join returns once its etcd member is a voter,
    /// while the other components are still starting. The last join waits for all components, so that no old node is
    /// removed too early.
    #[must_use]
    pub fn before_another_join(mut self, follows: bool) -> Self {
        self.another_join_follows = follows;
        self
    }

    /// Starts a procedure, and reads the facts that most procedures need.
    pub(crate) async fn start(&mut self, title: &'static str, mode: LockMode) -> NodeResult {
        self.title = title;
        let lock = (mode == LockMode::Exclusive).then(|| paths::RUN.to_owned());
        self.read_facts(lock).await?;
        if !self.files.exists(paths::OWNER) {
            return self.fail(ErrorClass::Retryable, "the machine is not prepared");
        }
        Ok(())
    }

    /// Like [`Self::start`], for a procedure that needs a control plane node.
    pub(crate) async fn start_on_control_plane(
        &mut self,
        title: &'static str,
        mode: LockMode,
    ) -> NodeResult {
        self.start(title, mode).await?;
        if !self.has_pod(Component::ApiServer) {
            return self.fail(
                ErrorClass::Retryable,
                "this machine is not a control plane node",
            );
        }
        Ok(())
    }

    /// Starts a procedure without reading the common facts.
    pub(crate) fn start_without_facts(&mut self, title: &'static str) {
        self.title = title;
    }

    /// Reads the common facts. Call this again after a program has changed the node's files.
    pub(crate) async fn read_facts(&mut self, lock: Option<String>) -> NodeResult {
        let pods = Component::ALL.map(Component::path);
        let texts = FILES_TO_READ
            .map(str::to_owned)
            .into_iter()
            .chain(pods)
            .collect();
        self.read(lock, texts, PATHS_TO_CHECK.map(str::to_owned).into())
            .await
    }

    /// Reads the content of more files.
    pub(crate) async fn read_texts(&mut self, patterns: Vec<String>) -> NodeResult {
        self.read(None, patterns, Vec::new()).await
    }

    /// See [`NodeStep::Read`].
    pub(crate) async fn read(
        &mut self,
        lock: Option<String>,
        texts: Vec<String>,
        names: Vec<String>,
    ) -> NodeResult {
        let patterns = [&texts[..], &names].concat();
        let response = self.step(NodeStep::Read { lock, texts, names }).await?;
        self.files.update(patterns.iter(), response.files);
        Ok(())
    }

    /// Sends the pending changes, and then executes a step.
    pub(crate) async fn step(&mut self, step: NodeStep) -> NodeResult<NodeResponse> {
        self.send_changes().await?;
        self.send(&step).await
    }

    /// Like [`Self::step`], for a command that must succeed. `action` follows "cannot" in the error message.
    pub(crate) async fn require(&mut self, step: NodeStep, action: &str) -> NodeResult<String> {
        let response = self.step(step).await?;
        if response.has_failed {
            let detail = first_lines(response.errors.lines(), 3);
            return self.fail(ErrorClass::Retryable, format!("cannot {action}: {detail}"));
        }
        Ok(response.output)
    }

    /// Sends the pending changes. If the procedure fails before this, they are dropped, as in an interruption.
    pub(crate) async fn send_changes(&mut self) -> NodeResult {
        if !self.changes.is_empty() {
            let changes = NodeStep::Change(std::mem::take(&mut self.changes));
            self.send(&changes).await?;
        }
        Ok(())
    }

    async fn send(&mut self, step: &NodeStep) -> NodeResult<NodeResponse> {
        let response = self.driver.step(self.title, step).await;
        self.has_lost_response |= response.is_err();
        self.now = response.as_ref().map_or(self.now, |it| it.at);
        response
    }

    /// Whether a step got no response, and so may still be running.
    pub(crate) fn has_lost_response(&self) -> bool {
        self.has_lost_response
    }

    /// Sends the pending changes, and finishes the procedure.
    pub(crate) async fn finish<T>(mut self, value: T) -> NodeResult<Finished<T>> {
        self.send_changes().await?;
        let notes = self.notes;
        Ok(Finished { value, notes })
    }

    /// Returns an error whose message names the machine and the procedure.
    pub(crate) fn fail<T>(&self, class: ErrorClass, why: impl std::fmt::Display) -> NodeResult<T> {
        let message = format!("{}: {}: {why}", self.machine, self.title);
        Err(ApiError::new(class, message))
    }

    pub(crate) fn note(&mut self, note: impl Into<String>) {
        let note = note.into();
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    pub(crate) fn now(&self) -> Time {
        self.now
    }

    /// Returns the time `seconds` from now.
    pub(crate) fn deadline(&self, seconds: u64) -> Time {
        self.now + Span::from_secs(seconds)
    }

    /// Pauses for one polling interval. Returns false instead if the deadline has passed.
    pub(crate) async fn try_pause(&mut self, deadline: Time) -> NodeResult<bool> {
        if self.now >= deadline {
            return Ok(false);
        }
        self.step(NodeStep::Pause(POLL)).await?;
        Ok(true)
    }

    /// Like [`Self::try_pause`], but fails with the message `why` if the deadline has passed.
    pub(crate) async fn pause_or_fail(&mut self, deadline: Time, why: &str) -> NodeResult {
        if self.try_pause(deadline).await? {
            return Ok(());
        }
        self.fail(ErrorClass::Retryable, why)
    }

    pub(crate) fn name(&self) -> String {
        self.name.clone()
    }

    /// Returns kubeadm's configuration for this cluster, with the defaults that the cluster was initialised with.
    pub(crate) fn config(&self) -> KubeadmConfig<'a> {
        let marker = self.files.text(paths::DEFAULTS);
        self.config.clone().with_defaults_of(marker)
    }

    /// Returns the manifest's release, such as `v1.35.2`.
    pub(crate) fn release(&self) -> String {
        self.config.release().tag().to_owned()
    }

    pub(crate) fn files(&self) -> &NodeFiles {
        &self.files
    }

    pub(crate) fn has_pod(&self, component: Component) -> bool {
        self.files.text(&component.path()).is_some()
    }

    pub(crate) fn pod(&self, component: Component) -> NodeResult<StaticPod> {
        self.pod_at(&component.path())
    }

    pub(crate) fn pod_at(&self, path: &str) -> NodeResult<StaticPod> {
        match self.files.text(path).and_then(StaticPod::parse) {
            Some(pod) => Ok(pod),
            None => self.fail(ErrorClass::Retryable, format!("{path} is not a static pod")),
        }
    }

    pub(crate) fn change(&mut self, change: FileChange) {
        self.files.apply(&change);
        self.changes.push(change);
    }

    /// Writes a file that only root may read, unless it is known to have this text.
    pub(crate) fn write(&mut self, path: &str, text: impl Into<String>) {
        let text = text.into();
        if self.files.texts.get(path) != Some(&text) {
            self.change(FileChange::write(path, text));
        }
    }

    /// Removes a file, if the facts show that it exists.
    pub(crate) fn remove(&mut self, path: &str) {
        if self.files.exists(path) {
            self.change(FileChange::Remove(path.to_owned()));
        }
    }

    /// Stores the fingerprint of a spec, which records that the spec is applied to the node.
    pub(crate) fn write_fingerprint(&mut self, path: &str, fingerprint: u64) {
        self.write(path, format!("{fingerprint:016x}\n"));
    }
}

/// Records on a node that the spec of a role is applied.
///
/// # Errors
/// Any error of the driver.
pub async fn mark_node(
    mut node: NodeSession<'_>,
    role: NodeRole,
    fingerprint: u64,
) -> NodeResult<Finished> {
    node.start_without_facts("mark the node");
    node.write_fingerprint(role.marker_path(), fingerprint);
    node.finish(()).await
}

/// Joins the first `limit` distinct lines, up to 300 characters each, into one line for a message.
pub(crate) fn first_lines<'a>(lines: impl IntoIterator<Item = &'a str>, limit: usize) -> String {
    let mut distinct: Vec<String> = Vec::new();
    for line in lines {
        let line: String = line.trim().chars().take(300).collect();
        if distinct.len() < limit && !line.is_empty() && !distinct.contains(&line) {
            distinct.push(line);
        }
    }
    distinct.join(" ")
}

/// The last line of a log that has one of these lowercase keywords, for a message.
pub(crate) fn last_error(log: &str, keywords: &[&str]) -> String {
    let is_error = |line: &&str| keywords.iter().any(|it| line.to_lowercase().contains(it));
    let line = log.lines().rfind(is_error);
    first_lines([line.unwrap_or("its log has no error")], 1)
}
