//! Random manifests for comparing reports, checks, plans and simulated losses. The same number always gives the same
//! manifest.
//!
//! `QUORATE_MANIFESTS=2000 cargo test -p quorate-planning --test main random_manifests` sets how many are tested.

use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::Manifest;
use quorate_model::random::{Seed, SeededRng};
use serde_json::{Value, json};
use std::ops::RangeInclusive;

/// Returns the numbers of the manifests to compare: `default_count` of them, unless `QUORATE_MANIFESTS` is set.
pub(super) fn numbers(default_count: u64) -> RangeInclusive<u64> {
    // Read at compile time: this crate does not read its environment.
    let requested = option_env!("QUORATE_MANIFESTS");
    1..=requested.map_or(default_count, |count| {
        count.parse().expect("QUORATE_MANIFESTS is a number")
    })
}

/// Picks a random item, seeded by the manifest's number. Returns `None` if the list is empty.
pub(super) fn pick_random<T: Copy>(number: u64, from: &[T]) -> Option<T> {
    let at = Seed(number)
        .stream("comparison", "drawn")
        .below(from.len() as u64);
    from.get(at as usize).copied()
}

/// Generates random providers, pools and workloads. Some manifests survive many failures, and some survive none.
pub(super) fn random_manifest(number: u64) -> Manifest {
    let mut rng = Seed(number).stream("manifest", "shape");
    let clouds = [
        ("htz", "hetzner", "fsn1"),
        ("aws", "aws", "eu-central-1"),
        ("gcp", "gcp", "europe-west3"),
    ];
    let used = 1 + rng.below(3) as usize;
    let mut providers = vec![json!({"name": "cf", "type": "cloudflare"})];
    let mut pools = Vec::new();
    for (at, (name, kind, region)) in clouds.iter().take(used).enumerate() {
        let groups: &[&str] = if at < 2 && rng.chance(0.4) {
            &["backbone"]
        } else {
            &[]
        };
        providers.push(json!({"name": name, "type": kind, "failureGroups": groups}));
        let mut pool = |role: &str, count: u64| {
            if count > 0 {
                pools.push(json!({"name": format!("{role}-{name}"), "provider": name,
                    "region": region, "count": count, "machineType": machine(kind),
                    "image": "debian-12", "roles": [role]}));
            }
        };
        // The first cloud has at least one node of every role.
        let least = u64::from(at == 0);
        pool("control-plane", least + rng.below(3));
        pool("worker", least + rng.below(4 - least));
        pool("load-balancer", least.max(rng.below(2)));
    }
    let balancers: Vec<String> = pools
        .iter()
        .filter(|pool| pool["roles"][0] == "load-balancer")
        .map(|pool| pool["name"].as_str().expect("it has a name").to_owned())
        .collect();
    let names = ["web", "orders", "search"];
    let mut workloads: Vec<Value> = names[..1 + rng.below(3) as usize]
        .iter()
        .map(|name| workload(name, &mut rng, used))
        .collect();
    add_needs(&mut workloads, number);
    // The simulated world has one workload behind each listener, so each workload gets its own listener.
    let entries: Vec<Value> = workloads
        .iter()
        .enumerate()
        .map(|(at, workload)| {
            json!({"name": workload["name"], "kind": "ingress", "port": 443 + at,
                   "targetPort": 30_443 + at})
        })
        .collect();
    let dns = |name: &str, lb: &str| {
        json!({"provider": "cf", "zone": "example.com", "hostname": name, "loadBalancer": lb,
               "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}})
    };
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": providers, "nodePools": pools,
            "loadBalancers": [
                {"name": "api", "pools": balancers, "roles": [{"name": "api", "kind": "api", "port": 6443}]},
                {"name": "web", "pools": balancers,
                 "roles": entries}],
            "dns": [dns("api", "api"), dns("www", "web")], "workloads": workloads}
    });
    validated(number, manifest)
}

/// The same manifest with data in its first workload: on local disks, in Longhorn or in Ceph. Some pools use spot
/// machines. Returns `None` if `check` rejects the result.
pub(super) fn random_manifest_with_data(number: u64) -> Option<Manifest> {
    let mut rng = Seed(number).stream("manifest", "data");
    let mut manifest = serde_json::to_value(random_manifest(number)).expect("plain data");
    let spec = &mut manifest["spec"];
    if let Some(engine) = [None, Some("longhorn"), Some("rook-ceph")][(number % 3) as usize] {
        let spread = ["node", "provider"][rng.below(2) as usize];
        spec["storage"] = json!({"engine": engine, "replicas": 2 + rng.below(2), "spread": spread});
    }
    let pools = spec["nodePools"].as_array_mut().expect("a list");
    for pool in pools.iter_mut().filter(|pool| pool["roles"][0] == "worker") {
        pool["disks"] = json!([{"size": "100Gi"}]);
        pool["spot"] = json!(pool["provider"] != "htz" && rng.chance(0.3));
    }
    let workload = &mut spec["workloads"][0];
    workload["data"] = json!({"size": "1Gi"});
    if workload["replicas"] != 1 && rng.chance(0.5) {
        workload["data"]["replication"] = json!({"lag": "0s", "failover": "30s"});
    }
    let manifest = serde_json::from_value(manifest).expect("a valid manifest");
    errors(&manifest).is_empty().then_some(manifest)
}

/// Some workloads call the next one, or the API, or etcd.
fn add_needs(workloads: &mut [Value], number: u64) {
    let mut rng = Seed(number).stream("manifest", "needs");
    for at in 0..workloads.len() {
        let need = match (rng.below(6), workloads.get(at + 1)) {
            (0, _) => json!("api"),
            (1, _) => json!("etcd"),
            (2 | 3, Some(next)) => next["name"].clone(),
            _ => continue,
        };
        workloads[at]["needs"] = json!([need]);
    }
}

/// Asserts that the manifest is valid. It may still miss objectives.
fn validated(number: u64, manifest: Value) -> Manifest {
    let manifest: Manifest = serde_json::from_value(manifest).expect("a valid manifest");
    let errors = errors(&manifest);
    assert!(errors.is_empty(), "manifest {number}: {errors:?}");
    manifest
}

fn errors(manifest: &Manifest) -> Vec<Finding> {
    let mut found = quorate_validate::validate(manifest);
    found.retain(|finding| finding.severity == Severity::Error);
    found
}

fn machine(kind: &str) -> &'static str {
    match kind {
        "hetzner" => "cx33",
        "aws" => "t3.large",
        _ => "e2-standard-2",
    }
}

fn workload(name: &str, rng: &mut SeededRng, providers: usize) -> Value {
    let cpu = ["100m", "500m", "1", "1500m"][rng.below(4) as usize];
    let mut workload = json!({"name": name, "replicas": 1 + rng.below(5),
        "requests": {"cpu": cpu, "memory": "128Mi"},
        "traffic": {"rate": "3/s", "through": format!("web/{name}")}});
    if rng.chance(0.3) {
        let at = rng.below(providers as u64) as usize;
        let name = ["htz", "aws", "gcp"][at];
        workload["prefer"] = json!({"provider": name});
    }
    workload
}
