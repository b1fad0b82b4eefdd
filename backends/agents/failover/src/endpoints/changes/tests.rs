mod hints;

use super::super::slice::RECORD_KEY;
use super::super::webhook::reapply_removals;
use super::*;
use PeerHealth::{Avoided, Gone, Lost, Responds};
use serde_json::{Value, from_value};

/// One Service, and a model of how an API server patches its slices. The pod `web-N` runs on the node `node-N`.
#[derive(Clone)]
struct Cluster {
    service: Value,
    slices: Vec<Value>,
}

fn endpoint(n: u8) -> Value {
    json!({
        "addresses": [format!("10.244.{n}.2")],
        "conditions": {"ready": true, "serving": true, "terminating": false},
        "nodeName": format!("node-{n}"),
        "targetRef": {"namespace": "other", "name": format!("web-{n}"), "uid": format!("u{n}")},
    })
}

fn situation(states: &[PeerHealth]) -> Situation {
    let states = (0..)
        .zip(states)
        .map(|(n, state)| (Ipv4Addr::new(10, 88, 0, n), *state));
    Situation {
        states: states.collect(),
        ..Situation::default()
    }
}

fn patch_json(object: &mut Value, operations: Value) {
    json_patch::patch(
        object,
        &from_value::<json_patch::Patch>(operations).unwrap(),
    )
    .unwrap();
}

impl Cluster {
    fn new(slices: &[&[u8]]) -> Self {
        let slice = |(at, pods): (usize, &&[u8])| {
            json!({
                "metadata": {"namespace": "shop", "name": at.to_string(), "resourceVersion": "1", "labels": {
                    "kubernetes.io/service-name": "web",
                    "endpointslice.kubernetes.io/managed-by": CONTROLLER,
                }},
                "addressType": "IPv4",
                "ports": [{"name": "http"}],
                "endpoints": pods.iter().copied().map(endpoint).collect::<Vec<_>>(),
            })
        };
        Self {
            service: json!({"metadata": {"namespace": "shop", "name": "web"}, "spec": {}}),
            slices: slices.iter().enumerate().map(slice).collect(),
        }
    }

    fn lists(&self) -> ClusterLists {
        let nodes = (0..3).map(|n| (format!("node-{n}"), Ipv4Addr::new(10, 88, 0, n)));
        ClusterLists {
            nodes: nodes.collect(),
            services: vec![from_value(self.service.clone()).unwrap()],
            slices: from_value(json!(self.slices)).unwrap(),
            layout: None,
        }
    }

    fn patches(&self, states: &[PeerHealth]) -> PatchSequence {
        let services = self.lists().changes(&situation(states)).services;
        services.into_iter().flat_map(|it| it.1).collect()
    }

    /// Applies a patch, and returns whether it was accepted.
    fn send(&mut self, patch: &ObjectPatch) -> bool {
        let at: usize = patch.path.rsplit('/').next().unwrap().parse().unwrap();
        let mut new = self.slices[at].clone();
        patch_json(&mut new, patch.body.clone());
        let version = |it: &Value| it["metadata"]["resourceVersion"].clone();
        let is_accepted = version(&new) == version(&self.slices[at]);
        if is_accepted && new != self.slices[at] {
            new["metadata"]["resourceVersion"] =
                json!(format!("{}0", version(&new).as_str().unwrap()));
            self.slices[at] = new;
        }
        is_accepted
    }

    /// One round of a witness. Returns the number of its writes.
    fn round(&mut self, states: &[PeerHealth]) -> usize {
        let patches = self.patches(states);
        assert!(patches.iter().all(|it| self.send(it)));
        patches.len()
    }

