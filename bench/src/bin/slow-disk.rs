//! Compares the write latency of a real etcd on slow disks with that of the model.
//!
//! Three members on loopback keep their data in memory, and strace delays each `fdatasync` of the leader or of all
//! members. Reports a skip if etcd or strace is missing.

use quorate_bench::is_quick;
use quorate_world::etcd::comparison::known_results::{MeasuredSlowDisk, SLOW_DISKS};
use quorate_world::etcd::comparison::quantile;
use quorate_world::etcd::comparison::table::simulate_writes;
use serde_json::{Value, json};
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// How long writes are sent to the leader, and then to one follower.
const SERIES_TIME: Duration = Duration::from_secs(20);
const QUICK_SERIES_TIME: Duration = Duration::from_secs(1);

/// The read timeout of a request. It is longer than the 7 s after which etcd abandons a write.
const TIMEOUT: Duration = Duration::from_secs(9);

fn main() -> Result<(), String> {
    let quick = is_quick(std::env::args().skip(1))?;
    let (cases, series) = if quick {
        (&SLOW_DISKS[..1], QUICK_SERIES_TIME)
    } else {
        (&SLOW_DISKS[..], SERIES_TIME)
    };
    for (program, flag) in [("etcd", "--version"), ("strace", "-V")] {
        let mut command = Command::new(program);
        command
            .arg(flag)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        if command.status().is_err() {
            println!("SKIPPED: apt-get install etcd-server strace");
            return Ok(());
        }
    }
    println!(
        "{:<44} {:>12} {:>12} {:>12} {:>12}",
        "median write, ms", "at leader", "model", "at follower", "model"
    );
    for case in cases {
        let mut cluster = Cluster::start();
        let leader = cluster.leader();
        cluster.slow_down(case, leader);
        let real = [leader, leader % 3 + 1].map(|member| median_write_ms(case, series, member));
        let model = simulate_writes(case, 1, 1_000);
        let model = [model.at_leader, model.at_follower].map(|sorted| quantile(&sorted, 0.5));
        let whose = if case.all_members {
            "every"
        } else {
            "the leader's"
        };
        let (sync, interval) = (case.sync_ms, case.interval_ms);
        println!(
            "{:<44} {:>12.0} {:>12.0} {:>12.0} {:>12.0}",
            format!("{whose} disk {sync} ms, a write each {interval} ms"),
            real[0],
            model[0],
            real[1],
            model[1]
        );
    }
    Ok(())
}

fn spawn(program: &str, arguments: &[&str]) -> Child {
    let mut command = Command::new(program);
    command.args(arguments);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().expect("main has found it")
}

/// Returns a member's address, which differs between runs of this program.
fn address(member: usize) -> String {
    let pid = std::process::id();
    format!("127.{}.{}.{member}", 50 + pid % 50, pid / 50 % 250)
}

/// Sends a request to a member's HTTP gateway. Returns `None` if there is an error or no response.
fn post(member: usize, path: &str, request: &Value) -> Option<Value> {
    let address = address(member);
    let mut stream = TcpStream::connect((address.as_str(), 2379)).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let body = request.to_string();
    let length = body.len();
    let head = format!(
        "POST {path} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n"
    );
    stream.write_all((head + &body).as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    let is_ok = head.lines().next()?.contains(" 200 ");
    serde_json::from_str(body).ok().filter(|_| is_ok)
}

/// Returns the median latency of writes at a member in milliseconds. Writes are sent at regular intervals, even while
/// earlier writes are in flight.
fn median_write_ms(case: &MeasuredSlowDisk, series: Duration, member: usize) -> f64 {
    let interval = Duration::from_millis(case.interval_ms);
    let count = (series.as_millis() / interval.as_millis()).max(1);
    let first_sent = Instant::now();
    let write = move || {
        let sent = Instant::now();
        let done = post(
            member,
            "/v3/kv/put",
            &json!({"key": "aw==", "value": "eA=="}),
        );
        done.map(|_| sent.elapsed().as_secs_f64() * 1e3)
    };
    let mut writes = Vec::new();
    for number in 0..count as u32 {
        writes.push(thread::spawn(write));
        thread::sleep((interval * (number + 1)).saturating_sub(first_sent.elapsed()));
    }
    let results = writes
        .into_iter()
        .map(|write| write.join().expect("it ends"));
    let mut latencies: Vec<f64> = results.flatten().collect();
    latencies.sort_by(f64::total_cmp);
    quantile(&latencies, 0.5)
}

/// An etcd cluster of three members, numbered from 1.
struct Cluster {
    dir: PathBuf,
    members: Vec<Child>,
    /// The strace processes, which exit with the members that they slow down.
    tracers: Vec<Child>,
}

impl Cluster {
    fn start() -> Self {
        let memory = Path::new("/dev/shm");
        let base = if memory.is_dir() {
            memory.to_owned()
        } else {
            std::env::temp_dir()
        };
        let dir = base.join(format!("quorate-slow-disk-{}", std::process::id()));
        let peer = |member: usize| format!("http://{}:2380", address(member));
        let peers = (1..=3).map(|member| format!("m{member}={}", peer(member)));
        let peers = peers.collect::<Vec<_>>().join(",");
        let start_member = |member: usize| {
            let client = format!("http://{}:2379", address(member));
            let (name, peer) = (format!("m{member}"), peer(member));
            let data = dir.join(&name).display().to_string();
            let arguments = [
                ["--name", &name],
                ["--data-dir", &data],
                ["--listen-client-urls", &client],
                ["--advertise-client-urls", &client],
                ["--listen-peer-urls", &peer],
                ["--initial-advertise-peer-urls", &peer],
                ["--initial-cluster", &peers],
            ];
            spawn("etcd", arguments.as_flattened())
        };
        let members = (1..=3).map(start_member).collect();
        Self {
            dir,
            members,
            tracers: Vec::new(),
        }
    }

    /// Waits until a leader is elected, and returns its member number.
    fn leader(&self) -> usize {
        let leads = |member: &usize| {
            let status = post(*member, "/v3/maintenance/status", &json!({}));
            status.is_some_and(|status| status["leader"] == status["header"]["member_id"])
        };
        let deadline = Instant::now() + Duration::from_secs(120);
        loop {
            if let Some(leader) = (1..=3).find(leads) {
                return leader;
            }
            assert!(Instant::now() < deadline, "no leader within two minutes");
            thread::sleep(Duration::from_millis(200));
        }
    }

    fn slow_down(&mut self, case: &MeasuredSlowDisk, leader: usize) {
        let delay = case.sync_ms * 1_000;
        let inject = format!("inject=fdatasync:delay_exit={delay}");
        for (number, member) in (1..).zip(&self.members) {
            if case.all_members || number == leader {
                let pid = member.id().to_string();
                let arguments = ["-f", "-e", "trace=fdatasync", "-e", &inject, "-p", &pid];
                self.tracers.push(spawn("strace", &arguments));
            }
        }
        thread::sleep(Duration::from_secs(1));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in &mut self.members {
            member.kill().expect("it runs");
        }
        for process in self.members.iter_mut().chain(&mut self.tracers) {
            process.wait().expect("it was started here");
        }
        fs::remove_dir_all(&self.dir).expect("members keep their data there");
    }
}
