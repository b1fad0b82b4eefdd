//! Handles the engine's calls that need node procedures: chooses the procedures, and carries data between nodes.
//!
//! The real world and the simulated one run this code, each with its own [`ClusterDriver`].

mod ca_rotation;
mod driver;
mod join;
mod keys;
mod maintenance;
mod serving_certificate;

pub use driver::{ClusterDriver, ClusterStep, ServingControlPlane};
pub use keys::key_file;

use crate::config::{KubeadmConfig, LocalValues, NodeRegistration, ServerFile};
use crate::node::{NodeResult, NodeRole, NodeSession, mark_node, node_name};
use crate::step::Pending;
use crate::{certificates, control_plane, init, worker};
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::graph::pool_node_metadata;
use quorate_model::resource::{Kind, NodeMetadata, ResourceId, ResourceSpec};
use std::net::Ipv4Addr;

/// The timeouts of init and join, and of all other changes. They are shorter than the engine's (600 s and 300 s),
/// because an error is more informative than a missing response.
const JOIN_TIMEOUT: Span = Span::from_secs(570);
const CHANGE_TIMEOUT: Span = Span::from_secs(280);
/// The timeout of a procedure that only reads, or makes a few requests to a nearby API server.
pub const SHORT_TIMEOUT: Span = Span::from_secs(90);

/// Whether [`handle_call`] handles this call.
#[must_use]
pub fn needs_procedures(call: &Call) -> bool {
    let target = &call.target;
    match call.verb {
        Verb::Init | Verb::AddLearner => true,
        Verb::Create | Verb::Update => {
            matches!(
                call.kind,
                Kind::EtcdMember | Kind::ControlPlane | Kind::Worker
            ) || target.is_certificates()
                || target.is_system()
                || target.ca_rotation_step().is_some()
        }
        _ => false,
    }
}

/// Runs the node procedures for a call. The caller may drop the future at any time; the next call continues the work.
///
/// # Errors
/// Any error of the procedures or the driver.
pub fn handle_call<'a>(
    cluster: &'a dyn ClusterDriver,
    manifest: &'a Manifest,
    call: &'a Call,
) -> Pending<'a, Reply> {
    let handler = NodeCall {
        cluster,
        manifest,
        call,
        machine: call.target.machine(),
    };
    Box::pin(async move { handler.handle().await })
}

/// A call that is being handled.
struct NodeCall<'a> {
    cluster: &'a dyn ClusterDriver,
    manifest: &'a Manifest,
    call: &'a Call,
    machine: ResourceId,
}

impl<'a> NodeCall<'a> {
    async fn handle(&self) -> CallResult {
        let (verb, target) = (self.call.verb, &self.call.target);
        if let Some(step) = target.ca_rotation_step() {
            return Box::pin(self.rotate_cas(step)).await;
        } else if target.is_certificates() {
            return Box::pin(self.renew_certificates()).await;
        } else if target.is_system() {
            return Box::pin(self.maintain()).await;
        } else if target.is_kubelet_certificate() {
            return Box::pin(self.renew_serving_certificate()).await;
        }
        match (verb, self.call.resource.as_ref().map(|it| &it.spec)) {
            (
                _,
                Some(ResourceSpec::EtcdMember {
                    address,
                    heartbeat_ms,
                    election_ms,
                }),
            ) => {
                let timing = (*heartbeat_ms, *election_ms);
                match verb {
                    Verb::Init => Box::pin(self.init(*address, timing)).await,
                    Verb::AddLearner => Box::pin(self.join_control_plane(*address)).await,
                    _ => Box::pin(self.change_timing(timing)).await,
                }
            }
            (
                Verb::Create | Verb::Update,
                Some(ResourceSpec::ControlPlane {
                    address, metadata, ..
                }),
            ) => Box::pin(self.control_plane(*address, metadata)).await,
            (
                Verb::Create | Verb::Update,
                Some(ResourceSpec::Worker {
                    address, metadata, ..
                }),
            ) => Box::pin(self.worker(*address, metadata)).await,
            (Verb::Update, Some(ResourceSpec::Machine { machine_type, .. })) => {
                let identify = ClusterStep::Identify(machine_type.clone());
                self.cluster.step(identify).await.map(|()| Reply::Done)
            }
            _ => {
                let message = format!("{verb} {target}: the call has no spec for that");
                Err(ApiError::new(ErrorClass::Invalid, message))
            }
        }
    }

