//! Topology hints. The nodes 0 to 9 are at the provider `0`, 10 to 19 at `1`, and 20 to 29 at `2`.

use super::*;
use crate::endpoints::slice::HINTS_KEY;

/// Each provider has two zones of its own. Its last two nodes are in a zone whose name all providers use.
fn zone(node: u8) -> String {
    match node % 10 {
        8.. => "shared".to_owned(),
        _ => format!("zone-{}-{}", node / 10, node % 2),
    }
}

fn address(node: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 88, 0, node)
}

fn hinted(slices: &[&[u8]]) -> Cluster {
    let mut cluster = Cluster::new(slices);
    for (slice, pods) in cluster.slices.iter_mut().zip(slices) {
        slice["endpoints"] = endpoints(pods);
    }
    cluster
}

fn endpoints(pods: &[u8]) -> Value {
    let with_zone = |node: &u8| {
        let mut it = endpoint(*node);
        it["zone"] = json!(zone(*node));
        it
    };
    pods.iter().map(with_zone).collect()
}

/// The provider `0` is avoided.
fn degraded(is_draining: bool) -> Situation {
    let mut now = situation(&[[Avoided; 10], [Responds; 10], [Responds; 10]].concat());
    now.draining
        .extend((0..10).filter(|_| is_draining).map(address));
    now
}

impl Cluster {
    /// Runs one round with this share of callers at each provider, and returns the number of writes.
    fn round_with(&mut self, now: &Situation, share: Option<u32>) -> usize {
        let node = |n: u8| {
            let labels = json!({"quorate.dev/provider": (n / 10).to_string(), "topology.kubernetes.io/zone": zone(n)});
            from_value(json!({"metadata": {"name": format!("node-{n}"), "labels": labels}}))
                .unwrap()
        };
        let nodes: Vec<_> = (0..30).map(node).collect();
        let shares = share.map(|share| (0..3).map(|it| (it.to_string(), share)).collect());
        let lists = ClusterLists {
            nodes: (0..30).map(|n| (format!("node-{n}"), address(n))).collect(),
            layout: shares.map(|it| Layout::new(&nodes, it)),
            ..self.lists()
        };
        let changes = lists.changes(now);
        let services = changes.services.into_iter().chain(changes.hints);
        let patches: Vec<_> = services.flat_map(|it| it.1).collect();
        assert!(patches.iter().all(|it| self.send(it)));
        patches.len()
    }

    /// Runs a round with equal shares for all providers. A second round must have nothing to do.
    fn settle(&mut self, now: &Situation) -> usize {
        let writes = self.round_with(now, Some(333_333));
        assert_eq!(self.round_with(now, Some(333_333)), 0);
        writes
    }

    /// The controller writes these endpoints through the webhook.
    fn replace(&mut self, at: usize, endpoints: Value) {
        let mut new = self.slices[at].clone();
        let labels = new["metadata"]["labels"].as_object_mut().unwrap();
        labels.retain(|key, _| key != HINTS_KEY && key != RECORD_KEY);
        new["endpoints"] = endpoints;
        let [old, written] = [&self.slices[at], &new].map(|it| from_value(it.clone()).unwrap());
        patch_json(&mut new, json!(reapply_removals(&old, &written)));
        self.slices[at] = new;
    }

    /// Returns the pods that kube-proxy uses on a node.
    fn used_by(&self, node: u8) -> String {
        let all = self
            .slices
            .iter()
            .flat_map(|it| it["endpoints"].as_array().unwrap());
        let mut used: Vec<_> = all.filter(|it| it["conditions"]["ready"] == true).collect();
        for (field, name) in [
            ("forNodes", format!("node-{node}")),
            ("forZones", zone(node)),
        ] {
            let names = |it: &Value| it["hints"][field].as_array().cloned().unwrap_or_default();
            let is_named = |it: &&Value| names(it).contains(&json!({"name": name}));
            if used.iter().all(|it| !names(it).is_empty()) && used.iter().any(is_named) {
                used.retain(is_named);
                break;
            }
        }
        crate::system::list(used.iter().map(|it| &it["nodeName"].as_str().unwrap()[5..]))
    }

    /// Returns the pods that each provider uses. All its nodes must use the same ones.
    fn routes(&self) -> [String; 3] {
        [0, 10, 20].map(|first| {
            let used = self.used_by(first);
            assert!((first..first + 10).all(|it| self.used_by(it) == used));
            used
        })
    }
}

#[test]
fn all_nodes_of_a_provider_use_its_pods_until_the_field_is_removed() {
    let (mut cluster, now) = (hinted(&[&[0, 9, 11, 28]]), Situation::default());
    assert_eq!(cluster.settle(&now), 1);
    assert_eq!(cluster.routes(), ["0,9", "11", "28"]);
    let before = cluster.slices.clone();
    cluster.replace(0, endpoints(&[0, 9, 11, 28]));
    assert_eq!(cluster.slices, before);
    assert_eq!(cluster.round_with(&now, Some(340_000)), 0);
    assert_eq!(cluster.round_with(&now, None), 1);
    assert!(!cluster.slices[0].to_string().contains("hints"));
}

