//! A node while one procedure works on it: its facts, the changes that wait to be sent, and the time.
//!
//! Must not know any procedure.

use crate::config::KubeadmConfig;
use crate::files::{FileChange, NodeFiles};
use crate::paths;
use crate::static_pod::{Component, StaticPod};
use crate::step::{NodeDriver, NodeResponse, NodeStep};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;

/// Between two looks at something that is awaited.
const POLL: Span = Span::from_ms(500);

/// The files that procedures begin with, besides the static pods.
const TEXTS: [&str; 16] = [
    paths::BEGUN,
    paths::DEFAULTS,
    paths::MEMBER_MARK,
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

/// Of these it only matters whether they exist.
const NAMES: [&str; 19] = [
    paths::OWNER,
    paths::CONTROL_PLANE_MARK,
    paths::WORKER_MARK,
    paths::RENEWING,
    paths::SETTINGS_CHANGING,
    paths::KUBELET_BEFORE,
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

/// The end of a procedure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finished<T = ()> {
    /// What it has found.
    pub value: T,
    /// What people should know.
    pub notes: Vec<String>,
}

/// The role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRole {
    /// It has a member of etcd and an API server.
    ControlPlane,
    /// It has a kubelet only.
    Worker,
}

impl NodeRole {
    /// The file with the fingerprint of the spec that a node has in this role.
    #[must_use]
    pub fn mark(self) -> &'static str {
        match self {
            Self::ControlPlane => paths::CONTROL_PLANE_MARK,
            Self::Worker => paths::WORKER_MARK,
        }
    }
}

/// Whether a procedure has the node to itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Turn {
    Alone,
    /// It leaves alone what others work on.
    Shared,
}

/// The name of a machine's node and of its member of etcd: `shop-htz-cp-1` for `shop/htz-cp/1`. Providers use the same
/// name.
#[must_use]
pub fn node_name(machine: &ResourceId) -> String {
    machine.as_str().replace('/', "-")
}

/// A node, for one procedure.
pub struct NodeSession<'a> {
    driver: Box<dyn NodeDriver + 'a>,
    config: KubeadmConfig<'a>,
    machine: ResourceId,
    name: String,
    title: &'static str,
    /// What was read, with the changes since.
    files: NodeFiles,
    /// They are sent together before the next other step, which saves round trips.
    changes: Vec<FileChange>,
    now: Time,
    notes: Vec<String>,
    is_cut_off: bool,
    pub(crate) another_join_follows: bool,
}

