use super::*;
use crate::resource::ResourceSpec;
use crate::topology::TopologyInputs;
use quorate_fixtures::manifest;
use quorate_manifest::manifest::Manifest;
use serde_json::json;

fn desired(pools: &[(&str, &str, u32, &[&str])]) -> Desired {
    let topology = Topology::resolve(&manifest(pools), &TopologyInputs::default()).unwrap();
    Desired::of(Arc::new(topology))
}

#[test]
fn control_plane_needs_its_machine() {
    let desired = desired(&[("cp", "a", 1, &["control-plane"])]);
    let ids: Vec<_> = desired
        .resources()
        .map(|resource| resource.id.to_string())
        .collect();
    assert_eq!(
        ids,
        [
            "shop/cp/1",
            "shop/cp/1/api-proxy",
            "shop/cp/1/control-plane",
            "shop/cp/1/etcd",
            "shop/cp/1/host",
            "shop/cp/1/links",
            "shop/cp/1/peer",
            "shop/firewall.a/fsn1",
            "shop/network.a/fsn1",
        ]
    );
    let needs = |id: &str| {
        let needs = desired.dependencies(&ResourceId::new(id));
        needs
            .into_iter()
            .map(ResourceId::as_str)
            .collect::<Vec<_>>()
    };
    assert_eq!(needs("shop/cp/1/control-plane"), ["shop/cp/1/etcd"]);
    assert_eq!(
        needs("shop/cp/1"),
        ["shop/firewall.a/fsn1", "shop/network.a/fsn1"]
    );
}

#[test]
fn host_spec_changes_when_a_machine_becomes_a_control_plane() {
    let planes = |roles: &[&str]| {
        let desired = desired(&[("n", "a", 1, roles)]);
        let host = ResourceId::new("shop/n/1/host");
        let host = desired.resources().find(|resource| resource.id == host);
        matches!(
            host.unwrap().spec,
            ResourceSpec::Host {
                is_control_plane: true,
                ..
            }
        )
    };
    assert!(planes(&["control-plane"]));
    assert!(planes(&["control-plane", "worker"]));
    assert!(!planes(&["worker"]));
    assert!(!planes(&["load-balancer"]));
}

#[test]
fn certificate_names_keep_the_internal_api_name() {
    let pools: &[(_, _, _, &[_])] = &[("cp", "a", 1, &["control-plane", "load-balancer"])];
    let mut manifest = Arc::unwrap_or_clone(manifest(pools));
    let names = |manifest: &Manifest| {
        let settings = manifest.spec.kubernetes.as_ref().unwrap();
        certificate_names(manifest, settings)
    };
    assert_eq!(names(&manifest), ["127.0.0.1", "api.shop.internal"]);
    let balancer = json!({"name": "api", "pools": ["cp"],
        "roles": [{"name": "api", "kind": "api", "port": 8443}]});
    let dns = json!({"provider": "a", "zone": "example.com", "hostname": "k8s",
        "loadBalancer": "api"});
    manifest.spec.load_balancers = vec![serde_json::from_value(balancer).unwrap()];
    manifest.spec.dns = vec![serde_json::from_value(dns).unwrap()];
    assert_eq!(api_name(&manifest), "k8s.example.com");
    assert_eq!(
        names(&manifest),
        ["127.0.0.1", "api.shop.internal", "k8s.example.com"]
    );
    manifest.spec.dns[0].hostname = "@".to_owned();
    assert_eq!(api_name(&manifest), "example.com");
}

#[test]
fn annotations_change_the_fingerprint_only_when_present() {
    let plain = manifest(&[("w", "a", 1, &["worker"])]);
    let worker = |manifest: &Arc<Manifest>| {
        let topology = Topology::resolve(manifest, &TopologyInputs::default()).unwrap();
        let id = ResourceId::new("shop/w/1/worker");
        let worker = Desired::of(Arc::new(topology)).get(&id).unwrap().clone();
        serde_json::to_value(&worker.spec).unwrap()["place"].take()
    };
    assert_eq!(worker(&plain).get("annotations"), None);
    let mut noted = Manifest::clone(&plain);
    let note = ("example.com/team".to_owned(), "web".to_owned());
    noted.spec.node_pools[0].annotations.extend([note]);
    let expected = json!([["example.com/team", "web"]]);
    assert_eq!(worker(&Arc::new(noted))["annotations"], expected);
}

#[test]
fn settings_change_the_fingerprint_only_when_present() {
    let plain = manifest(&[
        ("n", "a", 1, &["control-plane"]),
        ("w", "a", 1, &["worker"]),
    ]);
    let specs = |manifest: &Arc<Manifest>| {
        let topology = Topology::resolve(manifest, &TopologyInputs::default()).unwrap();
        let desired = Desired::of(Arc::new(topology));
        ["shop/n/1/control-plane", "shop/w/1/worker"].map(|id| {
            let resource = desired.get(&ResourceId::new(id)).unwrap();
            serde_json::to_value(&resource.spec).unwrap()
        })
    };
    // Machines of older releases have the fingerprint of a spec without this field.
    assert!(
        specs(&plain)
            .iter()
            .all(|spec| spec.get("settings").is_none())
    );
    let mut limited = Manifest::clone(&plain);
    let kubernetes = limited.spec.kubernetes.as_mut().unwrap();
    kubernetes.kubelet = [("podPidsLimit".to_owned(), json!(4096))].into();
    for spec in specs(&Arc::new(limited)) {
        assert_eq!(spec["settings"], json!({"kubelet.podPidsLimit": "4096"}));
    }
}

#[test]
fn new_node_leaves_other_specs_unchanged() {
    let small = desired(&[("cp", "a", 3, &["control-plane"])]);
    let large = desired(&[
        ("cp", "a", 3, &["control-plane"]),
        ("w", "b", 1, &["worker"]),
    ]);
    for resource in small.resources() {
        assert_eq!(
            large.get(&resource.id).unwrap().spec,
            resource.spec,
            "{}",
            resource.id
        );
    }
}
