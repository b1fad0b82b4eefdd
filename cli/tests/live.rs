//! Runs the program against a simulated cloud on loopback, and with bad input. No test reaches a real cloud.

mod forget;
mod guide;
mod state;

use crate::simulated_cluster::{SimulatedCluster, TOKEN, manifest, text};
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

#[test]
fn apply_reports_problems_before_the_first_change() {
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "no-such-type"));
    let refused = cluster.run(&["apply", "shop.yaml", "--yes"]);
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused));
    assert!(
        text(&refused).contains("no-such-type"),
        "{}",
        text(&refused)
    );
    cluster.write(&manifest(1, "cx23"));
    let asked = cluster.run(&["apply", "shop.yaml"]);
    assert_eq!(asked.status.code(), Some(130), "{}", text(&asked));
    assert!(text(&asked).contains("--yes"), "{}", text(&asked));
    let plan = cluster.run(&["plan", "shop.yaml", "--json"]);
    assert_eq!(plan.status.code(), Some(2), "{}", text(&plan));
    // PowerShell's `>` writes UTF-16.
    let save = |name: &str, output: &Output| {
        let text = std::str::from_utf8(&output.stdout).unwrap();
        let units = format!("\u{feff}{text}").encode_utf16().collect::<Vec<_>>();
        let bytes: Vec<u8> = units.into_iter().flat_map(u16::to_le_bytes).collect();
        std::fs::write(cluster.dir.path().join(name), bytes).unwrap();
    };
    save("plan.json", &plan);
    cluster.write(&manifest(2, "cx23"));
    let stale = cluster.run(&["apply", "shop.yaml", "--plan", "plan.json"]);
    assert_eq!(stale.status.code(), Some(1), "{}", text(&stale));
    assert!(text(&stale).contains("stale"), "{}", text(&stale));
    let status = cluster.run(&["status", "shop.yaml", "--json"]);
    assert_eq!(status.status.code(), Some(2), "{}", text(&status));
    assert!(!text(&status).contains("\"runs"), "nothing was created");
    save("seen.json", &status);
    for (file, code, expected) in [
        ("seen.json", 2, "starting from the saved observation"),
        (
            "plan.json",
            1,
            "plan.json is a saved plan, not an observation",
        ),
    ] {
        let plan = cluster.run(&["plan", "shop.yaml", "--observed", file]);
        assert_eq!(plan.status.code(), Some(code), "{}", text(&plan));
        assert!(text(&plan).contains(expected), "{}", text(&plan));
    }
}

#[test]
fn interrupt_before_the_first_change_ends_at_once() {
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "cx23"));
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
        let id = child.id().to_string();
        let sent = Command::new("kill").args(["-s", "INT", &id]).status();
        assert!(sent.unwrap().success());
        let started = Instant::now();
        let _watchdog = quorate_testing::Watchdog::start(&child);
        let ended = child.wait_with_output().unwrap();
        assert_eq!(ended.status.code(), Some(130), "{}", text(&ended));
        assert!(text(&ended).contains("nothing was changed"));
        // A request may last for 40 s.
        assert!(started.elapsed() < Duration::from_secs(30));
    }
}

#[test]
fn interrupt_at_the_prompt_changes_nothing() {
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "cx23"));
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
    assert!(
        printed.contains("Stopped: nothing was changed."),
        "{printed}"
    );
}

#[test]
fn apply_ends_with_a_summary_and_next_commands() {
    let cluster = SimulatedCluster::new();
    cluster.write(
        "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: { name: shop }\nspec:\n  \
         providers: [{ name: lab, type: static }]\n  nodePools: []\n",
    );
    let unasked = cluster.run(&["apply", "shop.yaml", "--json"]);
    assert_eq!(unasked.status.code(), Some(64), "{}", text(&unasked));
    assert!(text(&unasked).contains("--yes"), "{}", text(&unasked));
    let done = cluster.run(&["apply", "shop.yaml", "--yes", "--state", "my state"]);
    assert_eq!(done.status.code(), Some(0), "{}", text(&done));
    let printed = text(&done);
    for command in ["status", "destroy"] {
        let line = printed
            .lines()
            .find_map(|line| line.split_once(&format!("  quorate {command}")))
            .unwrap_or_else(|| panic!("{printed}"));
        assert_eq!(line.1, " shop.yaml --state 'my state'");
    }
    let gone = cluster.run(&["destroy", "--state", "my state", "--yes", "--json"]);
    assert_eq!(gone.status.code(), Some(0), "{}", text(&gone));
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
    assert!(printed.contains("cannot add `disks`"), "{printed}");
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
    let refused = cluster.run(&["apply", "shop.yaml", "--yes"]);
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused));
    for wrong in [
        "spec.kubernetes.packages.directory: releases has no bin/kubeadm, no bin/kubelet",
        "spec.kubernetes.cni.manifest: the Cilium project publishes no static manifest",
        "spec.storage.manifest: lh.yaml: No such file",
    ] {
        assert!(text(&refused).contains(wrong), "{}", text(&refused));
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
    let no_token = cluster.run(&["plan", "shop.yaml"]);
    assert_eq!(no_token.status.code(), Some(1), "{}", text(&no_token));
    let printed = text(&no_token);
    assert!(printed.contains("DIGITALOCEAN_TOKEN"), "{printed}");
    for name in ["DIGITALOCEAN_TOKEN", "DIGITALOCEAN_ACCESS_TOKEN"] {
        let mut plan = cluster.command(&["plan", "shop.yaml"]);
        let plan = plan.env(name, TOKEN).output().unwrap();
        assert_eq!(plan.status.code(), Some(2), "{name}: {}", text(&plan));
    }
    cluster.write(&own);
    cluster.kill_apply_after(1);
    let gone = cluster.run(&["destroy", "shop.yaml", "--yes"]);
    assert_eq!(gone.status.code(), Some(0), "{}", text(&gone));
    assert!(text(&gone).contains("delete shop/w/1"), "{}", text(&gone));
}
