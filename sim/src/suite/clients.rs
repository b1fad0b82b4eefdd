//! Clients of the workloads, and of the Kubernetes API.

use quorate_engine::manifest::{LbKind, Manifest, Traffic, Workload};
use quorate_engine::units::Rate;
use serde_json::{Value, json};

/// Requests a second of all workloads together. More would say no more, and take longer to simulate.
const MOST: u64 = 20;

/// Requests a second of one workload: fewer would miss a short failure.
const LEAST: u64 = 2;

/// Applications give up a connection attempt after some seconds, and try the next address.
const CONNECT_TIMEOUT: &str = "3s";

/// Users of each workload with traffic, and a client that writes through the API.
pub(crate) fn clients(manifest: &Manifest) -> Vec<Value> {
    clients_with(manifest, |_| false)
}

/// The same, but with all requests where they reach pods that answer a limited number: a few would
/// not show that too few pods are left.
pub(super) fn clients_with_load(manifest: &Manifest) -> Vec<Value> {
    let all = &manifest.spec.workloads;
    clients_with(manifest, |workload| workload.reaches_limit(all))
}

fn clients_with(manifest: &Manifest, sends_all: impl Fn(&Workload) -> bool) -> Vec<Value> {
    let used = used_workloads(&manifest.spec.workloads);
    let most = (MOST * 1_000 / used.len().max(1) as u64).max(LEAST * 1_000);
    let mut clients: Vec<Value> = Vec::new();
    for (workload, Traffic { rate, through, .. }) in used {
        let rate = match sends_all(workload) {
            true => rate.0.max(LEAST * 1_000),
            false => rate.0.clamp(LEAST * 1_000, most),
        };
        let rate = Rate(rate).to_string();
        clients.push(json!({
            "name": users_of(workload), "through": through, "rate": rate,
            "connectTimeout": CONNECT_TIMEOUT,
        }));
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

/// Workloads with their traffic. The simulated world has one workload behind a role, the last one.
fn used_workloads(workloads: &[Workload]) -> Vec<(&Workload, &Traffic)> {
    let mut used: Vec<(&Workload, &Traffic)> = Vec::new();
    for workload in workloads {
        let Some(traffic) = &workload.traffic else {
            continue;
        };
        used.retain(|(_, other)| other.through != traffic.through);
        used.push((workload, traffic));
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_send_all_requests_that_reach_pods_with_a_limit() {
        let text = include_str!("../../../scenarios/manifests/busy-pods.yaml");
        let loaded = quorate_engine::manifest::load(text.as_bytes(), None);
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
