//! Tests that the translation carries over the settings that a real cluster needs.

use super::SMALL;
use crate::load;
use quorate_manifest::manifest::Cluster;

fn translated(edits: &[(&str, &str)]) -> Cluster {
    let text = edits.iter().fold(SMALL.to_owned(), |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replacen(from, to, 1)
    });
    let loaded = load(text.as_bytes(), None);
    assert!(!loaded.has_errors(), "{:?}", loaded.diagnostics);
    loaded.manifest.unwrap().spec
}

#[test]
fn proxy_follows_its_mode() {
    let own = Some("http://p:1");
    for (vendor, fields, expected) in [
        ("aws", "'on', endpoint: 'http://p:1'", own),
        ("aws", "'on'", Some("http://proxy.claudie.io:8880")),
        ("aws", "default, endpoint: 'http://p:1'", None),
        ("hetzner", "default, endpoint: 'http://p:1'", own),
        ("hetzner", "default", None),
        ("hetzner", "'off', endpoint: 'http://p:1'", None),
    ] {
        let proxy =
            format!("installationProxy: {{noProxy: '*.a, b,', mode: {fields}}}\n        network");
        let egress = translated(&[("hetzner", vendor), ("network", &proxy)]).egress;
        assert_eq!(egress.proxy.as_deref(), expected, "{vendor} {fields}");
        let direct = egress.no_proxy.join(",");
        assert_eq!(direct.starts_with(".a,b,10.0.0.0/24,"), expected.is_some());
    }
}

#[test]
fn machine_spec_orders_gpus_and_sizes_flexible_shapes() {
    for (vendor, name, size, attached, offered) in [
        ("gcp", "n1-standard-4", "", Some(2), Some(&2)),
        ("gcp", "g2-standard-24", "", None, Some(&2)),
        ("gcp", "e2-medium", "", None, None),
        ("oci", "VM.Standard.E4.Flex", " 6/8", None, Some(&2)),
        ("oci", "VM.Standard.A1.Flex", " 3/8", None, Some(&2)),
    ] {
        let fields = format!(
            "4, serverType: {name}, machineSpec: {{cpuCount: 3, memory: 8, nvidiaGpu: 2, nvidiaGpuType: t4}}"
        );
        let spec = translated(&[("hetzner", vendor), ("4, serverType: t", &fields)]);
        let pool = &spec.node_pools[1];
        assert_eq!(pool.machine_type, Some(format!("{name}{size}")));
        assert_eq!(
            pool.gpus.as_ref().map(|it| it.count.get()),
            attached,
            "{name}"
        );
        assert_eq!(
            pool.extended_resources.get("nvidia.com/gpu"),
            offered,
            "{name}"
        );
    }
}

#[test]
fn regions_of_an_openstack_project_are_providers_that_fail_together() {
    let spec = translated(&[("hetzner", "ovh"), ("region: r", "region: GRA9")]);
    let pools = spec.node_pools.iter().map(|it| it.provider.as_str());
    assert_eq!(
        pools.collect::<Vec<_>>(),
        ["gra9-htz", "r-htz", "static", "r-htz"]
    );
    for (provider, class) in spec.providers.iter().zip([None, Some("longhorn-htz-zone")]) {
        assert_eq!(provider.failure_groups, ["htz"]);
        assert_eq!(provider.storage_class.as_deref(), class);
    }
}

#[test]
fn long_provider_name_is_shortened_and_keeps_its_storage_class() {
    let provider = translated(&[("htz", "a-name-of-16-chr"); 5])
        .providers
        .remove(0);
    assert_eq!(provider.name.len(), 15);
    assert_eq!(
        provider.storage_class.unwrap(),
        "longhorn-a-name-of-16-chr-zone"
    );
}

#[test]
fn provider_without_pools_stays_so_that_its_machines_can_be_deleted() {
    let more =
        "  - {name: gone, providerType: aws, secretRef: {name: s, namespace: x}}\n  nodePools";
    assert_eq!(translated(&[("nodePools", more)]).providers[1].name, "gone");
}

#[test]
fn list_from_kubectl_is_read() {
    let item = SMALL.replace('\n', "\n  ");
    let list = format!("kind: List\nitems:\n- {{apiVersion: v1, kind: Secret}}\n- {item}");
    let loaded = load(list.as_bytes(), None);
    assert_eq!(loaded.diagnostics.len(), 1, "{:?}", loaded.diagnostics);
    assert_eq!(loaded.manifest.unwrap().spec, translated(&[]));
}

#[test]
fn annotation_replaces_kubernetes_settings() {
    let with = |fields: &str| format!("small, annotations: {{quorate.dev/kubernetes: '{fields}'}}");
    let spec = translated(&[(
        "small",
        &with("{imageRepository: mirror, networkPolicy: null}"),
    )]);
    let mut expected = translated(&[]).kubernetes.unwrap();
    assert!(expected.network_policy.take().is_some());
    expected.image_repository = Some("mirror".to_owned());
    assert_eq!(spec.kubernetes, Some(expected));
    for wrong in ["imageRepo: mirror", "[", "mirror"] {
        let text = SMALL.replacen("small", &with(wrong), 1);
        assert_eq!(load(text.as_bytes(), None).manifest, None, "{wrong}");
    }
}

#[test]
fn large_network_is_limited_to_what_the_pod_range_allows() {
    let large = ("/24", "/16");
    let pods = (
        "small",
        "small, annotations: {quorate.dev/kubernetes: 'podCidr: 10.244.0.0/14'}",
    );
    assert_eq!(translated(&[large]).mesh.cidr.prefix_len(), 24);
    assert_eq!(translated(&[large, pods]).mesh.cidr.prefix_len(), 22);
}
