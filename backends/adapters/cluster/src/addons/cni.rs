//! Adapts the manifests of network plugins to the mesh. The mesh interface is the underlay for packets between nodes,
//! so the pod MTU is the mesh MTU minus the VXLAN overhead.

use super::release_edits::{container, find_object, unexpected_manifest};
use quorate_manifest::manifest::{CniName, Kubernetes, Manifest, Mtu};
use quorate_model::call::ApiError;
use quorate_model::graph::{API_PROXY_PORT, mesh_mtu};
use serde_json::{Value, json};

/// The mesh's interface on every node.
const INTERFACE: &str = "quorate0";
/// Bytes that VXLAN over IPv4 adds: 20 IPv4, 8 UDP, 8 VXLAN, 14 Ethernet (RFC 7348).
const VXLAN_OVERHEAD: u16 = 50;
/// The ConfigMap with Cilium's settings, in `kube-system`.
pub(super) const CILIUM: &str = "cilium-config";
/// Cilium's setting for the pod range in the mode `cluster-pool`.
pub(super) const CILIUM_POOL: &str = "cluster-pool-ipv4-cidr";

/// The URL of the release that Quorate installs by default.
pub(super) fn release_url(name: CniName) -> Option<&'static str> {
    match name {
        // Since 0.27.4, Flannel recreates its interface when the mesh interface is recreated.
        CniName::Flannel => Some(
            "https://raw.githubusercontent.com/flannel-io/flannel/v0.28.9/Documentation/kustomization/kube-flannel/kube-flannel.yml",
        ),
        CniName::Calico => Some(
            "https://raw.githubusercontent.com/projectcalico/calico/v3.31.7/manifests/calico.yaml",
        ),
        CniName::Cilium | CniName::Bridge => None,
    }
}

/// The MTU of pod interfaces, in bytes.
fn pod_mtu(manifest: &Manifest, kubernetes: &Kubernetes) -> u16 {
    match kubernetes.cni.mtu {
        Mtu::Fixed(bytes) => bytes,
        Mtu::Auto => mesh_mtu(manifest).saturating_sub(VXLAN_OVERHEAD),
    }
}

fn kubernetes(manifest: &Manifest) -> &Kubernetes {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    kubernetes.expect("a cluster with a network plugin has Kubernetes")
}

/// Adds the label that Flannel's kustomization adds to a release's source manifest. Existing clusters have it in the
/// selector of their DaemonSet, and a selector is immutable.
pub(super) fn label_flannel(objects: &mut [Value]) {
    let label = |labels: &mut Value| labels["k8s-app"] = json!("flannel");
    for object in objects {
        label(&mut object["metadata"]["labels"]);
        if object["kind"] == "DaemonSet" {
            label(&mut object["spec"]["selector"]["matchLabels"]);
            label(&mut object["spec"]["template"]["metadata"]["labels"]);
        }
    }
}

