//! A check with a baseline, from its first run to the removal of its last entry.

use super::{Folder, REPORTS, cluster, has, node, pinned, pod, widget};

const CHECK: &str = "chaos dump --baseline accepted.yaml";

fn accepted() -> Folder {
    let folder = Folder::with(&cluster(&[pinned("cart", "a1")]));
    has(
        &folder.run(CHECK, 3),
        "add `--update-baseline --reason TEXT`",
    );
    folder.run(&format!("{CHECK} --update-baseline --reason SHOP-12"), 0);
    folder
}

#[test]
fn accepted_finding_passes_after_nodes_and_pods_are_renamed() {
    let folder = accepted();
    folder.dump(&[node("a7", 4), node("b7", 4), pinned("cart", "b7")]);
    folder.run(&format!("{CHECK} {REPORTS}"), 0);
    assert_eq!(
        folder.read("md"),
        "**Nothing is new or worse than the baseline (2 accepted findings).**\n"
    );
    let junit = folder.read("junit");
    assert!(
        junit.contains("SHOP-12") && !junit.contains("<failure"),
        "{junit}"
    );
    assert!(folder.sarif_results().is_empty());
    let json = folder.json("json");
    assert_eq!(json["check"], "holds");
    assert_eq!(json["cluster"]["verdict"], "does-not-hold");
}

#[test]
fn new_finding_behind_an_accepted_one_fails() {
    let folder = accepted();
    folder.dump(&cluster(&[pinned("cart", "a1"), pinned("orders", "a1")]));
    has(
        &folder.run(&format!("{CHECK} {REPORTS}"), 1),
        "New: Deployment shop/orders (node)",
    );
    has(
        &folder.read("junit"),
        r#"name="zone a lost"><failure message="Deployment shop/orders"#,
    );
    assert_eq!(folder.sarif_results().len(), 2);
    assert!(!folder.read("sarif").contains("shop/cart"));

    has(
        &folder.run(&format!("{CHECK} --update-baseline"), 1),
        "until you write a `reason`",
    );
    let text = folder.read("accepted.yaml");
    assert_eq!(text.matches("SHOP-12").count(), 2);
    let edited = text.replace("\"\"", "Moves in May.").replace('\n', "\r\n");
    folder.write("accepted.yaml", &format!("\u{feff}{edited}"));
    folder.run(CHECK, 0);
}

#[test]
fn accepted_outage_does_not_cover_a_change_that_cannot_run() {
    let folder = accepted();
    folder.write(
        "change",
        &super::deployments(&[pinned("cart", "x1")])[0].to_string(),
    );
    has(
        &folder.run(&format!("{CHECK} --overlay change"), 1),
        "New: Deployment shop/cart (none)",
    );
}

#[test]
fn slower_recovery_fails() {
    let folder = Folder::with(&cluster(&[pod("cart", "a1")]));
    folder.run(
        &format!("{CHECK} --rto 1m --update-baseline --reason known"),
        0,
    );
    folder.dump(&cluster(&[pinned("cart", "a1")]));
    has(
        &folder.run(&format!("{CHECK} --rto 1m"), 1),
        "shop/cart (zone) from 8m to never",
    );
}

#[test]
fn stale_entries_are_named_and_only_a_complete_run_removes_them() {
    let folder = accepted();
    folder.dump(&cluster(&[pod("cart", "a1")]));
    folder.run(&format!("{CHECK} --update-baseline --failure zone-b"), 0);
    let stale = "removes: Deployment shop/cart (node), Deployment shop/cart (zone).";
    has(&folder.run(&format!("{CHECK} --md md"), 0), stale);
    has(&folder.read("md"), stale);
    folder.run(&format!("{CHECK} --update-baseline"), 0);
    assert!(!folder.run(CHECK, 0).contains("cart"));
}

#[test]
fn unknown_input_fails_on_request_until_it_is_accepted() {
    let folder = Folder::with(&cluster(&[pod("cart", "a1"), widget()]));
    folder.run("chaos dump", 0);
    assert!(
        folder
            .run("chaos dump --fail-on-unknown --junit junit", 3)
            .starts_with("The check fails")
    );
    has(&folder.read("junit"), r#"name="Widget.example.com"><error"#);
    folder.run(&format!("{CHECK} --update-baseline"), 0);
    folder.run(&format!("{CHECK} --fail-on-unknown"), 3);
    folder.run(&format!("{CHECK} --survive region"), 3);
    folder.run(
        &format!("{CHECK} --fail-on-unknown --update-baseline --reason harmless --md md"),
        0,
    );
    has(&folder.read("md"), "Widget");
    assert_eq!(folder.read("md").lines().count(), 1);
}

#[test]
fn update_does_not_overwrite_another_file() {
    let folder = Folder::with(&cluster(&[pod("cart", "a1")]));
    has(
        &folder.run("chaos dump --baseline dump --update-baseline", 3),
        "dump:1: this is not a baseline",
    );
    folder.run("chaos dump", 0);
}

#[test]
fn accepted_pod_passes_under_another_generated_name() {
    let shell = |suffix: &str| {
        let mut shell = pod("shell", "a1");
        shell["metadata"] = serde_json::json!({"namespace": "shop", "name": format!("shell-{suffix}"),
            "generateName": "shell-", "labels": {"app": "shell"}});
        cluster(&[shell])
    };
    let folder = Folder::with(&shell("x7k2p"));
    folder.run(&format!("{CHECK} --update-baseline --reason SHOP-12"), 0);
    has(&folder.read("accepted.yaml"), "Pod shop/shell-*");
    folder.dump(&shell("b4n9q"));
    folder.run(CHECK, 0);
}
