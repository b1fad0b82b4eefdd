//! The adapter against a fake daemon that closes connections at any point, and against a real
//! libvirt.

mod advice;
mod containers;
mod daemon;
mod lost_connections;
mod power;
mod real;
mod virtual_machines;

use super::metadata::LibvirtMetadata;
use super::{HypervisorSession, LibvirtAdapter, LibvirtUri};
use quorate_adapter_contract::{Owner, ProviderAdapter as _, ProviderInstance, labels};
use quorate_manifest::manifest;
use quorate_model::call::{AdapterId, Call, CallResult, ErrorClass, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, OpenPort, Resource, ResourceId, ResourceSpec};
use quorate_testing::conformance::{ConformanceSample, SwitchOff};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ9bZb1J2mTQ0pG2p7M1c1dT4d6nUdQGq7tE0sQ0o4xY q";

pub(super) fn owner(cluster: &str, uid: u64) -> Owner {
    Owner {
        cluster: cluster.to_owned(),
        uid,
        provider: "a".to_owned(),
    }
}

/// The metadata of a resource of the cluster `shop`, without notes.
pub(super) fn sample_metadata(id: &str, kind: Kind) -> LibvirtMetadata {
    LibvirtMetadata::new(labels::OwnershipLabels {
        owner: owner("shop", 7),
        id: ResourceId::new(id),
        kind,
        fingerprint: 0xfeed,
        key: IdempotencyKey(2),
    })
}

/// Each test and each run uses its own cluster name.
pub(super) fn instance(cluster: &str, uid: u64, endpoint: &str) -> ProviderInstance {
    let provider = json!({"name": "lab", "type": "libvirt", "endpoint": endpoint});
    let provider: manifest::Provider = serde_json::from_value(provider).expect("a provider");
    ProviderInstance {
        owner: owner(cluster, uid),
        ssh_keys: vec![KEY.to_owned()],
        ..ProviderInstance::new(cluster, uid, provider, None)
    }
}

pub(super) fn resource(id: String, spec: ResourceSpec) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(id),
        provider: "lab".to_owned(),
        spec,
    })
}

pub(super) fn network(cluster: &str, cidr: &str) -> Arc<Resource> {
    let spec = ResourceSpec::Network {
        region: "r1".to_owned(),
        cidr: cidr.parse().expect("a network"),
    };
    resource(format!("{cluster}/network.lab/r1"), spec)
}

pub(super) fn firewall(cluster: &str, public_ports: &[u16]) -> Arc<Resource> {
    let spec = ResourceSpec::Firewall {
        region: "r1".to_owned(),
        mesh_port: 51820,
        public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    };
    resource(format!("{cluster}/firewall.lab/r1"), spec)
}

pub(super) fn machine(cluster: &str, number: usize, size: &str, image: &str) -> Arc<Resource> {
    let spec = machine_spec("r1", size, image);
    resource(format!("{cluster}/w/{number}"), spec)
}

fn machine_spec(region: &str, size: &str, image: &str) -> ResourceSpec {
    ResourceSpec::Machine {
        region: region.to_owned(),
        zone: region.to_owned(),
        machine_type: size.to_owned(),
        image: image.to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    }
}

pub(super) fn call(verb: Verb, resource: &Arc<Resource>, key: u64) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from("lab")),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::clone(resource)),
        key: IdempotencyKey(key),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

pub(super) fn list_of(cluster: &str) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from("lab")),
        verb: Verb::List,
        target: ResourceId::new(cluster),
        kind: Kind::Machine,
        resource: None,
        key: IdempotencyKey(0),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

pub(super) async fn send_call(
    libvirt: &LibvirtAdapter,
    verb: Verb,
    resource: &Arc<Resource>,
) -> CallResult {
    libvirt.call(&call(verb, resource, 7)).await
}

/// Returns a callback that powers a machine off, as `virsh destroy` does.
fn switch_off(target: LibvirtUri) -> SwitchOff {
    Box::new(move |machine| {
        let (target, name) = (target.clone(), labels::object_name(&machine.id));
        Box::pin(async move {
            let session = HypervisorSession::open(&target, "ssh").await.unwrap();
            let domain = session.domain(&name).await.unwrap().expect("it exists");
            session.destroy_domain(&domain).await.unwrap();
        })
    })
}

/// A network, a firewall and two machines for the conformance suite.
pub(super) fn sample<'a>(
    cluster: &str,
    cidr: &str,
    image: &str,
    other: &'a LibvirtAdapter,
) -> ConformanceSample<'a> {
    let resources = vec![
        network(cluster, cidr),
        firewall(cluster, &[443]),
        machine(cluster, 1, "1x128MiB", image),
        machine(cluster, 2, "1x128MiB", image),
    ];
    let nowhere = machine_spec("nowhere", "1x128MiB", image);
    let nowhere = resource(format!("{cluster}/w/9"), nowhere);
    ConformanceSample {
        cluster: ResourceId::new(cluster),
        owner: owner(cluster, 1),
        adapter_id: AdapterId::Provider(Arc::from("lab")),
        updates: vec![firewall(cluster, &[80, 443])],
        in_use: vec![resources[0].id.clone()],
        refused: vec![
            (machine(cluster, 8, "cx22", image), ErrorClass::Invalid),
            (nowhere, ErrorClass::NotFound),
        ],
        other_owner: Some((other, resources.clone())),
        switch_off: Some(switch_off(
            other.target().expect("a valid endpoint").clone(),
        )),
        resources,
        addresses: Vec::new(),
        secrets: vec!["PRIVATE KEY".to_owned()],
        timeout: Duration::from_secs(60),
        poll: Duration::from_millis(50),
    }
}