/// Sets up Flannel with VXLAN over the mesh.
pub(super) fn flannel(
    mut objects: Vec<Value>,
    manifest: &Manifest,
) -> Result<Vec<Value>, ApiError> {
    let settings = kubernetes(manifest);
    let config = find_object(&mut objects, "ConfigMap", "kube-flannel-cfg")?;
    let text = config["data"]["net-conf.json"].as_str().unwrap_or_default();
    let mut net: Value =
        serde_json::from_str(text).map_err(|_| unexpected_manifest("net-conf.json"))?;
    net["Network"] = json!(settings.pod_cidr.to_string());
    // Flannel expects the MTU of the underlay and subtracts the overhead itself.
    let underlay_mtu = pod_mtu(manifest, settings) + VXLAN_OVERHEAD;
    net["Backend"] = json!({"Type": "vxlan", "MTU": underlay_mtu});
    config["data"]["net-conf.json"] = json!(serde_json::to_string(&net).expect("plain data"));

    let daemon_set = find_object(&mut objects, "DaemonSet", "kube-flannel-ds")?;
    // The release tolerates no NoExecute taint, so the nodes of a pool with one would have no pod network.
    daemon_set["spec"]["template"]["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
    let arguments = container(daemon_set, "kube-flannel")?["args"].as_array_mut();
    let arguments = arguments.ok_or_else(|| unexpected_manifest("the arguments of flannel"))?;
    let iface_flag = format!("--iface={INTERFACE}");
    arguments.retain(|argument| !argument.as_str().is_some_and(|a| a.starts_with("--iface=")));
    arguments.push(json!(iface_flag));
    Ok(objects)
}

/// Sets up Calico with VXLAN over the mesh, without BGP.
pub(super) fn calico(mut objects: Vec<Value>, manifest: &Manifest) -> Result<Vec<Value>, ApiError> {
    let settings = kubernetes(manifest);
    let config = find_object(&mut objects, "ConfigMap", "calico-config")?;
    config["data"]["veth_mtu"] = json!(pod_mtu(manifest, settings).to_string());
    config["data"]["calico_backend"] = json!("vxlan");

    let daemon_set = find_object(&mut objects, "DaemonSet", "calico-node")?;
    let node = container(daemon_set, "calico-node")?;
    for probe in ["livenessProbe", "readinessProbe"] {
        if let Some(command) = node[probe]["exec"]["command"].as_array_mut() {
            // Without BGP these probes would always fail.
            command.retain(|word| !word.as_str().is_some_and(|word| word.starts_with("-bird-")));
        }
    }
    let variables = node["env"].as_array_mut();
    let variables =
        variables.ok_or_else(|| unexpected_manifest("the environment of calico-node"))?;
    for (name, value) in [
        ("CALICO_IPV4POOL_CIDR", settings.pod_cidr.to_string()),
        ("CALICO_IPV4POOL_IPIP", "Never".to_owned()),
        ("CALICO_IPV4POOL_VXLAN", "Always".to_owned()),
        ("IP_AUTODETECTION_METHOD", format!("interface={INTERFACE}")),
    ] {
        variables.retain(|variable| variable["name"] != name);
        variables.push(json!({"name": name, "value": value}));
    }
    Ok(objects)
}

/// Sets the MTU, the pod range and the API server address in the user's Cilium manifest, and enables topology-aware
/// Service routing.
pub(super) fn cilium(mut objects: Vec<Value>, manifest: &Manifest) -> Result<Vec<Value>, ApiError> {
    let settings = kubernetes(manifest);
    let data = &mut find_object(&mut objects, "ConfigMap", CILIUM)?["data"];
    // Like Flannel, Cilium expects the MTU of the underlay.
    data["mtu"] = json!((pod_mtu(manifest, settings) + VXLAN_OVERHEAD).to_string());
    // Cilium selects a Service's endpoint even when kube-proxy runs. It prefers the CoreDNS pod on the client's own
    // node only with this setting (cilium/cilium#44771, since 1.20).
    data["enable-service-topology"] = json!("true");
    // In other modes Kubernetes assigns the addresses, or the user has configured them.
    if data["ipam"] == "cluster-pool" {
        data[CILIUM_POOL] = json!(settings.pod_cidr.to_string());
    }
    objects.iter_mut().for_each(use_api_proxy);
    Ok(objects)
}

/// Points host-network pods at their node's API server proxy, unless they already specify another address.
///
/// Cilium's agent cannot use the Service `kubernetes` once the agent has run on a node. Cilium marks the agent's
/// connections, and a Cilium rule then prevents kube-proxy from masquerading them. These connections therefore enter
/// the mesh with the machine's public address, and are dropped.
pub(super) fn use_api_proxy(object: &mut Value) {
    const HOST: &str = "KUBERNETES_SERVICE_HOST";
    const PORT: &str = "KUBERNETES_SERVICE_PORT";
    let pod = object.pointer_mut("/spec/template/spec");
    let Some(pod) = pod.filter(|pod| pod["hostNetwork"] == true) else {
        return;
    };
    for list in ["initContainers", "containers"] {
        let containers = pod.get_mut(list).and_then(Value::as_array_mut);
        let containers = containers.into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            let given = container.get("env").and_then(Value::as_array);
            let mut variables = given.cloned().unwrap_or_default();
            if variables.iter().any(|one| one["name"] == HOST) {
                continue;
            }
            variables.retain(|one| one["name"] != PORT);
            variables.push(json!({"name": HOST, "value": "127.0.0.1"}));
            variables.push(json!({"name": PORT, "value": API_PROXY_PORT.to_string()}));
            container.insert("env".to_owned(), variables.into());
        }
    }
}

/// Cilium's pod range, if Cilium assigns the addresses itself.
pub(super) fn cilium_pool(objects: &mut [Value]) -> Option<&mut Value> {
    let config = find_object(objects, "ConfigMap", CILIUM).ok()?;
    config["data"].get_mut(CILIUM_POOL)
}
