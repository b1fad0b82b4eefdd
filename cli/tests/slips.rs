//! Tests operator errors against simulated clouds: wrong credentials, an outdated state, and a manifest from which a
//! pool was dropped.

mod service;

use crate::harness::{assert_contains, exits_with, text};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::simulated_cluster::{SimulatedCluster, manifest};
use crate::stopped_machines::{apply, converged};
use std::fs;

fn edit(clouds: &SimulatedClouds, old: &str, new: &str) {
    let file = clouds.dir().join("shop.yaml");
    let before = fs::read_to_string(&file).unwrap();
    assert_contains(&before, old);
    fs::write(file, before.replacen(old, new, 1)).unwrap();
}

/// Returns the confirmation code that follows `words`.
fn code_after(printed: &str, words: &str) -> String {
    let (_, rest) = printed.split_once(words).expect(printed);
    rest[..16].to_owned()
}

#[test]
fn token_of_another_project_stops_commands_until_a_flag_says_that_all_is_gone() {
    let (cluster, other) = (SimulatedCluster::new(), SimulatedCluster::new());
    cluster.write(&manifest(1, "cx23"));
    cluster.kill_apply_after(1);
    let elsewhere = |args: &[&str]| {
        let mut command = cluster.command(args);
        command.env("HCLOUD_ENDPOINT", &other.endpoint);
        command
    };
    let show = ["state", "show", "--state", ".quorate/shop"];
    let before = text(&cluster.run(&show));
    let destroy = ["destroy", "shop.yaml", "--yes"];
    for args in [&["plan", "shop.yaml"][..], &destroy] {
        let printed = exits_with(1, &mut elsewhere(args));
        assert_contains(&printed, "provider htz lists none");
        assert_contains(&printed, "`--lost-provider htz`");
    }
    assert_eq!(text(&cluster.run(&show)), before);
    let lost = ["--lost-provider", "htz"];
    exits_with(130, elsewhere(&destroy[..2]).args(lost));
    exits_with(0, elsewhere(&destroy).args(lost));
}

#[test]
fn refused_credentials_are_never_nothing_to_do() {
    let clouds = converged();
    let refuse = "faults: [{ do: provider.api-error, status: 403, code: forbidden }]";
    clouds.send("gcp", "POST /_quorate/faults", refuse);
    for (command, code) in [("plan", 1), ("status", 2)] {
        let printed = exits_with(code, &mut clouds.command(&[command, "shop.yaml"]));
        assert_contains(&printed, "gcp");
        assert!(!printed.to_lowercase().contains("nothing to do"));
    }
}

#[test]
fn old_state_stops_commands_and_adopt_is_the_remedy() {
    let clouds = converged();
    let export = ["state", "export", "--state", ".quorate/shop"];
    let exported = clouds.run(&export).stdout;
    fs::write(clouds.dir().join("old.json"), exported).unwrap();
    clouds.expect("state import old.json --state old", 0);
    edit(&clouds, "count: 1", "count: 2");
    exits_with(0, &mut apply(&clouds));

    for command in [
        "plan",
        "status",
        "apply --yes",
        "destroy --yes",
        "mesh rotate",
    ] {
        let printed = clouds.expect(&format!("{command} shop.yaml --state old"), 1);
        assert_contains(&printed, "this state is outdated: it ends with run");
    }
    let drill = "apiVersion: quorate.dev/v1\nkind: Scenario\nname: rest\nmanifest: shop.yaml\n\
                 phases: [{ name: rest, for: 1s }]\nexpect: [{ measure: lost-writes, atMost: 0 }]\n";
    fs::write(clouds.dir().join("rest.yaml"), drill).unwrap();
    for args in [["forget", "shop/a/1"], ["drill", "rest.yaml"]] {
        let printed = exits_with(1, clouds.command(&args).args(["--state", "old"]));
        assert_contains(&printed, "this state is outdated");
    }
    assert_eq!(clouds.machines().len(), 4);
    clouds.expect("adopt shop.yaml --state new", 0);
    clouds.expect("plan shop.yaml --state new", 0);
}

#[test]
fn cluster_in_the_place_of_a_destroyed_one_has_another_identity() {
    let clouds = converged();
    let uid = || {
        let show = ["state", "show", "--json", "--state", ".quorate/shop"];
        let shown = clouds.run(&show).stdout;
        let shown: serde_json::Value = serde_json::from_slice(&shown).unwrap();
        shown["uid"].as_str().unwrap().to_owned()
    };
    let first = uid();
    clouds.expect("destroy shop.yaml --yes", 0);
    assert_eq!(uid(), first);
    exits_with(0, &mut apply(&clouds));
    let second = uid();
    assert_ne!(second, first);
    exits_with(0, &mut apply(&clouds));
    assert_eq!(uid(), second);
}

#[test]
fn protected_machines_go_only_with_the_code_of_their_plan() {
    let clouds = converged();
    edit(&clouds, "spec:\n", "spec:\n  protect: true\n");
    edit(&clouds, "count: 1", "count: 2");
    exits_with(0, &mut apply(&clouds));
    edit(&clouds, "  protect: true\n", "");
    edit(&clouds, "count: 2", "count: 1");

    let printed = exits_with(1, &mut apply(&clouds));
    let code = code_after(&printed, "--confirm ");
    let plan = ["plan", "shop.yaml", "--json"];
    let plan = clouds.run(&plan);
    assert_contains(&text(&plan), &code);
    fs::write(clouds.dir().join("plan.json"), plan.stdout).unwrap();
    exits_with(1, apply(&clouds).args(["--plan", "plan.json"]));
    clouds.expect(&format!("destroy shop.yaml --yes --confirm {code}"), 1);
    assert_eq!(clouds.machines().len(), 4);
    let printed = exits_with(0, apply(&clouds).args(["--confirm", &code]));
    assert_contains(&printed, " s  delete shop/a/2");
}
