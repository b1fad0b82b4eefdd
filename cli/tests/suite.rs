//! End-to-end tests of a manifest's standard suite.

use serde_json::Value;
use std::path::Path;
use std::process::{Output, Stdio};

const CLUSTER: &str = "scenarios/manifests/three-clouds.yaml";

fn quorate(args: &[&str]) -> Output {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut command = crate::bare_program();
    let command = command.args(args).current_dir(root).stdin(Stdio::null());
    command.output().unwrap()
}

fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn chaos_lists_the_failures_of_a_manifest_in_one_table() {
    let output = quorate(&[
        "chaos",
        CLUSTER,
        "--failure",
        "node-lb-gcp",
        "--failure",
        "names-cf",
        "--seeds",
        "2",
        "--full",
        "--json",
        "-",
    ]);
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    let table = err(&output);
    let row = |title: &str| {
        let row = table.lines().position(|line| line.starts_with(title));
        row.unwrap_or_else(|| panic!("{title}: {table}"))
    };
    // No objective covers the loss of all DNS records, but it has the largest impact.
    assert!(row("DNS provider cf down") < row("load balancer lb-gcp lost"));
    assert!(table.contains("! no, not required"), "{table}");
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
    assert_eq!(written.status.code(), Some(0), "{}", err(&written));
    assert!(
        out(&written).contains(" scenarios written"),
        "{}",
        out(&written)
    );
    let again = write();
    assert_eq!(again.status.code(), Some(3));
    assert!(err(&again).contains("exists already"), "{}", err(&again));

    let own = format!("{dir}/node-lb-gcp.yaml");
    let checked = quorate(&["check", &own]);
    assert_eq!(checked.status.code(), Some(0), "{}", out(&checked));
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
        let output = quorate(
            &[
                &["chaos", &manifest, "--json", &report],
                &failures[..],
                more,
            ]
            .concat(),
        );
        assert_eq!(output.status.code(), Some(0), "{output:?}");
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
    assert_eq!(misspelt.status.code(), Some(3));
    let stderr = err(&misspelt);
    assert!(stderr.contains("did you mean `names-cf`?"), "{stderr}");
    let which = quorate(&["replay", CLUSTER, "--seed", "1"]);
    assert_eq!(which.status.code(), Some(3));
    assert!(err(&which).contains("leader-deaf"), "{}", err(&which));
    let scenario = ["chaos", "scenarios/upgrade.yaml", "--failure", "upgrade"];
    assert_eq!(quorate(&scenario).status.code(), Some(3));
}

#[test]
fn dns_records_at_two_providers_survive_the_loss_of_each() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let text = std::fs::read_to_string(root.join(CLUSTER)).unwrap();
    let both = "\n  dns:
    - { provider: htz, zone: example.com, hostname: api.shop, loadBalancer: api }
    - { provider: htz, zone: example.com, hostname: shop, loadBalancer: web }\n";
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("both.yaml");
    std::fs::write(&file, text.replace("\n  dns:\n", both)).unwrap();
    let losses = ["--failure", "names-cf", "--failure", "names-htz"];
    let output = quorate(
        &[
            &["chaos", file.to_str().unwrap(), "--seeds", "2"],
            &losses[..],
        ]
        .concat(),
    );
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
    assert!(
        err(&refused).contains("error[too-large]"),
        "{}",
        err(&refused)
    );
}

#[test]
fn an_only_member_of_etcd_is_lost_with_its_provider() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("one.yaml");
    let file = file.to_str().unwrap();
    let sizes = ["--control-planes", "1", "--workers", "1"];
    let init = quorate(&[&["init", file, "--provider", "hetzner"][..], &sizes].concat());
    assert_eq!(init.status.code(), Some(0), "{}", err(&init));
    let failure = ["--failure", "provider-hetzner", "--seeds", "1"];
    let output = quorate(&[&["chaos", file][..], &failure].concat());
    let printed = out(&output) + &err(&output);
    assert!(printed.contains("etcd has no quorum"), "{printed}");
    assert!(!printed.contains("Errors in Quorate"), "{printed}");
}
