//! End-to-end tests of `quorate init`. They run without a terminal, so the command shows no prompts.
//!
//! `QUORATE_STARTERS=all` tries every combination of providers instead of a selection.

use crate::harness::{WorkDir, assert_contains, assert_exit, err, text};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::killed_applies::until_logins;
use serde_json::Value;
use std::process::Output;

#[test]
fn init_writes_a_manifest_that_check_accepts_and_overwrites_nothing() {
    let dir = WorkDir::new();
    dir.run("init shop.yaml --provider hetzner", 0);
    dir.run("check shop.yaml", 0);
    dir.run("plan shop.yaml --offline", 2);
    let written = dir.read("shop.yaml");
    assert_contains(&written, "name: shop\n");

    dir.run("init shop.yaml --provider digitalocean", 1);
    assert_eq!(dir.read("shop.yaml"), written);
}

#[test]
#[cfg(feature = "reports")]
fn sized_cluster_passes_check_and_survives_a_provider() {
    let dir = WorkDir::new();
    let dump = include_str!("../src/init/sized/kubeadm.yaml");
    dir.write("dump.yaml", &dump.replace("replicas: 1", "replicas: 3"));
    dir.run("init --from none.yaml --provider aws", 1);
    dir.run("init --from dump.yaml --provider libvirt", 1);
    for line in [
        "init --from dump.yaml --provider hetzner,aws,gcp --zone example.com",
        "check cluster.yaml",
        "init other.yaml --from dump.yaml --provider exoscale,oci,verda",
        "check other.yaml",
        "chaos cluster.yaml --failure provider-hetzner --seed 1 --fail-on-unknown",
    ] {
        dir.run(line, 0);
    }
}

#[test]
fn init_writes_nothing_that_check_would_refuse() {
    let dir = WorkDir::new();
    let output = dir.output("init --provider hetzner --name Shop!");
    assert_exit(&output, 1);
    assert_contains(err(&output), "name-not-a-dns-label");
    assert!(!dir.join("cluster.yaml").exists());
}

#[test]
fn line_for_editors_names_a_schema_that_accepts_the_manifest() {
    let dir = WorkDir::new();
    dir.run("init eu/shop.yaml --provider=aws --zone=example.org", 0);
    let read = |name: &str| dir.read(&format!("eu/{name}"));
    let written = format!("{}x-a: 1\nvariables: {{}}\n", read("shop.yaml"));
    let line = written.lines().next().unwrap();
    let named = line
        .strip_prefix("# yaml-language-server: $schema=")
        .unwrap();
    let schema = jsonschema::validator_for(&serde_json::from_str(&read(named)).unwrap()).unwrap();
    let root = quorate_manifest::yaml::parse(written.as_bytes())
        .documents
        .remove(0);
    let mut manifest: Value = quorate_manifest::yaml::decode(&root).unwrap();
    assert!(schema.is_valid(&manifest));
    manifest["spce"] = Value::Null;
    assert!(!schema.is_valid(&manifest));
}

/// The steps that need accounts are tested against simulated clouds, in `rehearse`.
#[test]
fn next_steps_work_for_two_clouds_and_bare_metal() {
    let dir = WorkDir::new();
    let init =
        "init --provider hetzner,digitalocean,bare-metal --host 192.0.2.1 --zone example.org";
    let printed = dir.run(init, 0);
    for words in [
        "survives the loss of any one provider",
        "Failover is enabled",
        "Assumption: each existing host",
        "HCLOUD_TOKEN",
    ] {
        assert_contains(&printed, words);
    }
    let steps = printed
        .lines()
        .filter_map(|it| it.strip_prefix("  quorate ")?.split("  ").next());
    let steps: Vec<&str> = steps.collect();
    assert_eq!(
        steps,
        [
            "chaos",
            "report",
            "plan --offline",
            "providers test",
            "apply"
        ]
    );
    for (step, (more, code)) in steps.iter().zip([("--seeds 1", 0), ("", 0), ("", 2)]) {
        let printed = dir.run(&format!("{step} {more}"), code);
        assert!(!printed.contains("No price"), "{printed}");
    }
    dir.expect("validate", 0, "no errors, no warnings");
}

#[test]
fn everything_in_a_starter_has_a_price() {
    let plan = |flags: &str| {
        let dir = WorkDir::new();
        dir.run(&format!("init --provider {flags}"), 0);
        text(&dir.output("plan --offline"))
    };
    for size in ["small", "medium", "large"] {
        let printed = plan(&format!(
            "{},libvirt --image a --host 192.0.2.1 --zone a.org --load-balancers 6 --size {size}",
            CLOUDS.join(",")
        ));
        assert!(
            printed.contains(" EUR") && !printed.contains("No price"),
            "{printed}"
        );
    }
    let printed = plan("static --host 192.0.2.1,192.0.2.2,192.0.2.3 --host-price 45.90EUR");
    assert_contains(&printed, "137.70 EUR");
}

const CLOUDS: [&str; 5] = ["hetzner", "digitalocean", "aws", "gcp", "azure"];

