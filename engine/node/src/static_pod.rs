//! The parsed manifest of a static pod. Fields that Quorate does not know are preserved.

use crate::{paths, yaml};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fmt;

/// The kubelet restarts a static pod when this annotation changes.
pub(crate) const RESTART_KEY: &str = "quorate.dev/certificate";

/// A static pod of a control plane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// The etcd member.
    Etcd,
    /// The API server.
    ApiServer,
    /// The controller manager.
    ControllerManager,
    /// The scheduler.
    Scheduler,
}

impl Component {
    /// All components, in dependency order.
    pub const ALL: [Self; 4] = [
        Self::Etcd,
        Self::ApiServer,
        Self::ControllerManager,
        Self::Scheduler,
    ];

    /// The components that are versioned with Kubernetes.
    pub const KUBERNETES: [Self; 3] = [Self::ApiServer, Self::ControllerManager, Self::Scheduler];

    /// The name of the component's binary, container and manifest.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::ApiServer => "kube-apiserver",
            Self::ControllerManager => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
        }
    }

    /// The path of the component's manifest.
    #[must_use]
    pub fn path(self) -> String {
        self.path_in(paths::MANIFESTS)
    }

    /// The path of a manifest with the same name in `dir`.
    #[must_use]
    pub fn path_in(self, dir: &str) -> String {
        format!("{dir}/{}.yaml", self.name())
    }
}

/// The manifest of a static pod with at least one container. Its `Display` output is YAML.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaticPod {
    #[serde(default)]
    metadata: PodMetadata,
    spec: PodSpec,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PodMetadata {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PodSpec {
    containers: Vec<PodContainer>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PodContainer {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    command: Vec<String>,
    image: String,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl StaticPod {
    /// Returns `None` if the text is not a pod manifest.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        yaml::parse(text).filter(|pod: &Self| !pod.spec.containers.is_empty())
    }

    /// The image of the first container.
    #[must_use]
    pub fn image(&self) -> &str {
        &self.spec.containers[0].image
    }

    /// The tag of the first container's image, such as `v1.35.2`.
    #[must_use]
    pub fn tag(&self) -> &str {
        image_tag(self.image())
    }

    /// The value of the first argument `--NAME=VALUE`.
    #[must_use]
    pub fn flag(&self, name: &str) -> Option<&str> {
        let mut command = self.spec.containers[0].command.iter();
        command.find_map(|word| flag_value(word, name))
    }

    /// Sets an argument. A new argument is inserted in sorted order, as kubeadm does.
    pub fn set_flag(&mut self, name: &str, value: &str) {
        let (command, flag) = (
            &mut self.spec.containers[0].command,
            format!("--{name}={value}"),
        );
        let old = command.iter().position(|it| flag_value(it, name).is_some());
        command.retain(|it| flag_value(it, name).is_none());
        let later = command
            .iter()
            .position(|it| it.starts_with("--") && *it > flag);
        command.insert(old.or(later).unwrap_or(command.len()), flag);
    }

    /// The value of the annotation with which Quorate last restarted the pod.
    #[must_use]
    pub fn restart_marker(&self) -> Option<&str> {
        self.metadata
            .annotations
            .get(RESTART_KEY)
            .map(String::as_str)
    }

    /// Returns the pod with the restart marker set or removed.
    #[must_use]
    pub fn with_restart_marker(mut self, marker: Option<&str>) -> Self {
        let annotations = &mut self.metadata.annotations;
        match marker {
            Some(marker) => annotations.insert(RESTART_KEY.to_owned(), marker.to_owned()),
            None => annotations.remove(RESTART_KEY),
        };
        self
    }
}

impl fmt::Display for StaticPod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&yaml::render(self))
    }
}

fn flag_value<'a>(word: &'a str, name: &str) -> Option<&'a str> {
    word.strip_prefix("--")?
        .strip_prefix(name)?
        .strip_prefix('=')
}

/// The tag of an image; empty if it has none.
pub(crate) fn image_tag(image: &str) -> &str {
    let reference = image.split('@').next().unwrap_or_default();
    let last = reference.rsplit('/').next().unwrap_or_default();
    last.split_once(':').map_or("", |(_, tag)| tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A manifest in the format that kubeadm writes.
    const POD: &str = "\
apiVersion: v1
kind: Pod
metadata:
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://10.88.0.1:2379
  creationTimestamp: null
  name: etcd
spec:
  containers:
  - command:
    - etcd
    - --election-timeout=1000
    - --initial-cluster=shop-cp-1=https://10.88.0.1:2380,shop-cp-2=https://10.88.0.2:2380
    - --initial-cluster-state=existing
    - --listen-client-urls=https://127.0.0.1:2379,https://10.88.0.1:2379
    image: registry.example.com:5000/etcd:3.6.5-0
    livenessProbe:
      httpGet:
        path: /livez
        port: 2381
    resources:
      requests:
        cpu: 100m
  hostNetwork: true
status: {}
";

    #[test]
    fn a_pod_is_written_as_kubeadm_has_written_it() {
        let pod = StaticPod::parse(POD).unwrap();
        assert_eq!(pod.to_string(), POD);
        assert_eq!((pod.tag(), pod.flag("election")), ("3.6.5-0", None));
    }

    #[test]
    fn flags_are_replaced_in_their_place_or_added_in_order() {
        let mut pod = StaticPod::parse(POD).unwrap();
        pod.set_flag("election-timeout", "2500");
        pod.set_flag("heartbeat-interval", "250");
        let changed = "2500\n    - --heartbeat-interval=250\n";
        assert_eq!(pod.to_string(), POD.replace("1000\n", changed));
    }

    /// Go parses YAML 1.1, and the kubelet ignores a pod that has a number or a boolean where a string is expected.
    #[test]
    fn strings_that_look_like_other_types_are_quoted() {
        for mark in [
            "1234567890123456",
            "0000000000000017",
            "0000000000000089",
            "12345678901234e5",
            "1e23456789012345",
            "0b01010101010101",
            "1_000",
            "on",
            "y",
            "null",
            "2026-12-29",
            "a: b #c",
        ] {
            let pod = StaticPod::parse(POD)
                .unwrap()
                .with_restart_marker(Some(mark));
            let text = pod.to_string();
            assert!(
                !text.contains(&format!("{RESTART_KEY}: {mark}\n")),
                "{mark}"
            );
            assert_eq!(StaticPod::parse(&text), Some(pod));
        }
    }

    #[test]
    fn text_that_is_not_a_pod_is_rejected() {
        for text in ["", "\0\0", "spec: {containers: []}", "a: [", "api"] {
            assert_eq!(StaticPod::parse(text), None, "{text}");
        }
    }
}
