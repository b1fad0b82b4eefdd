//! The autoscaler with the pods of Longhorn and Rook, with ephemeral storage, and with many idle nodes.

use super::*;

fn with_label(mut template: PodTemplate, key: &str, value: &str) -> PodTemplate {
    template.labels.insert(key.to_owned(), value.to_owned());
    template
}

fn with_disk(gib: u64) -> PodTemplate {
    let mut template = cores(3.0);
    template.requests = template
        .requests
        .with(ResourceList::EPHEMERAL_STORAGE, gib << 30);
    template
}

#[test]
fn pods_that_the_storage_ties_to_a_node_need_no_other_one() {
    for (app, workers) in [("rook-ceph-osd", 1), ("rook-ceph-mon", 1), ("web", 2)] {
        let mut it = pools(&[("w", 2, json!({}))]);
        for number in 1..=2 {
            let mut pod = with_label(cores(0.1), "app", app);
            pod.node_selector
                .insert(label::HOSTNAME.into(), format!("shop-w-{number}"));
            it.add_running(&format!("shop/w/{number}"), 1, pod);
        }
        assert_eq!(it.after_idling().len(), workers, "{app}");
    }
}

#[test]
fn pod_that_does_not_fit_beside_the_storage_buys_no_machine() {
    let mut it = pools(&[("w", 1, json!({}))]);
    let manager = with_label(cores(0.5), "longhorn.io/component", "instance-manager");
    it.add_running("shop/w/1", 1, manager);
    it.add_pending(1, cores(3.5));
    assert_eq!(it.round(), ["w/1"]);
    assert_eq!(it.why_waiting(), "a new node of w lacks CPU");
}

#[test]
fn pool_at_zero_grows_for_ephemeral_storage_that_its_disk_has() {
    // A cx33 has 80 GB.
    for (gib, workers) in [(1, 2), (100, 0)] {
        let mut it = pools(&[("w", 0, json!({}))]);
        it.add_pending(2, with_disk(gib));
        assert_eq!(it.round().len(), workers, "{gib} GiB");
    }
}

#[test]
fn pool_with_an_unknown_disk_gets_one_machine_to_show_it() {
    let unknown = json!({"machineType": "brand-new", "capacity": {"cpu": 4, "memory": "8Gi"}});
    for (gib, is_enough) in [(500, true), (20, false)] {
        let mut it = pools(&[("w", 0, unknown.clone())]);
        it.add_pending(3, with_disk(100));
        assert_eq!(it.round(), ["w/1"]);
        assert_eq!(it.round(), ["w/1"]);
        it.join("shop/w/1");
        let node = Arc::make_mut(&mut it.node("shop/w/1").node);
        node.allocatable
            .0
            .insert(ResourceList::EPHEMERAL_STORAGE.into(), gib << 30);
        if is_enough {
            assert_eq!(it.round(), ["w/1", "w/2", "w/3"]);
            continue;
        }
        assert_eq!(it.round(), ["w/1"]);
        assert_eq!(it.why_waiting(), "a new node of w lacks ephemeral-storage");
        assert_eq!(it.after_idling(), [""; 0]);
        assert_eq!(
            it.round(),
            [""; 0],
            "it does not buy the same machine again"
        );
    }
}

#[test]
fn no_node_is_removed_while_a_new_taint_is_pending() {
    let mut it = pools(&[("w", 2, json!({}))]);
    it.add_running("shop/w/1", 1, cores(0.1));
    let taints = json!([{"key": "batch", "effect": "NoExecute"}]);
    Arc::make_mut(&mut it.manifest).spec.node_pools[1].taints =
        serde_json::from_value(taints).unwrap();
    assert_eq!(it.after_idling(), ["w/1", "w/2"]);
}

#[test]
fn idle_node_of_a_large_pool_is_removed_although_the_loads_keep_changing() {
    let mut it = pools(&[("w", 70, json!({}))]);
    let bounds = serde_json::from_value(json!({"min": 0, "max": 70})).unwrap();
    Arc::make_mut(&mut it.manifest).spec.node_pools[1].autoscale = bounds;
    it.round();
    for (number, node) in (0..).zip(&mut it.cluster().nodes) {
        node.load_permille = 100 - number;
    }
    assert_eq!(it.after(IDLE_BEFORE_REMOVAL).len(), 69);
}
