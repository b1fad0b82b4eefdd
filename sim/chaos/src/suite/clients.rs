//! Clients of the workloads, of the Kubernetes API, and of the other entry points.

use quorate_manifest::manifest::{Cluster, LbKind, LbRole, Manifest, Role, Traffic, Workload};
use quorate_manifest::units::Rate;
use serde_json::{Value, json};

/// The maximum requests per second of all workloads together. More would show nothing new, and take longer.
const MAX_TOTAL_RATE: u64 = 20;

/// The minimum requests per second of one workload. Fewer would miss a short failure.
const MIN_RATE: u64 = 2;

/// Requests per second to a listener without a workload: enough to evaluate 99% availability in a minute.
const LISTENER_RATE: u64 = 5;

/// Applications abort a connection attempt after a few seconds, and try the next address.
const CONNECT_TIMEOUT: &str = "3s";

/// Users of each workload with traffic, and a client that writes through the API.
pub(crate) fn clients(manifest: &Manifest) -> Vec<Value> {
    clients_with(manifest, |_| false)
}

/// Like `clients`, but at the manifest's full rate where requests reach pods with limited throughput, because a low
/// rate would not show that too few pods are left. The remaining listeners of load balancers also get clients.
pub(super) fn clients_with_load(manifest: &Manifest) -> Vec<Value> {
    let workloads = &manifest.spec.workloads;
    let mut clients = clients_with(manifest, |workload| workload.reaches_limit(workloads));
    for balancer in &manifest.spec.load_balancers {
        for listener in balancer
            .listeners
            .iter()
            .filter(|it| has_backends(&manifest.spec, it))
        {
            let through = format!("{}/{}", balancer.name, listener.name);
            if clients.iter().all(|group| group["through"] != through) {
                clients.push(json!({
                    "name": format!("{through} users"), "through": through,
                    "rate": Rate(LISTENER_RATE * 1_000).to_string(), "connectTimeout": CONNECT_TIMEOUT,
                }));
            }
        }
    }
    clients
}

/// Whether a listener forwards to any node while all pools have their minimum size.
fn has_backends(cluster: &Cluster, listener: &LbRole) -> bool {
    let backend_role = match listener.kind {
        LbKind::Api => Role::ControlPlane,
        LbKind::Ingress => Role::Worker,
    };
    cluster.node_pools.iter().any(|pool| {
        let is_target =
            listener.target_pools.is_empty() || listener.target_pools.contains(&pool.name);
        is_target && pool.roles.contains(&backend_role) && pool.node_range().0 > 0
    })
}

fn clients_with(manifest: &Manifest, has_full_rate: impl Fn(&Workload) -> bool) -> Vec<Value> {
    let served_workloads = with_traffic(&manifest.spec.workloads);
    let max_rate =
        (MAX_TOTAL_RATE * 1_000 / served_workloads.len().max(1) as u64).max(MIN_RATE * 1_000);
    let mut clients: Vec<Value> = Vec::new();
    for (at, &(workload, Traffic { rate, through, .. })) in served_workloads.iter().enumerate() {
        let rate = if has_full_rate(workload) {
            rate.0.max(MIN_RATE * 1_000)
        } else {
            rate.0.clamp(MIN_RATE * 1_000, max_rate)
        };
        let rate = Rate(rate).to_string();
        let mut users = json!({
            "name": clients_name(workload), "through": through, "rate": rate,
            "connectTimeout": CONNECT_TIMEOUT,
        });
        // Clients call the last workload behind their listener by default, so name any other workload.
        if served_workloads[at + 1..]
            .iter()
            .any(|(_, later)| later.through == *through)
        {
            users["workload"] = json!(workload.name);
        }
        clients.push(users);
    }
    let balancers = manifest.spec.load_balancers.iter();
    let mut api_listeners = balancers.flat_map(|balancer| {
        let roles = balancer
            .listeners
            .iter()
            .filter(|role| role.kind == LbKind::Api);
        roles.map(move |role| format!("{}/{}", balancer.name, role.name))
    });
    clients.extend(api_listeners.next().map(|through| {
        json!({
            "name": "kubectl", "through": through, "rate": "5/s", "asks": "write",
            "connectTimeout": CONNECT_TIMEOUT,
        })
    }));
    clients
}

pub(super) fn clients_name(workload: &Workload) -> String {
    format!("{} users", workload.name)
}

fn with_traffic(workloads: &[Workload]) -> Vec<(&Workload, &Traffic)> {
    let served_workloads = workloads
        .iter()
        .filter_map(|it| Some((it, it.traffic.as_ref()?)));
    served_workloads.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_send_all_requests_that_reach_pods_with_a_limit() {
        let text = include_str!("../../../../scenarios/manifests/busy-pods.yaml");
        let loaded = quorate_manifest::manifest::load(text.as_bytes(), None);
        let mut manifest = loaded.manifest.unwrap();
        let rates = |manifest: &Manifest| {
            let clients = clients_with_load(manifest);
            [0, 1].map(|at| clients[at]["rate"].clone())
        };
        assert_eq!(rates(&manifest), ["40/s", "40/s"]);
        manifest.spec.workloads[1].traffic.as_mut().unwrap().per_pod = None;
        assert_eq!(rates(&manifest), ["40/s", "10/s"]);
        manifest.spec.workloads[1].needs = vec!["shop".to_owned()];
        assert_eq!(rates(&manifest), ["40/s", "40/s"]);
    }
}
