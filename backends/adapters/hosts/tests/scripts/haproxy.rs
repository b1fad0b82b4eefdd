//! `scripts/install_haproxy.sh` with the HAProxy that is installed here, and how `scripts/probe.sh` reports
//! configurations of earlier versions.

use quorate_testing::Loopback;
use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Output};
use tempfile::TempDir;

const LIBRARY: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\netc=$SANDBOX\nvar=$SANDBOX\nmesh=$SANDBOX/mesh\nsystemd() { false; }\n",
    "check_prepared() { :; }\n",
    include_str!("../../scripts/haproxy_lib.sh"),
    "needrestart_more=$SANDBOX/conf.d/quorate.conf\n",
);
const INSTALL: &str = include_str!("../../scripts/install_haproxy.sh");
const PROBE: &str = include_str!("../../scripts/probe.sh");

/// A load balancer in its own directory. It is removed when the test ends.
struct TestProxy(TempDir);

impl TestProxy {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    fn run(&self, script: &str, config: &str) -> Output {
        let text = format!("{LIBRARY}{script}").replace("/run/quorate-", "$SANDBOX/");
        Command::new("sh")
            .args(["-c", &text])
            .env("SANDBOX", self.0.path())
            .envs([("Q_PROXY", "balancer"), ("Q_PRINT", "00000000000000e1")])
            .envs([("Q_CONFIG", config), ("Q_HOSTS", "")])
            .output()
            .expect("there is a shell")
    }
}

impl Drop for TestProxy {
    fn drop(&mut self) {
        self.run("select_proxy balancer\nremove_proxy\n", "");
    }
}

/// A configuration that listens at these addresses.
fn config(addresses: &[SocketAddr]) -> String {
    let mut text = "global\n    user haproxy\n    group haproxy\n\
                    defaults\n    mode tcp\n    timeout connect 1s\n    timeout client 1s\n    \
                    timeout server 1s\n\
                    frontend web:443\n    default_backend web\n"
        .to_owned();
    for address in addresses {
        text.push_str(&format!("    bind {address}\n"));
    }
    text + "backend web\n"
}

#[test]
#[ignore = "needs root and haproxy"]
fn haproxy_reload_succeeds_only_if_the_new_worker_serves() {
    let root = fs::read_to_string("/proc/self/status").is_ok_and(|s| s.contains("\nUid:\t0\t"));
    let found = Command::new("sh")
        .args(["-c", "PATH=$PATH:/usr/sbin; haproxy -v"])
        .output();
    if !root || !found.expect("there is a shell").status.success() {
        quorate_testing::skip("needs root, and haproxy (apt install haproxy)");
        return;
    }
    let (proxy, own) = (TestProxy::new(), Loopback::reserve());
    let (first, second, third) = (own.port(7443), own.port(7444), own.port(7445));
    let installed = proxy.run(INSTALL, &config(&[first]));
    assert!(installed.status.success(), "{installed:?}");
    TcpStream::connect(first).expect("it serves");

    // Use a client's port: no server listens there, so only HAProxy itself can detect the conflict.
    let server = TcpListener::bind((own.ip(), 0)).expect("a port");
    let client = TcpStream::connect(server.local_addr().expect("an address")).expect("it listens");
    let taken = client.local_addr().expect("an address");
    let refused = proxy.run(INSTALL, &config(&[first, taken]));
    assert_eq!(refused.status.code(), Some(65), "{refused:?}");
    TcpStream::connect(first).expect("the old configuration stays in use");

    let reloaded = proxy.run(INSTALL, &config(&[first, second]));
    assert!(reloaded.status.success(), "{reloaded:?}");
    for address in [first, second] {
        TcpStream::connect(address).expect("the new worker serves");
    }

    // Interrupted after the new configuration was written, and before HAProxy has read it.
    let (file, before) = ("balancer.cfg", "balancer.cfg.before");
    fs::write(proxy.0.path().join(before), config(&[first, second])).expect("written");
    fs::write(proxy.0.path().join(file), config(&[first, third]) + "\n").expect("written");
    let repeated = proxy.run(INSTALL, &config(&[first, third]));
    assert!(repeated.status.success(), "{repeated:?}");
    TcpStream::connect(third).expect("the repetition lets HAProxy read it");
    assert!(!proxy.0.path().join(before).exists());
}

/// HAProxy 3.3 and newer do not start with such a configuration.
#[test]
fn probe_reports_a_frontend_and_a_backend_of_one_name() {
    let proxy = TestProxy::new();
    for (frontend, works) in [("web:443", "yes"), ("web", "no")] {
        let text = config(&[]).replace("frontend web:443", &format!("frontend {frontend}"));
        fs::write(proxy.0.path().join("balancer.cfg"), text).expect("written");
        fs::write(proxy.0.path().join("balancer"), "e1 5e1f\n").expect("written");
        let probe = format!("proxy_works() {{ :; }}\n{PROBE}");
        let output = proxy.run(&probe, "");
        let facts = String::from_utf8(output.stdout).expect("text");
        let fact = facts.lines().find(|line| line.starts_with("proxy "));
        let fact = fact.unwrap_or_else(|| panic!("no proxy: {facts}"));
        assert!(fact.ends_with(&format!(" {works}")), "{frontend}: {fact}");
    }
}

#[test]
fn needrestart_is_told_to_leave_the_proxies_alone() {
    let proxy = TestProxy::new();
    let file = proxy.0.path().join("conf.d/quorate.conf");
    assert!(proxy.run("keep_from_needrestart\n", "").status.success());
    assert!(!file.exists(), "the machine has no needrestart");
    proxy.run("mkdir $SANDBOX/conf.d\nkeep_from_needrestart\n", "");
    let rule = fs::read_to_string(file).unwrap();
    assert_eq!(rule, "$nrconf{override_rc}{qr(^quorate-)} = 0;\n");
}