/// Returns every combination of `all` if `QUORATE_STARTERS=all` is set, and otherwise none.
fn combinations(all: &[&'static str]) -> Vec<Vec<&'static str>> {
    if std::env::var_os("QUORATE_STARTERS").is_none_or(|it| it != "all") {
        return Vec::new();
    }
    let chosen = |bits: u32| (0..all.len()).filter(move |at| bits >> at & 1 == 1);
    let sets = (1..1 << all.len()).map(|bits| chosen(bits).map(|at| all[at]).collect());
    sets.collect()
}

/// Creates a starter manifest with `flags`, and returns the output of its suite and the output of `init`.
fn run_starter_suite(flags: &str, more: &str) -> (Output, String) {
    let dir = WorkDir::new();
    let written = dir.run(&format!("init {flags}"), 0);
    (dir.output(&format!("chaos --seeds 1 {more}")), written)
}

#[test]
fn starter_passes_its_own_suite() {
    let mut all = vec![
        "--provider aws,gcp,hetzner --zone example.org".to_owned(),
        "--provider hetzner --region fsn1,nbg1,hel1 --zone example.org".to_owned(),
        "--provider digitalocean".to_owned(),
        "--host 192.0.2.1,192.0.2.2,192.0.2.3,192.0.2.4".to_owned(),
    ];
    for providers in combinations(&[&CLOUDS[..], &["libvirt", "static"]].concat()) {
        let mut flags = format!("--provider {}", providers.join(","));
        for (is_needed, more) in [
            (providers.contains(&"libvirt"), " --image debian.qcow2"),
            (
                providers.contains(&"static"),
                " --host 192.0.2.1,192.0.2.2,192.0.2.3",
            ),
            (providers != ["static"], " --zone example.org"),
        ] {
            flags += if is_needed { more } else { "" };
        }
        all.push(flags);
    }
    all.retain(|flags| {
        let (output, _) = run_starter_suite(flags, "");
        println!("{flags}: {}", text(&output).lines().next().unwrap());
        !output.status.success()
    });
    assert_eq!(all, [""; 0]);
}

#[test]
fn starter_that_cannot_lose_a_machine_says_so_and_its_suite_fails() {
    for (flags, failure, expected) in [
        (
            "--control-planes 1",
            "node-control-aws",
            "- a control plane",
        ),
        ("--load-balancers 2", "node-lb-aws", "- a load balancer"),
    ] {
        let flags = format!("--provider aws {flags}");
        let (output, written) = run_starter_suite(&flags, &format!("--failure {failure}"));
        assert!(
            written.contains("does not survive") && written.contains(expected),
            "{written}"
        );
        assert_exit(&output, 1);
    }
}

/// Applies the starter manifest to simulated clouds, using the variables that they print, and destroys it. Their
/// machines have no operating system, so the apply stops at the logins.
fn rehearse(providers: &[&'static str], flags: &str) {
    let clouds = SimulatedClouds::of(&[providers, &["cloudflare"]].concat(), 1, "faults: []");
    let (dir, named) = (clouds.dir(), providers.join(","));
    std::fs::create_dir(dir.join(".ssh")).unwrap();
    for (from, to) in [("key", "id_ed25519"), ("key.pub", "id_ed25519.pub")] {
        std::fs::rename(dir.join(from), dir.join(".ssh").join(to)).unwrap();
    }
    let run = |line: &str| clouds.expect(line, 0);
    run(&format!(
        "init --provider {named} --zone example.org {flags}"
    ));
    let written = std::fs::read_to_string(dir.join("cluster.yaml")).unwrap();
    let counts = written
        .lines()
        .filter_map(|it| it.trim().strip_prefix("count: "));
    let machines = counts.map(|count| count.parse::<usize>().unwrap()).sum();
    // The preflight checks would download these add-ons.
    let addons = ["networkPolicy:", "localStorage:", "metricsServer:"];
    let lines = written.split_inclusive('\n');
    let offline: String = lines
        .filter(|line| !addons.iter().any(|it| line.contains(it)))
        .collect();
    std::fs::write(dir.join("cluster.yaml"), offline).unwrap();
    run("providers test");
    // No machine requests the agent, so any file works. Hashing the whole program would be slow.
    let apply = ["apply", "--yes", "--agent", "cluster.yaml"];
    let printed = until_logins(clouds.command(&apply), machines);
    let printed = printed.unwrap_or_else(|printed| panic!("{named} {flags:?}: {printed}"));
    let mut failed = printed.lines().filter(|line| line.contains(" FAILED"));
    assert!(
        failed.all(|line| line.contains("/host FAILED")),
        "{printed}"
    );
    let destroy = ["destroy", "cluster.yaml", "--yes"];
    let protected = text(&clouds.run(&destroy));
    let (_, code) = protected.split_once("`--confirm ").expect(&protected);
    let code = code.split('`').next().unwrap();
    run(&format!("destroy cluster.yaml --yes --confirm {code}"));
    let mut left = clouds.resources();
    // The zone is expected to remain, and DigitalOcean creates a default network in each region.
    let stay = ["cloudflare zone", "digitalocean vpc default-"];
    left.retain(|object| !stay.iter().any(|it| object.starts_with(it)));
    assert_eq!(left, [""; 0], "{named} {flags:?}");
}

#[test]
fn starter_is_rehearsed_at_exoscale_oci_verda_and_cloudrift() {
    rehearse(&["exoscale", "oci", "verda", "cloudrift"], "--workers 4");
}

#[test]
fn default_types_and_regions_are_rehearsed_at_aws_azure_and_google_cloud() {
    rehearse(&["aws", "azure", "gcp"], "");
}

#[test]
fn starter_is_rehearsed_at_simulated_clouds() {
    rehearse(&CLOUDS, "--region ash,fsn1 --size large --control-planes 5");
    // A rehearsal spends most of its time waiting, so several run at once.
    for some in combinations(&CLOUDS).chunks(8) {
        std::thread::scope(|scope| {
            for providers in some {
                scope.spawn(move || rehearse(providers, ""));
            }
        });
    }
}
