//! Tests processes that share a state in a bucket, one of which is killed. Everything runs on loopback.
//!
//! `ci/interop/object-store` runs these tests with a real object store.

use crate::harness::{assert_contains, assert_exit, kill, lines_of, text};
use crate::memory_bucket;
use crate::simulated_cluster::{SimulatedCluster, TOKEN};
use quorate_testing::{Loopback, wait_until};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const STATE: &str = "s3://states/shop";
const KEY: &str = "quorate-test";
const SECRET: &str = "a-secret-of-the-object-store";

/// The server of the bucket: either SeaweedFS or an in-process fake.
struct ObjectServer {
    endpoint: String,
    _real: Option<SeaweedServer>,
}

/// A running SeaweedFS server on its own loopback address.
struct SeaweedServer {
    server: Child,
    _address: Loopback,
    _data: tempfile::TempDir,
}

impl Drop for SeaweedServer {
    fn drop(&mut self) {
        kill(&mut self.server);
    }
}

impl ObjectServer {
    /// Starts the SeaweedFS binary that `WEED` names, or else an in-memory bucket.
    fn start() -> Self {
        let Some(program) = std::env::var_os("WEED") else {
            let endpoint = memory_bucket::serve();
            return Self {
                endpoint,
                _real: None,
            };
        };
        let (address, data) = (Loopback::reserve(), tempfile::tempdir().unwrap());
        let ip = address.ip().to_string();
        let server = Command::new(program)
            .args(["server", "-s3", "-filer", "-master.volumeSizeLimitMB=64"])
            .args(["-volume.max=100", &format!("-ip={ip}")])
            .arg(format!("-ip.bind={ip}"))
            .arg(format!("-dir={}", data.path().display()))
            .env("AWS_ACCESS_KEY_ID", KEY)
            .env("AWS_SECRET_ACCESS_KEY", SECRET)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let server = Self {
            endpoint: format!("http://{ip}:8333"),
            _real: Some(SeaweedServer {
                server: server.expect("WEED is SeaweedFS"),
                _address: address,
                _data: data,
            }),
        };
        let started = Instant::now();
        // The server accepts a new bucket some seconds before it can store objects, and may fail again after the first
        // object.
        let stores = |path| server.put(path, &["--data", "text"]);
        while !(server.put("states", &[]) && stores("states/1") && stores("states/2")) {
            assert!(started.elapsed() < Duration::from_secs(90), "it starts");
            std::thread::sleep(Duration::from_millis(500));
        }
        server
    }

    /// Creates a bucket, or an object whose content is given as curl arguments. Returns whether that succeeded.
    fn put(&self, path: &str, content: &[&str]) -> bool {
        let made = Command::new("curl")
            .args(["--silent", "--max-time", "5", "--request", "PUT"])
            .args(["--output", "/dev/null", "--write-out", "%{http_code}"])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3"])
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(content)
            .args(["--user", &format!("{KEY}:{SECRET}")])
            .arg(format!("{}/{path}", self.endpoint))
            .output();
        // 409 means that an earlier request created it, although that request's response came too late.
        let made = made.expect("curl is installed").stdout;
        made == b"200" || made == b"409"
    }

    /// Returns a command that runs in the directory of `user`.
    fn command(&self, cluster: &SimulatedCluster, user: &str, args: &[&str]) -> Command {
        let mut command = cluster.command(args);
        let dir = cluster.dir.path().join(user);
        std::fs::create_dir_all(&dir).unwrap();
        for name in ["shop.yaml", "key", "key.pub"] {
            std::fs::copy(cluster.dir.path().join(name), dir.join(name)).unwrap();
        }
        command
            .current_dir(dir)
            .env("AWS_ENDPOINT_URL", &self.endpoint)
            .env("AWS_ACCESS_KEY_ID", KEY)
            .env("AWS_SECRET_ACCESS_KEY", SECRET);
        command
    }

    fn run(&self, cluster: &SimulatedCluster, user: &str, args: &[&str]) -> Output {
        self.command(cluster, user, args).output().unwrap()
    }
}

