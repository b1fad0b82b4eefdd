//! Tests manifests whose workloads come from the user's own Kubernetes objects.

use crate::harness::{WorkDir, assert_contains, assert_exit, quorate};
use std::fs;

const CLUSTER: &str = include_str!("../../../scenarios/objects/cluster.yaml");
const SHOP: &str = include_str!("../../../scenarios/objects/k8s/shop.yaml");

/// The example project, with its objects replaced.
struct Project(WorkDir);

impl Project {
    fn with(objects: &str) -> Self {
        let dir = WorkDir::new();
        dir.write("cluster.yaml", CLUSTER);
        dir.write("k8s/shop.yaml", objects);
        Self(dir)
    }

    fn path(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    /// Runs a command on the project's manifest, and returns its stdout and stderr.
    fn run(&self, command: &str, more: &[&str], code: i32) -> String {
        let manifest = self.path("cluster.yaml");
        let output = quorate(&[&[command, &manifest], more].concat());
        let text = assert_exit(&output, code);
        assert!(!text.contains("Errors in Quorate"), "{text}");
        text
    }

    fn lose_worker(&self, more: &[&str], code: i32) -> String {
        let failure = ["--failure", "node-workers", "--seeds", "8", "--full"];
        self.run("chaos", &[&failure, more].concat(), code)
    }
}

#[test]
fn cause_names_the_workload_and_sarif_its_object() {
    let project = Project::with(SHOP);
    let text = project.lose_worker(&["--sarif", "-"], 1);
    assert_contains(&text, "web needs cart; its only pod was on workers/");
    assert_contains(&text, "k8s/shop.yaml\"");
    assert_contains(&text, "\"startLine\": 35");
    assert!(!project.run("objects", &[], 0).contains("name: web"));
}

#[test]
fn short_toleration_helps_unless_it_is_a_stateful_set() {
    let tolerates = "      tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, \
                     effect: NoExecute, tolerationSeconds: 10 }]\n      containers:\n        - name: cart";
    let quick = SHOP.replace("      containers:\n        - name: cart", tolerates);
    Project::with(&quick).lose_worker(&[], 0);
    let set = quick.replace(
        "Deployment\nmetadata: { name: cart",
        "StatefulSet\nmetadata: { name: cart",
    );
    let text = Project::with(&set).lose_worker(&[], 1);
    assert_contains(&text, "a StatefulSet replaces no pod");
}

#[test]
fn workload_with_an_unknown_rule_is_named_beside_the_verdicts() {
    let other = "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: { name: train }\n\
                 spec: { template: { spec: { schedulerName: volcano } } }\n";
    let project = Project::with(&(SHOP.replace("replicas: 1", "replicas: 3") + other));
    let text = project.lose_worker(&["--junit", "-"], 0);
    assert_eq!(
        text.matches("<skipped").count(),
        8,
        "one for each seed: {text}"
    );
    assert_contains(
        &text,
        "the verdict for `train` is unknown: it uses the scheduler volcano",
    );
    assert_contains(
        &text,
        "survives the required failure. The result is unknown for 1 workload.",
    );
}

#[cfg(feature = "reports")]
#[test]
fn advice_is_a_change_of_the_object_and_keeps_its_comments() {
    let project = Project::with(SHOP);
    let text = project.lose_worker(
        &["--advice", "--write-advice", &project.path("new.yaml")],
        1,
    );
    assert_contains(&text, "+  replicas: 2 # it has little to do");
    let copy = fs::read_to_string(project.path("new.k8s-shop.yaml")).unwrap();
    assert_eq!(copy, SHOP.replace("replicas: 1", "replicas: 2"));
    Project::with(&copy).lose_worker(&[], 0);
}

#[cfg(feature = "reports")]
#[test]
fn several_single_pods_get_their_second_ones_in_one_change() {
    let cart = SHOP
        .split("---\n")
        .find(|it| it.contains("replicas: 1"))
        .unwrap();
    let project = Project::with(&format!("{SHOP}---\n{}", cart.replace("cart", "mail")));
    let text = project.lose_worker(&["--advice"], 1);
    assert_contains(&text, "2 workloads with a single pod get a second one");
    assert_eq!(text.matches("+  replicas: 2").count(), 2, "{text}");
}

#[test]
fn files_that_are_not_the_final_objects_are_refused_but_stop_no_plan() {
    let project =
        Project::with("kind: Deployment\nmetadata:\n  {{- include \"labels\" . }}\n  a: [\n");
    assert!(project.run("check", &[], 1).contains("helm template"));
    project.run("plan", &["--offline"], 2);
    fs::write(project.path("k8s/kustomization.yaml"), "").unwrap();
    assert_contains(&project.run("check", &[], 1), "kubectl kustomize k8s");
    fs::remove_dir_all(project.path("k8s")).unwrap();
    assert!(project.run("check", &[], 1).contains("cannot be read"));
}
