//! The settings of Services become the routing of their workloads.

use super::{default_controller, named, with_objects};
use quorate_manifest::manifest::ServiceRouting::{
    self, AnyPod, Local, PreferSameNode, PreferSameZone,
};
use serde_json::{Value, json};

fn service(name: &str, mut spec: Value) -> Value {
    spec["selector"] = json!({"app": "pay"});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})
}

/// The internal and external routing of a Deployment behind these Services.
fn routing(services: &[Value]) -> [Option<ServiceRouting>; 2] {
    let deployment = default_controller("Deployment", "pay");
    let (manifest, _) = with_objects(&[&[deployment], services].concat());
    let object = named(&manifest, "pay").object.as_ref().unwrap();
    [object.internal_routing, object.external_routing]
}

#[test]
fn each_traffic_policy_overrides_the_distribution_for_its_own_traffic() {
    for (spec, expected) in [
        (json!({}), [None; 2]),
        (
            json!({"trafficDistribution": "PreferClose"}),
            [Some(PreferSameZone); 2],
        ),
        (
            json!({"trafficDistribution": "example.com/own"}),
            [Some(AnyPod); 2],
        ),
        (json!({"publishNotReadyAddresses": true}), [Some(AnyPod); 2]),
        (json!({"clusterIP": "None"}), [Some(AnyPod); 2]),
        (
            json!({"type": "NodePort", "internalTrafficPolicy": "Local"}),
            [Some(Local), Some(AnyPod)],
        ),
        (
            json!({"type": "NodePort", "externalTrafficPolicy": "Local", "trafficDistribution": "PreferSameNode"}),
            [Some(PreferSameNode), Some(Local)],
        ),
    ] {
        assert_eq!(routing(&[service("pay", spec.clone())]), expected, "{spec}");
    }
}

#[test]
fn topology_aware_routing_is_not_assumed_to_be_active() {
    let mut annotated = service("pay", json!({"trafficDistribution": "PreferSameZone"}));
    annotated["metadata"]["annotations"] = json!({"service.kubernetes.io/topology-mode": "Auto"});
    assert_eq!(routing(&[annotated]), [Some(AnyPod); 2]);
}

#[test]
fn of_several_services_the_one_with_the_name_of_the_workload_counts() {
    let zonal = |name| service(name, json!({"trafficDistribution": "PreferSameZone"}));
    let metrics = || service("metrics", json!({}));
    assert_eq!(routing(&[zonal("pay"), metrics()])[0], Some(PreferSameZone));
    assert_eq!(routing(&[zonal("http"), metrics()])[0], Some(AnyPod));
}
