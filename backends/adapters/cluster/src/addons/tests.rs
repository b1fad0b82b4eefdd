mod labels;
mod workloads;

use super::*;
use crate::fake::{addresses, assert_contains, assert_error, serve_api, serve_api_with_etcd};
use quorate_fake_cluster::{FakeApi, TestEtcd, call, control_plane, manifest};
use quorate_manifest::manifest::{
    CniName, DataSet, Domain, Manifest, Mtu, Preference, ProviderKind, Spread, Storage,
    StorageEngine, WhenUnsatisfiable, Workload,
};
use quorate_manifest::units::Bytes;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::NodeMetadata;
use quorate_model::scheduling::PROVIDER;
use quorate_model::storage::local_volumes;
use quorate_placement::label::{REGION, ZONE};
use serde_json::Value;

const FLANNEL: &str = r#"
kind: ConfigMap
apiVersion: v1
metadata: {name: kube-flannel-cfg, namespace: kube-flannel}
data:
  cni-conf.json: "{}"
  net-conf.json: |
    {"Network": "10.244.0.0/16", "EnableNFTables": false, "Backend": {"Type": "vxlan"}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-flannel-ds, namespace: kube-flannel}
spec:
  selector: {matchLabels: {app: flannel}}
  template:
    metadata: {labels: {app: flannel}}
    spec:
      containers:
      - name: kube-flannel
        args: [--ip-masq, --kube-subnet-mgr]
"#;

const CALICO: &str = r#"
kind: ConfigMap
apiVersion: v1
metadata: {name: calico-config, namespace: kube-system}
data: {veth_mtu: "0", calico_backend: bird}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node, namespace: kube-system}
spec:
  template:
    spec:
      containers:
      - name: calico-node
        env:
        - {name: CALICO_IPV4POOL_IPIP, value: Always}
        - {name: IP, value: autodetect}
        livenessProbe: {exec: {command: [/bin/calico-node, -felix-live, -bird-live]}}
"#;

/// The default output of `helm template`.
const CILIUM: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: cilium-config, namespace: kube-system}
data:
  ipam: "cluster-pool"
  cluster-pool-ipv4-cidr: "10.0.0.0/8"
  cluster-pool-ipv4-mask-size: "24"
"#;

/// The test manifest with a different pod network and MTU.
fn with_network(mtu: Mtu, mesh: Mtu) -> Manifest {
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.mesh.mtu = mesh;
    let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
    kubernetes.pod_cidr = "10.99.0.0/16".parse().unwrap();
    kubernetes.cni.mtu = mtu;
    manifest
}

/// A manifest with storage and two providers, which have two workers and one worker.
fn with_storage(engine: StorageEngine, spread: Domain) -> Manifest {
    let mut manifest = Manifest::clone(&manifest());
    let pools = &mut manifest.spec.node_pools;
    let mut other = pools[1].clone();
    other.provider = "far".to_owned();
    let host = other.hosts[0].clone();
    other.hosts.push(host);
    pools.push(other);
    manifest.spec.storage = Some(Storage {
        engine,
        replicas: 2,
        spread,
        manifest: None,
    });
    manifest
}

/// A node at the provider `own`, in the region `r` and the zone `z`.
fn located_node() -> NodeMetadata {
    let labels = [(PROVIDER, "own"), (REGION, "r"), (ZONE, "z")];
    serde_json::from_value(json!({"labels": labels, "taints": []})).unwrap()
}

fn with_storage_labels(manifest: &Manifest) -> NodeMetadata {
    node_labels::apply_storage_labels(manifest, &located_node(), &node_labels::Zones::new())
}

/// The objects of Longhorn's release with Quorate's settings. `defaults` is the data of the release's own settings.
fn longhorn_settings(
    defaults: Value,
    spread: Domain,
    keeps_pods: bool,
    version: &str,
) -> Vec<Value> {
    let map = |name: &str, data: Value| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data});
    let class = map("longhorn-storageclass", json!({}));
    let release = vec![map("longhorn-default-setting", defaults), class];
    longhorn::settings(release, 2, spread, keeps_pods, version).unwrap()
}

/// Parses a file of a ConfigMap as JSON.
fn json_file(map: &Value, name: &str) -> Value {
    serde_json::from_str(map["data"][name].as_str().unwrap()).unwrap()
}

