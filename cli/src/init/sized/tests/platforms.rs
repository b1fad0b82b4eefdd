//! Objects that belong to the old platform, and existing hosts as the new platform.

use super::*;

#[test]
fn labels_of_the_old_platform_get_no_pools() {
    let rule = json!({"key": "beta.kubernetes.io/arch", "operator": "In", "values": ["amd64"]});
    let terms = json!({"nodeSelectorTerms": [{"matchExpressions": [rule]}]});
    let affinity =
        json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}});
    let selecting = |label: &str, value: &str| json!({"nodeSelector": {label: value}});
    for (pod, is_change) in [
        (selecting("beta.kubernetes.io/os", "linux"), false),
        (json!({"affinity": affinity}), false),
        (selecting("node-role.kubernetes.io/worker", ""), false),
        (selecting("node-role.kubernetes.io/worker", "true"), true),
        (selecting("node-role.kubernetes.io/master", ""), true),
        (selecting("node-role.kubernetes.io/control-plane", ""), true),
        (selecting("kubernetes.io/role", "node"), true),
    ] {
        let (files, pools) = design(&list(&[web(2, pod.clone())]), "");
        says(&files, "2 worker nodes can run the 2 pods, also after");
        assert!(pools.iter().all(|it| it.labels.is_empty()), "{pod}");
        assert_eq!(files.summary.contains("Stop selecting"), is_change, "{pod}");
    }
}

#[test]
fn components_of_open_shift_stay_behind() {
    let items = ["openshift-apiserver", "openshift-gitops"].map(|namespace| {
        let mut object = web(2, json!({}));
        object["metadata"]["namespace"] = namespace.into();
        object
    });
    let files = design(&list(&items), "").0;
    says(&files, "can run the 2 pods");
    says(&files, "old platform: openshift-apiserver/web.");
}

#[test]
fn much_smaller_design_warns_if_requests_are_missing() {
    let summary = |requests: Value| {
        let items = [
            node("a", "k3s://a"),
            controller("Deployment", "web", 2, requests, json!({})),
        ];
        design(&list(&items), "").0.summary
    };
    let warning = "may be far too small, because requests are missing for 1 workload.";
    let without = summary(json!({}));
    assert!(
        without.lines().next().unwrap().contains(warning),
        "{without}"
    );
    let with = summary(json!({"cpu": "100m", "memory": "1Gi"}));
    assert!(!with.contains(warning), "{with}");
    assert!(
        with.contains("have 4 CPUs and 8 GiB. Those of the old cluster have 24 CPUs and 175 GiB."),
        "{with}"
    );
}

#[test]
fn existing_hosts_get_the_smallest_size_that_survives_a_loss() {
    let dump = list(&[web(24, json!({}))]);
    let (files, _) = design_at("static", &dump, "--host 192.0.2.1,192.0.2.2,192.0.2.3");
    says(
        &files,
        "3 worker nodes can run the 24 pods, also after the loss of any one node.",
    );
    says(
        &files,
        "This requires 8 CPUs and 16 GiB on each existing host.",
    );
    assert!(
        files
            .manifest
            .contains("capacity: { cpu: 8, memory: 16Gi }")
    );
    assert!(!files.summary.contains("--zone"));

    let flags = "--host 192.0.2.1,192.0.2.2 --zone example.com";
    let (files, pools) = design_at("hetzner,aws", &dump, flags);
    says(&files, SURVIVES);
    assert!(pools.iter().any(|it| it.count.is_some()));
    assert!(pools.iter().any(|it| it.capacity.is_some()));
}

#[test]
fn design_in_one_region_survives_a_zone_like_the_old_cluster() {
    let mut items = Vec::from_iter(["a", "b"].map(|zone| {
        let mut node = node(zone, "aws:///a/i-1");
        node["metadata"]["labels"] = json!({"topology.kubernetes.io/zone": zone});
        node
    }));
    items.push(web(30, json!({})));
    let files = design_at("aws", &list(&items), "--zone example.com").0;
    says(&files, "also after the loss of any one zone.");
    assert!(files.manifest.contains("resilience: { survive: zone }"));
    let files = design_at("hetzner", &list(&items), "").0;
    says(&files, "may not survive the loss of a zone");
}
