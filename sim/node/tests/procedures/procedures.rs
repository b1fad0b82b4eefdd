//! Runs procedures on the model, as the adapter does for the engine's calls.

use crate::model::Machine;
use crate::surroundings::Surroundings;
use quorate_manifest::manifest::{Manifest, load};
use quorate_model::resource::ResourceId;
use quorate_node::{
    Finished, JoinCredentials, JoinState, KubeadmConfig, LocalValues, NodeRegistration, NodeResult,
    NodeRole, NodeSession, ServerFile,
};
use serde_json::{Value, json};
use std::task::{Context, Poll, Waker};

/// The release of most tests, the next release, and a release whose configuration uses maps instead of lists.
pub(crate) const VERSION: &str = "1.35.12";
pub(crate) const NEXT: &str = "1.36.8";
pub(crate) const BEFORE_V1BETA4: &str = "1.28.3";

/// A key file template, for which the machine generates one key.
pub(crate) const FIRST_KEY: &str = "name: @NAME@\nsecret: @SECRET@\n";

/// A manifest with these fields below `spec.kubernetes`.
pub(crate) fn manifest_with(version: &str, fields: Value) -> Manifest {
    let mut kubernetes = json!({"version": version, "cni": {"name": "bridge"}});
    kubernetes
        .as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    let roles = ["control-plane", "worker"];
    let pool = json!({"name": "cp", "provider": "lab", "roles": roles, "hosts": [{"address": "192.0.2.1"}]});
    let spec = json!({"kubernetes": kubernetes, "providers": [{"name": "lab", "type": "static"}], "nodePools": [pool]});
    let text = json!({"apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec});
    let loaded = load(text.to_string().as_bytes(), None);
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{:?}", loaded.diagnostics))
}

pub(crate) fn manifest(version: &str) -> Manifest {
    manifest_with(version, json!({}))
}

pub(crate) fn node<'a>(machine: &'a mut Machine, manifest: &'a Manifest) -> NodeSession<'a> {
    let id = ResourceId::new("shop/cp/1");
    NodeSession::new(machine, manifest, &id).unwrap()
}

/// The model responds immediately, so a procedure needs no async runtime.
pub(crate) fn run<T>(
    procedure: impl Future<Output = NodeResult<Finished<T>>>,
) -> NodeResult<Finished<T>> {
    match Box::pin(procedure)
        .as_mut()
        .poll(&mut Context::from_waker(Waker::noop()))
    {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("a procedure waits for nothing but its driver"),
    }
}

pub(crate) fn registration() -> NodeRegistration<'static> {
    NodeRegistration {
        name: "shop-cp-1".to_owned(),
        provider_id: "quorate://shop/cp/1".to_owned(),
        address: "10.88.0.1".to_owned(),
        labels: &[],
        taints: &[],
    }
}

fn server_files(manifest: &Manifest) -> Vec<ServerFile> {
    let config = KubeadmConfig::of(manifest).unwrap();
    let key = config
        .encryption()
        .map(|_| ServerFile::new(quorate_node::KEY_FILE, FIRST_KEY));
    config.server_files().into_iter().chain(key).collect()
}

/// Returns the procedure's notes.
pub(crate) fn init(machine: &mut Machine, manifest: &Manifest) -> NodeResult<Vec<String>> {
    let values = LocalValues {
        address: "10.88.0.1".to_owned(),
        heartbeat_ms: 100,
        election_ms: 1_000,
        version: KubeadmConfig::of(manifest).unwrap().version().to_owned(),
        has_signer: false,
    };
    let files = [server_files(manifest), vec![ServerFile::defaults()]].concat();
    Ok(run(quorate_node::init(
        node(machine, manifest),
        &registration(),
        &values,
        &files,
        0xabc,
    ))?
    .notes)
}

pub(crate) fn update_control_plane(machine: &mut Machine, manifest: &Manifest) -> NodeResult {
    run(quorate_node::update_control_plane(
        node(machine, manifest),
        &registration(),
        &server_files(manifest),
    ))?;
    run(quorate_node::mark_node(
        node(machine, manifest),
        NodeRole::ControlPlane,
        0x77,
    ))
    .map(drop)
}

pub(crate) fn update_worker(machine: &mut Machine, manifest: &Manifest) -> NodeResult {
    run(quorate_node::update_worker(node(machine, manifest), None))?;
    let session = node(machine, manifest);
    run(quorate_node::mark_node(session, NodeRole::Worker, 0x77)).map(drop)
}

/// Joins a machine to the cluster, and updates it to its spec.
pub(crate) fn join(
    machine: &mut Machine,
    manifest: &Manifest,
    credentials: &JoinCredentials,
) -> NodeResult {
    let member = credentials.certificate_key.as_ref().map(|_| 0xdef);
    let role = member.map_or(NodeRole::Worker, |_| NodeRole::ControlPlane);
    let state = run(quorate_node::join_state(node(machine, manifest), role))?.value;
    if state != JoinState::Joined || member.is_some() {
        let credentials = Some(credentials).filter(|_| state.needs_credentials());
        run(quorate_node::join(
            node(machine, manifest),
            &registration(),
            credentials,
            member,
        ))?;
    }
    match role {
        NodeRole::ControlPlane => update_control_plane(machine, manifest),
        NodeRole::Worker => update_worker(machine, manifest),
    }
}

/// A machine before it becomes a node.
pub(crate) fn prepared(manifest: &Manifest, cluster: Surroundings) -> Machine {
    Machine::prepared(KubeadmConfig::of(manifest).unwrap().version(), cluster)
}

/// The first control plane node of a cluster that has other such nodes by now.
pub(crate) fn control_plane(manifest: &Manifest) -> Machine {
    let mut machine = prepared(manifest, Surroundings::default());
    init(&mut machine, manifest).unwrap();
    update_control_plane(&mut machine, manifest).unwrap();
    machine.cluster.has_other_servers = true;
    machine.take_actions();
    machine
}

/// Credentials from a control plane node, and a machine that can join with them.
pub(crate) fn invited(
    first: &mut Machine,
    manifest: &Manifest,
    role: NodeRole,
) -> (Machine, JoinCredentials) {
    let invitation = quorate_node::create_join_credentials(
        node(first, manifest),
        "shop-cp-2",
        role,
        "sha256:7".to_owned(),
    );
    let credentials = run(invitation).unwrap().value;
    (
        prepared(manifest, first.cluster.for_another_machine()),
        credentials,
    )
}

/// A machine that can join a new cluster as a worker, and its credentials.
pub(crate) fn invited_worker(manifest: &Manifest) -> (Machine, JoinCredentials) {
    invited(&mut control_plane(manifest), manifest, NodeRole::Worker)
}

pub(crate) fn worker(manifest: &Manifest) -> Machine {
    let (mut machine, credentials) = invited_worker(manifest);
    join(&mut machine, manifest, &credentials).unwrap();
    machine.take_actions();
    machine
}

/// Asserts that a procedure has failed with this class, and with these words in its message.
#[track_caller]
pub(crate) fn assert_fails<T>(
    result: NodeResult<T>,
    class: quorate_model::call::ErrorClass,
    words: &str,
) {
    let error = result.err().expect("it fails");
    assert!(
        error.class == class && error.detail.contains(words),
        "{:?}: {error}",
        error.class
    );
}