#[test]
fn flannel_uses_the_mesh_interface_and_mtu() {
    for (mtu, mesh, expected) in [
        (Mtu::Auto, Mtu::Auto, 1420),
        (Mtu::Auto, Mtu::Fixed(1380), 1380),
        (Mtu::Fixed(1300), Mtu::Auto, 1350),
    ] {
        let objects = manifest_text::parse_objects(FLANNEL).unwrap();
        let objects = cni::flannel(objects, &with_network(mtu, mesh)).unwrap();
        let net = json_file(&objects[0], "net-conf.json");
        assert_eq!(net["Network"], "10.99.0.0/16");
        assert_eq!(net["Backend"], json!({"Type": "vxlan", "MTU": expected}));
        assert_eq!(net["EnableNFTables"], false, "the rest stays");
        let container = &objects[1]["spec"]["template"]["spec"]["containers"][0];
        let expected = json!(["--ip-masq", "--kube-subnet-mgr", "--iface=quorate0"]);
        assert_eq!(container["args"], expected);
    }
    let error = cni::flannel(Vec::new(), &with_network(Mtu::Auto, Mtu::Auto)).unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid);
}

#[test]
fn flannel_keeps_the_selector_of_its_published_release() {
    let mut objects = manifest_text::parse_objects(FLANNEL).unwrap();
    cni::label_flannel(&mut objects);
    let published = json!({"app": "flannel", "k8s-app": "flannel"});
    let daemons = &objects[1]["spec"];
    assert_eq!(daemons["selector"]["matchLabels"], published);
    assert_eq!(daemons["template"]["metadata"]["labels"], published);
    assert_eq!(objects[0].get("spec"), None);
}

/// Without kernel WireGuard, the agent recreates the mesh interface whenever it starts, which deletes Flannel's
/// interface. Flannel recreates it since 0.27.4 (flannel-io/flannel#2247).
#[test]
fn flannel_recovers_with_the_mesh_interface() {
    let url = cni::release_url(CniName::Flannel).unwrap();
    let tag = url.split('/').find(|part| part.starts_with('v')).unwrap();
    let version = versions::version_numbers(tag).unwrap();
    assert!(version[..] >= [0, 27, 4][..], "{tag}");
}

#[test]
fn calico_uses_the_mesh_without_bgp() {
    let objects = manifest_text::parse_objects(CALICO).unwrap();
    let objects = cni::calico(objects, &with_network(Mtu::Auto, Mtu::Auto)).unwrap();
    let expected = json!({"veth_mtu": "1370", "calico_backend": "vxlan"});
    assert_eq!(objects[0]["data"], expected);
    let container = &objects[1]["spec"]["template"]["spec"]["containers"][0];
    let variable = |name: &str| {
        let all = container["env"].as_array().unwrap();
        let mut found = all.iter().filter(|variable| variable["name"] == name);
        let value = found.next().unwrap()["value"].as_str().unwrap().to_owned();
        assert!(found.next().is_none(), "{name} is there once");
        value
    };
    assert_eq!(variable("CALICO_IPV4POOL_CIDR"), "10.99.0.0/16");
    assert_eq!(variable("CALICO_IPV4POOL_IPIP"), "Never");
    assert_eq!(variable("CALICO_IPV4POOL_VXLAN"), "Always");
    assert_eq!(variable("IP_AUTODETECTION_METHOD"), "interface=quorate0");
    assert_eq!(variable("IP"), "autodetect");
    let probe = &container["livenessProbe"]["exec"]["command"];
    assert_eq!(*probe, json!(["/bin/calico-node", "-felix-live"]));
}

#[test]
fn cilium_uses_the_mesh_mtu_and_pod_cidr() {
    let data = |text: &str, manifest: &Manifest| {
        let objects = cni::cilium(manifest_text::parse_objects(text).unwrap(), manifest).unwrap();
        objects[0]["data"].clone()
    };
    let mut manifest = with_network(Mtu::Auto, Mtu::Auto);
    let expected = json!({
        "mtu": "1420", "ipam": "cluster-pool", "enable-service-topology": "true",
        "cluster-pool-ipv4-cidr": "10.99.0.0/16", "cluster-pool-ipv4-mask-size": "24",
    });
    assert_eq!(data(CILIUM, &manifest), expected);
    // Nodes at this provider use a private network with a smaller MTU.
    manifest.spec.providers[0].kind = ProviderKind::Hetzner;
    assert_eq!(data(CILIUM, &manifest)["mtu"], "1370");
    let other = CILIUM.replace("cluster-pool\"", "kubernetes\"");
    assert_eq!(
        data(&other, &manifest)["cluster-pool-ipv4-cidr"],
        "10.0.0.0/8"
    );
    let error = cni::cilium(Vec::new(), &manifest).unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid);
}

