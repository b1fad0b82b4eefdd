//! End-to-end tests of searching for failures, shrinking them, and sharding runs across machines.

use crate::harness::{
    WorkDir, assert_contains, assert_exit, err, out, quorate, quorate_in, root, text,
};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Three machines and a mesh: the smallest possible cluster.
const MACHINES: &str = "\
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: bare }
spec:
  providers:
    - { name: htz, type: hetzner, credentials: { env: TOKEN }, networkCidr: 10.10.0.0/16 }
  nodePools:
    - { name: a, provider: htz, region: fsn1, machineType: cx33, image: ubuntu-24.04, count: 3 }
";

/// A scenario that fails because it injects a crash but expects none.
const SCENARIO: &str = "\
apiVersion: quorate.dev/v1
kind: Scenario
name: crashes
manifest: machines.yaml
phases:
  - name: faults
    for: 5m
    faults:
      - { do: node.reboot, where: { pool: a, pick: one }, at: 20s }
      - { do: provider.api-error, where: { provider: htz }, share: 50%, at: 40s, for: 1m }
      - { do: orchestrator.crash, at: 95s }
      - { do: node.pause, where: { pool: a, pick: one }, at: 2m, for: 20s }
expect:
  - { measure: crashes, atMost: 0 }
  - { measure: lost-writes, atMost: 0 }
";

fn project_dir() -> WorkDir {
    let dir = WorkDir::new();
    dir.write("machines.yaml", MACHINES);
    dir.write("crashes.yaml", SCENARIO);
    dir
}

#[test]
fn failing_scenario_is_shrunk_to_one_that_fails_by_itself() {
    let dir = project_dir();
    let output = dir.output("chaos crashes.yaml --seeds 2 --shrink=found");
    assert_exit(&output, 1);
    let command = out(&output)
        .lines()
        .find_map(|line| line.trim().strip_prefix("quorate chaos found/"));
    let command = command.unwrap_or_else(|| panic!("{}", out(&output)));
    let (name, seeds) = command.split_once(' ').unwrap();
    assert_eq!(seeds, "--seeds 1");
    let file = dir.path().join("found").join(name);
    let text = fs::read_to_string(&file).unwrap();
    let faults: Vec<&str> = text.lines().filter(|line| line.contains("do: ")).collect();
    assert!(
        faults.len() == 1 && faults[0].contains("orchestrator.crash"),
        "{text}"
    );
    let alone = ["chaos", file.to_str().unwrap(), "--seeds", "1"];
    assert_exit(&quorate_in(Path::new("/"), &alone), 1);
}

#[test]
fn merged_shards_equal_one_machine() {
    let dir = project_dir();
    let run = |args: &[&str]| {
        let output = quorate_in(dir.path(), &[&["chaos"], args].concat());
        assert_exit(&output, 1);
        output
    };
    let runs = ["crashes.yaml", "--seeds", "5"];
    let reports = ["--json", "whole.json", "--sarif", "whole.sarif"];
    let whole = run(&[&runs[..], &reports].concat());
    for shard in ["1/2", "2/2"] {
        let file = format!("{}.json", &shard[..1]);
        let quiet = run(&[&runs[..], &["--shard", shard, "--json", &file]].concat());
        assert!(quiet.stdout.is_empty() && quiet.stderr.is_empty());
    }
    let reports = ["--json", "merged.json", "--sarif", "merged.sarif"];
    let shards = ["--merge", "2.json", "1.json"];
    let merged = run(&[&shards[..], &reports].concat());
    assert_eq!(out(&merged), out(&whole));
    let full = run(&[&shards[..], &["--full"]].concat());
    for (text, has_table) in [(out(&merged), false), (out(&full), true)] {
        let verdict = "Scenario crashes failed in 5 of 5 runs.\n";
        assert!(text.starts_with(verdict), "{text}");
        assert_eq!(text.contains("worst seed"), has_table, "{text}");
    }
    assert_eq!(dir.read("merged.json"), dir.read("whole.json"));
    assert_eq!(dir.read("merged.sarif"), dir.read("whole.sarif"));
    assert!(dir.read("whole.sarif").contains("expectation-failed"));
    let half = dir.output("chaos --merge 1.json");
    assert_exit(&half, 3);
    assert_contains(err(&half), "these shards are missing: 2/2");

    let other = dir.read("machines.yaml").replace("cx33", "cx43");
    dir.write("machines.yaml", &other);
    let with_sarif = [&["chaos"], &shards[..], &reports].concat();
    let printed = text(&quorate_in(dir.path(), &with_sarif));
    assert_contains(&printed, "or omit `--sarif`");
    assert_eq!(out(&run(&shards)), out(&whole));
}

