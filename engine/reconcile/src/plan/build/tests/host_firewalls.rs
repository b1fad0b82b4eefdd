//! A plan says which ports a host firewall closes, wherever they may have been open.

use super::*;
use quorate_manifest::manifest::{Firewall, ProviderKind};
use quorate_model::resource::ResourceId;
use serde_json::{from_value, json};

/// A control plane node at a cloud, and a worker on one of the user's own servers.
fn with_own_server() -> Manifest {
    let cloud = small_manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("own", "rack", 1, &["worker"]),
    ]);
    let mut manifest = Manifest::clone(&cloud);
    manifest.spec.providers[1].kind = ProviderKind::Static;
    let pool = &mut manifest.spec.node_pools[1];
    pool.count = None;
    pool.hosts = from_value(json!([{"address": "192.0.2.17"}])).unwrap();
    manifest
}

fn reason(plan: &Plan, machine: &str) -> String {
    let step = find_step(plan, &format!("update shop/{machine}/peer"));
    step.reason.clone()
}

#[test]
fn first_host_firewall_says_what_it_closes() {
    let manifest = with_own_server();
    let mut observed = built(&manifest);
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
    for machine in ["shop/cp/1", "shop/own/1"] {
        let report = report_of(&mut observed, &ResourceId::new(machine));
        report.unfiltered = true;
        let mut peer = report.installed.iter_mut();
        peer.find(|(kind, _)| *kind == Kind::Peer).unwrap().1 = 0;
    }
    let plan = planned(&manifest, &observed);
    let cloud = "differs from the manifest: the host firewall will allow inbound traffic only for SSH, \
         the mesh, 6443; its pods cannot reach the cloud's metadata service";
    assert_eq!(reason(&plan, "cp/1"), cloud);
    let own = "differs from the manifest: the new host firewall closes kubelet (10250), kube-proxy \
         (10256), VXLAN (8472), Cilium's health (4240), Hubble (4244), node ports (30000-32767) \
         to the outside";
    assert_eq!(reason(&plan, "own/1"), own);
}

#[test]
fn firewall_of_the_manifest_says_what_stays_open_on_own_servers() {
    let manifest = with_own_server();
    let observed = built(&manifest);
    let mut closed = manifest.clone();
    closed.spec.firewall = Some(Firewall {
        ports: vec!["30000-32767".parse().unwrap()],
        allow_metadata: true,
        ..Firewall::default()
    });
    let plan = planned(&closed, &observed);
    assert_eq!(reason(&plan, "cp/1"), "differs from the manifest");
    let own = "differs from the manifest: the host firewall will allow inbound traffic only for SSH, \
         the mesh, 30000-32767";
    assert_eq!(reason(&plan, "own/1"), own);
}
