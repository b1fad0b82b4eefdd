//! Real etcd, with each member at its own loopback address, and with TLS as kubeadm sets it up.

use quorate_model::resource::ResourceId;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A CA, and one certificate for all members and clients.
pub struct TestPki {
    dir: TempDir,
}

impl TestPki {
    /// Creates the CA and the certificate, which is also valid for these addresses.
    pub fn new(addresses: &[Ipv4Addr]) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("quorate-pki-")
            .tempdir()
            .unwrap();
        let issued = quorate_testing::certificates::issue(addresses);
        for (file, text) in [
            ("ca.crt", issued.ca),
            ("node.crt", issued.certificate),
            ("node.key", issued.key),
        ] {
            fs::write(dir.path().join(file), text).unwrap();
        }
        Self { dir }
    }

    /// The temporary directory with the certificates and keys.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the content of a certificate or key file, such as `ca.crt`.
    pub fn text(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join(file)).unwrap()
    }
}

/// How many clusters this process has started.
static CLUSTERS: AtomicU32 = AtomicU32::new(0);

/// The members of one cluster.
pub struct TestEtcd {
    /// The certificates of members and clients.
    pub pki: TestPki,
    dir: TempDir,
    net: (u8, u8),
    _reserved: TcpListener,
    processes: Vec<(u32, Child)>,
}

/// Reserves a loopback /24 that no other cluster uses, not even one left by a killed test. Returns its two middle
/// octets, and the socket that reserves it.
fn reserve_network() -> ((u8, u8), TcpListener) {
    // Each cluster starts its search at a different network, so that collisions are rare.
    let first = std::process::id() + CLUSTERS.fetch_add(1, Ordering::Relaxed);
    for number in first..first + 25_000 {
        let (high, low) = ((number % 100) as u8 + 100, (number / 100 % 250) as u8);
        let bind = |last, port| TcpListener::bind((Ipv4Addr::new(127, high, low, last), port));
        if let Ok(reserved) = bind(10, 2379)
            && (1..=9).all(|member| bind(member, 2379).is_ok())
        {
            return ((high, low), reserved);
        }
    }
    panic!("all loopback addresses for etcd are taken");
}

impl TestEtcd {
    /// Returns whether etcd is installed, and otherwise reports the test as skipped.
    pub fn is_available() -> bool {
        let runs = |program| Command::new(program).arg("version").output().is_ok();
        let installed = runs("etcd") && runs("etcdctl");
        if !installed {
            quorate_testing::skip("needs etcd: apt-get install etcd-server etcd-client");
        }
        installed
    }

    /// Starts a cluster with the members `shop-cp-1` to `shop-cp-N`.
    pub fn start_cluster(count: u32) -> Self {
        let (net, reserved) = reserve_network();
        let addresses: Vec<_> = (1..=9)
            .map(|n| Ipv4Addr::new(127, net.0, net.1, n))
            .collect();
        let mut etcd = Self {
            pki: TestPki::new(&addresses),
            dir: tempfile::Builder::new()
                .prefix("quorate-etcd-")
                .tempdir()
                .unwrap(),
            net,
            _reserved: reserved,
            processes: Vec::new(),
        };
        let members: Vec<_> = (1..=count).collect();
        for member in &members {
            etcd.start(*member, "new", &members);
        }
        etcd.await_leader(1);
        etcd
    }

    /// A member's mesh address.
    pub fn address(&self, member: u32) -> Ipv4Addr {
        Ipv4Addr::new(127, self.net.0, self.net.1, member as u8)
    }

    fn url(&self, member: u32, port: u16) -> String {
        format!("https://{}:{port}", self.address(member))
    }

