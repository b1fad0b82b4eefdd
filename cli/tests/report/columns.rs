//! Comparisons of designs and dumps, the price of a dump, and exit plans.

use super::assert_screen;
use crate::harness::{WorkDir, assert_contains, assert_exit, err};
use serde_json::{Value, json};

const DESIGN: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  providers: [{ name: htz, type: hetzner, credentials: { env: HCLOUD_TOKEN } }]
  kubernetes: { version: 1.34.3 }
  nodePools:
    - { name: all, provider: htz, region: fsn1, machineType: cx43, image: debian-12, count: 1, roles: [control-plane, worker] }
    - { name: lb, provider: htz, region: fsn1, machineType: cx23, image: debian-12, count: 1, roles: [load-balancer] }
  loadBalancers:
    - name: web
      pools: [lb]
      roles: [{ name: http, kind: ingress, port: 80, targetPort: 30080 }]
  resilience: { availability: 90% }
";

const MIGRATION: &str = "  migration:
    dataSets:
      - name: orders
        workloads: [shop/db, cache]
        commands: { writable: ./a, stopWrites: ./b, position: ./c, promote: ./d, follow: ./e }
";

/// A cluster with two nodes, two volumes of 450 GB, and a workload `cache` in each of two namespaces.
fn dump(node_prefix: &str, machine_type: &str) -> String {
    let ready = json!([{"type": "Ready", "status": "True"}]);
    let node = |at: u8| {
        json!({"apiVersion": "v1", "kind": "Node",
            "metadata": {"name": format!("{node_prefix}{at}"), "labels": {
                "node.kubernetes.io/instance-type": machine_type,
                "topology.kubernetes.io/region": "eu-central-1"}},
            "spec": {"providerID": format!("aws:///eu-central-1a/i-{at}")},
            "status": {"allocatable": {"cpu": "2", "memory": "8Gi", "pods": "20"}, "conditions": ready}})
    };
    let pod = |namespace: &str, name: &str, volumes: Value| {
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": namespace},
            "spec": {"nodeName": format!("{node_prefix}1"), "volumes": volumes,
                "containers": [{"name": "c", "image": "123456789012.dkr.ecr.eu-central-1.amazonaws.com/shop:1"}]},
            "status": {"conditions": ready}})
    };
    let mut items = vec![node(1), node(2)];
    items.extend(["shop", "blog"].map(|namespace| pod(namespace, "cache", json!([]))));
    for name in ["db", "files"] {
        let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": name}}]);
        items.push(pod("shop", name, volumes));
        items.push(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": "shop"},
            "spec": {"resources": {"requests": {"storage": "450G"}}}}));
    }
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

struct InputDir(WorkDir);

impl InputDir {
    fn new() -> Self {
        let dir = WorkDir::new();
        let shifting = DESIGN.replace("30080", "30080, oldCluster: { addresses: [203.0.113.7] }");
        for (name, content) in [
            ("good.yaml", DESIGN.to_owned()),
            ("poor.yaml", DESIGN.replace("90%", "99.99%")),
            ("move.yaml", shifting.clone() + MIGRATION),
            ("todo.yaml", shifting + &MIGRATION.replace("./d", "todo")),
            ("eks.json", dump("a", "m6i.large")),
            ("odd.json", dump("b", "z9.huge").replace("450G", "0")),
        ] {
            dir.write(name, &content);
        }
        Self(dir)
    }

    /// Runs `quorate report`, and returns its messages and its JSON.
    #[track_caller]
    fn report(&self, line: &str, code: i32) -> (String, Value) {
        let output = self.0.output(&format!("report --json - {line}"));
        assert_exit(&output, code);
        let json = serde_json::from_slice(&output.stdout).unwrap_or_default();
        (err(&output).to_owned(), json)
    }
}

fn each(list: &Value, key: &str) -> Value {
    let items = list.as_array().unwrap();
    items.iter().map(|it| it[key].clone()).collect()
}

#[track_caller]
fn assert_near(found: &Value, expected: f64) {
    assert!(
        (found.as_f64().unwrap() - expected).abs() < 0.01,
        "{found} is not {expected}"
    );
}

#[test]
fn designs_and_dumps_get_a_column_each() {
    let dir = InputDir::new();
    let (out, json) = dir.report("poor.yaml eks.json good.yaml --html page", 1);
    assert_screen(&out, "1 of 3 clusters meets its objectives: good.yaml.\n");
    assert_eq!(
        each(&json["comparison"], "is_existing"),
        json!([false, true, false])
    );
    assert!(json["comparison"][1]["downtime_minutes_per_year"].is_null());
    assert!(dir.0.read("page").contains("data-title=\"eks.json\""));
}

