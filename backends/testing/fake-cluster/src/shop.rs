//! The cluster that tests use: its manifest, its machines and calls for it.

use quorate_manifest::manifest::{Manifest, load};
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, ResourceId};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Returns the manifest of the cluster `shop`: three control plane nodes and one worker node, all static hosts.
pub fn manifest() -> Arc<Manifest> {
    let text = r#"
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  kubernetes: {version: 1.30.4}
  providers: [{name: own, type: static}]
  nodePools:
    - name: cp
      provider: own
      roles: [control-plane]
      hosts: [{address: 192.0.2.1}, {address: 192.0.2.2}, {address: 192.0.2.3}]
    - name: w
      provider: own
      roles: [worker]
      hosts: [{address: 192.0.2.4}]
"#;
    let loaded = load(text.as_bytes(), None);
    Arc::new(
        loaded
            .manifest
            .unwrap_or_else(|| panic!("{:?}", loaded.diagnostics)),
    )
}

/// Returns the ID of a control plane machine, such as `shop/cp/1`.
pub fn control_plane(number: u32) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

/// Returns a call to the cluster adapter for the etcd member on `machine`, with addresses for the `known` machines.
pub fn call(verb: Verb, machine: &ResourceId, known: &[ResourceId]) -> Call {
    let address = |id: &ResourceId| (id.clone(), Ipv4Addr::new(192, 0, 2, 1));
    Call {
        adapter: AdapterId::Cluster,
        verb,
        target: machine.child("etcd"),
        kind: Kind::EtcdMember,
        resource: None,
        key: IdempotencyKey(1),
        addresses: known.iter().map(address).collect(),
        peers: PeerTable::default(),
        serial: None,
    }
}
