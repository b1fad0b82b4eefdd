//! Tests the CI gate for a manifest with `workloadsFrom`: unknown inputs and the baseline, in every report.

use crate::harness::{WorkDir, assert_contains};

const CLUSTER: &str = include_str!("../../scenarios/objects/cluster.yaml");
const DATABASE: &str = "{ apiVersion: example.com/v1, kind: Database, metadata: { name: orders }, spec: { instances: 1 } }";
const CHAOS: &str = "chaos shop.yaml --failure node-workers --seeds 1 --md md --junit junit --sarif sarif --json json";
const ACCEPT: &str = "--baseline known.yaml --update-baseline --reason planned";

fn repository() -> WorkDir {
    let dir = WorkDir::new();
    let (cluster, _) = CLUSTER.split_once("  workloads:").unwrap();
    let manifest = format!("{cluster}  resilience: {{ survive: node, rto: 2m }}\n");
    dir.write("shop.yaml", &manifest);
    dir
}

/// Adds a Deployment with three pods, of which `needed` must be available.
fn deploy(dir: &WorkDir, name: &str, needed: u32) {
    let labels = serde_json::json!({"app": name});
    let object = serde_json::json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "annotations": {"quorate.dev/needs": needed.to_string()}},
            "spec": {"replicas": 3, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}}}});
    let file = format!("---\n# Source: shop/templates/{name}.yaml\n{object}\n");
    dir.write(&format!("k8s/{name}.yaml"), &file);
}

#[test]
fn unknown_input_is_in_every_report_and_fails_the_check_on_request() {
    let dir = repository();
    deploy(&dir, "web", 1);
    dir.run("check shop.yaml --fail-on-unknown", 0);
    dir.write("k8s/orders.yaml", DATABASE);
    let mut outputs = vec![
        dir.run("check shop.yaml", 0),
        dir.run("check shop.yaml --json --fail-on-unknown", 3),
        dir.run("report shop.yaml --fail-on-unknown", 3),
        dir.run(&format!("{CHAOS} --html html"), 0),
    ];
    outputs.extend(["md", "junit", "sarif", "json", "html"].map(|name| dir.read(name)));
    for text in outputs {
        assert_contains(&text, "default/orders");
    }
    assert!(!dir.read("junit").contains("<error"));
    dir.run(
        "chaos --merge json --fail-on-unknown --junit junit --sarif sarif",
        3,
    );
    assert!(dir.read("junit").contains("<error"));
    assert!(dir.read("sarif").contains(r#""uri": "k8s/orders.yaml""#));
    dir.run(&format!("chaos --merge json --fail-on-unknown {ACCEPT}"), 0);
    dir.write("k8s/users.yaml", &DATABASE.replace("orders", "users"));
    dir.run(
        &format!("{CHAOS} --fail-on-unknown --baseline known.yaml"),
        3,
    );
    assert!(!dir.read("sarif").contains("orders"));
}

#[test]
fn pods_that_never_run_are_named_although_the_failure_is_survived() {
    let dir = repository();
    deploy(&dir, "web", 1);
    let large = r#""template":{"spec":{"containers":[{"resources":{"requests":{"cpu":3}}}]},"#;
    let web = dir
        .read("k8s/web.yaml")
        .replace(r#""replicas":3"#, r#""replicas":5"#);
    dir.write("k8s/web.yaml", &web.replace(r#""template":{"#, large));
    let text = dir.run(CHAOS, 0);
    assert_contains(&text, "pending before any failure");
}

#[test]
fn new_fault_behind_an_accepted_one_fails_the_check() {
    let dir = repository();
    deploy(&dir, "cart", 3);
    dir.run(&format!("{CHAOS} {ACCEPT}"), 0);
    assert_eq!(dir.read("md").lines().count(), 1, "{}", dir.read("md"));
    let known = dir.read("known.yaml");
    assert_eq!(known.matches("recovery: never").count(), 3, "{known}");
    let junit = dir.read("junit");
    assert!(junit.contains("baseline: planned") && !junit.contains("<failure"));
    assert!(dir.read("sarif").contains(r#""results": []"#));
    dir.run("chaos --merge json", 1);

    deploy(&dir, "search", 3);
    let text = dir.run(&format!("{CHAOS} --baseline known.yaml"), 1);
    for text in [text, dir.read("md"), dir.read("junit"), dir.read("sarif")] {
        assert_contains(&text, "baseline: workload search");
    }
    assert!(dir.read("sarif").contains("shop/templates/search.yaml"));
}