#[test]
fn cilium_reaches_the_api_through_the_proxy_of_its_node() {
    let adapted = |pod: Value| {
        let mut objects = manifest_text::parse_objects(CILIUM).unwrap();
        objects.push(json!({"kind": "DaemonSet", "spec": {"template": {"spec": pod}}}));
        let objects = cni::cilium(objects, &manifest()).unwrap();
        objects[1]["spec"]["template"]["spec"].clone()
    };
    let variable = |name: &str, value: &str| json!({"name": name, "value": value});
    let host = |address| variable("KUBERNETES_SERVICE_HOST", address);
    let port = variable("KUBERNETES_SERVICE_PORT", "7443");
    let agent = adapted(json!({
        "hostNetwork": true,
        "initContainers": [{"name": "config"}],
        "containers": [{"env": [variable("A", "b")]}],
    }));
    let expected = json!({
        "hostNetwork": true,
        "initContainers": [{"name": "config", "env": [host("127.0.0.1"), port]}],
        "containers": [{"env": [variable("A", "b"), host("127.0.0.1"), port]}],
    });
    assert_eq!(agent, expected);
    for same in [
        json!({"containers": [{"name": "hubble-relay"}]}),
        json!({"hostNetwork": true, "containers": [{"env": [host("api.example.com")]}]}),
    ] {
        assert_eq!(adapted(same.clone()), same);
    }
}

#[tokio::test]
async fn cilium_keeps_the_installed_address_pool() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), CILIUM).unwrap();
    let mut manifest = with_network(Mtu::Auto, Mtu::Auto);
    let cni = &mut manifest.spec.kubernetes.as_mut().unwrap().cni;
    cni.name = CniName::Cilium;
    cni.manifest = Some(file.path().to_str().unwrap().to_owned());

    let (api, access) = serve_api(manifest).await;
    let path = "/api/v1/namespaces/kube-system/configmaps/cilium-config";
    let pool = || api.get(path).unwrap()["data"]["cluster-pool-ipv4-cidr"].clone();

    access.install_network(&addresses()).await.unwrap();
    assert_eq!(pool(), "10.99.0.0/16");
    let older = json!({"metadata": {"name": "cilium-config"},
                       "data": {"cluster-pool-ipv4-cidr": "10.0.0.0/8"}});
    api.put(path, older);
    access.install_network(&addresses()).await.unwrap();
    assert_eq!(pool(), "10.0.0.0/8");
}

