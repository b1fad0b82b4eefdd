//! The kubelet settings and the Node's instance type label, as derived from a manifest.

use quorate_manifest::manifest::Kubernetes;
use serde_json::Value;
use std::collections::BTreeMap;

/// The label with the machine type of a node.
pub const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";

/// With this setting, a kubelet requests its serving certificate from the cluster.
const SERVER_TLS_BOOTSTRAP: &str = "serverTLSBootstrap";
const MAX_LABEL_LENGTH: usize = 63;

/// Returns the user's kubelet settings, plus those that other fields of the manifest imply.
#[must_use]
pub fn kubelet_settings(kubernetes: &Kubernetes) -> BTreeMap<String, Value> {
    let mut settings = kubernetes.kubelet.clone();
    if kubernetes.metrics_server.is_some() {
        settings.insert(SERVER_TLS_BOOTSTRAP.to_owned(), Value::Bool(true));
    }
    settings
}

/// Whether kubelets request their serving certificates from the cluster's CA. Quorate must approve those requests.
#[must_use]
pub fn requests_serving_certificates(kubernetes: &Kubernetes) -> bool {
    let settings = kubelet_settings(kubernetes);
    settings.get(SERVER_TLS_BOOTSTRAP) == Some(&Value::Bool(true))
        && !settings.contains_key("tlsCertFile")
}

/// Converts a machine type to a valid label value, or `None` if that is empty. OpenStack flavor names can be any text.
#[must_use]
pub fn instance_type(machine_type: &str) -> Option<String> {
    let sanitize = |c: char| {
        if c.is_ascii_alphanumeric() || "_.".contains(c) {
            c
        } else {
            '-'
        }
    };
    let value: String = machine_type
        .chars()
        .map(sanitize)
        .take(MAX_LABEL_LENGTH)
        .collect();
    let value = value.trim_matches(['-', '_', '.']);
    (!value.is_empty()).then(|| value.to_owned())
}

/// Converts a region or zone to a label value. The names of OCI's availability domains contain a colon.
#[must_use]
pub fn location_label(location: &str) -> String {
    location.replace(':', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instance_type_is_a_valid_label_value() {
        for (machine_type, value) in [
            ("Standard_D2s_v5", Some("Standard_D2s_v5")),
            ("m7i-flex.large", Some("m7i-flex.large")),
            ("2 vCPU (SSD)", Some("2-vCPU--SSD")),
            ("", None),
        ] {
            assert_eq!(instance_type(machine_type).as_deref(), value);
        }
        assert_eq!(instance_type(&"a".repeat(70)), Some("a".repeat(63)));
    }
}