    /// Starts a member with this `--initial-cluster-state`, and with `members` as its initial cluster.
    pub fn start(&mut self, member: u32, state: &str, members: &[u32]) {
        let pki = |file: &str| self.pki.path().join(file).display().to_string();
        let (client, peer) = (self.url(member, 2379), self.url(member, 2380));
        let name = |n: &u32| format!("shop-cp-{n}={}", self.url(*n, 2380));
        let cluster = members.iter().map(name).collect::<Vec<_>>().join(",");
        let log = fs::File::create(self.dir.path().join(format!("log{member}"))).unwrap();
        let mut etcd = Command::new("etcd");
        etcd.args(["--name", &format!("shop-cp-{member}")])
            .args(["--data-dir", &self.data_dir(member)])
            .args(["--listen-client-urls", &client])
            .args(["--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer])
            .args(["--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", &cluster])
            .args(["--initial-cluster-state", state])
            .args(["--cert-file", &pki("node.crt")])
            .args(["--key-file", &pki("node.key")])
            .args(["--trusted-ca-file", &pki("ca.crt"), "--client-cert-auth"])
            // Three times the default timeouts, so that a busy machine does not cause a leader election during a test.
            .args(["--heartbeat-interval", "300", "--election-timeout", "3000"])
            .args(["--peer-cert-file", &pki("node.crt")])
            .args(["--peer-key-file", &pki("node.key")])
            .args(["--peer-trusted-ca-file", &pki("ca.crt")])
            .arg("--peer-client-cert-auth")
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        self.processes
            .push((member, etcd.spawn().expect("etcd starts")));
    }

    /// The data directory of a member.
    pub fn data_dir(&self, member: u32) -> String {
        self.dir
            .path()
            .join(member.to_string())
            .display()
            .to_string()
    }

    /// Kills a member's process.
    pub fn kill(&mut self, member: u32) {
        for (_, process) in self
            .processes
            .extract_if(.., |(number, _)| *number == member)
        {
            terminate(process);
        }
    }

    /// Runs `etcdctl` against a member.
    pub fn ctl(&self, member: u32, arguments: &[&str]) -> Result<String, String> {
        let pki = |file: &str| self.pki.path().join(file);
        let output = Command::new("etcdctl")
            .env("ETCDCTL_API", "3")
            .arg("--endpoints")
            .arg(self.url(member, 2379))
            .arg("--cacert")
            .arg(pki("ca.crt"))
            .arg("--cert")
            .arg(pki("node.crt"))
            .arg("--key")
            .arg(pki("node.key"))
            .args(arguments)
            .output()
            .expect("etcdctl is there");
        if output.status.success() {
            Ok(String::from_utf8(output.stdout).unwrap())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    /// Adds a learner without starting it.
    pub fn add_learner(&self, member: u32) {
        let url = format!("--peer-urls={}", self.url(member, 2380));
        let name = format!("shop-cp-{member}");
        let deadline = Instant::now() + Duration::from_secs(60);
        // etcd accepts a new member only when all others have been healthy for 5 s.
        loop {
            match self.ctl(1, &["member", "add", &name, "--learner", &url]) {
                Ok(_) => return self.await_applied(),
                Err(why) => assert!(Instant::now() < deadline, "{why}"),
            }
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    /// Waits until every running voter has applied all committed entries. Before 3.5, etcd responds to a membership
    /// change as soon as one member has applied it, and members list the membership without consulting a quorum.
    pub fn await_applied(&self) {
        let deadline = Instant::now() + Duration::from_secs(60);
        for (member, _) in &self.processes {
            // A linearizable read waits until the entries are applied. A learner refuses such a read.
            while let Err(why) = self.ctl(*member, &["get", "q"]) {
                if why.contains("not supported for learner") {
                    break;
                }
                assert!(Instant::now() < deadline, "{why}");
                std::thread::sleep(Duration::from_millis(100));
            }
        }
    }

    /// Waits until a member accepts writes.
    pub fn await_leader(&self, member: u32) {
        let deadline = Instant::now() + Duration::from_secs(60);
        while let Err(why) = self.ctl(member, &["put", "q", "1"]) {
            assert!(Instant::now() < deadline, "{why}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// The current leader.
    pub fn leader(&self) -> u32 {
        let running = self.processes.iter().map(|(number, _)| *number);
        let is_leader = |member: &u32| {
            let text = self.ctl(*member, &["endpoint", "status", "-w", "json"]);
            let text = text.unwrap_or_default();
            let status: Option<serde_json::Value> = serde_json::from_str(&text).ok();
            status.is_some_and(|status| {
                let status = &status[0]["Status"];
                status["leader"] == status["header"]["member_id"]
            })
        };
        running.filter(is_leader).min().expect("there is a leader")
    }

    /// The machine of a member.
    pub fn machine(member: u32) -> ResourceId {
        super::control_plane(member)
    }
}

fn terminate(mut process: Child) {
    process.kill().unwrap();
    process.wait().unwrap();
}

impl Drop for TestEtcd {
    fn drop(&mut self) {
        for (_, process) in self.processes.drain(..) {
            terminate(process);
        }
    }
}