#[test]
fn longhorn_spreads_replicas_by_the_manifest() {
    for (spread, soft) in [(Domain::Node, "true"), (Domain::Provider, "false")] {
        let keeps_pods = spread == Domain::Node;
        let objects = longhorn_settings(json!({}), spread, keeps_pods, "v1.11.3");
        let settings = json_file(&objects[0], "default-setting.yaml");
        assert_eq!(settings["replica-zone-soft-anti-affinity"], soft);
        assert_eq!(
            settings["node-down-pod-deletion-policy"] == "do-nothing",
            keeps_pods
        );
        assert_eq!(settings["default-replica-count"], "2");
        let class = json_file(&objects[1], "storageclass.yaml");
        assert_eq!(class["parameters"]["numberOfReplicas"], "2");
        assert_eq!(class["metadata"]["name"], "longhorn");
    }
    assert!(
        longhorn::settings(Vec::new(), 2, Domain::Node, false, "v1.11.3").is_err(),
        "another release"
    );

    let manifest = with_storage(StorageEngine::Longhorn, Domain::Provider);
    let classes = longhorn::classes(&local_volumes(&manifest));
    let shape = |class: &Value| {
        let parameters = &class["parameters"];
        json!([
            class["metadata"]["name"],
            parameters["numberOfReplicas"],
            parameters["nodeSelector"]
        ])
    };
    let expected = [
        json!(["longhorn-own", "1", "provider-own"]),
        json!(["longhorn-far", "2", "provider-far"]),
    ];
    assert_eq!(classes.iter().map(shape).collect::<Vec<_>>(), expected);
    let tags = longhorn::node_tags("far");
    assert_eq!(tags.1, r#"["provider-far"]"#, "what the classes select");
}

#[test]
fn longhorn_keeps_the_settings_of_its_release() {
    let own = "priority-class: \"longhorn-critical\"\nbackup-concurrent-limit: 4\n\
               disable-revision-counter: \"{\\\"v1\\\":\\\"true\\\"}\"\ndefault-replica-count: 9";
    let settings = |version| {
        let defaults = json!({"default-setting.yaml": own});
        let objects = longhorn_settings(defaults, Domain::Node, false, version);
        json_file(&objects[0], "default-setting.yaml")
    };
    let new = settings("v1.11.3");
    for (name, value) in [
        ("priority-class", "longhorn-critical"),
        ("backup-concurrent-limit", "4"),
        ("disable-revision-counter", r#"{"v1":"true"}"#),
        ("default-replica-count", "2"),
        ("node-drain-policy", "allow-if-replica-is-stopped"),
        ("offline-replica-rebuilding", "true"),
    ] {
        assert_eq!(new[name], value, "{name}");
    }
    assert_eq!(settings("v1.7.2").get("offline-replica-rebuilding"), None);
}

#[test]
fn ceph_gets_disruption_budgets() {
    let objects = storage(&with_storage(StorageEngine::RookCeph, Domain::Node));
    assert_eq!(
        objects[0]["spec"]["disruptionManagement"]["managePodBudgets"],
        true
    );
}

#[test]
fn storage_of_an_earlier_revision_counts_as_changed() {
    let read = |mark: &Value| marked_fingerprint(&serde_json::from_value(mark.clone()).unwrap());
    let mut mark = marker::storage_marker(0xABC, "rook/ceph:v1.20.6");
    assert_eq!(read(&mark), 0xABC);
    mark["metadata"]["annotations"] = json!({"quorate.dev/fingerprint": "0000000000000abc"});
    assert_eq!(read(&mark), 0);
}

#[tokio::test]
async fn storage_reads_the_release_from_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        Some(path.to_str().unwrap().to_owned())
    };
    let map = |name: &str| {
        format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{}}\n")
    };
    let maps = map("longhorn-default-setting") + &map("longhorn-storageclass");
    let manifest = with_storage(StorageEngine::Longhorn, Domain::Provider);
    let pool = |engine, file| ResourceSpec::StoragePool {
        keeps_pods: false,
        engine,
        replicas: 2,
        spread: Domain::Provider,
        manifest: file,
        local_volumes: local_volumes(&manifest),
    };
    let of = async |pool: ResourceSpec| {
        let objects = releases::storage(&manifest, &pool, None).await;
        objects.map(|(all, _)| {
            all.iter()
                .map(|it| it["kind"].to_string())
                .collect::<String>()
        })
    };
    let longhorn = pool(StorageEngine::Longhorn, write("longhorn.yaml", &maps));
    let expected = r#""ConfigMap""ConfigMap""StorageClass""StorageClass""#;
    assert_eq!(of(longhorn).await.unwrap(), expected);
    let rook = pool(
        StorageEngine::RookCeph,
        write("rook.yaml", &map("operator")),
    );
    let kinds = of(rook).await.unwrap();
    assert!(kinds.starts_with(r#""ConfigMap""CephCluster""#), "{kinds}");

    for (bad, why) in [
        (write("flannel.yaml", FLANNEL), "no ConfigMap longhorn"),
        (write("broken.yaml", "a: [1"), "line 1"),
        (Some("no-such-file.yaml".to_owned()), "no-such-file.yaml"),
    ] {
        let error = of(pool(StorageEngine::Longhorn, bad)).await.unwrap_err();
        assert_error(&error, ErrorClass::Invalid, why);
    }
}

#[test]
fn ceph_spreads_replicas_by_the_manifest() {
    for (spread, domain, key, count) in [
        (Domain::Node, "host", "kubernetes.io/hostname", 4),
        (Domain::Zone, "zone", "topology.kubernetes.io/zone", 4),
        // The provider with two workers gets its own pool and class.
        (
            Domain::Provider,
            "region",
            "topology.kubernetes.io/region",
            6,
        ),
    ] {
        let manifest = with_storage(StorageEngine::RookCeph, spread);
        let objects = rook::cluster(&local_volumes(&manifest), 2, spread, "v1.20.6");
        let pool = objects.iter().find(|it| it["kind"] == "CephBlockPool");
        assert_eq!(pool.unwrap()["spec"]["failureDomain"], domain);
        for daemon in ["mon", "mgr"] {
            let rules = &objects[0]["spec"]["placement"][daemon]["topologySpreadConstraints"];
            assert_eq!(rules[0]["topologyKey"], key);
        }
        assert_eq!(objects.len(), count, "{domain}");
    }

    let manifest = with_storage(StorageEngine::RookCeph, Domain::Provider);
    let objects = rook::cluster(&local_volumes(&manifest), 3, Domain::Provider, "v1.20.6");
    let pool = |name: &str| {
        let mut pools = objects.iter().filter(|o| o["kind"] == "CephBlockPool");
        let found = pools.find(|pool| pool["metadata"]["name"] == name);
        found.unwrap()["spec"].clone()
    };
    let far = pool("replicated-far");
    assert_eq!(far["crushRoot"], "far");
    assert_eq!(far["replicated"]["size"], 2);
    let has_one_replica = |it: &Value| it["spec"]["replicated"]["size"] == 1;
    assert!(!objects.iter().any(has_one_replica));
    let expected = json!({"name": ".mgr", "failureDomain": "region", "enableCrushUpdates": true,
        "replicated": {"size": 3, "requireSafeReplicaSize": true}});
    assert_eq!(pool("builtin-mgr"), expected);
    let unreplicated = rook::cluster(&[], 1, Domain::Provider, "v1.20.6");
    assert_eq!(
        unreplicated.iter().filter(|it| has_one_replica(it)).count(),
        1
    );
    for class in objects.iter().filter(|o| o["kind"] == "StorageClass") {
        let named = class["parameters"]["pool"].as_str().unwrap();
        pool(named);
        assert!(class["parameters"]["csi.storage.k8s.io/node-stage-secret-name"].is_string());
    }
}

#[test]
fn storage_label_is_set_to_the_spread_domain() {
    let labels = |engine, spread| {
        let labels = with_storage_labels(&with_storage(engine, spread)).labels;
        let values: Vec<_> = labels.into_iter().map(|(_, value)| value).collect();
        values.join(" ")
    };
    use StorageEngine::{Longhorn, RookCeph};
    assert_eq!(labels(Longhorn, Domain::Zone), "own r z");
    assert_eq!(labels(Longhorn, Domain::Region), "z own r r");
    assert_eq!(labels(Longhorn, Domain::Provider), "z own r own");
    assert_eq!(labels(RookCeph, Domain::Provider), "own own z");
    let without_storage = with_storage_labels(&manifest());
    assert_eq!(without_storage, located_node());
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn apply_objects_writes_the_storage_marker() {
    if !TestEtcd::is_available() {
        return;
    }
    let (_etcd, api, access) = serve_api_with_etcd().await;
    let read_call = call(Verb::Read, &control_plane(1), &[control_plane(1)]);
    assert_eq!(access.observe(&read_call).await.unwrap().storage, None);

    let objects = [
        marker::storage_marker(0xABC, "longhorn-manager:v1.11.2"),
        json!({"apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": "there"}}),
    ];
    access.apply_objects(&addresses(), &objects).await.unwrap();
    assert!(api.get("/api/v1/namespaces/there").is_some());
    assert_eq!(
        access.observe(&read_call).await.unwrap().storage,
        Some(0xABC)
    );
    let requests = api.store.lock().unwrap().requests.join("\n");
    assert_contains(&requests, "fieldManager=quorate");
    assert_contains(&requests, "force=true");

    let unknown = [
        json!({"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster",
        "metadata": {"name": "c"}}),
    ];
    let error = access
        .apply_objects(&addresses(), &unknown)
        .await
        .unwrap_err();
    assert_eq!(
        error.class,
        ErrorClass::Busy,
        "its definition may exist soon: {error}"
    );
}

#[tokio::test]
async fn network_plugin_comes_from_the_file_that_a_refusal_asks_for() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let field = "spec.kubernetes.cni.manifest";
    let with = |name, path: Option<&str>| {
        let mut manifest = with_network(Mtu::Auto, Mtu::Auto);
        let cni = &mut manifest.spec.kubernetes.as_mut().unwrap().cni;
        (cni.name, cni.manifest) = (name, path.map(str::to_owned));
        manifest
    };
    let missing = releases::network(&with(CniName::Cilium, None)).await;
    let url = cni::release_url(CniName::Flannel).unwrap();
    let changed = checksums::verify(url, FLANNEL.as_bytes(), field);
    for (name, text, error) in [
        (CniName::Cilium, CILIUM, missing.unwrap_err()),
        (CniName::Flannel, FLANNEL, changed.unwrap_err()),
    ] {
        assert!(error.detail.ends_with(field), "{error}");
        std::fs::write(&file, text).unwrap();
        let objects = releases::network(&with(name, file.path().to_str())).await;
        assert!(!objects.unwrap().is_empty());
    }
}
