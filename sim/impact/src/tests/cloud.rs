//! Deleted Nodes, new nodes, and the failure domains of clouds.

use super::*;

const KARPENTER: (&str, &str) = ("karpenter.sh/nodepool", "main");

/// The nodes a1, a2 and b1 on AWS with `labels`, followed by the objects in `more`.
pub(super) fn in_cloud(labels: &[(&str, &str)], more: &[Value]) -> Vec<Value> {
    let mut all = complete(more);
    for node in &mut all[..3] {
        node["spec"]["providerID"] = "aws:///a/i-1".into();
        for (key, value) in labels {
            node["metadata"]["labels"][key] = (*value).into();
        }
    }
    all
}

/// A cluster with three workloads, no two of which fit on one node.
fn full_cluster(labels: &[(&str, &str)], more: &[Value]) -> Vec<Value> {
    let pods = [("web", "a1"), ("api", "a2"), ("mail", "b1")];
    in_cloud(
        labels,
        &[&pods.map(|(app, node)| pod(app, node, cpu(3, 0))), more].concat(),
    )
}

/// A pod of the StatefulSet `db`, with its claim and a volume that has this spec.
pub(super) fn member(ordinal: u32, node: &str, volume: Value) -> Vec<Value> {
    let name = format!("db-{ordinal}");
    let spec = json!({"volumes": [{"persistentVolumeClaim": {"claimName": name}}]});
    let mut db = pod("db", node, spec);
    db["metadata"]["name"] = name.clone().into();
    db["metadata"]["ownerReferences"][0]["kind"] = "StatefulSet".into();
    let spec = json!({"volumeName": name});
    let mut claim = object("v1/PersistentVolumeClaim", &name, spec);
    claim["metadata"]["namespace"] = "db".into();
    vec![db, claim, object("v1/PersistentVolume", &name, volume)]
}

