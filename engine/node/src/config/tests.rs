//! kubeadm's configuration for each release.

use super::registration::may_label_itself;
use super::*;
use quorate_manifest::manifest::{TaintEffect, load};
use quorate_model::graph::Desired;
use quorate_model::resource::ResourceSpec;
use quorate_model::topology::{Topology, TopologyInputs};
use std::sync::Arc;

const MANIFEST: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: shop
spec:
  kubernetes:
    version: VERSION
    cni: {name: bridge}
    etcd: {heartbeat: 150ms}
    certSans: [203.0.113.9]
    kubelet:
      cgroupDriver: cgroupfs
      evictionHard: {memory.available: 0%}
    kubeProxy: {conntrack: {maxPerCore: 0}}
  providers:
    - {name: lab, type: static}
  nodePools:
    - name: cp
      provider: lab
      roles: [control-plane]
      hosts: [{address: 192.0.2.1}]
    - name: w
      provider: lab
      roles: [worker]
      hosts: [{address: 192.0.2.2}]
";

fn manifest(version: &str) -> Arc<Manifest> {
    let text = MANIFEST.replace("VERSION", version);
    let loaded = load(text.as_bytes(), None);
    assert!(!loaded.has_errors(), "{:?}", loaded.diagnostics);
    Arc::new(loaded.manifest.expect("it is one"))
}

fn labels_and_taints() -> (Vec<(String, String)>, Vec<Taint>) {
    let label = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    let labels = vec![
        label("node-restriction.kubernetes.io/x", "y"),
        label("quorate.dev/pool", "cp"),
        label("topology.kubernetes.io/region", "fsn1"),
    ];
    let taints = vec![Taint {
        key: "node-role.kubernetes.io/control-plane".to_owned(),
        value: String::new(),
        effect: TaintEffect::NoSchedule,
    }];
    (labels, taints)
}

/// Returns a release's configurations for the first control plane node, another one, and a worker.
fn documents(version: &str) -> [String; 3] {
    let manifest = manifest(version);
    let documents = KubeadmConfig::of(&manifest).unwrap();
    let (labels, taints) = labels_and_taints();
    let registration = |name: &str, address: &str| NodeRegistration {
        name: name.to_owned(),
        provider_id: format!("quorate://{}", name.replace('-', "/")),
        address: address.to_owned(),
        labels: &labels,
        taints: &taints,
    };
    let live = values(documents.version(), false);
    let mut credentials = JoinCredentials {
        token: "abcdef.0123456789abcdef".to_owned(),
        ca_cert_hash: format!("sha256:{:064}", 7),
        certificate_key: Some(format!("{:064}", 8)),
        files: Vec::new(),
        missing_files: Vec::new(),
    };
    let init = documents.init(&registration("shop-cp-1", "10.88.0.1"), &live);
    let endpoint = "127.0.0.1:7443";
    let control_plane = documents.join(
        &registration("shop-cp-2", "10.88.0.2"),
        &credentials,
        endpoint,
    );
    credentials.certificate_key = None;
    let worker = NodeRegistration {
        taints: &[],
        ..registration("shop-w-1", "10.88.0.3")
    };
    [
        init,
        control_plane,
        documents.join(&worker, &credentials, endpoint),
    ]
}

fn values(version: &str, has_signer: bool) -> LocalValues {
    LocalValues {
        address: "10.88.0.1".to_owned(),
        heartbeat_ms: 150,
        election_ms: 1_500,
        version: version.to_owned(),
        has_signer,
    }
}

/// The configuration for single phases.
fn phase(documents: &KubeadmConfig<'_>) -> String {
    documents.phase(&values(documents.version(), true))
}

#[test]
fn config_of_each_api_version() {
    for version in ["1.20.2", "1.28.3", "1.31.1", "1.35.0"] {
        insta::assert_snapshot!(version, documents(version).join("---\n"));
    }
}

#[test]
fn certificate_names_cover_all_endpoints() {
    let manifest = manifest("1.35.0");
    let topology = Topology::resolve(&manifest, &TopologyInputs::default()).unwrap();
    let desired = Desired::of(Arc::new(topology));
    let ours = KubeadmConfig::of(&manifest).unwrap().names();
    let mut control_planes = 0;
    for resource in desired.resources() {
        if let ResourceSpec::ControlPlane { names, .. } = &resource.spec {
            assert_eq!(*names, ours);
            control_planes += 1;
        }
    }
    assert_eq!(control_planes, 1);
}

#[test]
fn kubelet_registers_only_allowed_labels() {
    for (key, may) in [
        ("disk", true),
        ("quorate.dev/pool", true),
        ("example.com/kubernetes.io", true),
        ("notkubernetes.io/x", true),
        ("topology.kubernetes.io/zone", true),
        ("node.kubernetes.io/instance-type", true),
        ("sub.node.kubernetes.io/x", true),
        ("node-role.kubernetes.io/control-plane", false),
        ("node-restriction.kubernetes.io/x", false),
        ("kubernetes.io/x", false),
        ("x.k8s.io/y", false),
    ] {
        assert_eq!(may_label_itself(key), may, "{key}");
    }
}

#[test]
fn join_credentials_stay_out_of_debug() {
    let credentials = JoinCredentials {
        token: "abcdef.0123456789abcdef".to_owned(),
        ca_cert_hash: String::new(),
        certificate_key: Some("00ff".to_owned()),
        files: vec![ServerFile::new(KEY_FILE, "secret")],
        missing_files: Vec::new(),
    };
    assert_eq!(format!("{credentials:?}"), "JoinCredentials(..)");
}

