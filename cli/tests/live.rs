//! Runs the program against a simulated cloud on loopback, and with bad input. No test reaches a real cloud.

mod forget;
mod guide;
mod state;

use crate::harness::{assert_contains, assert_exit, exits_with, out, send_signal, text};
use crate::simulated_cluster::{SimulatedCluster, TOKEN, manifest};
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

#[test]
fn apply_reports_problems_before_the_first_change() {
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "no-such-type"));
    let refused = cluster.expect("apply shop.yaml --yes", 1);
    assert_contains(&refused, "no-such-type");
    cluster.write(&manifest(1, "cx23"));
    let asked = cluster.expect("apply shop.yaml", 130);
    assert_contains(&asked, "--yes");
    let plan = cluster.run(&["plan", "shop.yaml", "--json"]);
    assert_exit(&plan, 2);
    // PowerShell's `>` writes UTF-16.
    let save = |name: &str, output: &Output| {
        let text = out(output);
        let units = format!("\u{feff}{text}").encode_utf16().collect::<Vec<_>>();
        let bytes: Vec<u8> = units.into_iter().flat_map(u16::to_le_bytes).collect();
        std::fs::write(cluster.dir.path().join(name), bytes).unwrap();
    };
    save("plan.json", &plan);
    cluster.write(&manifest(2, "cx23"));
    let stale = cluster.expect("apply shop.yaml --plan plan.json", 1);
    assert_contains(&stale, "stale");
    let status = cluster.run(&["status", "shop.yaml", "--json"]);
    assert_exit(&status, 2);
    assert!(!text(&status).contains("\"runs"), "nothing was created");
    save("seen.json", &status);
    let planned = cluster.expect("plan shop.yaml --observed seen.json", 2);
    assert_contains(&planned, "starting from the saved observation");
    let refused = cluster.expect("plan shop.yaml --observed plan.json", 1);
    assert_contains(&refused, "plan.json is a saved plan, not an observation");
}

#[test]
fn interrupt_before_the_first_change_ends_at_once() {
    let cluster = SimulatedCluster::with_machines(1);
    for args in [
        &["status", "shop.yaml"][..],
        &["apply", "shop.yaml", "--yes"],
    ] {
        // A cloud that accepts connections but never responds.
        let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}/v1", hanging.local_addr().unwrap());
        let mut command = cluster.command(args);
        let child = command.env("HCLOUD_ENDPOINT", &endpoint);
        let child = child.stderr(Stdio::piped()).spawn().unwrap();
        // The program is now waiting for a response.
        let _connection = hanging.accept().unwrap();
        send_signal(&child, "INT");
        let started = Instant::now();
        let _watchdog = quorate_testing::Watchdog::start(&child);
        let ended = child.wait_with_output().unwrap();
        assert_exit(&ended, 130);
        assert!(text(&ended).contains("nothing was changed"));
        // A request may last for 40 s.
        assert!(started.elapsed() < Duration::from_secs(30));
    }
}

#[test]
fn interrupt_at_the_prompt_changes_nothing() {
    let cluster = SimulatedCluster::with_machines(1);
    // `script` provides a terminal, and passes on its own input as keystrokes.
    let line = format!("{} apply shop.yaml", env!("CARGO_BIN_EXE_quorate"));
    let mut terminal = Command::new("script");
    let mut terminal = terminal
        .args(["--quiet", "--return", "--command", &line, "/dev/null"])
        .current_dir(cluster.dir.path())
        .env("QTOKEN", TOKEN)
        .env("HCLOUD_ENDPOINT", &cluster.endpoint)
        .env("SHELL", "/bin/sh")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("util-linux is installed");
    let _watchdog = quorate_testing::Watchdog::start(&terminal);
    let mut shown = terminal.stdout.take().unwrap();
    let (mut printed, mut byte) = (Vec::new(), [0]);
    while !printed.ends_with(b"[yes/no] ") {
        let some = shown.read(&mut byte).unwrap();
        assert_eq!(some, 1, "{}", String::from_utf8_lossy(&printed));
        printed.push(byte[0]);
    }
    let mut keys = terminal.stdin.take().unwrap();
    keys.write_all(b"\x03").unwrap();
    shown.read_to_end(&mut printed).unwrap();
    let printed = String::from_utf8_lossy(&printed);
    assert_eq!(terminal.wait().unwrap().code(), Some(130), "{printed}");
    assert_contains(&printed, "Stopped: nothing was changed.");
}

