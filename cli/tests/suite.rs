//! End-to-end tests of a manifest's standard suite.

use crate::harness::{assert_contains, assert_exit, err, out, quorate, root, split, text};
use serde_json::Value;

const CLUSTER: &str = "scenarios/manifests/three-clouds.yaml";

#[test]
fn chaos_lists_the_failures_of_a_manifest_in_one_table() {
    let flags = "--failure node-lb-gcp --failure names-cf --seeds 2 --full --json -";
    let output = quorate(&split(&format!("chaos {CLUSTER} {flags}")));
    assert_exit(&output, 0);
    let table = err(&output);
    let row = |title: &str| {
        let row = table.lines().position(|line| line.starts_with(title));
        row.unwrap_or_else(|| panic!("{title}: {table}"))
    };
    // No objective covers the loss of all DNS records, but it has the largest impact.
    assert!(row("DNS provider cf down") < row("load balancer lb-gcp lost"));
    assert_contains(table, "! no, not required");
    assert!(
        table.starts_with("The cluster survives the required failure, but not 1 other failure.\n")
    );
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    for (at, survives) in [(0, false), (1, true)] {
        let failure = &report["summary"]["scenarios"][at]["failure"];
        assert_eq!(failure["asked"], survives, "{failure}");
        assert_eq!(failure["holds"], survives, "{failure}");
    }
    let replay = report["runs"][0]["replay"].as_str().unwrap();
    assert_eq!(
        replay,
        format!("quorate replay {CLUSTER} --seed 1 --failure names-cf")
    );
}

#[test]
fn chaos_writes_the_suite_as_scenarios_and_overwrites_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("chaos");
    let dir = dir.to_str().unwrap();
    let write = || quorate(&["chaos", CLUSTER, "--write", dir]);
    let written = write();
    assert_exit(&written, 0);
    assert_contains(out(&written), " scenarios written");
    let again = write();
    assert_exit(&again, 3);
    assert_contains(err(&again), "exists already");

    let own = format!("{dir}/node-lb-gcp.yaml");
    let checked = quorate(&["check", &own]);
    assert_exit(&checked, 0);
    let hash = |args: &[&str]| {
        let replay = quorate(&[&["replay"], args, &["--seed", "1"]].concat());
        let text = out(&replay);
        let line = text.lines().find(|line| line.starts_with("trace"));
        line.unwrap_or_else(|| panic!("{}", err(&replay)))
            .to_owned()
    };
    let suite = [CLUSTER, "--failure", "node-lb-gcp"];
    assert_eq!(hash(&[&own]), hash(&suite), "the file plays the same run");
}

#[test]
fn default_seeds_go_to_the_failure_near_its_objective_with_any_threads_or_shards() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let manifest = "apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: desk }
spec:
  kubernetes: { version: 1.35.2, etcd: { heartbeat: 300ms } }
  providers: [{ name: htz, type: hetzner, credentials: { env: HCLOUD_TOKEN } }]
  nodePools:
    - { name: cp, provider: htz, region: nbg1, machineType: cx33, image: debian-12, count: 1, roles: [control-plane] }
    - { name: apps, provider: htz, region: nbg1, machineType: cx33, image: debian-12, count: 2, roles: [worker] }
  workloads: [{ name: billing, replicas: 1, requests: { cpu: 500m, memory: 512Mi } }]
  resilience: { rto: 7m }
";
    std::fs::write(path("desk.yaml"), manifest).unwrap();
    let chaos = |report: &str, more: &[&str]| {
        let failures = ["--failure", "node-apps", "--failure", "leader-killed"];
        let (manifest, report) = (path("desk.yaml"), path(report));
        let files = ["chaos", &manifest, "--json", &report];
        let output = quorate(&[&files[..], &failures, more].concat());
        assert_exit(&output, 0);
    };
    chaos("whole.json", &["--jobs", "1"]);
    chaos("1.json", &["--jobs", "3", "--shard", "1/2"]);
    chaos("2.json", &["--jobs", "3", "--shard", "2/2"]);
    let shards = [path("1.json"), path("2.json")];
    let merged = quorate(&["chaos", "--merge", &shards[0], &shards[1], "--json", "-"]);
    let whole = std::fs::read_to_string(path("whole.json")).unwrap();
    assert_eq!(out(&merged), whole);
    let report: Value = serde_json::from_str(&whole).unwrap();
    let runs = [0, 1].map(|at| report["summary"]["scenarios"][at]["runs"].as_u64().unwrap());
    assert!(runs[0] > 2 && runs[1] == 2, "{runs:?}");
}

#[test]
fn failures_are_chosen_by_name() {
    let misspelt = quorate(&["chaos", CLUSTER, "--failure", "names-cg"]);
    assert_exit(&misspelt, 3);
    let stderr = err(&misspelt);
    assert_contains(stderr, "did you mean `names-cf`?");
    let which = quorate(&["replay", CLUSTER, "--seed", "1"]);
    assert_exit(&which, 3);
    assert_contains(err(&which), "leader-deaf");
    let scenario = ["chaos", "scenarios/upgrade.yaml", "--failure", "upgrade"];
    assert_eq!(quorate(&scenario).status.code(), Some(3));
}

#[test]
fn dns_records_at_two_providers_survive_the_loss_of_each() {
    let text = std::fs::read_to_string(root().join(CLUSTER)).unwrap();
    let both = "\n  dns:
    - { provider: htz, zone: example.com, hostname: api.shop, loadBalancer: api }
    - { provider: htz, zone: example.com, hostname: shop, loadBalancer: web }\n";
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("both.yaml");
    std::fs::write(&file, text.replace("\n  dns:\n", both)).unwrap();
    let losses = ["--failure", "names-cf", "--failure", "names-htz"];
    let chaos = ["chaos", file.to_str().unwrap(), "--seeds", "2"];
    let output = quorate(&[chaos, losses].concat());
    assert!(
        out(&output).starts_with("The cluster survives 2 of 2 failures (none is required).\n"),
        "{output:?}"
    );
}

#[test]
fn chaos_refuses_more_load_than_it_can_simulate() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.yaml");
    let text = include_str!("../../scenarios/manifests/three-clouds.yaml");
    let text = text.replace("rate: 40/s", "rate: 900000/s, perPod: 300000/s");
    std::fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap();
    assert_eq!(quorate(&["check", file]).status.code(), Some(0));
    // Use `--write`, which finishes even if the manifest is not refused.
    let to = dir.path().join("suite");
    let refused = quorate(&["chaos", file, "--write", to.to_str().unwrap()]);
    assert_contains(err(&refused), "error[too-large]");
}

#[test]
fn an_only_member_of_etcd_is_lost_with_its_provider() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("one.yaml");
    let file = file.to_str().unwrap();
    let sizes = ["--control-planes", "1", "--workers", "1"];
    let init = quorate(&[&["init", file, "--provider", "hetzner"][..], &sizes].concat());
    assert_exit(&init, 0);
    let failure = ["--failure", "provider-hetzner", "--seeds", "1"];
    let output = quorate(&[&["chaos", file][..], &failure].concat());
    let printed = text(&output);
    assert_contains(&printed, "etcd has no quorum");
    assert!(!printed.contains("Errors in Quorate"), "{printed}");
}
