//! BIND and Knot, started for one test and stopped after it.

use quorate_testing::{Loopback, wait_until};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// The key that may update; the same name with another secret; and an unknown key.
pub(crate) const KEY: &str = "hmac-sha256:upd:c2VjcmV0IGZvciB0ZXN0cyBvbmx5";
pub(crate) const WRONG: &str = "hmac-sha256:upd:b3RoZXIgc2VjcmV0IGZvciB0ZXN0cw==";
pub(crate) const UNKNOWN: &str = "hmac-sha256:stranger:c2VjcmV0IGZvciB0ZXN0cyBvbmx5";

const SECRET: &str = "c2VjcmV0IGZvciB0ZXN0cyBvbmx5";

const ZONE: &str = "$ORIGIN example.test.\n$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 86400 30\n\
                    @ NS ns1\nns1 A 127.0.0.1\ntaken A 198.51.100.1\n";

/// A daemon and its files.
pub(crate) struct Daemon {
    pub(crate) address: SocketAddr,
    child: Child,
    folder: TempDir,
    _host: Loopback,
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The port of name servers, each on an address of its own.
const PORT: u16 = 5_300;

fn started(
    program: &str,
    arguments: &[&str],
    folder: TempDir,
    address: SocketAddr,
    host: Loopback,
) -> Daemon {
    let log = fs::File::create(folder.path().join("log")).unwrap();
    let child = Command::new(program)
        .args(arguments)
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .spawn()
        .unwrap();
    let mut daemon = Daemon {
        address,
        child,
        folder,
        _host: host,
    };
    // It listens before it has read its zone.
    wait_until("the name server answers", || {
        let log = daemon.folder.path().join("log");
        let ended = daemon.child.try_wait().unwrap();
        assert!(ended.is_none(), "{}", fs::read_to_string(log).unwrap());
        answers(daemon.address)
    });
    daemon
}

fn answers(address: SocketAddr) -> bool {
    let (host, port) = (format!("@{}", address.ip()), address.port().to_string());
    let said = Command::new("dig")
        .args([
            &host,
            "-p",
            &port,
            "+short",
            "+norecurse",
            "+tries=1",
            "+time=1",
        ])
        .arg("ns1.example.test")
        .output()
        .expect("dig is there: apt-get install bind9-dnsutils");
    said.stdout.starts_with(b"127.0.0.1")
}

fn found(program: &str) -> Option<String> {
    let places = ["/usr/sbin", "/usr/bin", "/usr/local/sbin"];
    let paths = places.map(|place| format!("{place}/{program}"));
    paths.into_iter().find(|path| Path::new(path).exists())
}

/// BIND, if it is installed.
pub(crate) fn bind() -> Option<Daemon> {
    let program = found("named")?;
    let (folder, host) = (tempfile::tempdir().unwrap(), Loopback::reserve());
    fs::write(folder.path().join("zone"), ZONE).unwrap();
    // BIND listens only on addresses of an interface: the reserved address gives the port.
    let [.., high, low] = host
        .port(PORT)
        .ip()
        .to_string()
        .parse::<std::net::Ipv4Addr>()
        .unwrap()
        .octets();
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
    fs::write(folder.path().join("named.conf"), text).unwrap();
    Some(started(
        &program,
        &["-c", "named.conf", "-g"],
        folder,
        address,
        host,
    ))
}

/// Knot, if it is installed.
pub(crate) fn knot() -> Option<Daemon> {
    let program = found("knotd")?;
    let (folder, host) = (tempfile::tempdir().unwrap(), Loopback::reserve());
    fs::write(folder.path().join("example.test.zone"), ZONE).unwrap();
    let (here, ip) = (folder.path().display(), host.ip());
    let text = format!(
        "server:\n  rundir: {here}\n  listen: {ip}@{PORT}\n  user: root:root\n\
         log:\n - target: stderr\n   any: info\n\
         database:\n  storage: {here}\n\
         key:\n - id: upd\n   algorithm: hmac-sha256\n   secret: {SECRET}\n\
         acl:\n - id: upd\n   key: upd\n   action: update\n\
         template:\n - id: default\n   storage: {here}\n\
         zone:\n - domain: example.test\n   acl: upd\n"
    );
    fs::write(folder.path().join("knot.conf"), text).unwrap();
    let address = host.port(PORT);
    Some(started(
        &program,
        &["-c", "knot.conf"],
        folder,
        address,
        host,
    ))
}
