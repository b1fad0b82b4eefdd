//! Runs kubeadm on machines: initialises the first control plane, joins others, and upgrades nodes.
//!
//! The scripts in `scripts/` do the work. This module chooses script, arguments and order. Every call
//! can be repeated after an interruption at any point, because a machine remembers what it has started,
//! and finishes or undoes that.

mod authorities;
mod certificates;
mod config;
mod encryption;
mod jobs;
mod join;
mod kubeconfig;
mod leave;
mod release;
mod user;

pub use encryption::{EncryptionKeys, RestoredKeys, check_keys};
pub use user::UserCertificate;

use crate::ClusterAdapter;
use crate::names;
use crate::objects::node_labels;
use config::{FILLED_BY_NODE, KubeadmConfig, LocalValues, NodeRegistration, ServerFile};
use jobs::NodeJobs;
use quorate_engine::graph::pool_node_metadata;
use quorate_engine::manifest::{Manifest, Role};
use quorate_engine::resource::{NodeMetadata, ResourceId, ResourceSpec};
use quorate_engine::seam::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_hosts::JobRunner;
use std::time::Duration;

/// How long one call waits for the network plugin on a new worker. The engine repeats the call, and
/// lets other workers join meanwhile.
const PLUGIN_PATIENCE: Duration = Duration::from_secs(2);

impl<R: JobRunner> ClusterAdapter<R> {
    /// Runs `kubeadm init`, which starts the first member of etcd and the first API server.
    pub(crate) async fn init(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        let (spec, fingerprint) = member_spec(call)?;
        let documents = KubeadmConfig::of(&self.manifest)?;
        let jobs = NodeJobs::on(&machine, &documents);
        let registered = initial_workplace(&self.manifest, &machine);
        let config = documents.init(
            &node_registration(&machine, &spec.address, &registered),
            LocalValues {
                address: &spec.address,
                heartbeat: &spec.heartbeat_ms.to_string(),
                election: &spec.election_ms.to_string(),
                version: documents.release().tag(),
                signer: None,
            },
        );
        let mut files = documents.server_files();
        files.extend(documents.first_key());
        files.push(ServerFile::defaults());
        let job = jobs.init(config, &files, &documents.names(), fingerprint);
        let output = self.access.run(&machine, &call.addresses, job).await?;
        self.access.set_initial_ca(&output.stdout)?;
        Ok(Reply::Done.with_notes(output.notes()))
    }

    /// Updates a control plane to its spec: version, settings, names in its certificate, labels.
    pub(crate) async fn control_plane(&self, call: &Call, spec: &ResourceSpec) -> CallResult {
        let ResourceSpec::ControlPlane {
            address,
            names,
            place: workplace,
            ..
        } = spec
        else {
            unreachable!("the spec of a control plane")
        };
        let machine = call.target.machine();
        let documents = KubeadmConfig::of(&self.manifest)?;
        let address = address.to_string();
        let place = node_registration(&machine, &address, workplace);
        let configs = documents.both(|documents| documents.init(&place, FILLED_BY_NODE));
        let mut files = documents.server_files();
        files.extend(self.missing_keys(call, &documents).await?);
        let job = NodeJobs::on(&machine, &documents).control_plane(configs, &files, names);
        self.access.run(&machine, &call.addresses, job).await?;
        // A new control plane has joined with the keys of the others.
        if call.verb == Verb::Update {
            self.settle_keys(call, &documents).await?;
        }
        self.access.install_network(&call.addresses).await?;
        match self.access.install_cluster_dns(&call.addresses).await {
            // Its new pods need longer to start. The next observation of the cluster shows that.
            Err(error) if error.class == ErrorClass::Busy => {}
            done => done?,
        }
        self.finish_node(call, &machine, workplace).await
    }

