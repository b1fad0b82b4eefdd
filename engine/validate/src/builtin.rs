//! Reports settings that conflict with built-in add-ons.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_model::graph::builtin::METRICS_SERVER_MINOR;
use quorate_model::scheduling::has_minor;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let path = |field| view.spec_path("kubernetes").field(field);
    let plugin = kubernetes.cni.name;
    if kubernetes.network_policy.is_some() && plugin.enforces_policies() {
        let message = format!("the network plugin `{plugin}` already enforces NetworkPolicies");
        found.push(
            Finding::error("network-policy-twice", &path("networkPolicy"), message)
                .why("the packet filters of two programs would interfere with each other")
                .fix("remove `networkPolicy`"),
        );
    }
    let Some(metrics) = &kubernetes.metrics_server else {
        return;
    };
    if metrics.manifest.is_none() && !has_minor(view.manifest, METRICS_SERVER_MINOR) {
        let message = format!(
            "the default release of metrics-server needs Kubernetes 1.{METRICS_SERVER_MINOR} or later"
        );
        let path = path("metricsServer");
        found.push(
            Finding::error("metrics-server-unsupported", &path, message)
            .why("while the metrics API fails, Kubernetes cannot finish deleting a namespace")
            .fix(
                "upgrade Kubernetes first, or specify an older release in `metricsServer.manifest`",
            ),
        );
    }
    for (name, value) in &kubernetes.kubelet {
        if name == "tlsCertFile" || (name == "serverTLSBootstrap" && value.as_bool() != Some(true))
        {
            let message = format!("`metricsServer` conflicts with the kubelet setting `{name}`");
            found.push(
                Finding::error("metrics-server-unverified", &path("metricsServer"), message)
                    .why("metrics-server accepts only kubelet certificates from the cluster's CA")
                    .fix("remove that setting from `kubelet`"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const POLICY: &str = "kubernetes/networkPolicy";
    const METRICS: &str = "kubernetes/metricsServer";

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            RuleCase::clean(POLICY, json!({}))
                .and_set(METRICS, json!({}))
                .and_set("kubernetes/localStorage", json!({})),
            case("network-policy-twice", POLICY, json!({}))
                .and_set("kubernetes/cni/name", "calico"),
            case("metrics-server-unsupported", METRICS, json!({}))
                .and_set("kubernetes/version", "1.33.5")
                .with("kubernetes-version-unsupported")
                .with("cluster-dns-on-one-node"),
            case("metrics-server-unverified", METRICS, json!({}))
                .and_set("kubernetes/kubelet", json!({"serverTLSBootstrap": false})),
        ]
    }

    #[test]
    fn builtin_rules_report_their_codes() {
        assert_codes(cases());
    }
}
