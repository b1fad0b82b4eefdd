//! The order in which a drain evicts pods of cluster add-ons, such as the controllers of a network
//! plugin.
//!
//! Workloads have disruption budgets, and add-ons have none. Without this order, all pods of an
//! add-on that are on the same node would stop at the same time.

use super::pod_state::is_ready;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use std::collections::BTreeSet;

/// The namespace of add-ons.
pub(super) const NAMESPACE: &str = "kube-system";

/// The waiting reasons of a container that is starting normally.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// Returns the UID of a pod's controller, if the pod belongs to an add-on.
pub(super) fn controller(pod: &Pod) -> Option<&str> {
    let mut owners = pod.metadata.owner_references.iter().flatten();
    let owner = owners.find(|owner| owner.controller == Some(true))?;
    (pod.metadata.namespace.as_deref() == Some(NAMESPACE)).then_some(&*owner.uid)
}

/// Selects the pods that may be evicted now: at most one per add-on, and none while another pod of that add-on is
/// starting. `system_pods` are all pods in [`NAMESPACE`].
pub(super) fn one_per_addon<'a>(pods: Vec<&'a Pod>, system_pods: &[Pod]) -> Vec<&'a Pod> {
    let mut evicting = BTreeSet::new();
    let mut chosen = Vec::new();
    for pod in pods {
        if let Some(addon) = controller(pod) {
            let other = |other: &&Pod| {
                other.metadata.name != pod.metadata.name && controller(other) == Some(addon)
            };
            if system_pods.iter().filter(other).any(is_starting) || !evicting.insert(addon) {
                continue;
            }
        }
        chosen.push(pod);
    }
    chosen
}

/// Whether a pod will probably be ready soon. A pod that is not scheduled, or whose containers are failing, is not
/// worth waiting for.
fn is_starting(pod: &Pod) -> bool {
    let is_scheduled = pod
        .spec
        .as_ref()
        .is_some_and(|spec| spec.node_name.is_some());
    let mut containers = pod
        .status
        .iter()
        .flat_map(|it| it.container_statuses.iter().flatten());
    is_scheduled
        && !is_ready(pod)
        && pod.metadata.deletion_timestamp.is_none()
        && !containers.any(is_failing)
}

fn is_failing(container: &ContainerStatus) -> bool {
    let waiting = container
        .state
        .as_ref()
        .and_then(|state| state.waiting.as_ref());
    let reason = waiting.and_then(|waiting| waiting.reason.as_deref());
    container.restart_count > 0 || reason.is_some_and(|reason| !STARTING.contains(&reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn pod(name: &str, controller: &str, status: Value) -> Pod {
        let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": controller,
                           "uid": controller, "controller": true});
        let pod = json!({
            "metadata": {"name": name, "namespace": NAMESPACE, "ownerReferences": [owner]},
            "spec": {"containers": [], "nodeName": "shop-cp-1"},
            "status": status,
        });
        serde_json::from_value(pod).unwrap()
    }

    fn ready() -> Value {
        json!({"conditions": [{"type": "Ready", "status": "True"}]})
    }

    fn chosen(here: &[Pod], elsewhere: &[Pod]) -> Vec<String> {
        let all = [here, elsewhere].concat();
        let chosen = one_per_addon(here.iter().collect(), &all).into_iter();
        chosen
            .map(|pod| pod.metadata.name.clone().unwrap())
            .collect()
    }

    #[test]
    fn one_pod_of_each_addon_is_evicted_at_a_time() {
        let here = ["dns-1", "dns-2", "metrics-1"].map(|name| {
            let (addon, _) = name.split_once('-').unwrap();
            pod(name, addon, ready())
        });
        assert_eq!(chosen(&here, &[]), ["dns-1", "metrics-1"]);

        // The next pod waits for the first one's replacement.
        let next = pod("dns-3", "dns", json!({}));
        assert_eq!(chosen(&here[1..], &[next]), ["metrics-1"]);
        let next = pod("dns-3", "dns", ready());
        assert_eq!(chosen(&here[1..], &[next]), ["dns-2", "metrics-1"]);
    }

    #[test]
    fn pods_do_not_wait_for_one_that_cannot_start() {
        let last = [pod("dns-2", "dns", ready())];
        let container = |reason: &str, restarts: i32| {
            let state = json!({"waiting": {"reason": reason}});
            json!({"containerStatuses": [{"name": "c", "image": "i", "imageID": "", "ready": false,
                                          "restartCount": restarts, "state": state}]})
        };
        for (status, waits) in [
            (container("ContainerCreating", 0), true),
            (container("ImagePullBackOff", 0), false),
            (container("ContainerCreating", 2), false),
        ] {
            let next = pod("dns-3", "dns", status.clone());
            assert_eq!(chosen(&last, &[next]).is_empty(), waits, "{status}");
        }
        let mut unscheduled = pod("dns-3", "dns", json!({}));
        unscheduled.spec.as_mut().unwrap().node_name = None;
        assert_eq!(chosen(&last, &[unscheduled]), ["dns-2"]);
    }
}
