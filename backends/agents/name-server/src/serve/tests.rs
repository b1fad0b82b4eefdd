//! The server over loopback.

use super::*;
use crate::config::from_lines;
use hickory_proto::op::{Message, MessageType, OpCode, Query};
use hickory_proto::rr::{Name, RecordType};
use quorate_testing::Loopback;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};

/// A generous timeout for busy machines. Operations normally take milliseconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The port of all backends, each of which has its own address.
const PORT: u16 = 8_080;

type EventLog = Arc<Mutex<Vec<DnsServerEvent>>>;

async fn start_server(source: ZoneSource) -> (DnsServerHandle, EventLog) {
    let heard = EventLog::default();
    let log = Arc::clone(&heard);
    let on_event: EventHandler = Arc::new(move |event| log.lock().unwrap().push(event.clone()));
    let settings = DnsServerSettings {
        listen: vec!["127.0.0.1:0".parse().unwrap()],
        source,
        status: Some("127.0.0.1:0".parse().unwrap()),
        workers: 2,
    };
    (serve(settings, on_event).await.unwrap(), heard)
}

fn question(name: &str) -> Vec<u8> {
    let mut message = Message::new(7, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(Name::from_str(name).unwrap(), RecordType::A));
    message.to_vec().unwrap()
}

fn addresses(answer: &[u8]) -> BTreeSet<String> {
    let answer = Message::from_vec(answer).unwrap();
    assert_eq!(answer.metadata.id, 7);
    answer
        .answers
        .iter()
        .map(|record| record.data.to_string())
        .collect()
}

async fn resolve_udp(server: SocketAddr, name: &str) -> BTreeSet<String> {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.send_to(&question(name), server).await.unwrap();
    let mut answer = [0; 2_000];
    let length = tokio::time::timeout(TIMEOUT, socket.recv(&mut answer)).await;
    addresses(&answer[..length.unwrap().unwrap()])
}

