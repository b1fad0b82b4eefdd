use super::*;
use crate::fake::{addresses, serve_api};
use quorate_fake_cluster::manifest;
use quorate_manifest::manifest::Manifest;

const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/kube-system/deployments/coredns";
const DAEMON_SET: &str = "/apis/apps/v1/namespaces/kube-system/daemonsets/coredns";
const SERVICE: &str = "/api/v1/namespaces/kube-system/services/kube-dns";

/// The Deployment as kubeadm writes it.
fn deployment(image: &str) -> Value {
    let mut object = object_stub("apps/v1", "Deployment", COREDNS);
    object["spec"] = json!({
        "replicas": 2,
        "selector": {"matchLabels": {"k8s-app": "kube-dns"}},
        "template": {
            "metadata": {"labels": {"k8s-app": "kube-dns"}},
            "spec": {
                "affinity": {"podAntiAffinity": {}},
                "nodeSelector": {"kubernetes.io/os": "linux"},
                "serviceAccountName": "coredns",
                "tolerations": [{"key": "CriticalAddonsOnly", "operator": "Exists"}],
                "containers": [{
                    "name": "coredns", "image": image,
                    "resources": {"limits": {"memory": "170Mi"},
                                  "requests": {"cpu": "100m", "memory": "70Mi"}},
                }],
            },
        },
    });
    object
}

fn service() -> Value {
    let mut object = object_stub("v1", "Service", KUBE_DNS);
    object["spec"] = json!({"clusterIP": "10.96.0.10", "selector": {"k8s-app": "kube-dns"}});
    object
}

#[test]
fn daemon_set_has_kubeadms_pods_on_all_nodes() {
    let desired = daemon_set(&deployment("coredns:v1.14.2"));
    let template = &desired["spec"]["template"];
    let pod = json!({
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "serviceAccountName": "coredns",
        "tolerations": [{"operator": "Exists"}],
        "containers": [{
            "name": "coredns", "image": "coredns:v1.14.2",
            "resources": {"limits": {"memory": "170Mi"},
                          "requests": {"cpu": "25m", "memory": "70Mi"}},
        }],
    });
    assert_eq!(template["spec"], pod);
    let labels = &template["metadata"]["labels"];
    assert_eq!(labels["k8s-app"], "kube-dns", "the service selects them");
    assert_eq!(*labels, desired["spec"]["selector"]["matchLabels"]);
}

#[test]
fn dns_machines_have_a_ready_pod() {
    let pod = |node: &str, app: &str, ready: &str| -> Pod {
        serde_json::from_value(json!({
            "metadata": {"name": "p", "namespace": "kube-system", "labels": {"k8s-app": app}},
            "spec": {"nodeName": node, "containers": []},
            "status": {"conditions": [{"type": "Ready", "status": ready}]},
        }))
        .unwrap()
    };
    let pods = [
        pod("shop-w-1", "kube-dns", "True"),
        pod("shop-cp-1", "kube-dns", "True"),
        pod("shop-cp-1", "kube-dns", "True"),
        pod("shop-cp-2", "kube-dns", "False"),
        pod("shop-cp-3", "kube-proxy", "True"),
    ];
    let machines = ["shop/cp/1", "shop/w/1"].map(ResourceId::new);
    assert_eq!(dns_machines("shop", &pods), machines);
}

#[tokio::test]
async fn coredns_moves_to_all_nodes_and_stays_there() {
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.kubernetes.as_mut().unwrap().version = "1.36.3".to_owned();
    let (api, access) = serve_api(manifest).await;
    let kind = json!({"name": "daemonsets", "singularName": "", "namespaced": true,
                      "kind": "DaemonSet", "verbs": ["get", "patch"]});
    let kinds = json!({"kind": "APIResourceList", "groupVersion": "apps/v1", "resources": [kind]});
    api.put("/apis/apps/v1", kinds);
    let addresses = addresses();
    let on_each_node = async || {
        let client = access.api(&addresses).await.unwrap();
        access.cluster_dns_on_each_node(&client).await.unwrap()
    };
    let edit = |field: &str, value: Value| {
        let mut daemon_set = api.get(DAEMON_SET).unwrap();
        daemon_set[field] = value;
        api.put(DAEMON_SET, daemon_set);
    };
    access.install_cluster_dns(&addresses).await.unwrap();
    assert_eq!(on_each_node().await, None, "the cluster has no CoreDNS");

    let mut old = deployment("coredns:v1.14.2");
    old["status"] = json!({"readyReplicas": 2});
    api.put(DEPLOYMENT, old);
    api.put(SERVICE, service());
    assert_eq!(on_each_node().await, Some(false));
    // The old pods stay until a new one is ready.
    let start = async {
        let deadline = quorate_testing::Deadline::start("the DaemonSet exists");
        while api.get(DAEMON_SET).is_none() {
            deadline.check();
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(api.get(DEPLOYMENT).unwrap()["spec"]["replicas"], 2);
        edit("status", json!({"numberReady": 1}));
    };
    let both = async { tokio::join!(access.install_cluster_dns(&addresses), start) };
    let (done, ()) = tokio::time::timeout(START_INTERVAL * START_CHECKS, both)
        .await
        .unwrap();
    done.unwrap();
    assert_eq!(api.get(DEPLOYMENT).unwrap()["spec"]["replicas"], 0);
    assert_eq!(on_each_node().await, Some(true));

    // A kubeadm upgrade rewrites the Service and the Deployment's image.
    api.put(SERVICE, service());
    assert_eq!(on_each_node().await, Some(false));
    api.put(DEPLOYMENT, deployment("coredns:v1.14.6"));
    access.install_cluster_dns(&addresses).await.unwrap();
    assert_eq!(on_each_node().await, Some(true));
    let container = &api.get(DAEMON_SET).unwrap()["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["image"], "coredns:v1.14.6");

    // Somebody edits the DaemonSet.
    edit("metadata", json!({"name": COREDNS, "generation": 7}));
    assert_eq!(on_each_node().await, Some(false));
}
