//! The static pods that kubeadm generates from its configuration, reduced to the parts that procedures and the model
//! read.

use quorate_node::{Component, paths};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Returns the etcd image of a Kubernetes release. Each release has a different image, so each upgrade restarts etcd.
fn etcd_image(release: &str) -> String {
    let version = if release < "v1.34" { "3.5.24" } else { "3.6.5" };
    format!("r/etcd:{version}-{}", release.replace(['v', '.'], ""))
}

/// The images of a release, one per line.
pub(crate) fn images(release: &str) -> String {
    let etcd = etcd_image(release);
    format!("r/kube-proxy:1\nr/pause:3\nr/coredns/coredns:1\n{etcd}\n")
}

/// The node-specific inputs of a pod, in addition to the cluster's configuration.
pub(super) struct PodParams<'a> {
    pub(super) address: &'a str,
    pub(super) release: &'a str,
    /// Whether the node's etcd member joins an existing cluster.
    pub(super) joins: bool,
}

/// The manifest of a pod, as JSON.
pub(super) fn pod(component: Component, config: &Value, params: &PodParams<'_>) -> String {
    let (section, builtin_flag) = match component {
        Component::Etcd => (
            &config["etcd"]["local"],
            params
                .joins
                .then_some(("initial-cluster-state", "existing")),
        ),
        Component::ApiServer => (
            &config["apiServer"],
            Some(("advertise-address", params.address)),
        ),
        Component::ControllerManager => (
            &config["controllerManager"],
            Some(("cluster-signing-cert-file", paths::CA)),
        ),
        Component::Scheduler => (&config["scheduler"], None),
    };
    let image = match component {
        Component::Etcd => etcd_image(params.release),
        _ => format!("r/{}:{}", component.name(), params.release),
    };
    // `extraArgs` is a list since v1beta4, and was a map before.
    let list = section["extraArgs"].as_array().into_iter().flatten();
    let list = list.filter_map(|it| it["name"].as_str().zip(it["value"].as_str()));
    let map = section["extraArgs"].as_object().into_iter().flatten();
    let map = map.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)));
    let flags: BTreeMap<_, _> = builtin_flag.into_iter().chain(list).chain(map).collect();
    let mut command = vec![component.name().to_owned()];
    command.extend(flags.iter().map(|(name, it)| format!("--{name}={it}")));
    json!({"spec": {"containers": [{"command": command, "image": image}]}}).to_string()
}