#[test]
fn run_of_a_search_can_be_replayed() {
    let dir = project_dir();
    let output = dir.output("chaos machines.yaml --swarm 2 --json -");
    let report: Value = serde_json::from_str(out(&output)).unwrap();
    let never = &report["summary"]["scenarios"][0]["never"];
    assert!(never.as_array().unwrap().contains(&"quorum-lost".into()));
    let run = &report["runs"][1];
    let replay = run["replay"].as_str().unwrap();
    let words: Vec<&str> = replay.split(' ').skip(1).collect();
    assert_eq!(words[..3], ["replay", "machines.yaml", "--swarm-seed"]);
    let replayed = quorate_in(dir.path(), &words);
    let hash = run["trace_hash"].as_str().unwrap();
    assert!(out(&replayed).contains(hash), "{replayed:?}");
    dir.run("chaos crashes.yaml --swarm 2", 3);
}

#[test]
fn runs_with_a_moving_database_that_once_failed_pass() {
    let dir = root().join("ci/searches/moving-database");
    for (seed, what) in [
        ("470.7510.7515", "a replica begins to copy during a delay"),
        ("5000000137.2177", "a retired replica's pod keeps running"),
        (
            "5000000179.2851.2859",
            "the primary's pod ends just before it is given up",
        ),
        (
            "5000000252.4022.4025",
            "a provider is left while its API fails",
        ),
        (
            "5000002963.47395.47407",
            "a successor stops before it is prepared",
        ),
        (
            "5000003023.48356.48361.48364",
            "a worker without a Node is desired again",
        ),
        (
            "3000005323.85156.85160",
            "a control plane node returns during its repair",
        ),
        (
            "4000001750.27986.27992",
            "a reboot between a new key and its certificate",
        ),
        (
            "3000001627.26022",
            "a machine is destroyed before its Node gets labels",
        ),
        (
            "5000004463.71393.71400",
            "a replica is scheduled to a destroyed node",
        ),
        (
            "3000002012.32177.32183.32190",
            "a volume is restored while pods are pending",
        ),
        (
            "3000004388.70193.70206",
            "a worker is cordoned while it is not ready, and returns",
        ),
        (
            "5000004956.79283",
            "successors are cut off before their join ends",
        ),
        (
            "5000001956.31286.31287.31289.31294",
            "a volume is restored while its pod's machine is off",
        ),
    ] {
        let output = quorate_in(&dir, &["replay", "cluster.yaml", "--swarm", seed]);
        assert_eq!(output.status.code(), Some(0), "{what}: {}", out(&output));
    }
}

#[test]
fn runs_that_found_faults_of_safeguards_and_procedures_pass() {
    let (mistakes, one_writer) = (
        "ci/searches/operator-mistakes.yaml",
        "ci/searches/one-writer.yaml",
    );
    for (manifest, seed, what) in [
        (
            mistakes,
            "6000000097.1538.1549",
            "an old state while no machine answers",
        ),
        (
            mistakes,
            "6000002618.41873.41879.41886",
            "an adoption while control plane nodes are replaced",
        ),
        (
            mistakes,
            "6000035658.570516.570522",
            "a control plane node returns without its etcd member during an upgrade",
        ),
        (
            one_writer,
            "2227.35621",
            "an upgrade before the second control plane node has joined",
        ),
        (
            one_writer,
            "4000002641.42241.42249",
            "the quorum returns just before a member is restarted",
        ),
        (
            "scenarios/manifests/ceph-zones.yaml",
            "1905.30469",
            "all load balancers are lost with a zone",
        ),
    ] {
        let output = quorate(&["replay", manifest, "--swarm", seed]);
        assert_eq!(output.status.code(), Some(0), "{what}: {}", out(&output));
    }
}
