//! Warns about NetworkPolicies that are not enforced.

use quorate_manifest::manifest::Kubernetes;
use quorate_manifest::text::plain;
use quorate_model::call::ClusterView;

/// Returns `None` if there are no policies, or if all nodes enforce them.
pub(super) fn warning(kubernetes: Option<&Kubernetes>, cluster: &ClusterView) -> Option<String> {
    let (kubernetes, unenforced) = (kubernetes?, cluster.unenforced_policies.as_ref()?);
    let policies = match &unenforced.unknown {
        Some(why) => format!(
            "the cluster may have NetworkPolicies (they cannot be listed: {})",
            plain(why)
        ),
        None => "the cluster has NetworkPolicies".to_owned(),
    };
    if kubernetes.network_policy.is_none() && !kubernetes.cni.name.enforces_policies() {
        return Some(format!(
            "{policies}, but nothing enforces them. Check that they allow the traffic that you need, \
             then set `spec.kubernetes.networkPolicy: {{}}` and apply."
        ));
    }
    let machines: Vec<&str> = unenforced.machines.iter().map(|it| it.as_str()).collect();
    Some(format!(
        "{policies}, but no ready pod enforces them on {}.",
        machines.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::UnenforcedPolicies;
    use quorate_model::resource::ResourceId;
    use serde_json::{Value, json};

    #[test]
    fn field_is_advised_only_where_it_is_missing() {
        let cluster = ClusterView {
            unenforced_policies: Some(Box::new(UnenforcedPolicies {
                machines: vec![ResourceId::new("shop/w/1")],
                unknown: None,
            })),
            ..ClusterView::default()
        };
        for (plugin, field, expected) in [
            (
                "bridge",
                Value::Null,
                "set `spec.kubernetes.networkPolicy: {}`",
            ),
            ("bridge", json!({}), "enforces them on shop/w/1."),
            ("calico", Value::Null, "enforces them on shop/w/1."),
        ] {
            let fields =
                json!({"version": "1.35.2", "cni": {"name": plugin}, "networkPolicy": field});
            let kubernetes: Kubernetes = serde_json::from_value(fields).unwrap();
            let text = warning(Some(&kubernetes), &cluster).unwrap();
            assert!(text.contains(expected), "{text}");
            assert_eq!(warning(Some(&kubernetes), &ClusterView::default()), None);
        }
    }
}
