//! BIND and Knot, started for one test and stopped after it.

use quorate_testing::{Loopback, wait_until};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// TSIG keys: one that may update the zone, one with the same name but a wrong secret, and an unknown one.
pub(crate) const KEY: &str = "hmac-sha256:upd:c2VjcmV0IGZvciB0ZXN0cyBvbmx5";
pub(crate) const WRONG_KEY: &str = "hmac-sha256:upd:b3RoZXIgc2VjcmV0IGZvciB0ZXN0cw==";
pub(crate) const UNKNOWN_KEY: &str = "hmac-sha256:stranger:c2VjcmV0IGZvciB0ZXN0cyBvbmx5";

const SECRET: &str = "c2VjcmV0IGZvciB0ZXN0cyBvbmx5";

const ZONE: &str = "$ORIGIN example.test.\n$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 86400 30\n\
                    @ NS ns1\nns1 A 127.0.0.1\ntaken A 198.51.100.1\n";

/// A daemon and its files.
pub(crate) struct Daemon {
    pub(crate) address: SocketAddr,
    child: Child,
    dir: TempDir,
    _host: Loopback,
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// All name servers can use this port, because each has its own address.
const PORT: u16 = 5_300;

fn start_daemon(
    program: &str,
    arguments: &[&str],
    dir: TempDir,
    address: SocketAddr,
    host: Loopback,
) -> Daemon {
    let log = fs::File::create(dir.path().join("log")).unwrap();
    let child = Command::new(program)
        .args(arguments)
        .current_dir(dir.path())
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .spawn()
        .unwrap();
    let mut daemon = Daemon {
        address,
        child,
        dir,
        _host: host,
    };
    // The daemon listens before it has loaded its zone, so wait for a response.
    wait_until("the name server answers", || {
        let log = daemon.dir.path().join("log");
        let ended = daemon.child.try_wait().unwrap();
        assert!(ended.is_none(), "{}", fs::read_to_string(log).unwrap());
        responds(daemon.address)
    });
    daemon
}

fn responds(address: SocketAddr) -> bool {
    let (host, port) = (format!("@{}", address.ip()), address.port().to_string());
    let output = Command::new("dig")
        .args([&host, "-p", &port, "+short", "+norecurse"])
        .args(["+tries=1", "+time=1", "ns1.example.test"])
        .output()
        .expect("dig is there: apt-get install bind9-dnsutils");
    output.stdout.starts_with(b"127.0.0.1")
}

fn find_program(program: &str) -> Option<String> {
    let dirs = ["/usr/sbin", "/usr/bin", "/usr/local/sbin"];
    let paths = dirs.map(|dir| format!("{dir}/{program}"));
    paths.into_iter().find(|path| Path::new(path).exists())
}

/// BIND, if it is installed.
pub(crate) fn bind() -> Option<Daemon> {
    let program = find_program("named")?;
    let (dir, host) = (tempfile::tempdir().unwrap(), Loopback::reserve());
    fs::write(dir.path().join("zone"), ZONE).unwrap();
    // BIND listens only on addresses of an interface, so derive a port from the reserved address instead.
    let [.., high, low] = host.ip().octets();
    let port = 20_000 + u16::from_be_bytes([high, low]) % 10_000;
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let text = format!(
        "options {{ directory \".\"; listen-on port {port} {{ 127.0.0.1; }}; \
         listen-on-v6 {{ none; }}; pid-file none; session-keyfile none; recursion no; \
         dnssec-validation no; notify no; }};\ncontrols {{ }};\n\
         key upd {{ algorithm hmac-sha256; secret \"{SECRET}\"; }};\n\
         zone \"example.test\" {{ type primary; file \"zone\"; \
         update-policy {{ grant upd zonesub ANY; }}; }};\n"
    );
    fs::write(dir.path().join("named.conf"), text).unwrap();
    let arguments = ["-c", "named.conf", "-g"];
    Some(start_daemon(&program, &arguments, dir, address, host))
}

/// Knot, if it is installed.
pub(crate) fn knot() -> Option<Daemon> {
    let program = find_program("knotd")?;
    let (dir, host) = (tempfile::tempdir().unwrap(), Loopback::reserve());
    fs::write(dir.path().join("example.test.zone"), ZONE).unwrap();
    let (here, ip) = (dir.path().display(), host.ip());
    let text = format!(
        "server:\n  rundir: {here}\n  listen: {ip}@{PORT}\n  user: root:root\n\
         log:\n - target: stderr\n   any: info\n\
         database:\n  storage: {here}\n\
         key:\n - id: upd\n   algorithm: hmac-sha256\n   secret: {SECRET}\n\
         acl:\n - id: upd\n   key: upd\n   action: update\n\
         template:\n - id: default\n   storage: {here}\n\
         zone:\n - domain: example.test\n   acl: upd\n"
    );
    fs::write(dir.path().join("knot.conf"), text).unwrap();
    let address = host.port(PORT);
    let arguments = ["-c", "knot.conf"];
    Some(start_daemon(&program, &arguments, dir, address, host))
}
