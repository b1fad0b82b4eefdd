//! Answers the engine's calls that need procedures: chooses them, and brings what one node needs of another.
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

/// How long a procedure may take: init and join, and all other changes. That is less than the engine waits (600 s and
/// 300 s), because an error says more than a missing answer.
const JOIN_TIMEOUT: Span = Span::from_secs(570);
const CHANGE_TIMEOUT: Span = Span::from_secs(280);
/// The same for one that only reads, or makes a few requests to a near API server.
pub const SHORT_TIMEOUT: Span = Span::from_secs(90);

/// Whether [`answer_call`] is for this call.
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

/// Answers a call. The caller may drop the future at any time: the next call continues.
///
/// # Errors
/// Those of the procedures and of the driver.
pub fn answer_call<'a>(
    cluster: &'a dyn ClusterDriver,
    manifest: &'a Manifest,
    call: &'a Call,
) -> Pending<'a, Reply> {
    let work = NodeCall {
        cluster,
        manifest,
        call,
        machine: call.target.machine(),
    };
    Box::pin(async move { work.answer().await })
}

/// One call, while it is answered.
struct NodeCall<'a> {
    cluster: &'a dyn ClusterDriver,
    manifest: &'a Manifest,
    call: &'a Call,
    machine: ResourceId,
}

impl<'a> NodeCall<'a> {
    async fn answer(&self) -> CallResult {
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
                Some(ResourceSpec::ControlPlane { address, place, .. }),
            ) => Box::pin(self.control_plane(*address, place)).await,
            (Verb::Create | Verb::Update, Some(ResourceSpec::Worker { address, place, .. })) => {
                Box::pin(self.worker(*address, place)).await
            }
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

    /// The node of its machine, for one procedure.
    fn node(&self, timeout: Span) -> NodeResult<NodeSession<'a>> {
        self.cluster.node(&self.machine, timeout)
    }

    fn fingerprint(&self) -> u64 {
        let resource = self.call.resource.as_ref();
        resource.expect("the call has a spec").spec.fingerprint()
    }

    /// Runs `kubeadm init`, which starts the first member of etcd and the first API server.
    async fn init(&self, address: Ipv4Addr, (heartbeat_ms, election_ms): (u32, u32)) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let metadata = self.first_metadata();
        let place = self.registration(address, &metadata);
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
        let done = init::init(node, &place, &values, &files, self.fingerprint()).await?;
        let pin = ClusterStep::PinCas(done.value);
        self.cluster.step(pin).await?;
        Ok(Reply::Done.with_notes(done.notes))
    }

    /// Updates a control plane to its spec: version, settings, names in its certificate, labels.
    async fn control_plane(&self, address: Ipv4Addr, metadata: &NodeMetadata) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let place = self.registration(address, metadata);
        let mut files = config.server_files();
        files.extend(self.missing_keys(&config).await?);
        let node = self.node(CHANGE_TIMEOUT)?;
        control_plane::update_control_plane(node, &place, &files).await?;
        // A new control plane has joined with the keys of the others.
        if self.call.verb == Verb::Update {
            self.offer_serving_certificate(address).await;
            self.settle_keys(&config).await?;
        }
        self.cluster.step(ClusterStep::InstallAddons).await?;
        // New nodes need the network plugin more urgently.
        if self.call.verb == Verb::Create {
            self.offer_serving_certificate(address).await;
        }
        self.finish_node(NodeRole::ControlPlane, metadata).await
    }

    /// Joins a worker, or updates it to its spec.
    async fn worker(&self, address: Ipv4Addr, metadata: &NodeMetadata) -> CallResult {
        let labelled = self.cluster.storage_place(metadata).await?;
        // A control plane is a node already.
        if !self.is_control_plane() {
            self.join_worker(&self.registration(address, &labelled))
                .await?;
        }
        let node = self.node(CHANGE_TIMEOUT)?;
        worker::update_worker(node, worker::region_and_zone(&labelled)).await?;
        self.offer_serving_certificate(address).await;
        if self.call.verb == Verb::Create {
            self.cluster.step(ClusterStep::AwaitTakesPods).await?;
        }
        self.finish_node(NodeRole::Worker, metadata).await
    }

    async fn change_timing(&self, timing: (u32, u32)) -> CallResult {
        let node = self.node(CHANGE_TIMEOUT)?;
        control_plane::change_etcd_timing(node, timing, self.fingerprint()).await?;
        Ok(Reply::Done)
    }

    /// Renews the certificates that kubeadm has issued on a machine, over ssh alone: the API may not answer because
    /// they have ended. The key for encryption at rest is replaced with them.
    async fn renew_certificates(&self) -> CallResult {
        let config = KubeadmConfig::of(self.manifest)?;
        let node = self.node(CHANGE_TIMEOUT)?;
        let done = certificates::renew_certificates(node, self.call.key).await?;
        self.cluster.step(ClusterStep::ForgetCredentials).await?;
        self.replace_key(&config).await?;
        Ok(Reply::Done.with_notes(done.notes))
    }

    /// Sets labels and taints, and marks the node as finished.
    async fn finish_node(&self, role: NodeRole, metadata: &NodeMetadata) -> CallResult {
        let label = ClusterStep::Label(metadata.clone());
        self.cluster.step(label).await?;
        mark_node(self.node(SHORT_TIMEOUT)?, role, self.fingerprint()).await?;
        Ok(Reply::Done)
    }

    fn registration<'b>(&self, address: Ipv4Addr, of: &'b NodeMetadata) -> NodeRegistration<'b> {
        NodeRegistration {
            name: node_name(&self.machine),
            provider_id: self.machine.provider_id(),
            address: address.to_string(),
            labels: &of.labels,
            taints: &of.taints,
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

    /// Labels and taints with which a new control plane registers. The call that initialises or joins it is about its
    /// member of etcd, and has only the name of the pool. The rest follows with its spec.
    fn first_metadata(&self) -> NodeMetadata {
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
