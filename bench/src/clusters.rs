//! Manifests for clusters of any size across three clouds. They use no random numbers, so equal sizes give equal
//! manifests.

use serde_json::{Value, json};

/// Three clouds: name, provider type, region, machine type.
const CLOUDS: [(&str, &str, &str, &str); 3] = [
    ("htz", "hetzner", "fsn1", "cx43"),
    ("aws", "aws", "eu-central-1", "m6i.xlarge"),
    ("gcp", "gcp", "europe-west3", "e2-standard-4"),
];

/// The number of nodes that are not workers: a control plane node and a load balancer in each cloud.
pub const NON_WORKERS: u32 = 6;

/// A manifest with `nodes` nodes, workers in all three clouds, and volumes with three replicas.
#[must_use]
pub fn manifest(nodes: u32) -> Value {
    let workers = nodes - NON_WORKERS;
    let cloud = |(name, kind, ..): &(&str, &str, &str, &str)| json!({"name": name, "type": kind});
    let mut providers: Vec<Value> = CLOUDS.iter().map(cloud).collect();
    providers.push(json!({"name": "cf", "type": "cloudflare"}));
    let mut pools = Vec::new();
    for (index, (name, _, region, machine)) in CLOUDS.iter().enumerate() {
        let worker_count = (workers + index as u32) / CLOUDS.len() as u32;
        for (role, count) in [
            ("control-plane", 1),
            ("load-balancer", 1),
            ("worker", worker_count),
        ] {
            pools.push(json!({
                "name": format!("{role}-{name}"), "provider": name, "region": region,
                "count": count, "machineType": machine, "image": "debian-12", "roles": [role],
            }));
        }
    }
    let lb_pools = CLOUDS.map(|(name, ..)| format!("load-balancer-{name}"));
    let role =
        |name: &str, kind: &str, port: u16| json!({"name": name, "kind": kind, "port": port});
    let balancer = |name: &str, role| json!({"name": name, "pools": &lb_pools, "roles": [role]});
    let record = |name: &str| {
        json!({"provider": "cf", "zone": "example.com", "hostname": name, "loadBalancer": name,
               "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}})
    };
    json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {
            "kubernetes": {"version": "1.35.2", "podCidr": "10.128.0.0/10"}, "providers": providers, "nodePools": pools,
            "mesh": {"cidr": "10.64.0.0/12"},
            "loadBalancers": [balancer("api", role("api", "api", 6443)),
                              balancer("web", role("https", "ingress", 443))],
            "dns": [record("api"), record("web")],
            "storage": {"engine": "longhorn", "replicas": 3, "spread": "provider"},
        }
    })
}

/// Like [`manifest`], with three workloads and ten pods per worker.
#[must_use]
pub fn manifest_with_workloads(nodes: u32) -> Value {
    let pods = (nodes - NON_WORKERS) * 10;
    let workload = |name: &str, replicas: u32| {
        json!({"name": name, "replicas": replicas,
               "requests": {"cpu": "200m", "memory": "512Mi"},
               "traffic": {"rate": "100/s", "through": "web/https", "response": "20Ki"}})
    };
    let mut manifest = manifest(nodes);
    manifest["spec"]["workloads"] = json!([
        workload("web", pods / 2),
        workload("search", pods / 4),
        workload("orders", pods / 4),
    ]);
    manifest
}