    /// Kubernetes' controller writes a slice with these pods as ready, through the webhook.
    fn controller_writes(&mut self, at: usize, ready: &[u8]) {
        let mut new = self.slices[at].clone();
        new["metadata"]["labels"]
            .as_object_mut()
            .unwrap()
            .remove(RECORD_KEY);
        for it in new["endpoints"].as_array_mut().unwrap() {
            let is_ready = ready.iter().any(|n| it["nodeName"] == format!("node-{n}"));
            it["conditions"] =
                json!({"ready": is_ready, "serving": is_ready, "terminating": false});
        }
        let [old, written] = [&self.slices[at], &new].map(|it| from_value(it.clone()).unwrap());
        patch_json(&mut new, json!(reapply_removals(&old, &written)));
        self.slices[at] = new;
    }

    /// The numbers of the pods that get traffic.
    fn ready(&self) -> String {
        let endpoints = self
            .slices
            .iter()
            .flat_map(|it| it["endpoints"].as_array().unwrap());
        let ready = endpoints.filter(|it| it["conditions"]["ready"] == true);
        ready
            .map(|it| &it["nodeName"].as_str().unwrap()[5..])
            .collect()
    }

    fn gone_pods(&self, states: &[PeerHealth]) -> Vec<String> {
        let lists = self.lists();
        let pods = lists.changes(&situation(states)).gone_pods.into_iter();
        pods.map(|it| format!("{}/{}", it.namespace, it.name))
            .collect()
    }
}

#[test]
fn a_service_costs_one_write_and_its_pods_stay_removed_until_their_node_returns() {
    for state in [Lost, Avoided] {
        let (mut cluster, states) = (Cluster::new(&[&[0, 1, 2]]), [state, state, Responds]);
        let first = cluster.slices[0]["endpoints"].clone();
        assert_eq!((cluster.round(&states), cluster.ready()), (1, "2".into()));
        let removed = cluster.slices.clone();
        cluster.controller_writes(0, &[0, 1, 2]);
        assert_eq!(cluster.slices, removed);
        assert_eq!(cluster.round(&states), 0);
        assert_eq!(cluster.round(&[]), 1);
        assert_eq!(cluster.slices[0]["endpoints"], first);
        assert!(!cluster.slices[0].to_string().contains(RECORD_KEY));
    }
}

#[test]
fn a_pod_that_is_not_ready_does_not_return_with_its_node() {
    let mut cluster = Cluster::new(&[&[0, 1, 2]]);
    cluster.round(&[Gone, Avoided, Responds]);
    cluster.controller_writes(0, &[2]);
    assert!(!cluster.slices[0].to_string().contains(RECORD_KEY));
    assert_eq!((cluster.round(&[]), cluster.ready()), (0, "2".into()));
}

#[test]
fn an_avoided_pod_returns_with_the_write_that_takes_the_last_other_one_away() {
    let (mut cluster, states) = (Cluster::new(&[&[0, 1, 2]]), [Lost, Avoided, Responds]);
    cluster.round(&states);
    cluster.controller_writes(0, &[0, 1]);
    assert_eq!((cluster.ready(), cluster.round(&states)), ("1".into(), 0));
}

#[test]
fn a_pod_is_marked_only_after_its_node_is_gone_and_its_slice_has_changed() {
    for (state, expected) in [(Gone, &["shop/web-0"][..]), (Lost, &[]), (Avoided, &[])] {
        let (mut cluster, states) = (Cluster::new(&[&[0, 1]]), [state, Responds]);
        assert_eq!(cluster.gone_pods(&states), [""; 0]);
        cluster.round(&states);
        assert_eq!(cluster.gone_pods(&states), expected);
        cluster.controller_writes(0, &[1]);
        assert_eq!(cluster.gone_pods(&states), [""; 0]);
        let removed = cluster.lists().changes(&situation(&states)).removed_pods;
        let ends_connections = json!(removed) == json!({"10.88.0.0": ["10.244.0.2"]});
        assert_eq!(ends_connections, state.is_lost());
    }
}

#[test]
fn a_pod_that_one_service_needs_leaves_only_the_others_and_is_not_marked() {
    let (mut cluster, states) = (Cluster::new(&[&[0, 1], &[0]]), [Gone, Responds]);
    cluster.slices[1]["ports"][0]["name"] = json!("writes");
    assert_eq!((cluster.round(&states), cluster.ready()), (1, "10".into()));
    assert_eq!(cluster.gone_pods(&states), [""; 0]);
}

