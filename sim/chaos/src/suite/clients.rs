//! Clients of the workloads, of the Kubernetes API, and of the other entry points.

use quorate_manifest::manifest::{Cluster, LbKind, LbRole, Manifest, Role, Traffic, Workload};
use quorate_manifest::units::Rate;
use serde_json::{Value, json};

/// Requests a second of all workloads together. More would say no more, and take longer to simulate.
const MOST: u64 = 20;

/// Requests a second of one workload: fewer would miss a short failure.
const LEAST: u64 = 2;

/// Requests a second to a role that no workload is behind: enough to judge a share of 99 % in a minute.
const OF_A_ROLE: u64 = 5;

/// Applications give up a connection attempt after some seconds, and try the next address.
const CONNECT_TIMEOUT: &str = "3s";

/// Users of each workload with traffic, and a client that writes through the API.
pub(crate) fn clients(manifest: &Manifest) -> Vec<Value> {
    clients_with(manifest, |_| false)
}

/// The same, but with all requests where they reach pods that answer a limited number: a few would
/// not show that too few pods are left. Each other role of a load balancer has clients, too.
pub(super) fn clients_with_load(manifest: &Manifest) -> Vec<Value> {
    let all = &manifest.spec.workloads;
    let mut clients = clients_with(manifest, |workload| workload.reaches_limit(all));
    for balancer in &manifest.spec.load_balancers {
        for role in balancer
            .roles
            .iter()
            .filter(|it| has_backends(&manifest.spec, it))
        {
            let through = format!("{}/{}", balancer.name, role.name);
            if clients.iter().all(|known| known["through"] != through) {
                clients.push(json!({
                    "name": format!("{through} users"), "through": through,
                    "rate": Rate(OF_A_ROLE * 1_000).to_string(), "connectTimeout": CONNECT_TIMEOUT,
                }));
            }
        }
    }
    clients
}

/// Whether a role forwards to any node while all pools have their smallest size.
fn has_backends(cluster: &Cluster, role: &LbRole) -> bool {
    let wanted = match role.kind {
        LbKind::Api => Role::ControlPlane,
        LbKind::Ingress => Role::Worker,
    };
    cluster.node_pools.iter().any(|pool| {
        let is_target = role.target_pools.is_empty() || role.target_pools.contains(&pool.name);
        is_target && pool.roles.contains(&wanted) && pool.node_range().0 > 0
    })
}

fn clients_with(manifest: &Manifest, sends_all: impl Fn(&Workload) -> bool) -> Vec<Value> {
    let used = used_workloads(&manifest.spec.workloads);
    let most = (MOST * 1_000 / used.len().max(1) as u64).max(LEAST * 1_000);
    let mut clients: Vec<Value> = Vec::new();
    for (at, &(workload, Traffic { rate, through, .. })) in used.iter().enumerate() {
        let rate = if sends_all(workload) {
            rate.0.max(LEAST * 1_000)
        } else {
            rate.0.clamp(LEAST * 1_000, most)
        };
        let rate = Rate(rate).to_string();
        let mut users = json!({
            "name": users_of(workload), "through": through, "rate": rate,
            "connectTimeout": CONNECT_TIMEOUT,
        });
        if used[at + 1..]
            .iter()
            .any(|(_, later)| later.through == *through)
        {
            users["workload"] = json!(workload.name);
        }
        clients.push(users);
    }
    let balancers = manifest.spec.load_balancers.iter();
    let mut api = balancers.flat_map(|balancer| {
        let roles = balancer
            .roles
            .iter()
            .filter(|role| role.kind == LbKind::Api);
        roles.map(move |role| format!("{}/{}", balancer.name, role.name))
    });
    clients.extend(api.next().map(|through| {
        json!({
            "name": "kubectl", "through": through, "rate": "5/s", "asks": "write",
            "connectTimeout": CONNECT_TIMEOUT,
        })
    }));
    clients
}

/// The name of a workload's clients.
pub(super) fn users_of(workload: &Workload) -> String {
    format!("{} users", workload.name)
}

/// Workloads with their traffic.
fn used_workloads(workloads: &[Workload]) -> Vec<(&Workload, &Traffic)> {
    let used = workloads
        .iter()
        .filter_map(|it| Some((it, it.traffic.as_ref()?)));
    used.collect()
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
