//! Spreads the controllers of network plugins and storage systems over providers. At best, the upstream manifests put
//! their pods on different nodes, which may all be at one provider.

use crate::api::CONTROL_PLANE;
use crate::workloads::placement::constraint;
use quorate_manifest::manifest::{Manifest, NodePool, Role, Spread, WhenUnsatisfiable};
use quorate_model::scheduling::{EVENLY, has_minor};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The first minor version of Kubernetes that honors `minDomains`.
const MIN_DOMAINS_SINCE: u32 = 27;
/// The label of the operating system, which is the same on all nodes.
const OS: &str = "kubernetes.io/os";

/// Spreads the pods of each Deployment over providers if possible, unless it has its own spread constraints.
///
/// A network plugin is installed while nodes join, and an even spread counts only the providers that have nodes by
/// then. So the last pod stays Pending until a node of a second provider joins, if the manifest guarantees such a node.
pub(super) fn spread(manifest: &Manifest, objects: &mut [Value]) {
    for object in objects {
        let replicas = object["spec"]["replicas"].as_u64().unwrap_or(1);
        if object["kind"] != "Deployment" || replicas < 2 {
            continue;
        }
        let selector = object["spec"]["selector"].clone();
        let pod = &mut object["spec"]["template"]["spec"];
        if !pod["topologySpreadConstraints"].is_null() {
            continue;
        }
        let mut constraints = vec![constraint(manifest, EVENLY, &selector, false)];
        if has_minor(manifest, MIN_DOMAINS_SINCE) && providers_for(manifest, pod) > 1 {
            let two_providers = Spread {
                max_skew: u32::try_from(replicas - 1).unwrap_or(u32::MAX),
                when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
                ..EVENLY
            };
            let mut rule = constraint(manifest, two_providers, &selector, false);
            rule["minDomains"] = json!(2);
            constraints.push(rule);
        }
        pod["topologySpreadConstraints"] = json!(constraints);
    }
}

/// The number of providers that are guaranteed to have a node for a pod. Zero if the pod selects specific nodes.
fn providers_for(manifest: &Manifest, pod: &Value) -> usize {
    let mut selected = pod["nodeSelector"].as_object().into_iter().flatten();
    if !pod["affinity"]["nodeAffinity"].is_null() || selected.any(|(key, _)| key != OS) {
        return 0;
    }
    let tolerations = pod["tolerations"].as_array().into_iter().flatten();
    let on_control_planes = tolerations
        .filter(|one| one["operator"] == "Exists")
        .any(|one| one["key"].is_null() || one["key"] == CONTROL_PLANE);
    let accepts_pod = |pool: &&NodePool| {
        let has_role = |role| pool.roles.contains(&role);
        (has_role(Role::Worker) || (has_role(Role::ControlPlane) && on_control_planes))
            && pool.taints.is_empty()
            && pool.node_range().0 > 0
    };
    let pools = manifest.spec.node_pools.iter().filter(accepts_pod);
    let providers: BTreeSet<_> = pools.map(|pool| &pool.provider).collect();
    providers.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fake_cluster::manifest;

    #[test]
    fn controllers_are_spread_over_providers() {
        let object = |kind: &str, replicas: u32, pod: Value| {
            json!({"kind": kind, "metadata": {"name": "c"}, "spec": {
                "replicas": replicas, "selector": {"matchLabels": {"app": "c"}},
                "template": {"spec": pod},
            }})
        };
        let own = json!({"topologySpreadConstraints": [{"maxSkew": 3}]});
        let same = [
            object("Deployment", 1, json!({})),
            object("DaemonSet", 2, json!({})),
            object("Deployment", 2, own),
            json!({"kind": "ConfigMap", "data": {}}),
        ];
        let mut objects = same.to_vec();
        objects.push(object("Deployment", 2, json!({})));
        spread(&manifest(), &mut objects);
        let several = objects.pop().unwrap();
        assert_eq!(objects, same);
        let rule = &several["spec"]["template"]["spec"]["topologySpreadConstraints"][0];
        assert_eq!(rule["topologyKey"], "quorate.dev/provider");
        assert_eq!(rule["whenUnsatisfiable"], "ScheduleAnyway");
        assert_eq!(rule["labelSelector"], several["spec"]["selector"]);
    }

    /// Returns the `DoNotSchedule` constraint of a Deployment with three replicas of `pod`.
    fn strict_rule(manifest: &Manifest, pod: &Value) -> Value {
        let spec = json!({"replicas": 3, "template": {"spec": pod}});
        let mut objects = [json!({"kind": "Deployment", "spec": spec})];
        spread(manifest, &mut objects);
        objects[0]["spec"]["template"]["spec"]["topologySpreadConstraints"][1].clone()
    }

    #[test]
    fn last_pod_waits_for_a_second_provider_only_if_there_will_be_one() {
        let anywhere = json!({
            "nodeSelector": {OS: "linux"},
            "tolerations": [{"key": CONTROL_PLANE, "operator": "Exists"}],
        });
        assert!(strict_rule(&manifest(), &anywhere).is_null());

        // Control planes at one provider, and a worker at another.
        let mut two = Manifest::clone(&manifest());
        two.spec.node_pools[1].provider = "far".to_owned();
        let rule = strict_rule(&two, &anywhere);
        assert_eq!(rule["whenUnsatisfiable"], "DoNotSchedule");
        assert_eq!(
            (&rule["maxSkew"], &rule["minDomains"]),
            (&json!(2), &json!(2))
        );
        assert_eq!(rule["nodeTaintsPolicy"], "Honor");

        let mut selective = anywhere.clone();
        selective["nodeSelector"]["disk"] = json!("ssd");
        assert!(strict_rule(&two, &selective).is_null());
        assert!(strict_rule(&two, &json!({})).is_null(), "only on workers");
        let changes: [fn(&mut Manifest); 3] = [
            |manifest| manifest.spec.node_pools[1].hosts.clear(),
            |manifest| manifest.spec.node_pools[1].roles = vec![Role::LoadBalancer],
            |manifest| manifest.spec.kubernetes.as_mut().unwrap().version = "1.26.1".to_owned(),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut changed = two.clone();
            change(&mut changed);
            assert!(strict_rule(&changed, &anywhere).is_null(), "{number}");
        }
    }
}