#[test]
fn hints_change_in_the_same_write_as_the_pods() {
    let (mut cluster, now) = (hinted(&[&[0, 10, 20]]), Situation::default());
    cluster.settle(&now);
    for (pods, expected) in [
        (&[0, 1, 10, 20][..], ["0,1", "10", "20"]),
        (&[10, 20], ["10,20", "10", "20"]),
        (&[10], ["10"; 3]),
        (&[], [""; 3]),
        (
            &[0, 10, 11, 12, 20, 21, 22],
            ["0,10,11,12,20,21,22", "10,11,12", "20,21,22"],
        ),
    ] {
        cluster.replace(0, endpoints(pods));
        assert_eq!(cluster.routes(), expected);
        assert_eq!(cluster.settle(&now), 0);
    }
}

#[test]
fn the_slices_of_a_service_share_one_decision() {
    let (mut cluster, now) = (hinted(&[&[0, 10], &[20]]), Situation::default());
    assert_eq!(cluster.settle(&now), 2);
    cluster.replace(1, endpoints(&[11, 12, 20, 21, 22]));
    assert_eq!(cluster.routes(), ["0", "10,11,12", "20,21,22"]);
    cluster.settle(&now);
    assert_eq!(
        cluster.routes(),
        ["0,10,11,12,20,21,22", "10,11,12", "20,21,22"]
    );
}

#[test]
fn a_service_with_a_setting_of_its_own_or_one_provider_is_not_written() {
    let now = Situation::default();
    assert_eq!(hinted(&[&[0, 1]]).settle(&now), 0);
    for (part, key, value) in [
        ("spec", "trafficDistribution", json!("PreferSameZone")),
        ("spec", "internalTrafficPolicy", json!("Local")),
        ("spec", "clusterIP", json!("None")),
        ("spec", "publishNotReadyAddresses", json!(true)),
        (
            "metadata",
            "annotations",
            json!({"service.kubernetes.io/topology-mode": "Disabled"}),
        ),
    ] {
        let mut cluster = hinted(&[&[0, 10]]);
        cluster.settle(&now);
        cluster.service[part][key] = value;
        assert_eq!(cluster.settle(&now), 1, "{key}");
        assert_eq!(cluster.routes(), ["0,10"; 3]);
    }
}

#[test]
fn native_hints_are_replaced_only_while_a_provider_drains() {
    let (mut cluster, mut native) = (hinted(&[&[0, 10]]), endpoints(&[0, 10]));
    for it in native.as_array_mut().unwrap() {
        it["hints"] = json!({"forZones": [{"name": it["zone"]}]});
    }
    cluster.settle(&Situation::default());
    cluster.service["spec"]["trafficDistribution"] = json!("PreferSameZone");
    cluster.replace(0, native.clone());
    assert_eq!(cluster.slices[0]["endpoints"], native);
    cluster.settle(&degraded(true));
    cluster.replace(0, native.clone());
    assert_eq!(cluster.routes(), ["0", "10", "10"]);
    cluster.settle(&degraded(false));
    cluster.replace(0, native.clone());
    assert_eq!(cluster.routes(), ["10"; 3]);
    cluster.settle(&Situation::default());
    assert_eq!(cluster.slices[0]["endpoints"], native);
}

#[test]
fn a_draining_provider_keeps_only_the_pods_that_can_serve_its_callers() {
    for (pods, draining, drained) in [
        (&[0, 10][..], ["0", "10", "10"], "10"),
        (&[0, 10, 20], ["0", "10", "20"], "10,20"),
        (&[0, 1], ["0,1"; 3], "0,1"),
        (
            &[0, 10, 11, 12, 13, 14],
            ["10,11,12,13,14"; 3],
            "10,11,12,13,14",
        ),
    ] {
        let mut cluster = hinted(&[pods]);
        cluster.settle(&degraded(true));
        assert_eq!(cluster.routes(), draining);
        cluster.settle(&degraded(false));
        assert_eq!(cluster.routes()[0], drained);
    }
}

#[test]
fn removed_pods_do_not_count_as_capacity() {
    let mut cluster = hinted(&[&[0, 1, 10, 11, 12, 20, 21, 22]]);
    cluster.settle(&Situation::default());
    assert_eq!(cluster.routes()[0], "0,1");
    let mut states = [Responds; 30];
    states[0] = Lost;
    assert_eq!(cluster.settle(&situation(&states)), 1);
    assert_eq!(cluster.routes()[0], "1,10,11,12,20,21,22");
}

#[test]
fn hints_that_the_api_server_would_refuse_are_left_out() {
    for (zones, expected) in [(8, 2), (9, 0)] {
        let zones: Vec<_> = (0..zones).map(|it| format!("a-{it}")).collect();
        let policy = json!({"providers": {"a": {"zones": zones}, "b": {"zones": ["b"]}}});
        let counts = from_value(json!({"a": 1, "b": 1})).unwrap();
        assert_eq!(
            from_value::<Policy>(policy).unwrap().hints(&counts).len(),
            expected
        );
    }
}
