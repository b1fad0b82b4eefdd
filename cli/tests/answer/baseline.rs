//! A check with a baseline, from its first run to the removal of its last entry.

use super::{
    REPORTS, cluster, dir_with_dump, node, pinned, pod, sarif_results, widget, write_dump,
};
use crate::harness::{WorkDir, assert_has};

const CHECK: &str = "chaos dump --baseline accepted.yaml";

fn dir_with_baseline() -> WorkDir {
    let dir = dir_with_dump(&cluster(&[pinned("cart", "a1")]));
    assert_has(&dir.run(CHECK, 3), "add `--update-baseline --reason TEXT`");
    dir.run(&format!("{CHECK} --update-baseline --reason SHOP-12"), 0);
    dir
}

#[test]
fn accepted_finding_passes_after_nodes_and_pods_are_renamed() {
    let dir = dir_with_baseline();
    write_dump(&dir, &[node("a7", 4), node("b7", 4), pinned("cart", "b7")]);
    dir.run(&format!("{CHECK} {REPORTS}"), 0);
    assert_eq!(
        dir.read("md"),
        "**Nothing is new or worse than the baseline (2 accepted findings).**\n"
    );
    let junit = dir.read("junit");
    assert!(
        junit.contains("SHOP-12") && !junit.contains("<failure"),
        "{junit}"
    );
    assert!(sarif_results(&dir).is_empty());
    let json = dir.json("json");
    assert_eq!(json["check"], "holds");
    assert_eq!(json["cluster"]["verdict"], "does-not-hold");
}

#[test]
fn new_finding_behind_an_accepted_one_fails() {
    let dir = dir_with_baseline();
    let pods = [pinned("cart", "a1"), pinned("orders", "a1")];
    write_dump(&dir, &cluster(&pods));
    let printed = dir.run(&format!("{CHECK} {REPORTS}"), 1);
    assert_has(&printed, "New: Deployment shop/orders (node)");
    assert_has(
        &dir.read("junit"),
        r#"name="zone a lost"><failure message="Deployment shop/orders"#,
    );
    assert_eq!(sarif_results(&dir).len(), 2);
    assert!(!dir.read("sarif").contains("shop/cart"));

    let printed = dir.run(&format!("{CHECK} --update-baseline"), 1);
    assert_has(&printed, "until you write a `reason`");
    let text = dir.read("accepted.yaml");
    assert_eq!(text.matches("SHOP-12").count(), 2);
    let edited = text.replace("\"\"", "Moves in May.").replace('\n', "\r\n");
    dir.write("accepted.yaml", &format!("\u{feff}{edited}"));
    dir.run(CHECK, 0);
}

#[test]
fn accepted_outage_does_not_cover_a_change_that_cannot_run() {
    let dir = dir_with_baseline();
    dir.write(
        "change",
        &super::deployments(&[pinned("cart", "x1")])[0].to_string(),
    );
    let printed = dir.run(&format!("{CHECK} --overlay change"), 1);
    assert_has(&printed, "New: Deployment shop/cart (none)");
}

#[test]
fn slower_recovery_fails() {
    let dir = dir_with_dump(&cluster(&[pod("cart", "a1")]));
    dir.run(
        &format!("{CHECK} --rto 1m --update-baseline --reason known"),
        0,
    );
    write_dump(&dir, &cluster(&[pinned("cart", "a1")]));
    let printed = dir.run(&format!("{CHECK} --rto 1m"), 1);
    assert_has(&printed, "shop/cart (zone) from 8m to never");
}

#[test]
fn stale_entries_are_named_and_only_a_complete_run_removes_them() {
    let dir = dir_with_baseline();
    write_dump(&dir, &cluster(&[pod("cart", "a1")]));
    dir.run(&format!("{CHECK} --update-baseline --failure zone-b"), 0);
    let stale = "removes: Deployment shop/cart (node), Deployment shop/cart (zone).";
    assert_has(&dir.run(&format!("{CHECK} --md md"), 0), stale);
    assert_has(&dir.read("md"), stale);
    dir.run(&format!("{CHECK} --update-baseline"), 0);
    assert!(!dir.run(CHECK, 0).contains("cart"));
}

#[test]
fn unknown_input_fails_on_request_until_it_is_accepted() {
    let dir = dir_with_dump(&cluster(&[pod("cart", "a1"), widget()]));
    dir.run("chaos dump", 0);
    assert!(
        dir.run("chaos dump --fail-on-unknown --junit junit", 3)
            .starts_with("The check fails")
    );
    assert_has(&dir.read("junit"), r#"name="Widget.example.com"><error"#);
    dir.run(&format!("{CHECK} --update-baseline"), 0);
    dir.run(&format!("{CHECK} --fail-on-unknown"), 3);
    dir.run(&format!("{CHECK} --survive region"), 3);
    dir.run(
        &format!("{CHECK} --fail-on-unknown --update-baseline --reason harmless --md md"),
        0,
    );
    assert_has(&dir.read("md"), "Widget");
    assert_eq!(dir.read("md").lines().count(), 1);
}

#[test]
fn update_does_not_overwrite_another_file() {
    let dir = dir_with_dump(&cluster(&[pod("cart", "a1")]));
    let printed = dir.run("chaos dump --baseline dump --update-baseline", 3);
    assert_has(&printed, "dump:1: this is not a baseline");
    dir.run("chaos dump", 0);
}

#[test]
fn accepted_pod_passes_under_another_generated_name() {
    let shell = |suffix: &str| {
        let mut shell = pod("shell", "a1");
        shell["metadata"] = serde_json::json!({"namespace": "shop", "name": format!("shell-{suffix}"),
            "generateName": "shell-", "labels": {"app": "shell"}});
        cluster(&[shell])
    };
    let dir = dir_with_dump(&shell("x7k2p"));
    dir.run(&format!("{CHECK} --update-baseline --reason SHOP-12"), 0);
    assert_has(&dir.read("accepted.yaml"), "Pod shop/shell-*");
    write_dump(&dir, &shell("b4n9q"));
    dir.run(CHECK, 0);
}