#[test]
fn a_name_that_leads_out_of_its_namespace_is_not_marked() {
    let (mut cluster, states) = (Cluster::new(&[&[0, 1]]), [Gone, Responds]);
    cluster.slices[0]["endpoints"][0]["targetRef"]["name"] = json!("../../x/pods/y");
    cluster.round(&states);
    assert_eq!(cluster.gone_pods(&states), [""; 0]);
}

#[test]
fn a_pod_stays_if_no_other_serves_its_clients_or_the_slice_is_not_kubernetes_own() {
    let manager = "/0/metadata/labels/endpointslice.kubernetes.io~1managed-by";
    for (path, value) in [
        ("/1/endpoints/0/conditions/ready", json!(false)),
        ("/1/endpoints/0/nodeName", json!("unknown")),
        ("/1/endpoints", Value::Null),
        ("/1/ports/0/name", json!("metrics")),
        ("/1/addressType", json!("IPv6")),
        ("/1/metadata/namespace", json!("other")),
        (manager, json!("a-mesh")),
    ] {
        let mut cluster = Cluster::new(&[&[0], &[1]]);
        assert_eq!(cluster.patches(&[Lost, Responds]).len(), 2);
        let mut slices = json!(cluster.slices);
        *slices.pointer_mut(path).unwrap() = value;
        cluster.slices = from_value(slices).unwrap();
        assert_eq!(cluster.round(&[Lost, Responds]), 0, "{path}");
    }
}

#[test]
fn avoided_nodes_keep_their_local_services_and_the_dns_records_of_their_pods() {
    for (spec, hostname, after_avoiding, after_loss) in [
        (json!({"internalTrafficPolicy": "Local"}), None, "01", "1"),
        (json!({"clusterIP": "None"}), Some("db-0"), "01", "1"),
        (json!({"clusterIP": "None"}), None, "1", "1"),
        (json!({"clusterIP": "10.96.0.9"}), Some("db-0"), "1", "1"),
        (json!({"publishNotReadyAddresses": true}), None, "01", "01"),
    ] {
        for (state, expected) in [(Avoided, after_avoiding), (Lost, after_loss)] {
            let mut cluster = Cluster::new(&[&[0, 1]]);
            cluster.service["spec"] = spec.clone();
            cluster.slices[0]["endpoints"][0]["hostname"] = json!(hostname);
            cluster.round(&[state, Responds]);
            assert_eq!(cluster.ready(), expected, "{spec} {hostname:?} {state:?}");
        }
    }
}

#[test]
fn a_slice_with_only_lost_pods_stays_empty_while_another_one_serves() {
    let (mut cluster, states) = (Cluster::new(&[&[0], &[1]]), [Lost, Responds]);
    cluster.round(&states);
    cluster.controller_writes(0, &[0]);
    cluster.controller_writes(1, &[1]);
    assert_eq!((cluster.ready(), cluster.round(&states)), ("1".into(), 0));
}

/// Each witness reads, and then sends its patches. Tries all orders of 9 such steps.
#[test]
fn two_witnesses_with_opposite_views_never_empty_a_service() {
    let views = [[Lost, Responds], [Responds, Lost]];
    for layout in [&[&[0, 1][..]][..], &[&[0], &[1]]] {
        for order in 0..1 << 9 {
            let (mut cluster, mut unsent) = (Cluster::new(layout), [Vec::new(), Vec::new()]);
            for witness in (0..9).map(|step| order >> step & 1) {
                let own: &mut PatchSequence = &mut unsent[witness];
                if own.is_empty() {
                    *own = cluster.patches(&views[witness]);
                } else if !cluster.send(&own.remove(0)) {
                    own.clear();
                }
                assert_ne!(cluster.ready(), "", "{layout:?} {order:09b}");
            }
        }
    }
}