/// Queries until the response has the `expected` addresses or the timeout expires. Returns the last addresses.
async fn resolve_until(server: SocketAddr, name: &str, expected: &[&str]) -> BTreeSet<String> {
    let since = Instant::now();
    loop {
        let given = resolve_udp(server, name).await;
        if given.iter().eq(expected) || since.elapsed() > TIMEOUT {
            return given;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn file(records: &[&str]) -> DnsConfig {
    let lines: Vec<_> = records.iter().map(|&line| line.to_owned()).collect();
    from_lines("e.test", &[], &lines).unwrap()
}

async fn read(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).await.unwrap();
    let mut answer = vec![0; usize::from(u16::from_be_bytes(length))];
    stream.read_exact(&mut answer).await.unwrap();
    answer
}

fn framed(packet: &[u8]) -> Vec<u8> {
    let length = u16::try_from(packet.len()).unwrap().to_be_bytes();
    [&length[..], packet].concat()
}

#[tokio::test]
async fn udp_and_tcp_give_the_same_answers() {
    let source = ZoneSource::Given(file(&["www A 192.0.2.1", "www A 192.0.2.2"]));
    let (server, _) = start_server(source).await;
    let at = server.addresses()[0];
    let both: BTreeSet<_> = ["192.0.2.1", "192.0.2.2"].map(str::to_owned).into();
    assert_eq!(resolve_udp(at, "www.e.test.").await, both);
    let mut stream = TcpStream::connect(at).await.unwrap();
    // Send two queries at once on one connection, then a third one byte by byte.
    let asked = framed(&question("www.e.test."));
    stream
        .write_all(&[asked.clone(), asked.clone()].concat())
        .await
        .unwrap();
    for _ in 0..2 {
        assert_eq!(addresses(&read(&mut stream).await), both);
    }
    for byte in asked {
        stream.write_all(&[byte]).await.unwrap();
        stream.flush().await.unwrap();
    }
    assert_eq!(addresses(&read(&mut stream).await), both);
    // Invalid data closes only this connection.
    stream.write_all(&framed(b"nonsense")).await.unwrap();
    assert_eq!(stream.read(&mut [0; 1]).await.unwrap_or(0), 0);
    assert_eq!(resolve_udp(at, "www.e.test.").await, both);
    assert_eq!(server.counters().queries(), 6);
    server.stop().await;
    assert!(
        TcpStream::connect(at).await.is_err(),
        "the server has stopped"
    );
}

#[tokio::test]
async fn reload_serves_a_valid_file_and_refuses_a_broken_one() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("zones.json");
    let write =
        |file: &DnsConfig| std::fs::write(&path, serde_json::to_vec(file).unwrap()).unwrap();
    write(&file(&["www A 192.0.2.1"]));
    let (server, heard) = start_server(ZoneSource::File(path.clone())).await;
    let at = server.addresses()[0];
    let given = resolve_until(at, "www.e.test.", &["192.0.2.1"]).await;
    assert_eq!(given.len(), 1);
    write(&file(&["www A 192.0.2.7"]));
    server.reload();
    let given = resolve_until(at, "www.e.test.", &["192.0.2.7"]).await;
    assert!(given.contains("192.0.2.7"), "{given:?}");
    std::fs::write(&path, "zones: [{zone: e.test, records: nonsense}]").unwrap();
    let since = Instant::now();
    let refused = || {
        let heard = heard.lock().unwrap();
        heard
            .iter()
            .any(|event| matches!(event, DnsServerEvent::Refused(_)))
    };
    // Without a request to reload, the server finds the change itself.
    while !refused() && since.elapsed() < TIMEOUT {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(refused(), "{heard:?}");
    let given = resolve_udp(at, "www.e.test.").await;
    assert_eq!(given.first().unwrap(), "192.0.2.7");
    write(&file(&["www A 192.0.2.8"]));
    let given = resolve_until(at, "www.e.test.", &["192.0.2.8"]).await;
    assert_eq!(given.first().unwrap(), "192.0.2.8");
    server.stop().await;
}

#[tokio::test]
async fn reload_loses_no_query() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("zones.json");
    let text = |n: u32| {
        let mut file = file(&[&format!("www A 192.0.2.{n}")]);
        // A single client queries continuously, so disable the rate limit.
        file.rate_limit.per_second = 0;
        serde_json::to_vec(&file).unwrap()
    };
    std::fs::write(&path, text(0)).unwrap();
    let (server, _) = start_server(ZoneSource::File(path.clone())).await;
    let at = server.addresses()[0];
    let done = Arc::new(AtomicBool::new(false));
    let asking = tokio::spawn({
        let done = Arc::clone(&done);
        async move {
            while !done.load(Ordering::Relaxed) {
                assert_eq!(resolve_udp(at, "www.e.test.").await.len(), 1);
            }
        }
    });
    for n in 1..=20 {
        let beside = dir.path().join("new");
        std::fs::write(&beside, text(n)).unwrap();
        std::fs::rename(&beside, &path).unwrap();
        server.reload();
        let address = format!("192.0.2.{n}");
        let given = resolve_until(at, "www.e.test.", &[&address]).await;
        assert!(given.contains(&address), "{given:?}");
    }
    done.store(true, Ordering::Relaxed);
    asking.await.unwrap();
}

/// Starts a web server that always responds with `status`.
async fn backend(host: &Loopback, status: u16) -> FakeHttpServer {
    FakeHttpServer::start_at(host.port(PORT), move |_| FakeReaction::text(status, "")).await
}

/// Reserves two hosts for backends, and returns them with their addresses, sorted as text.
fn two_hosts() -> ([Loopback; 2], [String; 2]) {
    let mut hosts = [Loopback::reserve(), Loopback::reserve()];
    hosts.sort_by_key(|host| host.ip().to_string());
    let addresses = [&hosts[0], &hosts[1]].map(|host| host.ip().to_string());
    (hosts, addresses)
}

/// A zone whose name `www` has these addresses, with health checks. `timeout` applies to one check; the votes of peers
/// stay valid a little longer.
fn checked_zone(
    addresses: &[String; 2],
    protocol: &str,
    timeout: &str,
    peers: &[SocketAddr],
) -> ZoneSource {
    let check = serde_json::json!({"protocol": protocol, "port": PORT, "interval": "60ms",
                                   "timeout": timeout, "threshold": 2});
    let record =
        serde_json::json!({"name": "www", "type": "A", "values": addresses, "check": check});
    let zone = serde_json::json!({"zone": "e.test", "records": [record]});
    let text = serde_json::json!({"peers": peers, "zones": [zone]}).to_string();
    ZoneSource::Given(config::load(text.as_bytes()).unwrap().0)
}

#[tokio::test]
async fn health_checks_remove_and_restore_an_address() {
    // Reserve both pairs at once, because a backend's port becomes free only some time after it stops.
    let pairs = [two_hosts(), two_hosts()];
    for (protocol, (hosts, addresses)) in ["tcp", "http"].into_iter().zip(&pairs) {
        let [first, second] = [0, 1].map(|n| addresses[n].as_str());
        let healthy = backend(&hosts[0], 200).await;
        // No response takes as long as this timeout, however busy the machine is.
        let (server, heard) = start_server(checked_zone(addresses, protocol, "50s", &[])).await;
        let at = server.addresses()[0];
        let sick: Box<dyn Send> = if protocol == "tcp" {
            // Accepts connections and closes them, as a load balancer without backends does.
            let listener = TcpListener::bind(hosts[1].port(PORT)).await.unwrap();
            let mut task = JoinSet::new();
            task.spawn(async move { while listener.accept().await.is_ok() {} });
            Box::new(task)
        } else {
            Box::new(backend(&hosts[1], 503).await)
        };
        let given = resolve_until(at, "www.e.test.", &[first]).await;
        assert_eq!(given.len(), 1, "{heard:?}");
        drop(sick);
        drop(healthy);
        let given = resolve_until(at, "www.e.test.", &[first, second]).await;
        assert_eq!(given.len(), 2, "all are sick, so all are given: {heard:?}");
        let status = reqwest::get(format!("http://{}/status", server.status().unwrap())).await;
        let status: serde_json::Value = status.unwrap().json().await.unwrap();
        assert_eq!(status["allSick"][0], "www.e.test. A", "{status}");
        let _healthy = backend(&hosts[0], 200).await;
        let given = resolve_until(at, "www.e.test.", &[first]).await;
        assert_eq!(given.len(), 1, "{heard:?}");
        let heard = heard.lock().unwrap().clone();
        let count_changes = |expected: fn(&HealthChange) -> bool| {
            let health = heard
                .iter()
                .filter(|e| matches!(e, DnsServerEvent::Health(n) if expected(n)));
            health.count()
        };
        let all_sick = count_changes(|n| matches!(n, HealthChange::AllSick { .. }));
        let some_well = count_changes(|n| matches!(n, HealthChange::SomeWell { .. }));
        assert_eq!((all_sick, some_well), (1, 1), "{heard:?}");
        server.stop().await;
    }
}

#[tokio::test]
async fn a_demoted_address_is_omitted_unless_it_is_the_last_healthy_one() {
    let (hosts, addresses) = two_hosts();
    let [first, second] = [0, 1].map(|n| addresses[n].as_str());
    let ZoneSource::Given(mut file) = checked_zone(&addresses, "http", "50s", &[]) else {
        panic!("the zone is given");
    };
    let label = crate::check::RANK_PORT_LABEL.to_owned();
    file.zones[0].records[0]
        .labels
        .insert(label, "7447".to_owned());
    // The rank port of the first address never responds, as if it were behind a firewall.
    let _idle = TcpListener::bind(hosts[0].port(7_447)).await.unwrap();
    let demotion = FakeHttpServer::start_at(hosts[1].port(7_447), |_| {
        FakeReaction::Respond(200, vec![("quorate-rank", "1".to_owned())], String::new())
    })
    .await;
    let _second = backend(&hosts[1], 200).await;
    let (server, heard) = start_server(ZoneSource::Given(file)).await;
    let expect = async |expected: &[&str]| {
        let given = resolve_until(server.addresses()[0], "www.e.test.", expected).await;
        assert!(given.iter().eq(expected), "{heard:?}");
    };
    expect(&[second]).await;
    let _first = backend(&hosts[0], 200).await;
    expect(&[first]).await;
    drop(demotion);
    expect(&[first, second]).await;
    server.stop().await;
}

/// Starts a peer that always votes that the first address is unhealthy.
async fn peer(name: &'static str, addresses: &[String; 2]) -> FakeHttpServer {
    let address = |host: &str, sick: bool| {
        serde_json::json!({"target": format!("tcp://{host}:{PORT}"), "sick": false,
                           "own": {"sick": sick, "ageMs": 1}, "votesAgainst": 0, "votes": 0})
    };
    let text = serde_json::json!({"instance": name, "zones": [], "allSick": [],
        "addresses": [address(&addresses[0], true), address(&addresses[1], false)]});
    FakeHttpServer::start(move |request| {
        assert_eq!(request.path, "/status");
        FakeReaction::json(200, &text)
    })
    .await
}

#[tokio::test]
async fn peers_votes_decide_about_an_address() {
    let (hosts, addresses) = two_hosts();
    let [first, second] = [0, 1].map(|n| addresses[n].as_str());
    let _backends = [backend(&hosts[0], 200).await, backend(&hosts[1], 200).await];
    let peers = [
        peer("first", &addresses).await,
        peer("second", &addresses).await,
    ];
    // Our own checks pass for both addresses, but two of three votes say that the first is unhealthy.
    let status = peers.each_ref().map(|peer| peer.address);
    let (server, heard) = start_server(checked_zone(&addresses, "tcp", "2s", &status)).await;
    let at = server.addresses()[0];
    let given = resolve_until(at, "www.e.test.", &[second]).await;
    assert_eq!(given.len(), 1, "{heard:?}");
    // Without the peers, only our own vote counts.
    drop(peers);
    let given = resolve_until(at, "www.e.test.", &[first, second]).await;
    assert_eq!(given.len(), 2, "{heard:?}");
    server.stop().await;
}

#[tokio::test]
async fn metrics_count_queries_and_an_address_in_use_is_reported() {
    let (server, _) = start_server(ZoneSource::Given(file(&["www A 192.0.2.1"]))).await;
    let at = server.addresses()[0];
    resolve_udp(at, "www.e.test.").await;
    resolve_udp(at, "nope.e.test.").await;
    let metrics = reqwest::get(format!("http://{}/metrics", server.status().unwrap())).await;
    let metrics = metrics.unwrap().text().await.unwrap();
    for expected in [
        "quorate_dns_queries_total{transport=\"udp\"} 2",
        "quorate_dns_answers_total{rcode=\"NXDOMAIN\"} 1",
        "quorate_dns_answers_total{rcode=\"NOERROR\"} 1",
        "quorate_dns_all_sick_record_sets 0",
    ] {
        assert!(
            metrics.lines().any(|line| line == expected),
            "{expected} in {metrics}"
        );
    }
    let settings = DnsServerSettings {
        listen: vec![at],
        source: ZoneSource::Given(file(&["www A 192.0.2.1"])),
        status: None,
        workers: 1,
    };
    let refused = serve(settings, Arc::new(|_| {})).await.err().unwrap();
    assert!(refused.to_string().contains(&at.to_string()), "{refused}");
    server.stop().await;
}