#[test]
fn dumps_of_different_clusters_are_priced_separately() {
    let dir = InputDir::new();
    let (_, json) = dir.report("eks.json odd.json --currency USD", 0);
    assert_near(&json["comparison"][0]["monthly_cost"], 2.0 * 0.115 * 730.0);
    assert!(json["comparison"][1]["monthly_cost"].is_null());
    let (_, merged) = dir.report("eks.json eks.json --currency USD", 0);
    assert_eq!(merged["price"], json["existing"][0]["price"]);
    dir.report("--compare eks.json eks.json --survive node", 1);
}

#[test]
fn exit_plan_has_the_copy_the_rehearsal_and_its_gaps() {
    let dir = InputDir::new();
    let line =
        "--move eks.json move.yaml --copy-rate 1Gbit/s --overlap 71h --currency USD --md page";
    let (out, json) = dir.report(line, 0);
    assert_screen(
        &out,
        "The move passes its simulated rehearsal, which leaves out 1 workload",
    );
    let plan = &json["exit_plan"];
    assert_near(&plan["estimate"]["copy_hours"], 2.0);
    // The first 100 GB are free.
    assert_near(&plan["estimate"]["egress_cost"], 800.0 * 0.09);
    let [old, new] =
        [0, 1].map(|at: usize| json["comparison"][at]["monthly_cost"].as_f64().unwrap());
    assert_near(&plan["estimate"]["cost_of_both"], (old + new) / 10.0);
    assert_eq!(
        each(&plan["not_rehearsed"], "name"),
        json!(["shop/files", "blog/cache", "shop/cache"])
    );
    assert_eq!(plan["unmatched"], json!(["cache"]));
    assert_contains(&dir.0.read("page"), "and does not run your commands.");
    let actions = each(&plan["steps"], "action").to_string();
    let order = [
        "Resolve",
        "Create",
        "Point DNS",
        "Copy orders",
        "Deploy",
        "Promote",
        "delete it",
    ];
    assert!(
        order.map(|it| actions.find(it).unwrap()).is_sorted(),
        "{actions}"
    );
    let page = dir.0.read("page");
    for part in [
        "Both clusters run",
        "way back",
        "amazonaws",
        "Results by injected failure",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    let schema = jsonschema::validator_for(&quorate_planning::document::schema()).unwrap();
    assert!(schema.is_valid(&json));
}

#[test]
fn exit_plan_with_a_placeholder_says_so_first() {
    let dir = InputDir::new();
    let (out, json) = dir.report("--move eks.json todo.yaml --md page", 0);
    assert_screen(
        &out,
        "The move is not ready, because commands of orders are placeholders.",
    );
    assert_eq!(json["exit_plan"]["placeholders"], json!(["orders"]));
    assert!(!dir.0.read("page").contains("no lost write"));
    dir.report("--move good.yaml move.yaml --fail-on-unknown", 0);
    dir.report("--move good.yaml todo.yaml --fail-on-unknown", 3);
}

#[test]
fn exit_plan_fails_without_a_rehearsal() {
    let (out, json) = InputDir::new().report("--move odd.json good.yaml", 1);
    assert_screen(&out, "The move was not rehearsed.");
    assert_contains(&out, "no volume sizes");
    assert!(json["exit_plan"]["estimate"]["egress_cost"].is_null());
}

#[test]
fn change_succeeds_if_only_the_new_design_meets_its_objectives() {
    let (_, json) = InputDir::new().report("--change --seeds 0 poor.yaml good.yaml", 0);
    assert_eq!(json["reports"][0]["objectives"][0]["met"], false);
    assert_eq!(json.as_object().unwrap().len(), 3);
}

#[test]
fn files_that_do_not_fit_the_flags_are_refused() {
    let dir = InputDir::new();
    for (line, cause) in [
        ("--move eks.json", "needs two files"),
        ("--move good.yaml eks.json", "the second file"),
        (
            "--move eks.json good.yaml --copy-rate 0MB/s",
            "positive rate",
        ),
        ("--change eks.json good.yaml", "needs a manifest"),
        ("good.yaml poor.yaml --rto 1m", "only to a kubectl dump"),
    ] {
        let (out, _) = dir.report(line, 64);
        assert_contains(&out, cause);
    }
}