    /// Joins a worker, or updates it to its spec.
    pub(crate) async fn worker(&self, call: &Call, spec: &ResourceSpec) -> CallResult {
        let ResourceSpec::Worker {
            address,
            place: workplace,
            ..
        } = spec
        else {
            unreachable!("the spec of a worker")
        };
        let machine = call.target.machine();
        let documents = KubeadmConfig::of(&self.manifest)?;
        let jobs = NodeJobs::on(&machine, &documents);
        let labelled = Box::pin(self.access.storage_place(&call.addresses, workplace)).await?;
        // A control plane is a node already.
        if !has_role(&self.manifest, &machine, Role::ControlPlane) {
            let address = address.to_string();
            let place = node_registration(&machine, &address, &labelled);
            self.join_worker(call, &documents, &place).await?;
        }
        let job = jobs.worker(node_labels::region_and_zone(&labelled));
        self.access.run(&machine, &call.addresses, job).await?;
        if call.verb == Verb::Create {
            self.access
                .await_takes_pods(&call.addresses, &machine, PLUGIN_PATIENCE)
                .await?;
        }
        self.finish_node(call, &machine, workplace).await
    }

    /// Changes the timing of a member of etcd.
    pub(crate) async fn member_settings(&self, call: &Call, spec: &ResourceSpec) -> CallResult {
        let ResourceSpec::EtcdMember {
            heartbeat_ms,
            election_ms,
            ..
        } = spec
        else {
            unreachable!("the spec of a member")
        };
        let machine = call.target.machine();
        let documents = KubeadmConfig::of(&self.manifest)?;
        let timing = (*heartbeat_ms, *election_ms);
        let configs = documents.both(|documents| documents.phase(FILLED_BY_NODE));
        let job = NodeJobs::on(&machine, &documents).member(timing, configs, spec.fingerprint());
        self.access.run(&machine, &call.addresses, job).await?;
        Ok(Reply::Done)
    }

    /// Sets labels and taints, and marks the node as finished.
    async fn finish_node(
        &self,
        call: &Call,
        machine: &ResourceId,
        place: &NodeMetadata,
    ) -> CallResult {
        self.access.label(&call.addresses, machine, place).await?;
        let fingerprint = call.resource.as_ref().map(|r| r.spec.fingerprint());
        let fingerprint = fingerprint.expect("the call has a spec");
        let job = jobs::mark_node(call.kind, fingerprint);
        self.access.run(machine, &call.addresses, job).await?;
        Ok(Reply::Done)
    }
}

/// The spec of a member of etcd.
struct MemberSpec {
    address: String,
    heartbeat_ms: u32,
    election_ms: u32,
}

/// The spec of the member in a call, and its fingerprint.
fn member_spec(call: &Call) -> Result<(MemberSpec, u64), ApiError> {
    let spec = call.resource.as_ref().map(|resource| &resource.spec);
    let Some(
        spec @ ResourceSpec::EtcdMember {
            address,
            heartbeat_ms,
            election_ms,
        },
    ) = spec
    else {
        let message = format!(
            "{} {}: the call has no spec of a member",
            call.verb, call.target
        );
        return Err(ApiError::new(ErrorClass::Invalid, message));
    };
    let member = MemberSpec {
        address: address.to_string(),
        heartbeat_ms: *heartbeat_ms,
        election_ms: *election_ms,
    };
    Ok((member, spec.fingerprint()))
}

fn node_registration<'a>(
    machine: &ResourceId,
    address: &str,
    workplace: &'a NodeMetadata,
) -> NodeRegistration<'a> {
    NodeRegistration {
        name: names::node_name(machine),
        address: address.to_owned(),
        labels: &workplace.labels,
        taints: &workplace.taints,
    }
}

/// Whether the pool of a machine has a role.
fn has_role(manifest: &Manifest, machine: &ResourceId, role: Role) -> bool {
    pool(manifest, machine).is_some_and(|pool| pool.roles.contains(&role))
}

fn pool<'a>(
    manifest: &'a Manifest,
    machine: &ResourceId,
) -> Option<&'a quorate_engine::manifest::NodePool> {
    let name = machine.as_str().split('/').nth(1);
    let mut pools = manifest.spec.node_pools.iter();
    pools.find(|pool| Some(pool.name.as_str()) == name)
}

/// Labels and taints with which a new control plane registers. The call that initialises or joins
/// it is about its etcd member and has only the name of the pool. The rest follows when the control
/// plane is updated to its spec.
fn initial_workplace(manifest: &Manifest, machine: &ResourceId) -> NodeMetadata {
    let Some(pool) = pool(manifest, machine) else {
        return NodeMetadata {
            labels: Vec::new(),
            annotations: Vec::new(),
            taints: Vec::new(),
        };
    };
    pool_node_metadata(pool, [])
}

#[cfg(test)]
mod tests;
