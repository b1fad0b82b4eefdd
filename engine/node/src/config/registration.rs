//! How a node registers: its labels, its taints and the arguments of its kubelet.

use super::{KubeadmConfig, NodeRegistration};
use quorate_manifest::manifest::{Taint, TaintEffect};
use serde_json::{Map, Value, json};

impl KubeadmConfig<'_> {
    pub(super) fn registration(&self, node: &NodeRegistration<'_>) -> Value {
        self.registration_with(node, None)
    }

    /// Like [`Self::registration`], for a joining control plane node. The node is Ready before its etcd member is, and
    /// kubeadm taints it only after both are. So the kubelet registers with the taints, as a worker's kubelet does.
    pub(super) fn tainted_registration(&self, node: &NodeRegistration<'_>) -> Value {
        let taints: Vec<_> = node.taints.iter().map(taint_argument).collect();
        let argument = (!taints.is_empty()).then(|| ("register-with-taints", taints.join(",")));
        self.registration_with(node, argument)
    }

    fn registration_with(
        &self,
        node: &NodeRegistration<'_>,
        argument: Option<(&str, String)>,
    ) -> Value {
        let labels = node.labels.iter().filter(|(key, _)| may_label_itself(key));
        let labels: Vec<_> = labels
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        let mut arguments = vec![
            ("node-ip", node.address.clone()),
            ("provider-id", node.provider_id.clone()),
        ];
        if !labels.is_empty() {
            arguments.push(("node-labels", labels.join(",")));
        }
        arguments.extend(argument);
        let taints: Vec<_> = node.taints.iter().map(taint).collect();
        json!({
            "name": node.name,
            "criSocket": self.release.runtime(),
            "taints": taints,
            "kubeletExtraArgs": self.release.arguments(&arguments),
        })
    }
}

fn effect(taint: &Taint) -> &'static str {
    match taint.effect {
        TaintEffect::NoSchedule => "NoSchedule",
        TaintEffect::PreferNoSchedule => "PreferNoSchedule",
        TaintEffect::NoExecute => "NoExecute",
    }
}

fn taint_argument(taint: &Taint) -> String {
    format!("{}={}:{}", taint.key, taint.value, effect(taint))
}

fn taint(taint: &Taint) -> Value {
    let mut value = Map::new();
    value.insert("key".into(), json!(taint.key));
    if !taint.value.is_empty() {
        value.insert("value".into(), json!(taint.value));
    }
    value.insert("effect".into(), json!(effect(taint)));
    value.into()
}

/// Whether a kubelet may set this label on its own node. It may set only a few in Kubernetes' own
/// domains (kubernetes.io, "NodeRestriction").
pub(super) fn may_label_itself(key: &str) -> bool {
    let Some((domain, _)) = key.split_once('/') else {
        return true;
    };
    let is_under = |parent: &str| {
        domain
            .strip_suffix(parent)
            .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    if !is_under("kubernetes.io") && !is_under("k8s.io") {
        return true;
    }
    if is_under("node-restriction.kubernetes.io") {
        return false;
    }
    let allowed = [
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
        "topology.kubernetes.io/region",
        "topology.kubernetes.io/zone",
    ];
    allowed.contains(&key) || is_under("kubelet.kubernetes.io") || is_under("node.kubernetes.io")
}
