//! Tests the CI gate for a manifest with `workloadsFrom`: unknown inputs and the baseline, in every report.

use std::fs;
use tempfile::TempDir;

const CLUSTER: &str = include_str!("../../scenarios/objects/cluster.yaml");
const DATABASE: &str = "{ apiVersion: example.com/v1, kind: Database, metadata: { name: orders }, spec: { instances: 1 } }";
const CHAOS: &str = "chaos shop.yaml --failure node-workers --seeds 1 --md md --junit junit --sarif sarif --json json";
const ACCEPT: &str = "--baseline known.yaml --update-baseline --reason planned";

struct Repository(TempDir);

impl Repository {
    fn new() -> Self {
        let repository = Self(tempfile::tempdir().unwrap());
        fs::create_dir(repository.0.path().join("k8s")).unwrap();
        let (cluster, _) = CLUSTER.split_once("  workloads:").unwrap();
        repository.write(
            "shop.yaml",
            &format!("{cluster}  resilience: {{ survive: node, rto: 2m }}\n"),
        );
        repository
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Adds a Deployment with three pods, of which `needed` must be available.
    fn deploy(&self, name: &str, needed: u32) {
        let labels = serde_json::json!({"app": name});
        let object = serde_json::json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "annotations": {"quorate.dev/needs": needed.to_string()}},
            "spec": {"replicas": 3, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}}}});
        self.write(
            &format!("k8s/{name}.yaml"),
            &format!("---\n# Source: shop/templates/{name}.yaml\n{object}\n"),
        );
    }

    #[track_caller]
    fn run(&self, line: &str, code: i32) -> String {
        let output = crate::bare_program()
            .args(line.split(' '))
            .current_dir(self.0.path())
            .output()
            .unwrap();
        let text = crate::simulated_cluster::text(&output);
        assert_eq!(output.status.code(), Some(code), "{line}: {text}");
        text
    }
}

#[test]
fn unknown_input_is_in_every_report_and_fails_the_check_on_request() {
    let it = Repository::new();
    it.deploy("web", 1);
    it.run("check shop.yaml --fail-on-unknown", 0);
    it.write("k8s/orders.yaml", DATABASE);
    let mut outputs = vec![
        it.run("check shop.yaml", 0),
        it.run("check shop.yaml --json --fail-on-unknown", 3),
        it.run("report shop.yaml --fail-on-unknown", 3),
        it.run(&format!("{CHAOS} --html html"), 0),
    ];
    outputs.extend(["md", "junit", "sarif", "json", "html"].map(|name| it.read(name)));
    for text in outputs {
        assert!(text.contains("default/orders"), "{text}");
    }
    assert!(!it.read("junit").contains("<error"));
    it.run(
        "chaos --merge json --fail-on-unknown --junit junit --sarif sarif",
        3,
    );
    assert!(it.read("junit").contains("<error"));
    assert!(it.read("sarif").contains(r#""uri": "k8s/orders.yaml""#));
    it.run(&format!("chaos --merge json --fail-on-unknown {ACCEPT}"), 0);
    it.write("k8s/users.yaml", &DATABASE.replace("orders", "users"));
    it.run(
        &format!("{CHAOS} --fail-on-unknown --baseline known.yaml"),
        3,
    );
    assert!(!it.read("sarif").contains("orders"));
}

#[test]
fn pods_that_never_run_are_named_although_the_failure_is_survived() {
    let it = Repository::new();
    it.deploy("web", 1);
    let large = r#""template":{"spec":{"containers":[{"resources":{"requests":{"cpu":3}}}]},"#;
    let web = it
        .read("k8s/web.yaml")
        .replace(r#""replicas":3"#, r#""replicas":5"#);
    it.write("k8s/web.yaml", &web.replace(r#""template":{"#, large));
    let text = it.run(CHAOS, 0);
    assert!(text.contains("pending before any failure"), "{text}");
}

#[test]
fn new_fault_behind_an_accepted_one_fails_the_check() {
    let it = Repository::new();
    it.deploy("cart", 3);
    it.run(&format!("{CHAOS} {ACCEPT}"), 0);
    assert_eq!(it.read("md").lines().count(), 1, "{}", it.read("md"));
    let known = it.read("known.yaml");
    assert_eq!(known.matches("recovery: never").count(), 3, "{known}");
    let junit = it.read("junit");
    assert!(junit.contains("baseline: planned") && !junit.contains("<failure"));
    assert!(it.read("sarif").contains(r#""results": []"#));
    it.run("chaos --merge json", 1);

    it.deploy("search", 3);
    let text = it.run(&format!("{CHAOS} --baseline known.yaml"), 1);
    for text in [text, it.read("md"), it.read("junit"), it.read("sarif")] {
        assert!(text.contains("baseline: workload search"), "{text}");
    }
    assert!(it.read("sarif").contains("shop/templates/search.yaml"));
}
