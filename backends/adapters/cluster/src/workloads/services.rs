//! Services for the user's workloads, with the settings that route requests to healthy nodes.

use quorate_manifest::manifest::{Manifest, ServiceRouting, Workload};
use quorate_model::graph::node_ports;
use quorate_model::scheduling::NAME;
use serde_json::{Value, json};

/// Returns a Service for each workload that has clients or dependents. A database uses its operator's Services.
#[must_use]
pub fn services(manifest: &Manifest) -> Vec<Value> {
    let all = &manifest.spec.workloads;
    let has_dependents = |it: &Workload| all.iter().any(|other| other.needs.contains(&it.name));
    let declared = all
        .iter()
        .filter(|it| it.object.is_none() && !it.is_database());
    let used = declared.filter(|it| it.traffic.is_some() || has_dependents(it));
    used.map(|it| service(manifest, it)).collect()
}

fn service(manifest: &Manifest, workload: &Workload) -> Value {
    let mut spec = json!({
        "selector": {NAME: workload.name},
        "ports": [{"name": "http", "port": 80, "targetPort": "http"}],
    });
    let kubernetes = manifest.spec.kubernetes.as_ref();
    if manifest.spec.internal_routing(workload) == ServiceRouting::PreferSameNode {
        spec["trafficDistribution"] = json!("PreferSameNode");
    }
    let own_listener = manifest.spec.own_listener(workload);
    if let Some((listener, range)) = own_listener.zip(kubernetes.map(node_ports)) {
        let protocol = listener.protocol.name().to_uppercase();
        spec["ports"][0] = json!({"name": listener.name, "port": listener.port, "protocol": protocol, "targetPort": listener.name});
        let target = listener.target_port.unwrap_or(listener.port);
        if listener.service {
            spec["type"] = json!("LoadBalancer");
            // Only this policy tells load balancers in time that a node's last pod is terminating.
            spec["externalTrafficPolicy"] = json!("Local");
        } else if (range.first..=range.last).contains(&target) {
            spec["type"] = json!("NodePort");
            spec["ports"][0]["nodePort"] = json!(target);
        }
    }
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": workload.name}, "spec": spec})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_service_has_the_type_that_its_listener_needs() {
        let text = "{apiVersion: quorate.dev/v1, kind: Cluster, metadata: {name: shop}, spec: {
            kubernetes: {version: 1.35.1}, providers: [], nodePools: [],
            loadBalancers: [{name: in, pools: [], roles: [
                {name: a, kind: ingress, port: 80, service: true}, {name: b, kind: ingress, port: 81, targetPort: 30081},
                {name: c, kind: ingress, port: 82, service: true}]}],
            workloads: [
                {name: a, traffic: {rate: 1/s, through: in/a}, needs: [called]}, {name: b, traffic: {rate: 1/s, through: in/b}},
                {name: c, traffic: {rate: 1/s, through: in/c}}, {name: d, traffic: {rate: 1/s, through: in/c}},
                {name: called}, {name: unused}]}}";
        let all = services(
            &quorate_manifest::manifest::load(text.as_bytes(), None)
                .manifest
                .unwrap(),
        );
        let values_of = |field| {
            all.iter()
                .map(|it| it["spec"][field].clone())
                .collect::<Value>()
        };
        assert_eq!(
            values_of("type"),
            json!(["LoadBalancer", "NodePort", null, null, null])
        );
        assert_eq!(
            values_of("externalTrafficPolicy"),
            json!(["Local", null, null, null, null])
        );
        assert_eq!(
            values_of("trafficDistribution"),
            json!(vec!["PreferSameNode"; 5])
        );
        assert_eq!(values_of("ports")[1][0]["nodePort"], 30_081);
    }

    #[test]
    fn a_service_does_not_override_the_preference_for_the_provider() {
        let text = "{apiVersion: quorate.dev/v1, kind: Cluster, metadata: {name: shop}, spec: {
            kubernetes: {version: 1.35.1}, providers: [], nodePools: [], trafficDistribution: PreferSameProvider,
            workloads: [{name: front, needs: [back]}, {name: back}]}}";
        let loaded = quorate_manifest::manifest::load(text.as_bytes(), None);
        let all = services(&loaded.manifest.unwrap());
        assert_eq!(all[0]["spec"].get("trafficDistribution"), None);
    }
}
