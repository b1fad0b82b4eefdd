//! Servers that die, or lose their etcd.

use super::clients::{get, open_to_each};
use super::haproxy_lab::{API, HaproxyLab, PLAIN, api_proxy, balancer, balancer_with};
use quorate_manifest::manifest::BackendCheck;
use quorate_model::resource::Kind;
use quorate_testing::wait_until;
use std::io::Read;
use std::time::{Duration, Instant};

/// How long it may take to notice a dead server. An idle computer needs 1.3 s for the two checks.
/// TCP keepalives would notice it after 11 s.
const DETECTION_LIMIT: Duration = Duration::from_secs(9);

async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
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
    let (front, address) = (&nodes[0], nodes[0].public);
    let spec = balancer_with(&nodes[1..], BackendCheck::default());
    world.create(front, &spec).await;
    get(address, API).expect_err("it speaks TLS");
    // The dead server's connections are closed, and new requests go to the other server.
    let open = open_to_each(&nodes[1..], address, API);
    nodes[1].shell("ip link set eth0 down");
    let died = Instant::now();
    let (closed, slowest) = run_blocking(move || {
        let mut slowest = Duration::ZERO;
        for _ in 0..10 {
            let started = Instant::now();
            assert_eq!(get(address, PLAIN).as_deref(), Ok("n3"));
            slowest = slowest.max(started.elapsed());
        }
        let mut closed = Vec::new();
        for mut stream in open {
            let limit = DETECTION_LIMIT.saturating_sub(died.elapsed());
            let limit = limit.max(Duration::from_millis(1));
            stream.set_read_timeout(Some(limit)).expect("a limit");
            // The read returns EOF or a reset if the connection was closed, and otherwise times out.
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
    assert!(slowest < DETECTION_LIMIT, "{slowest:?}");
    front.shell(&format!(
        "curl -sk --max-time 60 https://127.0.0.1:{API}/ | grep -x n3"
    ));
}

/// Returns a script that makes a server's frontend respond with an error.
fn break_frontend(frontend: &str, path: &str) -> String {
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
        world.create(node, &api_proxy(&nodes[1..])).await;
    }
    world.create(front, &balancer(&nodes[1..])).await;
    let responders = || {
        let request = format!(
            "for _ in 1 2 3 4 5 6; do curl -sk --max-time 3 https://127.0.0.1:{API}/; echo; done"
        );
        let output = front.shell(&format!("{request} | sort -u | xargs"));
        output.trim().to_owned()
    };
    wait_until("both are ready", || responders() == "n2 n3");
    // For a few seconds, an API server without etcd still reports that it is ready.
    nodes[1].shell(&break_frontend("etcd", "/health"));
    wait_until("only n3 answers", || responders() == "n3");
    // During an election no server is ready, and all get connections.
    nodes[2].shell(&break_frontend("tls", "/readyz"));
    wait_until("both answer", || responders() == "n2 n3");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn api_proxy_prefers_the_local_server_and_fails_over() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let own = &nodes[1];
    let hosts = own.shell("cat /etc/hosts");
    let spec = api_proxy(&nodes[1..]);
    world.create(own, &spec).await;
    assert_eq!(
        world.probe(own, Kind::ApiProxy).await,
        Some(spec.fingerprint())
    );
    let request = "curl -sk --max-time 3 https://127.0.0.1:7443/";
    let responds = |name: &str| own.shell(&format!("{request} || true")) == name;
    // While this computer is busy, a check may briefly consider the local server dead.
    wait_until("the own server answers each time", || {
        (0..20).all(|_| responds("n2"))
    });
    let names = own.shell("grep api.example.com /etc/hosts | cut -d ' ' -f 1");
    assert_eq!(
        names,
        format!("{}\n{}", nodes[1].public, nodes[2].public),
        "the own one is the first"
    );
    own.shell("kill $(cat /run/server.pid)");
    wait_until("the other one answers", || responds("n3"));

    own.shell("sed -i '/api.example.com/d' /etc/hosts");
    assert_eq!(world.probe(own, Kind::ApiProxy).await, Some(0));
    world.create(own, &spec).await;
    assert_eq!(
        world.probe(own, Kind::ApiProxy).await,
        Some(spec.fingerprint())
    );
    world.delete(own, Kind::Host).await;
    assert_eq!(own.shell("cat /etc/hosts"), hosts);
    assert!(!own.succeeds(request));
}