impl<'a> NodeSession<'a> {
    /// The node of a machine.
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
            is_cut_off: false,
            another_join_follows: false,
        })
    }

    /// If another control plane node joins next, this join ends when its etcd member votes. The other components
    /// start meanwhile. The last join always waits for all components, so that no old node is removed before that.
    #[must_use]
    pub fn before_another_join(mut self, follows: bool) -> Self {
        self.another_join_follows = follows;
        self
    }

    /// Reads the facts that most procedures need.
    pub(crate) async fn begin(&mut self, title: &'static str, turn: Turn) -> NodeResult {
        self.title = title;
        let lock = (turn == Turn::Alone).then(|| paths::RUN.to_owned());
        self.read_facts(lock).await?;
        if !self.files.exists(paths::OWNER) {
            return self.fail(ErrorClass::Retryable, "the machine is not prepared");
        }
        Ok(())
    }

    /// The same for a procedure that needs a control plane.
    pub(crate) async fn begin_on_control_plane(
        &mut self,
        title: &'static str,
        turn: Turn,
    ) -> NodeResult {
        self.begin(title, turn).await?;
        if !self.has_pod(Component::ApiServer) {
            return self.fail(
                ErrorClass::Retryable,
                "this machine is not a control plane node",
            );
        }
        Ok(())
    }

    /// Begins a procedure that reads other facts.
    pub(crate) fn begin_without_facts(&mut self, title: &'static str) {
        self.title = title;
    }

    /// Reads the same facts again, after a program has changed them.
    pub(crate) async fn read_facts(&mut self, lock: Option<String>) -> NodeResult {
        let pods = Component::ALL.map(Component::path);
        let texts = TEXTS.map(str::to_owned).into_iter().chain(pods).collect();
        self.read(lock, texts, NAMES.map(str::to_owned).into())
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

    /// Takes a step, after the changes that wait.
    pub(crate) async fn step(&mut self, step: NodeStep) -> NodeResult<NodeResponse> {
        self.send_changes().await?;
        self.send(&step).await
    }

    /// The same for a command that has to succeed. `what` follows "cannot" in the error.
    pub(crate) async fn require(&mut self, step: NodeStep, what: &str) -> NodeResult<String> {
        let response = self.step(step).await?;
        if response.has_failed {
            let words = first_lines(response.errors.lines(), 3);
            return self.fail(ErrorClass::Retryable, format!("cannot {what}: {words}"));
        }
        Ok(response.output)
    }

    /// Sends the changes that wait. An error of the procedure would drop them, as an interruption does.
    pub(crate) async fn send_changes(&mut self) -> NodeResult {
        if !self.changes.is_empty() {
            let changes = NodeStep::Change(std::mem::take(&mut self.changes));
            self.send(&changes).await?;
        }
        Ok(())
    }

    async fn send(&mut self, step: &NodeStep) -> NodeResult<NodeResponse> {
        let response = self.driver.step(self.title, step).await;
        self.is_cut_off |= response.is_err();
        self.now = response.as_ref().map_or(self.now, |it| it.at);
        response
    }

    /// Whether a step has had no answer. It may still be running.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    /// Ends the procedure.
    pub(crate) async fn finish<T>(mut self, value: T) -> NodeResult<Finished<T>> {
        self.send_changes().await?;
        let notes = self.notes;
        Ok(Finished { value, notes })
    }

    /// An error that names machine and procedure.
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

    /// The end of a wait that begins now.
    pub(crate) fn deadline(&self, seconds: u64) -> Time {
        self.now + Span::from_secs(seconds)
    }

    /// Pauses before another look. False if the deadline has passed.
    pub(crate) async fn waits(&mut self, deadline: Time) -> NodeResult<bool> {
        if self.now >= deadline {
            return Ok(false);
        }
        self.step(NodeStep::Pause(POLL)).await?;
        Ok(true)
    }

    /// The same where it is an error that the deadline has passed.
    pub(crate) async fn wait(&mut self, deadline: Time, otherwise: &str) -> NodeResult {
        if self.waits(deadline).await? {
            return Ok(());
        }
        self.fail(ErrorClass::Retryable, otherwise)
    }

    pub(crate) fn name(&self) -> String {
        self.name.clone()
    }

    /// kubeadm's configuration for this cluster, which keeps the defaults with which it was initialised.
    pub(crate) fn config(&self) -> KubeadmConfig<'a> {
        let mark = self.files.text(paths::DEFAULTS);
        self.config.clone().with_defaults_of(mark)
    }

    /// The release that the manifest asks for: `v1.35.2`.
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

    /// Removes a file of the facts, if it exists.
    pub(crate) fn remove(&mut self, path: &str) {
        if self.files.exists(path) {
            self.change(FileChange::Remove(path.to_owned()));
        }
    }

    /// Stores the fingerprint of a spec, which says that the node has it.
    pub(crate) fn write_fingerprint(&mut self, path: &str, fingerprint: u64) {
        self.write(path, format!("{fingerprint:016x}\n"));
    }
}

/// Marks that a node has the spec of a role.
///
/// # Errors
/// Those of the driver.
pub async fn mark_node(
    mut node: NodeSession<'_>,
    role: NodeRole,
    fingerprint: u64,
) -> NodeResult<Finished> {
    node.begin_without_facts("mark the node");
    node.write_fingerprint(role.mark(), fingerprint);
    node.finish(()).await
}

/// The first different lines, up to 300 characters each, as one line for a message.
pub(crate) fn first_lines<'a>(lines: impl IntoIterator<Item = &'a str>, most: usize) -> String {
    let mut kept: Vec<String> = Vec::new();
    for line in lines {
        let line: String = line.trim().chars().take(300).collect();
        if kept.len() < most && !line.is_empty() && !kept.contains(&line) {
            kept.push(line);
        }
    }
    kept.join(" ")
}

/// The last line of a log that has one of these lowercase words, for a message.
pub(crate) fn last_error(log: &str, words: &[&str]) -> String {
    let is_error = |line: &&str| words.iter().any(|it| line.to_lowercase().contains(it));
    let line = log.lines().rfind(is_error);
    first_lines([line.unwrap_or("its log has no error")], 1)
}
