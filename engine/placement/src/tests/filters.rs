//! The filters for resources, taints, node affinity, ports and volumes, and the reasons that they report.

use super::*;

fn tainted(name: &str, effect: TaintEffect) -> Node {
    let taint = Taint {
        value: "yes".to_owned(),
        ..Taint::new("gpu", effect)
    };
    Node {
        taints: vec![taint],
        ..node(name)
    }
}

#[test]
fn requests_fill_a_node_exactly() {
    let mut cluster = cluster(&["a1"]);
    assert_eq!(deploy(&mut cluster, app("web", 2), 3).pending.len(), 1);
    assert_eq!(fitting(&mut cluster, app("idle", 0)), "a1");
}

#[test]
fn extended_resources_and_the_limit_of_pods_count() {
    let mut gpu = node("a1");
    gpu.allocatable = gpu.allocatable.with("nvidia.com/gpu", 2);
    let mut cluster = cluster_of([gpu, node("a2")]);
    let mut train = app("train", 0);
    train.requests = train.requests.with("nvidia.com/gpu", 1);
    assert_eq!(deploy(&mut cluster, train, 3).pending.len(), 1);
    assert_eq!(loads(&cluster), [2, 0]);
    let waiting = deploy(&mut cluster, app("tiny", 0), 220).pending;
    assert_eq!(waiting.len(), 2);
    let reason = cluster.explain(waiting[0].template).to_string();
    assert_eq!(reason, "2 nodes are at the pod limit");
}

#[test]
fn tolerations_match_key_value_and_effect() {
    use TaintEffect::{NoExecute, NoSchedule, PreferNoSchedule};
    let effects = [
        ("a1", NoSchedule),
        ("a2", NoExecute),
        ("a3", PreferNoSchedule),
    ];
    let mut cluster = cluster_of(effects.map(|(name, effect)| tainted(name, effect)));
    let equal = |value: &str| Toleration {
        key: Some("gpu".to_owned()),
        value: Some(value.to_owned()),
        ..Toleration::default()
    };
    for (toleration, nodes) in [
        (Toleration::exists("other", NoSchedule), "a3"),
        (Toleration::exists("gpu", NoSchedule), "a1 a3"),
        (equal("no"), "a3"),
        (equal("yes"), "a1 a2 a3"),
        (Toleration::default(), "a1 a2 a3"),
    ] {
        let mut pod = app("web", 1);
        pod.tolerations.push(toleration);
        assert_eq!(fitting(&mut cluster, pod), nodes);
    }
}

#[test]
fn node_affinity_knows_every_operator() {
    let sized = [("a1", "2"), ("a2", "10")].map(|(name, size)| {
        let mut node = node(name);
        node.labels.extend(labels(&[("size", size)]));
        node
    });
    let mut cluster = cluster_of(sized.into_iter().chain([node("a3")]));
    for (operator, nodes) in [
        (Operator::In, "a1"),
        (Operator::NotIn, "a2 a3"),
        (Operator::Exists, "a1 a2"),
        (Operator::DoesNotExist, "a3"),
        (Operator::Gt, "a2"),
        (Operator::Lt, ""),
    ] {
        let mut affinity = NodeSelector::label("size", "2");
        affinity.node_selector_terms[0].match_expressions[0].operator = operator;
        // An empty term selects nothing.
        affinity
            .node_selector_terms
            .push(NodeSelectorTerm::default());
        let mut pod = app("web", 1);
        pod.node_affinity = Some(affinity);
        assert_eq!(fitting(&mut cluster, pod), nodes, "{operator:?}");
    }
}

#[test]
fn host_ports_conflict_by_protocol_and_address() {
    let on = |protocol, ip: Option<&str>| {
        let (port, ip) = (53, ip.map(str::to_owned));
        let mut pod = app("dns", 0);
        pod.host_ports.push(HostPort { port, protocol, ip });
        pod
    };
    let mut cluster = cluster(&["a1", "a2"]);
    put(&mut cluster, on(Protocol::Udp, None), &[0]);
    put(&mut cluster, on(Protocol::Udp, Some("10.0.0.1")), &[1]);
    assert_eq!(fitting(&mut cluster, on(Protocol::Tcp, None)), "a1 a2");
    assert_eq!(fitting(&mut cluster, on(Protocol::Udp, None)), "");
    let other_address = on(Protocol::Udp, Some("10.0.0.2"));
    assert_eq!(fitting(&mut cluster, other_address), "a2");
}

#[test]
fn each_node_counts_for_the_first_filter_that_fails() {
    let cordoned = Node {
        unschedulable: true,
        ..tainted("a1", TaintEffect::NoSchedule)
    };
    let others = ["a3", "a4", "a5", "b1"].map(node);
    let nodes = [cordoned, tainted("a2", TaintEffect::NoSchedule)];
    let mut cluster = cluster_of(nodes.into_iter().chain(others));
    put(&mut cluster, app("full", 4), &[1, 2, 3]);
    cluster.set_state(NodeId(4), NodeState::Unreachable);
    let mut db = app("db", 1);
    db.volume_affinity
        .push(NodeSelector::label(label::ZONE, "a"));
    let db = cluster.add_template(db);
    assert_eq!(
        cluster.explain(db).to_string(),
        "2 nodes lack CPU, 1 is cordoned, 1 has the taint gpu, 1 is unreachable, \
         1 cannot reach its volume"
    );
}

#[test]
fn eligible_daemons_use_capacity_on_a_new_node() {
    let mut cluster = Cluster::default();
    let mut on_arm = app("arm", 1);
    on_arm.node_selector = labels(&[(label::ARCH, "arm64")]);
    let daemons = [app("agent", 1), on_arm].map(|it| cluster.add_template(it.of_daemon_set()));
    let cordoned = Node {
        unschedulable: true,
        ..node("a1")
    };
    let added = cluster.add_node_with_daemons(cordoned, &daemons);
    assert_eq!(cluster.free(added, ResourceList::CPU), 3_000);
}