/// The manifest with these fields below `spec.kubernetes`.
fn manifest_with(version: &str, fields: Value) -> Manifest {
    let mut value = serde_json::to_value(&*manifest(version)).unwrap();
    let kubernetes = value["spec"]["kubernetes"].as_object_mut().unwrap();
    kubernetes.extend(fields.as_object().unwrap().clone());
    serde_json::from_value(value).unwrap()
}

/// Every field of the API server.
fn all_fields() -> Value {
    json!({
        "apiServer": {
            "audit": {"level": "Request", "maxAge": 7,
                      "rules": [{"level": "None", "users": ["backup"]}]},
            "encryption": {},
            "oidc": {"issuerUrl": "https://login.example.com", "clientId": "shop",
                     "groupsClaim": "groups",
                     "ca": "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n"},
            "podSecurity": {"exemptNamespaces": ["monitoring"]},
            "extraArgs": [{"name": "profiling", "value": "true"},
                          {"name": "oidc-required-claim", "value": "team=a"},
                          {"name": "oidc-required-claim", "value": "team=b"}],
            "extraVolumes": [{"name": "tls", "hostPath": "/etc/tls", "mountPath": "/tls",
                              "readOnly": true, "pathType": "Directory"}],
        },
        "controllerManager": {"extraArgs": {"terminated-pod-gc-threshold": "100"}},
        "scheduler": {"extraArgs": {"v": "2"}},
    })
}

#[test]
fn config_with_every_setting() {
    let manifest = manifest_with("1.35.0", all_fields());
    let documents = KubeadmConfig::of(&manifest).unwrap();
    let mut text = phase(&documents);
    for file in documents.server_files() {
        text.push_str(&format!("--- # {}\n{}", file.name, file.text));
    }
    insta::assert_snapshot!("settings", text);
}

/// The names of the API server's arguments, in a release that has them as a list.
fn argument_names(text: &str) -> Vec<String> {
    let cluster = text.split("---\n").nth(1).unwrap();
    let cluster: Value = serde_json::from_str(cluster).unwrap();
    let arguments = cluster["apiServer"]["extraArgs"].as_array();
    let names = arguments.into_iter().flatten();
    names
        .map(|one| one["name"].as_str().unwrap().to_owned())
        .collect()
}

/// Arguments that every API server gets. `quorate check` uses the list of the other arguments, which is tested below,
/// to find those that are set twice.
const SHUTDOWN_ARGUMENTS: [&str; 2] = [
    "shutdown-delay-duration",
    "shutdown-watch-termination-grace-period",
];

#[test]
fn fields_set_the_arguments_that_they_name() {
    let mut fields = all_fields();
    let server = fields["apiServer"].as_object_mut().unwrap();
    server.remove("extraArgs");
    let oidc = server["oidc"].as_object_mut().unwrap();
    for name in ["usernameClaim", "usernamePrefix", "groupsPrefix"] {
        oidc.insert(name.to_owned(), json!("x"));
    }
    let manifest = manifest_with("1.35.0", fields);
    let documents = KubeadmConfig::of(&manifest).unwrap();
    let plain = phase(&documents.clone().with_defaults_of(None));
    let mut names = argument_names(&plain);
    names.retain(|name| !SHUTDOWN_ARGUMENTS.contains(&name.as_str()));
    names.sort_unstable();
    let mut expected = documents.settings().api_server.arguments_of_fields();
    expected.sort_unstable();
    assert_eq!(names, expected);
}

#[test]
fn cluster_without_our_defaults_has_those_of_kubeadm() {
    let manifest = manifest("1.35.0");
    let documents = KubeadmConfig::of(&manifest).unwrap();
    let [ours, plain] = [Some("1"), None].map(|it| phase(&documents.clone().with_defaults_of(it)));
    assert_eq!(argument_names(&plain), SHUTDOWN_ARGUMENTS);
    assert!(!plain.contains("profiling") && !plain.contains("extraVolumes"));
    assert!(argument_names(&ours).contains(&"audit-log-path".to_owned()));
    let quiet = manifest_with("1.35.0", json!({"apiServer": {"audit": {"level": "None"}}}));
    let documents = KubeadmConfig::of(&quiet).unwrap();
    assert_eq!(documents.server_files(), []);
    assert!(!phase(&documents).contains("audit"));
}

#[test]
fn manifest_settings_override_kubelet_and_kube_proxy_defaults() {
    let theirs = json!({"a": {"x": 1}, "b": [2]});
    let Value::Object(theirs) = theirs else {
        unreachable!()
    };
    let ours = json!({"a": {"x": 0, "y": 0}, "b": [0, 0], "c": 0});
    let document = merged(("v", "K"), ours, &theirs);
    let expected = json!({
        "apiVersion": "v", "kind": "K", "a": {"x": 1, "y": 0}, "b": [2], "c": 0
    });
    assert_eq!(Value::Object(document), expected);
}

#[test]
fn only_new_clusters_deny_external_ips_unless_the_manifest_disables_that() {
    let disabled = json!({"disable-admission-plugins": "DenyServiceExternalIPs"});
    let new = ServerFile::defaults().text;
    for (marker, arguments, denies) in [
        (new.as_str(), json!({}), true),
        ("1\n", json!({}), false),
        (new.as_str(), disabled, false),
    ] {
        let manifest = manifest_with("1.35.0", json!({"apiServer": {"extraArgs": arguments}}));
        let documents = KubeadmConfig::of(&manifest).unwrap();
        let text = phase(&documents.with_defaults_of(Some(marker)));
        let found = text.contains("NodeRestriction,DenyServiceExternalIPs");
        assert_eq!(found, denies, "{marker} {arguments}");
    }
}
