use super::*;
use quorate_manifest::manifest::Taint;

fn node(text: Value) -> Node {
    serde_json::from_value(text).unwrap()
}

fn metadata(labels: &[(&str, &str)], taints: &[(&str, TaintEffect)]) -> NodeMetadata {
    let own = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    let taint = |(key, effect): &(&str, TaintEffect)| Taint {
        key: (*key).to_owned(),
        value: String::new(),
        effect: *effect,
    };
    NodeMetadata {
        labels: labels.iter().map(own).collect(),
        annotations: Vec::new(),
        taints: taints.iter().map(taint).collect(),
    }
}

/// The node after its patch, as the API server merges it.
fn patched(node: &Node, patch: &Value) -> Node {
    let mut text = serde_json::to_value(node).unwrap();
    let meta = &mut text["metadata"];
    for field in ["labels", "annotations"] {
        for (key, value) in patch["metadata"][field].as_object().unwrap() {
            meta[field][key] = value.clone();
            if value.is_null() {
                meta[field].as_object_mut().unwrap().remove(key);
            }
        }
    }
    if let Some(taints) = patch["spec"].get("taints") {
        text["spec"]["taints"] = taints.clone();
    }
    serde_json::from_value(text).unwrap()
}

/// The node after Quorate has set this metadata. Asserts that a repetition changes nothing.
fn labelled(node: &Node, metadata: &NodeMetadata, is_worker: bool) -> Node {
    let node = patched(node, &label_patch(node, metadata, is_worker, None).unwrap());
    assert_eq!(label_patch(&node, metadata, is_worker, None), None);
    node
}

#[test]
fn a_control_plane_that_has_registered_itself_gets_kubeadms_labels_once() {
    let bare = node(json!({"metadata": {"labels": {}}, "spec": {}}));
    let place = metadata(&[("disk", "ssd")], &[]);
    let patch_of = |node: &Node| as_control_plane(node, label_patch(node, &place, false, None));
    let mut marked = patched(&bare, &patch_of(&bare).unwrap());
    let labels = marked.metadata.labels.as_mut().unwrap();
    assert!(labels.keys().eq(["disk", CONTROL_PLANE, EXCLUDE_FROM_LB]));
    // The user may want load balancer traffic on this node.
    labels.remove(EXCLUDE_FROM_LB);
    assert_eq!(patch_of(&marked), None);

    let earlier = patched(&bare, &label_patch(&bare, &place, false, None).unwrap());
    let labels = json!({CONTROL_PLANE: "", EXCLUDE_FROM_LB: ""});
    assert_eq!(patch_of(&earlier).unwrap()["metadata"]["labels"], labels);
}

#[test]
fn label_patch_never_removes_a_label_of_the_kubelet() {
    let bare = node(json!({"metadata": {"labels": {}}, "spec": {}}));
    let first = metadata(&[("kubernetes.io/arch", "amd64"), ("disk", "ssd")], &[]);
    let labelled = patched(&bare, &label_patch(&bare, &first, true, None).unwrap());
    let patch = label_patch(&labelled, &metadata(&[], &[]), true, None).unwrap();
    assert_eq!(patch["metadata"]["labels"], json!({"disk": null}));
}

#[test]
fn label_patch_changes_only_owned_labels() {
    let bare = node(json!({"metadata": {"labels": {"theirs": "1"}}, "spec": {}}));
    let first = metadata(&[("disk", "ssd"), ("zone", "a")], &[]);
    let node = labelled(&bare, &first, true);
    let expected = json!({"disk": "ssd", WORKER: "", "theirs": "1", "zone": "a"});
    assert_eq!(json!(node.metadata.labels), expected);

    let second = metadata(&[("zone", "b")], &[]);
    let patch = label_patch(&node, &second, true, None).unwrap();
    let expected = json!({"disk": null, "zone": "b"});
    assert_eq!(patch["metadata"]["labels"], expected);
    let changed = patched(&node, &patch);
    assert_eq!(label_patch(&changed, &second, true, None), None);
}

#[test]
fn label_patch_changes_only_owned_annotations() {
    let annotated = |notes: &[(&str, &str)]| NodeMetadata {
        annotations: metadata(notes, &[]).labels,
        ..metadata(&[], &[])
    };
    let theirs = json!({"labels": {}, "annotations": {"theirs": "1"}});
    let bare = node(json!({"metadata": theirs, "spec": {}}));
    let first = annotated(&[("example.com/rack", "7"), ("example.com/team", "web")]);
    let there = labelled(&bare, &first, false);

    let second = annotated(&[("example.com/team", "shop")]);
    let mut notes = labelled(&there, &second, false)
        .metadata
        .annotations
        .unwrap();
    notes.remove(OWNED_KEY);
    let expected = json!({"example.com/team": "shop", "theirs": "1"});
    assert_eq!(json!(notes), expected);
}

