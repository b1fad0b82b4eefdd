//! Runs two name servers as processes, with the adapter that writes the same records to both.

use crate::harness::bare_program;
use hickory_proto::op::{Message, MessageType, OpCode, Query};
use hickory_proto::rr::{Name, RecordType};
use quorate_adapter_contract::{ProviderAdapter as _, ProviderInstance};
use quorate_dns::builtin::Builtin;
use quorate_manifest::manifest::DnsCheck;
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Reply, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::process::{Child, Stdio};
use std::str::FromStr as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time limit for a change to take effect. Servers read their files every second.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Server {
    child: Child,
    address: SocketAddr,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts `quorate dns serve` as `docs/guides/load-balancers.md` describes it.
fn serve(directory: &Path) -> Server {
    let mut child = bare_program()
        .args(["dns", "serve", "--listen=127.0.0.1:0", "--json"])
        .arg(format!("--config={}/zones.json", directory.display()))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let _watchdog = quorate_testing::Watchdog::start(&child);
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let listening = lines.find_map(|line| {
        let event: Value = serde_json::from_str(&line.unwrap()).unwrap();
        event["addresses"][0].as_str()?.parse().ok()
    });
    // This closes the pipe. The server must keep running although its output cannot be written.
    Server {
        child,
        address: listening.expect("the server prints its address"),
    }
}

/// Queries a name server, and returns the records of the answer section as sorted strings.
fn query(at: SocketAddr, name: &str, kind: RecordType) -> Option<Vec<String>> {
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(Name::from_str(name).unwrap(), kind));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket
        .set_read_timeout(Some(Duration::from_secs(20)))
        .unwrap();
    socket.connect(at).unwrap();
    socket.send(&message.to_vec().unwrap()).ok()?;
    let mut response = [0; 2_000];
    let length = socket.recv(&mut response).ok()?;
    let response = Message::from_vec(&response[..length]).unwrap();
    let mut texts: Vec<_> = response
        .answers
        .iter()
        .map(|record| record.data.to_string())
        .collect();
    texts.sort_unstable();
    Some(texts)
}

fn adapter(directories: &[&Path]) -> Builtin {
    let server = |(n, at): (usize, &&Path)| {
        let (name, address) = (format!("ns{n}.e.test"), format!("127.0.0.{n}"));
        json!({"name": name, "endpoint": at, "address": address})
    };
    let servers: Vec<_> = (1..).zip(directories).map(server).collect();
    let provider = json!({"name": "ns", "type": "builtin", "nameServers": servers});
    let provider = serde_json::from_value(provider).unwrap();
    let site = ProviderInstance::new("shop", 1, provider, None);
    Builtin::new(site, BTreeMap::new()).unwrap()
}

/// Sets the address of `www.e.test`.
fn set_address(adapter: &Builtin, verb: Verb, address: [u8; 4]) {
    let machine = ResourceId::new("shop/lb/1");
    let resource = Resource {
        id: ResourceId::new("shop/dns.ns/www.e.test"),
        provider: "ns".to_owned(),
        spec: ResourceSpec::RecordSet {
            zone: "e.test".to_owned(),
            name: "www.e.test".to_owned(),
            ttl_s: 30,
            machines: vec![machine.clone()],
            check: Some(DnsCheck::default()),
        },
    };
    let call = Call {
        adapter: AdapterId::Provider("ns".into()),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::new(resource)),
        key: IdempotencyKey(1),
        addresses: vec![(machine, Ipv4Addr::from(address))],
        peers: PeerTable::default(),
        serial: None,
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let done = runtime.block_on(adapter.call(&call));
    assert!(
        matches!(done, Ok(Reply::Done | Reply::Exists(_))),
        "{done:?}"
    );
}

fn wait_for_address(at: SocketAddr, address: &str) {
    let since = Instant::now();
    loop {
        let answers = query(at, "www.e.test.", RecordType::A);
        if answers.as_deref() == Some(&[address.to_owned()]) {
            return;
        }
        assert!(since.elapsed() < TIMEOUT, "{at} answers {answers:?}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn two_name_servers_agree_and_one_is_enough() {
    let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let adapter = adapter(&[dirs[0].path(), dirs[1].path()]);
    set_address(&adapter, Verb::Create, [192, 0, 2, 1]);
    let servers = [serve(dirs[0].path()), serve(dirs[1].path())];
    let same = |name: &str, kind| {
        let answers = servers
            .each_ref()
            .map(|server| query(server.address, name, kind));
        assert_eq!(answers[0], answers[1]);
        answers[0].clone().expect("both answer")
    };
    assert_eq!(same("www.e.test.", RecordType::A), ["192.0.2.1"]);
    let names = ["ns1.e.test.", "ns2.e.test."];
    assert_eq!(same("e.test.", RecordType::NS), names);
    assert_eq!(same("ns2.e.test.", RecordType::A), ["127.0.0.2"]);
    let serial = same("e.test.", RecordType::SOA);
    assert!(serial[0].starts_with("ns1.e.test. "), "{serial:?}");
    // One server is down. The other still responds, and gets the new address.
    let [first, second] = servers;
    drop(first);
    set_address(&adapter, Verb::Update, [192, 0, 2, 2]);
    wait_for_address(second.address, "192.0.2.2");
    // After its restart, the first server returns the same records as the other.
    let first = serve(dirs[0].path());
    wait_for_address(first.address, "192.0.2.2");
    let serials = [&first, &second].map(|server| query(server.address, "e.test.", RecordType::SOA));
    assert_eq!(serials[0], serials[1]);
    assert_ne!(serials[0], Some(serial), "the serial number has changed");
}
