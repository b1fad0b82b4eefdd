//! Two services share a state in a bucket that goes away and comes back. Everything is on loopback.

use crate::memory_bucket;
use crate::simulated_cluster::{SimulatedCluster, manifest, text};
use quorate_testing::wait_until;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

fn command(cluster: &SimulatedCluster, state: &str) -> Command {
    let mut command = cluster.command(&["run", "shop.yaml", "--listen=127.0.0.1:0"]);
    command.args(["--agent=key", "--state", state]);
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
    fn start(cluster: &SimulatedCluster, state: &str, name: &str) -> Self {
        let log = cluster.dir.path().join(name);
        let mut command = command(cluster, state);
        let child = command.stderr(File::create(&log).unwrap()).spawn().unwrap();
        Self { child, log }
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    fn wait_for(&mut self, wanted: &str) {
        wait_until(wanted, || {
            let ended = self.child.try_wait().unwrap();
            assert_eq!(ended, None, "{}", self.printed());
            self.printed().contains(wanted)
        });
    }

    fn get(&self, path: &str) -> String {
        let printed = self.printed();
        let (_, rest) = printed.split_once("health is at http://").unwrap();
        let mut stream = TcpStream::connect(rest.lines().next().unwrap()).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    }
}

#[test]
#[ignore = "takes a minute"]
fn services_outlive_their_bucket_and_one_continues() {
    let away = Arc::new(AtomicBool::new(true));
    let endpoint = memory_bucket::serve_unless(&away);
    let state = format!("s3://states/shop?endpoint={endpoint}");
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "cx23"));
    let mut first = RunningService::start(&cluster, &state, "first.log");
    first.wait_for("and waits");
    away.store(false, Ordering::SeqCst);
    first.wait_for("create shop/w/1");
    let mut second = RunningService::start(&cluster, &state, "second.log");
    second.wait_for("takes over after that");
    assert!(second.get("/healthz").starts_with("HTTP/1.0 200"));
    assert!(second.get("/readyz").starts_with("HTTP/1.0 503"));

    away.store(true, Ordering::SeqCst);
    for service in [&mut first, &mut second] {
        service.wait_for("health checks of DNS names go on");
        assert!(service.get("/healthz").starts_with("HTTP/1.0 200"));
        assert!(service.get("/metrics").contains("state_unreachable 1"));
    }
    away.store(false, Ordering::SeqCst);
    wait_until("one has the state, and the other waits for it", || {
        let metrics = [&first, &second].map(|service| service.get("/metrics"));
        let count = |line| metrics.iter().filter(|all| all.contains(line)).count();
        count("quorate_standby 0") == 1 && count("state_unreachable 0") == 2
    });
}

#[test]
fn service_does_not_wait_for_a_bucket_that_does_not_exist() {
    let state = format!("s3://none/shop?endpoint={}", memory_bucket::serve());
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "cx23"));
    let refused = command(&cluster, &state).output().unwrap();
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused));
    assert!(
        text(&refused).contains("NoSuchBucket"),
        "{}",
        text(&refused)
    );
}