    /// Opens a session with the call's machine, for one procedure.
    fn node(&self, timeout: Span) -> NodeResult<NodeSession<'a>> {
        self.cluster.node(&self.machine, timeout)
    }

    /// Returns the fingerprint of the call's spec.
    fn fingerprint(&self) -> u64 {
        let resource = self.call.resource.as_ref();
        resource.expect("the call has a spec").spec.fingerprint()
    }

    /// Runs `kubeadm init`, which starts the first member of etcd and the first API server.
    async fn init(&self, address: Ipv4Addr, (heartbeat_ms, election_ms): (u32, u32)) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let metadata = self.initial_metadata();
        let registration = self.registration(address, &metadata);
        let values = LocalValues {
            address: address.to_string(),
            heartbeat_ms,
            election_ms,
            version: config.version().to_owned(),
            has_signer: false,
        };
        let mut files = config.server_files();
        files.extend(keys::first_key(&config));
        files.push(ServerFile::defaults());
        let node = self.node(JOIN_TIMEOUT)?;
        let done = init::init(node, &registration, &values, &files, self.fingerprint()).await?;
        let pin = ClusterStep::PinCas(done.value);
        self.cluster.step(pin).await?;
        Ok(Reply::Done.with_notes(done.notes))
    }

    /// Updates a control plane node to its spec: version, settings, certificate SANs and labels.
    async fn control_plane(&self, address: Ipv4Addr, metadata: &NodeMetadata) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let registration = self.registration(address, metadata);
        let mut files = config.server_files();
        files.extend(self.key_file_if_missing(&config).await?);
        let node = self.node(CHANGE_TIMEOUT)?;
        control_plane::update_control_plane(node, &registration, &files).await?;
        // Only an update changes the encryption keys. A new control plane node has received them during its join.
        if self.call.verb == Verb::Update {
            self.try_issue_serving_certificate(address).await;
            self.converge_keys(&config).await?;
        }
        self.cluster.step(ClusterStep::InstallAddons).await?;
        // A new node gets its serving certificate only now, because it needs the network plugin first.
        if self.call.verb == Verb::Create {
            self.try_issue_serving_certificate(address).await;
        }
        self.finish_node(NodeRole::ControlPlane, metadata).await
    }

    /// Joins a worker, or updates it to its spec.
    async fn worker(&self, address: Ipv4Addr, metadata: &NodeMetadata) -> CallResult {
        let labelled = self.cluster.with_storage_labels(metadata).await?;
        // A worker that is also a control plane node has joined in that role, so it skips this join.
        if !self.is_control_plane() {
            self.join_worker(&self.registration(address, &labelled))
                .await?;
        }
        let node = self.node(CHANGE_TIMEOUT)?;
        worker::update_worker(node, worker::region_and_zone(&labelled)).await?;
        self.try_issue_serving_certificate(address).await;
        if self.call.verb == Verb::Create {
            self.cluster.step(ClusterStep::AwaitSchedulable).await?;
        }
        self.finish_node(NodeRole::Worker, metadata).await
    }

    async fn change_timing(&self, timing: (u32, u32)) -> CallResult {
        let node = self.node(CHANGE_TIMEOUT)?;
        control_plane::change_etcd_timing(node, timing, self.fingerprint()).await?;
        Ok(Reply::Done)
    }

    /// Renews the certificates that kubeadm issued on a machine. Uses only SSH, because the API may be unavailable if
    /// they have expired. Also rotates the key for encryption at rest.
    async fn renew_certificates(&self) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let node = self.node(CHANGE_TIMEOUT)?;
        let done = certificates::renew_certificates(node, self.call.key).await?;
        self.cluster.step(ClusterStep::ForgetCredentials).await?;
        self.rotate_key(&config).await?;
        Ok(Reply::Done.with_notes(done.notes))
    }

    /// Sets the node's labels and taints, and records on the machine that the role's spec is applied.
    async fn finish_node(&self, role: NodeRole, metadata: &NodeMetadata) -> CallResult {
        let label = ClusterStep::Label(metadata.clone());
        self.cluster.step(label).await?;
        mark_node(self.node(SHORT_TIMEOUT)?, role, self.fingerprint()).await?;
        Ok(Reply::Done)
    }

    fn registration<'b>(
        &self,
        address: Ipv4Addr,
        metadata: &'b NodeMetadata,
    ) -> NodeRegistration<'b> {
        NodeRegistration {
            name: node_name(&self.machine),
            provider_id: self.machine.provider_id(),
            address: address.to_string(),
            labels: &metadata.labels,
            taints: &metadata.taints,
        }
    }

    fn pool(&self) -> Option<&NodePool> {
        let mut pools = self.manifest.spec.node_pools.iter();
        pools.find(|pool| pool.name == self.machine.pool())
    }

    fn is_control_plane(&self) -> bool {
        let pool = self.pool();
        pool.is_some_and(|pool| pool.roles.contains(&Role::ControlPlane))
    }

    /// Returns the labels and taints with which a new control plane node registers. They come from the pool, as an init
    /// or join call has only the etcd member's spec. The rest is set later, from the control plane's spec.
    fn initial_metadata(&self) -> NodeMetadata {
        match self.pool() {
            Some(pool) => pool_node_metadata(pool, []),
            None => NodeMetadata {
                labels: Vec::new(),
                annotations: Vec::new(),
                taints: Vec::new(),
            },
        }
    }
}
