//! Tests of the whole program: its output and its exit codes.

mod chaos;
mod check;
mod existing;
mod explain;
#[cfg(feature = "live")]
mod kubeconfig;
mod measured_data;
mod own_objects;
mod plan;

use crate::harness::{
    assert_contains, assert_exit, code, command_in, err, out, quorate, root, split,
};
use std::io::{Read as _, Write as _};
use std::process::{Output, Stdio};

const GOOD: &str = "scenarios/manifests/three-clouds.yaml";

const SCENARIO: &str = "scenarios/provider-outage.yaml";

const BROKEN: &str = "\
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: shop
spec:
  kubernetes: { version: 1.35.2 }
  providers:
    - name: htz
      type: hetzner
      credentials: { env: HCLOUD_TOKEN }
  nodePools:
    - name: control
      provider: hzt
      region: fsn1
      machineType: cx33
      image: ubuntu-24.04
      count: three
      roles: [control-plane]
";

fn with_input(args: &[&str], input: &[u8]) -> Output {
    let mut command = command_in(root(), args);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // The program may close its input before it has read everything. That is not an error.
    let _ = child.stdin.take().unwrap().write_all(input);
    child.wait_with_output().unwrap()
}

#[test]
fn help_lists_commands_and_exit_codes() {
    let help = quorate(&["--help"]);
    assert_exit(&help, 0);
    insta::assert_snapshot!("help", out(&help));
    for command in [
        "check", "schema", "plan", "apply", "destroy", "status", "state", "adopt", "forget",
        "mesh", "sim", "chaos", "replay",
    ] {
        let help = quorate(&[command, "--help"]);
        assert_exit(&help, 0);
        insta::assert_snapshot!(format!("help_{command}"), out(&help));
    }
}

#[test]
fn version_is_a_command_and_a_flag() {
    assert_eq!(quorate(&["version"]), quorate(&["--version"]));
}

#[test]
fn missing_default_manifest_is_named() {
    assert!(err(&quorate(&["render"])).contains("has no cluster.yaml"));
}

#[test]
fn wrong_command_line_exits_with_64() {
    for line in [
        "",
        "paint",
        "check",
        "chaos a.yaml --seed 1 --seeds 2",
        "chaos a.yaml --seeds 0",
        "chaos a.yaml --jobs 0",
        "plan a.yaml --json --dot",
    ] {
        let output = quorate(&split(line));
        assert_eq!(code(&output), 64, "{line:?}");
        assert!(
            out(&output).is_empty() && err(&output).contains("--help"),
            "{line:?}"
        );
    }
}

#[test]
fn schema_prints_valid_json_schemas() {
    for (of, id) in [("manifest", "cluster.json"), ("scenario", "scenario.json")] {
        let output = quorate(&["schema", of]);
        assert_exit(&output, 0);
        let schema: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(schema["$id"].as_str().unwrap().ends_with(id));
        assert!(schema["properties"]["kind"].is_object());
    }
}

#[test]
fn closed_output_causes_no_panic() {
    let mut command = command_in(root(), &["plan", GOOD, "--offline", "--json"]);
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut start = [0; 8];
    let mut stdout = child.stdout.take().unwrap();
    stdout.read_exact(&mut start).unwrap();
    drop(stdout);
    let output = child.wait_with_output().unwrap();
    assert!(!err(&output).contains("panicked"), "{}", err(&output));
    assert!([2, 141].contains(&code(&output)), "{}", code(&output));
}

#[test]
fn etcd_snapshots_lists_each_state() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().to_str().unwrap();
    let none = quorate(&["etcd", "snapshots", GOOD, "--from", dir]);
    assert_exit(&none, 0);
    assert_contains(out(&none), "no snapshots of shop");
    let file = temp_dir.path().join("shop-20261122T154400123Z-r17.db");
    std::fs::write(&file, [7; 1_056]).unwrap();
    let list = quorate(&["etcd", "snapshots", GOOD, "--from", dir, "--json"]);
    assert_eq!(code(&list), 1, "one snapshot is damaged");
    let json: serde_json::Value = serde_json::from_str(out(&list)).unwrap();
    let one = &json["snapshots"][0];
    assert_eq!(
        (&one["revision"], &one["whole"]),
        (&17.into(), &false.into())
    );
    assert_eq!(one["taken"], "2026-11-22T15:44:00.123Z");
    let text = quorate(&["etcd", "snapshots", GOOD, "--from", dir]);
    assert_contains(out(&text), "revision 17");
    assert_contains(out(&text), "DAMAGED: its checksum does not match");
}

#[test]
fn systemd_unit_quotes_its_command_line() {
    let root = root().canonicalize().unwrap().display().to_string();
    let paths = [
        "--state=s",
        "--agent=a b",
        "--data=d",
        "--config=zones.json",
    ];
    let lines: [&[&str]; 3] = [
        &[
            "run",
            "--interval=7",
            "--repair-timeout=60",
            "--listen=127.0.0.1:1",
            "--state=s",
            "--agent=a b",
            "--data=d",
            "--cluster=shop",
        ],
        &[
            "dns",
            "serve",
            "--listen=192.0.2.1:53",
            "--listen=[2001:db8::1]:53",
            "--config=zones.json",
            "--status=10.0.0.1:9853",
            "--threads=2",
            "--json",
        ],
        &[
            "dns",
            "serve",
            "--listen=192.0.2.1:53",
            "--zone=e.test",
            "--record=www A 192.0.2.1",
            "--ns=ns1.e.test",
            "--rate=5",
        ],
    ];
    for line in lines {
        let file: &[&str] = if line[0] == "run" {
            &["shop.yaml"]
        } else {
            &[]
        };
        let unit = quorate(&[line, file, &["--unit"]].concat());
        assert_exit(&unit, 0);
        let start = out(&unit)
            .lines()
            .find_map(|line| line.strip_prefix("ExecStart="));
        let start = start.expect("the unit has a command line").replace('"', "");
        for word in line {
            let word = match word.split_once('=').filter(|_| paths.contains(word)) {
                Some((option, path)) => format!("{option}={root}/{path}"),
                None => (*word).to_owned(),
            };
            assert!(start.contains(&format!(" {word}")), "{word} in {start}");
        }
        assert!(!start.contains("--unit"), "{start}");
    }
}