#[test]
fn label_patch_keeps_lifecycle_taints() {
    use TaintEffect::{NoExecute, NoSchedule};
    let lifecycle = json!({"key": "node.kubernetes.io/not-ready", "effect": "NoExecute",
        "timeAdded": "2026-11-22T15:44:00Z"});
    let bare = node(json!({"metadata": {"labels": {}}, "spec": {"taints": [lifecycle]}}));
    let tainted = metadata(&[], &[("gpu", NoSchedule), ("spot", NoExecute)]);
    let patch = label_patch(&bare, &tainted, false, None).unwrap();
    let keys = |patch: &Value| {
        let taints = patch["spec"]["taints"].as_array().unwrap().iter();
        taints
            .map(|taint| taint["key"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        keys(&patch),
        ["node.kubernetes.io/not-ready", "gpu", "spot"]
    );
    let there = patched(&bare, &patch);
    assert_eq!(label_patch(&there, &tainted, false, None), None);
    let patch = label_patch(&there, &metadata(&[], &[("spot", NoExecute)]), false, None).unwrap();
    assert_eq!(keys(&patch), ["node.kubernetes.io/not-ready", "spot"]);
}

#[test]
fn label_patch_follows_kubeadm_s_control_plane_taint() {
    use TaintEffect::NoSchedule;
    let with = |key: &str| {
        let taint = json!({"key": key, "effect": "NoSchedule"});
        node(json!({"metadata": {"labels": {}}, "spec": {"taints": [taint]}}))
    };
    let reserved = metadata(&[], &[(CONTROL_PLANE, NoSchedule)]);
    for key in [CONTROL_PLANE, MASTER] {
        let patch = label_patch(&with(key), &reserved, false, None).unwrap();
        assert_eq!(patch.get("spec"), None, "{key} is not changed");
        let open = label_patch(&with(key), &metadata(&[], &[]), true, None).unwrap();
        assert_eq!(
            open["spec"]["taints"],
            json!([]),
            "{key} is removed for workloads"
        );
    }
    let both = json!([{"key": MASTER, "effect": "NoSchedule"},
        {"key": CONTROL_PLANE, "effect": "NoSchedule"}]);
    let both = node(json!({"metadata": {"labels": {}}, "spec": {"taints": both}}));
    let patch = label_patch(&both, &reserved, false, None).unwrap();
    assert_eq!(patch.get("spec"), None);
}

#[test]
fn label_patch_uncordons_only_drained_nodes() {
    let node = |annotations: Value| {
        node(json!({"metadata": {"annotations": annotations}, "spec": {"unschedulable": true}}))
    };
    let empty = metadata(&[], &[]);
    assert_eq!(
        label_patch(&node(json!({})), &empty, false, None),
        None,
        "labels of others stay"
    );
    let patch = label_patch(&node(json!({DRAINED: "true"})), &empty, false, None).unwrap();
    assert_eq!(patch["spec"], json!({"unschedulable": false}));
    assert_eq!(patch["metadata"]["annotations"][DRAINED], Value::Null);

    // Kubernetes' own taint is removed immediately, so that pods can return.
    let mut cordoned = node(json!({DRAINED: "true"}));
    let taints = json!([{"key": UNSCHEDULABLE, "effect": "NoSchedule"}]);
    cordoned.spec.as_mut().unwrap().taints = serde_json::from_value(taints).unwrap();
    let patch = label_patch(&cordoned, &empty, false, None).unwrap();
    assert_eq!(patch["spec"], json!({"unschedulable": false, "taints": []}));
}

#[test]
fn label_patch_writes_longhorn_tags_once() {
    let tags = (
        "node.longhorn.io/default-node-tags".to_owned(),
        "[\"a\"]".to_owned(),
    );
    let bare = node(json!({"metadata": {"labels": {}, "annotations": {}}, "spec": {}}));
    let empty = metadata(&[], &[]);
    let patch = label_patch(&bare, &empty, false, Some(&tags)).unwrap();
    assert_eq!(patch["metadata"]["annotations"][&tags.0], tags.1);
    let tagged = patched(&bare, &patch);
    assert_eq!(label_patch(&tagged, &empty, false, Some(&tags)), None);
}