pub(super) fn disk_at(key: &str, value: &str) -> Value {
    let term = json!({"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]});
    json!({"accessModes": ["ReadWriteOnce"], "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
}

fn system_pod(program: &str, node: &str, flags: &[&str]) -> Value {
    let container = json!({"name": program, "image": program, "command": [program], "args": flags});
    let mut pod = pod(program, node, json!({"containers": [container]}));
    pod["metadata"]["namespace"] = "kube-system".into();
    pod["metadata"]["labels"]["component"] = program.into();
    pod
}

fn node_pool(cores: u32, requirements: &[Value]) -> Value {
    let spec =
        json!({"limits": {"cpu": cores}, "template": {"spec": {"requirements": requirements}}});
    object("karpenter.sh/v1/NodePool", "main", spec)
}

fn assess_keeping_nodes(all: &[Value]) -> Assessment {
    assessed_with(all, |it| it.lost_nodes = Some(LostNodes::Kept))
}

#[test]
fn deleted_node_frees_a_stateful_pod_and_its_disk_and_both_times_are_given() {
    let all = in_cloud(&[], &member(0, "a1", disk_at(label::ZONE, "a")));
    let other = |loss: &LossResult| {
        loss.hits[0]
            .otherwise
            .map(|it| (it.lost_nodes, it.back_after_seconds))
    };
    let found = assessed(&all);
    assert_eq!(
        other(expect(&found, "node-a1", Survives, "after 8m30s")),
        Some((LostNodes::Kept, None))
    );
    assert_eq!(
        other(expect(&found, "zone-a", DoesNotSurvive, "no other node")),
        None
    );
    let found = assess_keeping_nodes(&all);
    assert_eq!(
        other(expect(&found, "node-a1", DoesNotSurvive, "Node is deleted")),
        Some((LostNodes::Deleted, Some(510)))
    );
}

#[test]
fn only_a_running_cloud_controller_deletes_nodes() {
    let mut all = in_cloud(
        &[],
        &member(0, "a1", json!({"accessModes": ["ReadWriteMany"]})),
    );
    expect(&assessed(&all), "node-a1", Survives, "after 2m30s");
    all.push(system_pod("aws-cloud-controller-manager", "a1", &[]));
    expect(
        &assessed(&all),
        "node-a1",
        Survives,
        "db/db loses its only pod and recovers after 8m",
    );
    all[0]["spec"]["providerID"] = "k3s://a1".into();
    let found = assessed(&all);
    expect(&found, "node-a1", DoesNotSurvive, "Node is deleted");
}

#[test]
fn stateful_pod_waits_for_its_predecessor() {
    let shared = json!({"accessModes": ["ReadWriteMany"]});
    let pods = [
        member(0, "a1", disk_at(label::ZONE, "a")),
        member(1, "a2", shared),
    ];
    let found = assessed(&in_cloud(&[], &pods.concat()));
    let hit = &expect(&found, "zone-a", DoesNotSurvive, "loses all 2 pods").hits[0];
    assert_eq!((hit.pods, hit.pods_left, hit.pods_at_end), (2, 0, 0));
}

#[test]
fn karpenter_adds_nodes_within_its_limits_and_zones() {
    let found = assessed(&full_cluster(&[], &[]));
    expect(&found, "zone-a", DoesNotSurvive, "lacks CPU");
    let found = assessed(&full_cluster(&[KARPENTER], &[]));
    assert_eq!(
        expect(&found, "zone-a", Unknown, "4m30s, but it needs a new node").added_nodes,
        2
    );
    let mut cautions = found.cautions.iter();
    assert!(cautions.any(|it| it.contains("NodePools: main")));
    // Lost Nodes count toward the limit until they are deleted.
    let limited = full_cluster(&[KARPENTER], &[node_pool(12, &[])]);
    expect(&assessed(&limited), "zone-a", Survives, "after 4m30s");
    let found = assess_keeping_nodes(&limited);
    expect(&found, "zone-a", DoesNotSurvive, "lacks CPU");
    let only_a = json!({"key": label::ZONE, "operator": "In", "values": ["a"]});
    let found = assessed(&full_cluster(&[KARPENTER], &[node_pool(99, &[only_a])]));
    expect(&found, "zone-a", DoesNotSurvive, "lacks CPU");
}

#[test]
fn lost_karpenter_has_to_recover_first() {
    let with = |cores| {
        assessed(&full_cluster(
            &[KARPENTER],
            &[pod("karpenter", "a1", cpu(cores, 0)), node_pool(99, &[])],
        ))
    };
    expect(
        &with(1),
        "node-a1",
        Survives,
        "web/web loses its only pod and recovers after 5m",
    );
    assert_eq!(
        expect(&with(2), "node-a1", DoesNotSurvive, "lack CPU").added_nodes,
        0
    );
}

#[test]
fn node_group_grows_only_on_evidence() {
    let group = [("eks.amazonaws.com/nodegroup", "main")];
    let found = assessed(&full_cluster(&group, &[]));
    expect(&found, "node-a1", Survives, "after 6m30s");
    expect(&found, "zone-a", DoesNotSurvive, "lacks CPU");
    for (flags, verdict, cause) in [
        (&[""; 0][..], Unknown, "6m30s, but it needs a new node"),
        (&["--nodes=1:3:main"], Survives, "after 6m30s"),
        (&["--nodes=1:2:main"], DoesNotSurvive, "lack CPU"),
    ] {
        let autoscaler = system_pod("cluster-autoscaler", "b1", flags);
        let found = assessed(&full_cluster(&group, &[autoscaler]));
        expect(&found, "zone-a", verdict, cause);
    }
}

#[test]
fn autopilot_and_fargate_add_nodes() {
    let labels = &[("cloud.google.com/gke-nodepool", "main")];
    let all = json!(full_cluster(labels, &[])).to_string();
    let all = ["a1", "a2", "b1"]
        .iter()
        .fold(all, |all, name| all.replace(name, &format!("gk3-{name}")));
    let all: Vec<Value> = serde_json::from_str(&all).unwrap();
    expect(&assessed(&all), "zone-a", Survives, "after 6m30s");
    let labels = &[("eks.amazonaws.com/compute-type", "fargate")];
    let found = assessed(&full_cluster(labels, &[]));
    expect(&found, "zone-a", Survives, "after 4m");
}

#[test]
fn spot_nodes_are_replaced_only_by_other_capacity() {
    let key = "karpenter.sh/capacity-type";
    let with = |more: &[Value]| assessed(&full_cluster(&[KARPENTER, (key, "spot")], more));
    expect(&with(&[]), "spot-nodes", Unknown, "lacks the NodePool");
    for (types, verdict, cause) in [
        (json!(["spot"]), DoesNotSurvive, "no node is left"),
        (json!(["spot", "on-demand"]), Survives, "after 4m30s"),
    ] {
        let requirement = json!({"key": key, "operator": "In", "values": types});
        let pool = node_pool(99, &[requirement]);
        expect(&with(&[pool]), "spot-nodes", verdict, cause);
    }
}

#[test]
fn fault_domain_may_be_in_any_zone() {
    let with = |zones: [&str; 3]| {
        let mut all = complete(&[web("a1"), web("b1")]);
        for (node, zone) in all.iter_mut().zip(zones) {
            node["metadata"]["labels"][label::ZONE] = zone.into();
            node["spec"]["providerID"] = "azure:///vm".into();
        }
        assessed_with(&all, |it| it.survive = vec![LossKind::Zone])
    };
    let found = with(["0", "0", "west-1"]);
    expect(&found, "zone-west-1", Unknown, "if Azure has put");
    assert_eq!(with(["0", "1", "2"]).verdict, Unknown);
    assert_eq!(with(["0", "west-2", "west-1"]).verdict, Survives);
}

#[test]
fn file_store_is_lost_with_its_zone() {
    let csi = json!({"driver": "filestore.csi.storage.gke.io", "volumeHandle": "modeInstance/us-central1-c/files/vol1"});
    let volume = json!({"accessModes": ["ReadWriteMany"], "csi": csi});
    let found = cluster(&member(0, "b1", volume));
    assert!(expect(&found, "zone-us-central1-c", DoesNotSurvive, "file store").required);
    let found = cluster(&member(0, "b1", json!({"nfs": {"server": "files"}})));
    let mut assumptions = found.assumptions.iter();
    assert!(assumptions.any(|it| it.ends_with("survive: db/db-0.")));
}

#[test]
fn flags_of_the_control_plane_set_the_timers() {
    let with = |flag| {
        cluster(&[
            system_pod("kube-controller-manager", "b1", &[flag]),
            web("a1"),
        ])
    };
    let found = with("--node-monitor-grace-period=20s");
    expect(&found, "node-a1", Survives, "after 5m55s");
    assert_eq!(
        with("--node-monitor-grace-period=$(GRACE)").verdict,
        Unknown
    );
}

#[test]
fn volume_waits_for_the_attacher_of_its_driver() {
    for (controller, cause) in [
        ("ebs-csi-controller", "the CSI attacher stays down"),
        ("cinder-controller", "after 8m30s"),
    ] {
        let mut all = member(0, "a1", json!({"csi": {"driver": "ebs.csi.aws.com"}}));
        let spec = json!({"nodeSelector": {label::ZONE: "a"}, "containers": [{"image": "csi-attacher:v4"}]});
        all.push(pod(controller, "a2", spec));
        let found = assessed(&in_cloud(&[], &all));
        expect(&found, "zone-a", DoesNotSurvive, cause);
    }
}