#[test]
fn apply_ends_with_a_summary_and_next_commands() {
    let cluster = SimulatedCluster::new();
    cluster.write(
        "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: { name: shop }\nspec:\n  \
         providers: [{ name: lab, type: static }]\n  nodePools: []\n",
    );
    let unasked = cluster.expect("apply shop.yaml --json", 64);
    assert_contains(&unasked, "--yes");
    let done = cluster.run(&["apply", "shop.yaml", "--yes", "--state", "my state"]);
    let printed = assert_exit(&done, 0);
    for command in ["status", "destroy"] {
        let line = printed
            .lines()
            .find_map(|line| line.split_once(&format!("  quorate {command}")))
            .unwrap_or_else(|| panic!("{printed}"));
        assert_eq!(line.1, " shop.yaml --state 'my state'");
    }
    let gone = cluster.run(&["destroy", "--state", "my state", "--yes", "--json"]);
    assert_exit(&gone, 0);
    let json: serde_json::Value = serde_json::from_slice(&gone.stdout).unwrap();
    assert_eq!(json["ending"], "Converged", "{json}");
    assert!(json["removed"].is_object(), "{json}");
}

#[test]
fn plan_warns_about_disks_that_it_does_not_create() {
    let cluster = SimulatedCluster::at("digitalocean");
    let droplets = manifest(1, "s-2vcpu-4gb")
        .replace("hetzner", "digitalocean")
        .replace("fsn1", "fra1")
        .replace("debian-12", "debian-12-x64");
    cluster.write(&droplets.replace("count: 1", "count: 1, disks: [{ size: 10Gi }]"));
    let printed = text(&cluster.run(&["plan", "shop.yaml"]));
    assert_contains(&printed, "cannot add `disks`");
    cluster.write(&droplets);
    let printed = text(&cluster.run(&["plan", "shop.yaml"]));
    assert!(!printed.contains("`disks`"), "{printed}");
}

#[test]
fn apply_checks_local_files_before_the_first_change() {
    let cluster = SimulatedCluster::new();
    let kubernetes = "  kubernetes:\n    version: 1.35.2\n    packages: { directory: releases }\n  \
                      storage: { engine: longhorn, replicas: 1, spread: node, manifest: lh.yaml }\n";
    let machines = manifest(1, "cx23").replace("count:", "roles: [control-plane, worker], count:");
    cluster.write(&(machines + kubernetes));
    let refused = cluster.expect("apply shop.yaml --yes", 1);
    for wrong in [
        "spec.kubernetes.packages.directory: releases has no bin/kubeadm, no bin/kubelet",
        "spec.kubernetes.cni.manifest: the Cilium project publishes no static manifest",
        "spec.storage.manifest: lh.yaml: No such file",
    ] {
        assert_contains(&refused, wrong);
    }
    let status = cluster.run(&["status", "shop.yaml", "--json"]);
    assert!(!text(&status).contains("\"runs"), "nothing was created");
}

#[test]
fn digitalocean_accepts_tokens_of_the_vendors_tools() {
    let cluster = SimulatedCluster::at("digitalocean");
    let own = manifest(1, "s-2vcpu-4gb")
        .replace("htz, type: hetzner", "do, type: digitalocean")
        .replace("provider: htz, region: fsn1", "provider: do, region: fra1")
        .replace("debian-12", "debian-12-x64");
    cluster.write(&own.replace(", credentials: { env: QTOKEN }", ""));
    assert_contains(&cluster.expect("plan shop.yaml", 1), "DIGITALOCEAN_TOKEN");
    for name in ["DIGITALOCEAN_TOKEN", "DIGITALOCEAN_ACCESS_TOKEN"] {
        let mut plan = cluster.command(&["plan", "shop.yaml"]);
        exits_with(2, plan.env(name, TOKEN));
    }
    cluster.write(&own);
    cluster.kill_apply_after(1);
    let gone = cluster.expect("destroy shop.yaml --yes", 0);
    assert_contains(&gone, "delete shop/w/1");
}
