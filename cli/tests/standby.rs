//! Tests services and standbys that share a state in a bucket. Everything runs on loopback.

use crate::harness::{assert_contains, exits_with, send_signal, text};
use crate::killed_applies::clouds::LOCKED_SSH;
use crate::memory_bucket;
use crate::simulated_cluster::{SimulatedCluster, manifest};
use quorate_testing::{wait_until, write_program};
use serde_json::Value;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const RUN: &[&str] = &["run", "shop.yaml", "--listen=127.0.0.1:0", "--agent=key"];
const STANDBY: &[&str] = &["standby", "--listen=127.0.0.1:0"];

fn command(cluster: &SimulatedCluster, state: &str, args: &[&str]) -> Command {
    let mut command = cluster.command(args);
    command.args(["--state", state]);
    command.envs([("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
    command
}

struct RunningService {
    child: Child,
    log: PathBuf,
}

impl Drop for RunningService {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl RunningService {
    fn start(cluster: &SimulatedCluster, state: &str, args: &[&str], name: &str) -> Self {
        let log = cluster.dir.path().join(name);
        let mut command = command(cluster, state, args);
        let child = command.stderr(File::create(&log).unwrap()).spawn().unwrap();
        Self { child, log }
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    fn wait_for(&mut self, expected: &str) {
        wait_until(expected, || {
            let ended = self.child.try_wait().unwrap();
            assert_eq!(ended, None, "{}", self.printed());
            self.printed().contains(expected)
        });
    }

    /// Sends SIGTERM, and returns the command's entire output.
    fn stop(mut self) -> String {
        send_signal(&self.child, "TERM");
        let _watchdog = quorate_testing::Watchdog::start(&self.child);
        self.child.wait().unwrap();
        self.printed()
    }

    fn get(&self, path: &str) -> String {
        let printed = self.printed();
        let (_, rest) = printed.split_once("health is at http://").unwrap();
        let mut stream = TcpStream::connect(rest.lines().next().unwrap()).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response
    }
}

#[test]
#[ignore = "takes a minute"]
fn services_outlive_their_bucket_and_one_continues() {
    let is_down = Arc::new(AtomicBool::new(true));
    let endpoint = memory_bucket::serve_unless(&is_down);
    let state = format!("s3://states/shop?endpoint={endpoint}");
    let cluster = SimulatedCluster::with_machines(1);
    let mut first = RunningService::start(&cluster, &state, RUN, "first.log");
    first.wait_for("and waits");
    is_down.store(false, Ordering::SeqCst);
    first.wait_for("create shop/w/1");
    let mut second = RunningService::start(&cluster, &state, RUN, "second.log");
    second.wait_for("takes over when the lock is released");
    assert!(second.get("/healthz").starts_with("HTTP/1.0 200"));
    assert!(second.get("/readyz").starts_with("HTTP/1.0 503"));

    is_down.store(true, Ordering::SeqCst);
    for service in [&mut first, &mut second] {
        service.wait_for("health checks of DNS records continue");
        assert!(service.get("/healthz").starts_with("HTTP/1.0 503"));
        assert!(service.get("/metrics").contains("state_unreachable 1"));
    }
    is_down.store(false, Ordering::SeqCst);
    wait_until("one has the state, and the other waits for it", || {
        let metrics = [&first, &second].map(|service| service.get("/metrics"));
        let count = |line| metrics.iter().filter(|all| all.contains(line)).count();
        count("quorate_standby 0") == 1 && count("state_unreachable 0") == 2
    });
}

#[test]
fn service_does_not_wait_for_a_bucket_that_does_not_exist() {
    let state = format!("s3://none/shop?endpoint={}", memory_bucket::serve());
    let cluster = SimulatedCluster::with_machines(1);
    let printed = exits_with(1, &mut command(&cluster, &state, RUN));
    assert_contains(&printed, "NoSuchBucket");
}

fn manifest_with_standbys(count: u32) -> String {
    manifest(count, "cx23") + "  standbys: { pools: [w], home: home }\n"
}

/// Creates two machines of a cluster with standbys, then stops the command. Returns the cluster, the URL of its state,
/// and the command's log.
fn stopped_while_building(args: &[&str]) -> (SimulatedCluster, String, String) {
    let state = format!("s3://states/shop?endpoint={}", memory_bucket::serve());
    let cluster = SimulatedCluster::new();
    // With refused logins, an observation does not wait for machines.
    write_program(&cluster.dir.path().join("bin/ssh"), LOCKED_SSH);
    fs::create_dir(cluster.dir.path().join("home")).unwrap();
    cluster.write(&manifest_with_standbys(2));
    let mut building = RunningService::start(&cluster, &state, args, "building.log");
    // The plan also prints these steps, so only the state shows that they are done.
    wait_until("both machines exist", || {
        let ended = building.child.try_wait().unwrap();
        assert_eq!(ended, None, "{}", building.printed());
        let machines = &shown_state(&cluster, &state)["machines"];
        machines["shop/w/1"].is_object() && machines["shop/w/2"].is_object()
    });
    (cluster, state, building.stop())
}

/// Returns the output of `state show --json`, or null while there is no state.
fn shown_state(cluster: &SimulatedCluster, state: &str) -> Value {
    let shown = command(cluster, state, &["state", "show", "--json"]).output();
    serde_json::from_slice(&shown.unwrap().stdout).unwrap_or_default()
}

/// Starts a standby, and returns it with the `spec` of the manifest that it uses.
fn working_standby(cluster: &SimulatedCluster, state: &str) -> (RunningService, Value) {
    let mut standby = RunningService::start(cluster, state, STANDBY, "standby.log");
    standby.wait_for("reconciling shop");
    let mut task = Value::Null;
    wait_until("the standby begins a run", || {
        let shown = shown_state(cluster, state);
        let last = shown["runs"].as_array().and_then(|runs| runs.last());
        if let Some(run) = last.filter(|run| run["command"] == "quorate standby") {
            task = serde_json::from_str(run["task"].as_str().unwrap()).unwrap();
        }
        !task.is_null()
    });
    (standby, task["manifest"]["spec"].take())
}

#[test]
fn standby_ignores_a_manifest_that_was_withdrawn_during_its_removal_delay() {
    let (cluster, state, _) = stopped_while_building(RUN);
    cluster.write(&manifest_with_standbys(1));
    let mut mistaken = RunningService::start(&cluster, &state, RUN, "mistaken.log");
    mistaken.wait_for("if that is a mistake");
    mistaken.stop();
    let (_standby, spec) = working_standby(&cluster, &state);
    assert_eq!(spec["nodePools"][0]["count"], 2, "{spec}");
    assert_ne!(spec["paused"], true, "{spec}");
}

#[test]
fn stopped_apply_pauses_standbys_and_commands_say_so() {
    let apply = ["apply", "shop.yaml", "--yes", "--agent=key"];
    let (cluster, state, printed) = stopped_while_building(&apply);
    assert_contains(&printed, "Standbys wait");
    let (standby, spec) = working_standby(&cluster, &state);
    assert_eq!(spec["paused"], true, "{spec}");
    assert!(standby.get("/healthz").starts_with("HTTP/1.0 200"));
    let status = ["status", "shop.yaml", "--no-mesh", "--agent=key"];
    let printed = text(&command(&cluster, &state, &status).output().unwrap());
    assert_contains(&printed, "Standbys wait");
}
