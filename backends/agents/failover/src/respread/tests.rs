use super::*;
use crate::fake_api;
use serde_json::Value;
use std::sync::{Arc, Mutex, mpsc};

const OUTAGE: i64 = 1_000;

fn pod(name: &str, node: &str, created: i64) -> Value {
    json!({
        "metadata": {
            "name": name, "namespace": "shop", "labels": {"pod-template-hash": "5d"}, "annotations": {},
            "creationTimestamp": jiff::Timestamp::from_second(created).unwrap().to_string(),
            "ownerReferences": [{"kind": "ReplicaSet", "name": "web-5d"}],
        },
        "spec": {"nodeName": node, "tolerations": [{"key": "node.kubernetes.io/unreachable", "tolerationSeconds": 300}]},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    })
}

struct Cluster {
    objects: Arc<Mutex<Value>>,
    client: Client,
    writes: mpsc::Receiver<(String, Value)>,
}

impl Cluster {
    /// Provider c has returned, and the replacement of its pod runs at provider a.
    async fn after_outage() -> Self {
        let nodes = (0..).zip(["a1", "a2", "b1", "c1"]).map(|(n, name)| json!({
            "metadata": {"name": name, "labels": {PROVIDER: name[..1]}}, "spec": {"taints": []},
            "status": {"addresses": [{"type": "InternalIP", "address": format!("10.88.0.{n}")}]},
        }));
        // The response to a request is the value of the first key that the request contains.
        let keys = [
            "PATCH",
            "POST",
            "nodeName",
            "nodes",
            "pods",
            "services",
            "replicasets",
            "configmaps",
        ];
        let objects = Arc::new(Mutex::new(json!({
            "PATCH": {}, "POST": {}, "services": {"items": []},
            "nodes": {"items": Vec::from_iter(nodes)},
            "nodeName": {"items": [pod("lost", "c1", 0)]},
            "pods": {"items": [pod("new", "a2", OUTAGE + 50), pod("old", "a1", 0), pod("other", "b1", 0)]},
            "replicasets": {"metadata": {"name": "web-5d"}, "spec": {"replicas": 3}, "status": {"availableReplicas": 3}},
            "configmaps": {"metadata": {"resourceVersion": "7"}},
        })));
        let shared = Arc::clone(&objects);
        let respond = move |request: &str| {
            shared.lock().unwrap()[keys.iter().find(|it| request.contains(**it)).unwrap()].clone()
        };
        let (client, writes) = fake_api::serve(respond).await;
        let gone = [Ipv4Addr::new(10, 88, 0, 3)].into();
        assert!(record_displaced(&client, &gone, OUTAGE).await.unwrap());
        let cluster = Self {
            objects,
            client,
            writes,
        };
        assert!(!cluster.apply_writes());
        cluster
    }

    fn set(&self, path: &str, value: Value) {
        *self.objects.lock().unwrap().pointer_mut(path).unwrap() = value;
    }

    fn is_finished(&self) -> bool {
        self.objects.lock().unwrap()["configmaps"]["data"] == json!({})
    }

    /// Returns whether a pod was evicted.
    fn apply_writes(&self) -> bool {
        let (ledger, mut has_evicted) = (&mut self.objects.lock().unwrap()["configmaps"], false);
        for (url, body) in self.writes.try_iter() {
            if url.ends_with(ledger::NAME) {
                assert_eq!(body["metadata"]["resourceVersion"], "7");
                json_patch::merge(ledger, &body);
            } else if url.ends_with("/eviction") {
                assert_eq!(body["metadata"]["name"], "new");
                assert!(ledger.to_string().contains("concentration"), "{ledger}");
                has_evicted = true;
            }
        }
        has_evicted
    }

    async fn evicts_at(&self, second: i64) -> bool {
        round(&self.client, 300, 2 * OUTAGE + second).await.unwrap();
        self.apply_writes()
    }
}

#[tokio::test(start_paused = true)]
async fn every_witness_waits_a_minute_after_an_outage() {
    use PeerHealth::{Avoided, Gone, Lost, Unknown};
    // The witness that was cut off sees `Unknown`.
    for state in [Lost, Gone, Avoided, Unknown] {
        let mut timer = CalmTimer::start();
        let outage = Situation {
            states: [(Ipv4Addr::new(10, 88, 0, 3), state)].into(),
            ..Situation::default()
        };
        sleep(Duration::from_secs(600)).await;
        assert!(!timer.observe(&outage), "{state:?}");
        sleep(Duration::from_secs(59)).await;
        assert!(!timer.observe(&Situation::default()), "{state:?}");
        sleep(Duration::from_secs(1)).await;
        assert!(timer.observe(&Situation::default()), "{state:?}");
    }
}

#[tokio::test]
async fn the_replacement_moves_back_and_the_outage_is_forgotten() {
    let cluster = Cluster::after_outage().await;
    assert!(cluster.evicts_at(0).await);
    cluster.set("/pods/items/0/spec/nodeName", json!("c1"));
    cluster.set("/replicasets/status/availableReplicas", json!(2));
    assert!(!cluster.evicts_at(20).await && !cluster.is_finished());
    cluster.set("/replicasets/status/availableReplicas", json!(3));
    assert!(!cluster.evicts_at(30).await && cluster.is_finished());
}

#[tokio::test]
async fn evictions_that_do_not_help_back_off_and_end() {
    let (cluster, mut evictions) = (Cluster::after_outage().await, Vec::new());
    for second in [0, 5, 10, 609, 610, 620, 4_219, 4_220, 4_230, 99_999] {
        evictions.extend(cluster.evicts_at(second).await.then_some(second));
    }
    assert_eq!(evictions, [0, 610, 4_220]);
    assert!(cluster.is_finished());
}

#[tokio::test]
async fn no_pod_is_evicted_if_that_is_unsafe_or_undoes_nothing() {
    let cordon = json!([{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]);
    let local = json!([{"spec": {"selector": {"pod-template-hash": "5d"}, "internalTrafficPolicy": "Local"}}]);
    let pinned = json!({"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"});
    let other = json!({"eviction": {"at": 0, "concentration": 5}, "notBefore": 9_999}).to_string();
    let entry = json!({"since": OUTAGE, "providers": ["c"]}).to_string();
    for (path, value, is_finished) in [
        ("/POST", json!(429), false),
        ("/PATCH", json!(409), false),
        (
            "/configmaps/data",
            json!({"shop_web": entry, "shop_worker": other}),
            false,
        ),
        ("/replicasets/spec/replicas", json!(4), false),
        ("/pods/items/2/status/conditions", json!([]), false),
        ("/nodes/items/3/spec/taints", cordon, false),
        ("/services/items", local, true),
        ("/pods/items/0/metadata/annotations", pinned, true),
        ("/pods/items/0", pod("new", "a2", 0), true),
        ("/pods/items/2/spec/nodeName", json!("c1"), true),
        ("/replicasets", json!(404), true),
    ] {
        let cluster = Cluster::after_outage().await;
        cluster.set(path, value);
        assert!(!cluster.evicts_at(0).await, "{path}");
        assert_eq!(cluster.is_finished(), is_finished, "{path}");
    }
}
