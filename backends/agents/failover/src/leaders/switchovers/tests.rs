use super::*;
use crate::fake_api;

const PRIMARY: Ipv4Addr = Ipv4Addr::new(10, 244, 0, 0);

/// The instance db-N runs on machine N. The primary db-0 is avoided, and db-2 has the longest log.
fn world(attempt_age: Option<u64>) -> Value {
    let pod = |n, role| {
        json!({
            "metadata": {"name": format!("db-{n}"), "namespace": "shop", "resourceVersion": "5", "labels": {"cnpg.io/instanceRole": role}},
            "spec": {"nodeName": format!("node-{n}")},
            "status": {"podIP": format!("10.244.0.{n}"), "conditions": [{"type": "Ready", "status": "True"}]},
        })
    };
    let log = |at| json!({"receivedLsn": at, "replayLsn": at, "isWalReceiverActive": false});
    let mut world = json!({
        "metadata": {"name": "db", "namespace": "shop", "resourceVersion": "7"},
        "spec": {"instances": 3, "postgresql": {"synchronous": {"method": "any", "number": 1}}},
        "status": {"currentPrimary": "db-0", "targetPrimary": "db-0", "phase": "Cluster in healthy state", "writeService": "db-rw"},
        "pods": [pod(0, "primary"), pod(1, "replica"), pod(2, "replica")],
        "logs": [null, log("F/FFFFFFF0"), log("10/8")],
        "fences": [null, {"confirmed": [PRIMARY]}, {"confirmed": [PRIMARY]}],
    });
    if let Some(age) = attempt_age {
        let started = Timestamp::now() - Duration::from_secs(age);
        world["pods"][0]["metadata"]["annotations"][ATTEMPT_KEY] = json!(started.to_string());
    }
    world
}

fn with(mut world: Value, path: &str, value: Value) -> Value {
    *path
        .split('.')
        .fold(&mut world, |at, key| match key.parse::<usize>() {
            Ok(index) => &mut at[index],
            Err(_) => &mut at[key],
        }) = value;
    world
}

impl Replicas for Value {
    async fn status(&self, pod: Ipv4Addr) -> Option<Value> {
        serde_json::from_value(self["logs"][usize::from(pod.octets()[3])].clone()).unwrap()
    }

    async fn fences(&self, machine: Ipv4Addr) -> Option<Fences> {
        serde_json::from_value(self["fences"][usize::from(machine.octets()[3])].clone()).unwrap()
    }
}

/// Returns the outcome of one step, its writes, and whether the primary is fenced.
async fn run(world: &Value) -> (String, Vec<(String, Value)>, bool) {
    let machine = |n| Ipv4Addr::new(10, 88, 0, n);
    let database = Database {
        path: "/db".to_owned(),
        cluster: world.clone(),
        pods: serde_json::from_value(world["pods"].clone()).unwrap(),
        view: View {
            situation: Situation::default(),
            avoided: [machine(0)].into(),
            incident_duration: Duration::from_secs(900),
            node_addresses: (0..3).map(|n| (format!("node-{n}"), machine(n))).collect(),
        },
    };
    let cluster = world.clone();
    let (client, writes) = fake_api::serve(move |request| match request {
        it if it.contains("/leases?") => json!({"items": [{"metadata": cluster["metadata"], "spec": {"holderIdentity": "db-0"}}]}),
        it if it.contains("/endpointslices?") => json!({"items": [{"metadata": {"name": "db-rw-1"}, "addressType": "IPv4", "endpoints": []}]}),
        _ => cluster.clone(),
    }).await;
    let outcome = format!("{:?}", step(&client, &database, world).await);
    (
        outcome,
        writes.try_iter().collect(),
        database.address_to_fence() == Some(PRIMARY),
    )
}

