//! Servers that die, or lose their etcd.

use super::clients::{get, open_to_each};
use super::haproxy_lab::{API, HaproxyLab, PLAIN, api_proxy, balancer, balancer_with};
use quorate_manifest::manifest::BackendCheck;
use quorate_model::call::{Reply, Verb};
use quorate_model::resource::Kind;
use quorate_testing::wait_until;
use std::io::Read;
use std::time::{Duration, Instant};

/// How long it may take to notice a dead server. An idle computer needs 1.3 s for the two checks.
/// TCP keepalives would notice it after 11 s.
const NOTICED: Duration = Duration::from_secs(9);

async fn elsewhere<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work)
        .await
        .expect("it does not panic")
}

fn timed_out(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{TimedOut, WouldBlock};
    matches!(error.kind(), TimedOut | WouldBlock)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn load_balancer_leaves_a_dead_server() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let (front, at) = (&nodes[0], nodes[0].public);
    let spec = balancer_with(&nodes[1..], BackendCheck::default());
    world.make(front, &spec).await;
    get(at, API).expect_err("it speaks TLS");
    // Its connections are closed, and new requests go to the other server.
    let open = open_to_each(&nodes[1..], at, API);
    nodes[1].by_hand("ip link set eth0 down");
    let died = Instant::now();
    let (closed, slowest) = elsewhere(move || {
        let mut slowest = Duration::ZERO;
        for _ in 0..10 {
            let begun = Instant::now();
            assert_eq!(get(at, PLAIN).as_deref(), Ok("n3"));
            slowest = slowest.max(begun.elapsed());
        }
        let mut closed = Vec::new();
        for mut stream in open {
            let limit = NOTICED.saturating_sub(died.elapsed());
            let limit = limit.max(Duration::from_millis(1));
            stream.set_read_timeout(Some(limit)).expect("a limit");
            // An end or a reset; else the limit.
            let read = stream.read(&mut [0]);
            closed.push(matches!(&read, Ok(0)) || read.is_err_and(|e| !timed_out(&e)));
        }
        (closed, slowest)
    })
    .await;
    let live = closed.iter().filter(|closed| !**closed).count();
    assert!(
        live > 0 && live < closed.len(),
        "{live} of {}",
        closed.len()
    );
    assert!(slowest < NOTICED, "{slowest:?}");
    front.by_hand(&format!(
        "curl -sk --max-time 60 https://127.0.0.1:{API}/ | grep -x n3"
    ));
}

/// Lets a frontend of a server answer with an error.
fn fails(frontend: &str, path: &str) -> String {
    format!(
        "cd /run
        sed -i '/^frontend {frontend}/a http-request return status 500 if {{ path {path} }}' server.cfg
        haproxy -D -f server.cfg -p server.pid -sf $(cat server.pid) 2>/dev/null"
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn load_balancer_avoids_api_servers_without_etcd() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let front = &nodes[0];
    for node in &nodes[1..] {
        world.make(node, &api_proxy(&nodes[1..])).await;
    }
    world.make(front, &balancer(&nodes[1..])).await;
    let answers = || {
        let ask = format!(
            "for _ in 1 2 3 4 5 6; do curl -sk --max-time 3 https://127.0.0.1:{API}/; echo; done"
        );
        let output = front.by_hand(&format!("{ask} | sort -u | xargs"));
        output.trim().to_owned()
    };
    wait_until("both are ready", || answers() == "n2 n3");
    // For some seconds, an API server without etcd still says that it is ready.
    nodes[1].by_hand(&fails("etcd", "/health"));
    wait_until("only n3 answers", || answers() == "n3");
    // During an election no server is ready, and all get connections.
    nodes[2].by_hand(&fails("tls", "/readyz"));
    wait_until("both answer", || answers() == "n2 n3");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn api_proxy_prefers_the_local_server_and_fails_over() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let own = &nodes[1];
    let hosts = own.by_hand("cat /etc/hosts");
    let spec = api_proxy(&nodes[1..]);
    world.make(own, &spec).await;
    assert_eq!(
        world.probe(own, Kind::ApiProxy).await,
        Some(spec.fingerprint())
    );
    let ask = "curl -sk --max-time 3 https://127.0.0.1:7443/";
    let answers = |name: &str| own.by_hand(&format!("{ask} || true")) == name;
    // While this computer is busy, a check may find the own server dead for a moment.
    wait_until("the own server answers each time", || {
        (0..20).all(|_| answers("n2"))
    });
    let names = own.by_hand("grep api.example.com /etc/hosts | cut -d ' ' -f 1");
    assert_eq!(
        names,
        format!("{}\n{}", nodes[1].public, nodes[2].public),
        "the own one is the first"
    );
    own.by_hand("kill $(cat /run/server.pid)");
    wait_until("the other one answers", || answers("n3"));

    own.by_hand("sed -i '/api.example.com/d' /etc/hosts");
    assert_eq!(world.probe(own, Kind::ApiProxy).await, Some(0));
    world.make(own, &spec).await;
    assert_eq!(
        world.probe(own, Kind::ApiProxy).await,
        Some(spec.fingerprint())
    );
    let gone = world.ask(Verb::Delete, own, Kind::Host, None).await;
    assert_eq!(gone, Ok(Reply::Done));
    assert_eq!(own.by_hand("cat /etc/hosts"), hosts);
    assert!(!own.tries(ask));
}
