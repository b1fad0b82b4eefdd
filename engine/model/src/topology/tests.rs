//! Numbers and mesh addresses that nodes keep.

use super::*;
use quorate_fixtures::manifest;

fn ids(topology: &Topology) -> Vec<&str> {
    topology.nodes.iter().map(|node| node.id.as_str()).collect()
}

#[test]
fn replaced_node_gets_a_new_stable_number() {
    let manifest = manifest(&[("cp", "a", 2, &["control-plane"])]);
    let mut inputs = TopologyInputs::default();
    inputs.retired.insert(ResourceId::new("shop/cp/1"));
    inputs
        .existing
        .extend(["shop/cp/1", "shop/cp/2"].map(ResourceId::new));
    let topology = Topology::resolve(&manifest, &inputs).unwrap();
    assert_eq!(ids(&topology), ["shop/cp/2", "shop/cp/3"]);
    let existing = ["shop/cp/2", "shop/cp/3"].map(ResourceId::new).into();
    let later = TopologyInputs {
        existing,
        ..TopologyInputs::default()
    };
    assert_eq!(
        ids(&Topology::resolve(&manifest, &later).unwrap()),
        ids(&topology)
    );
}

#[test]
fn mesh_address_is_kept() {
    let small = manifest(&[("b", "a", 1, &["worker"])]);
    let first = Topology::resolve(&small, &TopologyInputs::default()).unwrap();
    let addresses = first.allocated.iter().cloned().collect();
    let grown = manifest(&[("a", "a", 2, &["worker"]), ("b", "a", 1, &["worker"])]);
    let inputs = TopologyInputs {
        addresses,
        ..TopologyInputs::default()
    };
    let second = Topology::resolve(&grown, &inputs).unwrap();
    let address = |t: &Topology| t.node(&ResourceId::new("shop/b/1")).unwrap().mesh_address;
    assert_eq!(address(&first), address(&second));
    let all: BTreeSet<_> = second.nodes.iter().map(|node| node.mesh_address).collect();
    assert_eq!(all.len(), 3);
    assert_eq!(
        second.allocated.len(),
        2,
        "only new addresses are to be recorded"
    );
}

#[test]
fn resolve_reports_a_full_mesh() {
    let mut manifest = (*manifest(&[("a", "a", 3, &["worker"])])).clone();
    manifest.spec.mesh.cidr = "10.0.0.0/30".parse().unwrap();
    let error =
        Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default()).unwrap_err();
    assert!(error.to_string().contains("10.0.0.0/30"), "{error}");
    assert!(
        error.to_string().contains("set `spec.mesh.cidr` to `"),
        "{error}"
    );
    let mut wider = manifest.clone();
    wider.spec.mesh.cidr = "10.0.0.0/29".parse().unwrap();
    assert_eq!(
        crate::fixed_settings::changed_fixed_settings(&manifest, &wider),
        []
    );
    Topology::resolve(&Arc::new(wider), &TopologyInputs::default()).unwrap();
}