#[tokio::test]
async fn an_unsafe_switchover_is_refused_before_anything_changes() {
    for (path, value, why) in [
        ("spec.postgresql", json!({}), "could lose writes"),
        (
            "spec.postgresql.synchronous.dataDurability",
            json!("preferred"),
            "could lose writes",
        ),
        (
            "spec.postgresql.synchronous.standbyNamesPre",
            json!(["other"]),
            "could lose writes",
        ),
        (
            "spec.postgresql.parameters.synchronous_commit",
            json!("local"),
            "could lose writes",
        ),
        (
            "spec.postgresql.synchronous.method",
            json!("first"),
            "particular",
        ),
        ("spec.instances", json!(4), "the others lack"),
        ("spec.replica.primary", json!("other"), "replica cluster"),
        (
            "metadata.annotations",
            json!({"cnpg.io/hibernation": "on"}),
            "annotation",
        ),
        ("status.targetPrimary", json!("pending"), "in progress"),
        ("status.phase", json!("Upgrading cluster"), "phase"),
        ("pods.0.status.conditions", json!([]), "operator decides"),
        ("pods.1.status.conditions", json!([]), "too few"),
        ("pods.1.spec.nodeName", json!("node-0"), "too few"),
        ("logs.1.replayPaused", json!(true), "too few"),
        ("logs.1", Value::Null, "port 8000"),
        ("fences.2", Value::Null, "needs an update"),
    ] {
        let (outcome, writes, is_fenced) = run(&with(world(None), path, value)).await;
        assert!(
            outcome.contains("Refused") && outcome.contains(why),
            "{path}: {outcome}"
        );
        assert!(writes.is_empty() && !is_fenced, "{path}");
    }
}

#[tokio::test]
async fn nothing_is_promoted_while_a_replica_can_confirm_commits() {
    for (path, value) in [
        ("fences.1.confirmed", json!([])),
        ("logs.1.isWalReceiverActive", json!(true)),
        ("logs.2", Value::Null),
    ] {
        let (_, writes, is_fenced) = run(&with(world(Some(1)), path, value)).await;
        assert!(writes.is_empty() && is_fenced, "{path}");
    }
}

#[tokio::test]
async fn a_failed_attempt_lifts_its_fence_and_is_not_repeated_during_the_incident() {
    for (age, expected) in [
        (15, (0, true)),
        (20, (0, false)),
        (800, (0, false)),
        (1_000, (1, false)),
    ] {
        let (_, writes, is_fenced) = run(&world(Some(age))).await;
        assert_eq!((writes.len(), is_fenced), expected, "{age}");
    }
    let by_user = with(world(Some(30)), "status.targetPrimary", json!("db-1"));
    let (_, writes, is_fenced) = run(&by_user).await;
    assert!(writes.is_empty() && !is_fenced);
}

#[tokio::test]
async fn a_switchover_reaches_the_longest_log_without_the_operator() {
    let mut world = world(None);
    for (path, object, version) in [
        ("/db-0", "/pods/0", "5"),
        ("/db/status", "", "7"),
        ("/db-0", "/pods/0", "5"),
    ] {
        let (url, patch) = run(&world).await.1.remove(0);
        assert!(url.ends_with(path), "{url}");
        assert_eq!(patch["metadata"]["resourceVersion"], version);
        json_patch::merge(world.pointer_mut(object).unwrap(), &patch);
    }
    assert_eq!(world["status"]["targetPrimary"], "db-2");
    assert_eq!(run(&world).await.1, []);

    let earlier = json!((Timestamp::now() - Duration::from_secs(25)).to_string());
    world["pods"][0]["metadata"]["annotations"][ATTEMPT_KEY] = earlier.clone();
    world["status"]["targetPrimaryTimestamp"] = earlier;
    let (_, writes, is_fenced) = run(&world).await;
    assert!(is_fenced && writes[0].1["spec"]["holderIdentity"] == "db-2");

    world["status"]["currentPrimary"] = json!("db-2");
    let (_, writes, is_fenced) = run(&world).await;
    assert!(is_fenced && writes[0].0.ends_with("/db-2"));
    assert_eq!(writes[1].1["endpoints"][0]["addresses"][0], "10.244.0.2");
}