/// Reads a process's stderr until a line contains `expected`.
fn wait_for(child: &mut Child, expected: &str) {
    let mut seen = Vec::new();
    let _watchdog = quorate_testing::Watchdog::start(child);
    for line in lines_of(child.stderr.as_mut()) {
        let found = line.contains(expected);
        seen.push(line);
        if found {
            return;
        }
    }
    panic!("{expected} was not printed: {seen:#?}");
}

fn machine_count(cluster: &SimulatedCluster) -> usize {
    let listed = Command::new("curl")
        .args(["--silent", "--max-time", "5", "--header"])
        .arg(format!("Authorization: Bearer {TOKEN}"))
        .arg(format!("{}/servers", cluster.endpoint))
        .output()
        .expect("curl is installed");
    let listed = serde_json::from_slice::<serde_json::Value>(&listed.stdout);
    listed.map_or(0, |list| list["servers"].as_array().map_or(0, Vec::len))
}

fn has_state_file(dir: &Path) -> bool {
    dir.join(".quorate/shop/state.db").exists()
}

#[test]
#[ignore = "takes half a minute"]
fn second_program_continues_after_the_first_is_killed() {
    let server = ObjectServer::start();
    let cluster = SimulatedCluster::with_machines(3);
    let apply = &["apply", "shop.yaml", "--yes", "--state", STATE];
    let start = |user: &str| {
        let mut command = server.command(&cluster, user, apply);
        command.stderr(Stdio::piped()).spawn().unwrap()
    };
    let mut first = start("alice");
    wait_for(&mut first, " s  create shop/w/");
    let refused = server.run(&cluster, "bob", apply);
    let printed = assert_exit(&refused, 1);
    assert_contains(&printed, "s3://states/shop is in use by process");
    // Reading needs no lock.
    let shown = server.run(&cluster, "bob", &["state", "show", "--state", STATE]);
    assert_contains(&text(&shown), "shop/w/");

    kill(&mut first);
    let killed = Instant::now();
    let mut second = start("bob");
    wait_for(&mut second, "shop/w/");
    println!("replaced after {:.1} s", killed.elapsed().as_secs_f64());
    // Machines of a simulated cloud have no sshd, so the apply cannot get any further than creating them.
    wait_until("the second program makes the others", || {
        machine_count(&cluster) == 3
    });
    kill(&mut second);

    let same = server.run(&cluster, "carol", &["replay", "--journal", STATE]);
    assert_exit(&same, 0);
    let gone = server.run(&cluster, "carol", &["destroy", "--state", STATE, "--yes"]);
    assert_exit(&gone, 0);
    let counts = "deleted: 1 network, 1 firewall, 3 machines";
    assert_contains(&text(&gone), counts);
    for user in ["alice", "bob", "carol"] {
        assert!(!has_state_file(&cluster.dir.path().join(user)), "{user}");
    }
    for output in [refused, shown, same, gone] {
        assert!(!text(&output).contains(SECRET), "{}", text(&output));
    }
}

#[test]
fn state_moves_into_a_bucket_and_back() {
    let server = ObjectServer::start();
    let cluster = SimulatedCluster::with_machines(1);
    cluster.kill_apply_after(1);
    let exported = cluster.run(&["state", "export", "--state", ".quorate/shop"]);
    let file = cluster.dir.path().join("state.json");
    std::fs::write(&file, &exported.stdout).unwrap();
    let run = |args: &[&str]| server.run(&cluster, "bob", args);
    let import = ["state", "import", file.to_str().unwrap(), "--state", STATE];
    assert_exit(&run(&import), 0);
    let back = run(&["state", "export", "--state", STATE]);
    assert_eq!(text(&back), text(&exported));
    let free = run(&["state", "unlock", "--state", STATE]);
    assert_contains(&text(&free), "no process holds the lock");
    let wrong = run(&["state", "show", "--state", "s3://none/shop"]);
    assert_contains(&text(&wrong), "NoSuchBucket");
}
