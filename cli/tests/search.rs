//! End-to-end tests of searching for failures, shrinking them, and sharding runs across machines.

use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::{Output, Stdio};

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

fn quorate(dir: &Path, args: &[&str]) -> Output {
    let mut command = crate::bare_program();
    let command = command.args(args).current_dir(dir);
    command.stdin(Stdio::null()).output().unwrap()
}

fn out(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).unwrap()
}

fn project_dir() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("machines.yaml"), MACHINES).unwrap();
    fs::write(dir.path().join("crashes.yaml"), SCENARIO).unwrap();
    dir
}

#[test]
fn failing_scenario_is_shrunk_to_one_that_fails_by_itself() {
    let dir = project_dir();
    let line = ["chaos", "crashes.yaml", "--seeds", "2", "--shrink=found"];
    let output = quorate(dir.path(), &line);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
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
    let alone = quorate(
        Path::new("/"),
        &["chaos", file.to_str().unwrap(), "--seeds", "1"],
    );
    assert_eq!(alone.status.code(), Some(1), "{alone:?}");
}

#[test]
fn merged_shards_equal_one_machine() {
    let dir = project_dir();
    let run = |args: &[&str]| {
        let output = quorate(dir.path(), &[&["chaos"], args].concat());
        assert_eq!(output.status.code(), Some(1), "{output:?}");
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
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap();
    assert_eq!(read("merged.json"), read("whole.json"));
    assert_eq!(read("merged.sarif"), read("whole.sarif"));
    assert!(read("whole.sarif").contains("expectation-failed"));
    let half = quorate(dir.path(), &["chaos", "--merge", "1.json"]);
    assert_eq!(half.status.code(), Some(3));
    let printed = String::from_utf8_lossy(&half.stderr).into_owned();
    assert!(
        printed.contains("these shards are missing: 2/2"),
        "{printed}"
    );

    let other = read("machines.yaml").replace("cx33", "cx43");
    fs::write(dir.path().join("machines.yaml"), other).unwrap();
    let with_sarif = [&["chaos"], &shards[..], &reports].concat();
    let printed = crate::simulated_cluster::text(&quorate(dir.path(), &with_sarif));
    assert!(printed.contains("or omit `--sarif`"), "{printed}");
    assert_eq!(out(&run(&shards)), out(&whole));
}

#[test]
fn run_of_a_search_can_be_replayed() {
    let dir = project_dir();
    let line = ["chaos", "machines.yaml", "--swarm", "2", "--json", "-"];
    let output = quorate(dir.path(), &line);
    let report: Value = serde_json::from_str(out(&output)).unwrap();
    let never = &report["summary"]["scenarios"][0]["never"];
    assert!(never.as_array().unwrap().contains(&"quorum-lost".into()));
    let run = &report["runs"][1];
    let replay = run["replay"].as_str().unwrap();
    let words: Vec<&str> = replay.split(' ').skip(1).collect();
    assert_eq!(words[..3], ["replay", "machines.yaml", "--swarm-seed"]);
    let replayed = quorate(dir.path(), &words);
    let hash = run["trace_hash"].as_str().unwrap();
    assert!(out(&replayed).contains(hash), "{replayed:?}");
    let scenario = quorate(dir.path(), &["chaos", "crashes.yaml", "--swarm", "2"]);
    assert_eq!(scenario.status.code(), Some(3), "{scenario:?}");
}

#[test]
fn runs_with_a_moving_database_that_once_failed_pass() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ci/searches/moving-database");
    for (seed, what) in [
        ("470.7510.7515", "a replica begins to copy during a delay"),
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
        let output = quorate(&dir, &["replay", "cluster.yaml", "--swarm", seed]);
        assert_eq!(output.status.code(), Some(0), "{what}: {}", out(&output));
    }
}

#[test]
fn runs_that_found_faults_of_safeguards_and_procedures_pass() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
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
        let output = quorate(&root, &["replay", manifest, "--swarm", seed]);
        assert_eq!(output.status.code(), Some(0), "{what}: {}", out(&output));
    }
}
