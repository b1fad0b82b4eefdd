use super::existing::respect;
use super::local_path::IS_DEFAULT;
use super::*;
use crate::fake::assert_error;
use quorate_model::call::ErrorClass;
use serde_json::json;

fn object(kind: &str, name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}})
}

fn controller(kind: &str, container: &Value) -> Value {
    let mut controller = object(kind, container["name"].as_str().unwrap());
    controller["spec"] = json!({"template": {"spec": {"containers": [container]}}});
    controller
}

fn router_pod(image: &str, is_bridged: bool) -> Value {
    let volumes = json!([{"name": "cni-conf-dir"}, {"name": "xtables-lock"}]);
    let router = json!({
        "name": "kube-router", "image": image, "args": ["--run-router=true", "--v=2"],
        "resources": {"requests": {"cpu": "1"}}, "volumeMounts": volumes,
    });
    let mut daemons = controller("DaemonSet", &router);
    daemons["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "install-cni"}]);
    let config = BuiltinConfig::NetworkPolicy {
        services: "10.7.0.0/16".parse().unwrap(),
        node_ports: "20000-20100".parse().unwrap(),
        is_bridged,
    };
    adapt(vec![daemons], config).unwrap()[0]["spec"]["template"]["spec"].clone()
}

#[test]
fn kube_router_leaves_the_pod_network_and_other_pods_alone() {
    let pod = router_pod("docker.io/cloudnativelabs/kube-router", false);
    let router = &pod["containers"][0];
    assert_eq!(
        router["image"],
        "docker.io/cloudnativelabs/kube-router:v2.10.0"
    );
    let arguments = router["args"].as_array().unwrap();
    let has = |argument: &str| arguments.contains(&json!(argument));
    assert!(has("--run-router=false") && !has("--run-router=true") && has("--v=2"));
    assert!(has("--service-cluster-ip-range=10.7.0.0/16"));
    assert!(has("--service-node-port-range=20000-20100"));
    assert_eq!(router["volumeMounts"], json!([{"name": "xtables-lock"}]));
    assert!(pod["initContainers"].is_null() && router["resources"].is_null());

    let first = &router_pod("example.com/router:1", true)["initContainers"][0];
    assert_eq!(first["name"], "protect-bridge");
    assert_eq!(first["image"], "example.com/router:1");
}

fn local_storage(is_default: bool) -> Vec<Value> {
    let mut helper = object("Pod", "helper");
    helper["spec"] = json!({"containers": [{"image": "docker.io/library/busybox"}]});
    let mut config = object("ConfigMap", "local-path-config");
    config["data"] = json!({"helperPod.yaml": helper.to_string()});
    let mut binding = object("RoleBinding", "binding");
    binding["metadata"]["namespace"] = json!("own");
    binding["subjects"] = json!([{"namespace": "own"}]);
    let release = vec![
        object("Namespace", "own"),
        object("StorageClass", "local-path"),
        config,
        binding,
        controller("Deployment", &json!({"name": "local-path-provisioner"})),
    ];
    adapt(release, BuiltinConfig::LocalStorage { is_default }).unwrap()
}

#[test]
fn local_path_runs_in_kube_system_with_a_pinned_helper() {
    let objects = local_storage(true);
    assert_eq!(
        objects[0]["metadata"]["annotations"]["defaultVolumeType"],
        "local"
    );
    let helper = objects[1]["data"]["helperPod.yaml"].as_str().unwrap();
    assert!(helper.contains("busybox:1.37.0"), "{helper}");
    assert_eq!(objects[2]["metadata"]["namespace"], "kube-system");
    assert_eq!(objects[2]["subjects"][0]["namespace"], "kube-system");
}

#[test]
fn local_path_is_the_default_class_only_if_there_is_no_other() {
    let is_default = |requested: bool, existing: &[Value]| {
        let mut objects = local_storage(requested);
        respect(existing, Builtin::LocalStorage, &mut objects).unwrap();
        objects[0]["metadata"]["annotations"][IS_DEFAULT] == "true"
    };
    let mut existing = [local_storage(true).remove(0), object("StorageClass", "ebs")];
    assert!(is_default(true, &existing) && !is_default(false, &existing));
    existing[1]["metadata"]["annotations"][IS_DEFAULT] = json!("true");
    assert!(!is_default(true, &existing));
}

#[test]
fn another_installation_is_not_overwritten() {
    let mut found = [object("APIService", "v1beta1.metrics.k8s.io")];
    let error = respect(&found, Builtin::MetricsServer, &mut []).unwrap_err();
    let advice = "remove spec.kubernetes.metricsServer";
    assert_error(&error, ErrorClass::Invalid, advice);
    existing::label_as_ours(&mut found[0]);
    assert_eq!(respect(&found, Builtin::MetricsServer, &mut []), Ok(()));
    assert_eq!(respect(&[], Builtin::MetricsServer, &mut []), Ok(()));
}

#[test]
fn metrics_server_runs_beside_each_api_server() {
    let server = json!({
        "name": "metrics-server", "readinessProbe": {"initialDelaySeconds": 20},
        "livenessProbe": {"periodSeconds": 10},
        "image": "gcr.io/k8s-staging-metrics-server/metrics-server:master",
    });
    let release = vec![
        controller("Deployment", &server),
        object("Service", "metrics-server"),
    ];
    let config = BuiltinConfig::MetricsServer {
        repository: Some("example.com/k8s".to_owned()),
        prefers_same_node: true,
    };
    let error = adapt(release[..1].to_vec(), config.clone()).unwrap_err();
    assert!(error.detail.contains("Service metrics-server"), "{error}");

    let objects = adapt(release, config).unwrap();
    let (pod, service) = (&objects[0]["spec"]["template"], &objects[1]["spec"]);
    assert_eq!(objects[0]["kind"], "DaemonSet");
    assert_eq!(pod["spec"]["nodeSelector"][crate::api::CONTROL_PLANE], "");
    assert_eq!(service["selector"], pod["metadata"]["labels"]);
    assert_eq!(service["trafficDistribution"], "PreferSameNode");
    let server = &pod["spec"]["containers"][0];
    assert_eq!(server["image"], "example.com/k8s/metrics-server:v0.9.0");
    assert_eq!(server["readinessProbe"]["initialDelaySeconds"], 0);
    let lenient_probe = json!({"periodSeconds": 10, "timeoutSeconds": 5});
    assert_eq!(server["livenessProbe"], lenient_probe);
    assert_eq!(
        pod["spec"]["priorityClassName"],
        objects[2]["metadata"]["name"]
    );
    assert_eq!(objects[2]["preemptionPolicy"], "Never");
}
