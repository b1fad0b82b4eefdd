//! Real HAProxy on load balancers and nodes, in network namespaces, in front of servers that die
//! and change.

mod clients;
mod dead_servers;
mod haproxy_lab;

use clients::{connect, get, load, open_to_each, request};
use haproxy_lab::{HaproxyLab, PLAIN, PROXIED, STICKY, balancer};
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::{Kind, ResourceSpec};
use quorate_testing::wait_until;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// Reloads the configuration, and waits until all processes with the old configuration have exited.
const RELOAD: &str = "\
    read -r master </run/quorate-balancer.pid
    workers() { grep -l \"^PPid:[[:space:]]*$master\\$\" /proc/[0-9]*/status 2>/dev/null || true; }
    old=$(workers)
    kill -USR2 \"$master\"
    tries=0
    while new=$(workers); [ \"$new\" = \"$old\" ] || [ \"$(echo \"$new\" | wc -l)\" -gt 1 ]; do
        tries=$((tries + 1))
        [ $tries -lt 600 ] || exit 1
        sleep 0.1
    done";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn load_balancer_reload_loses_no_requests() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let (front, address) = (&nodes[0], nodes[0].public);
    let one = balancer(&nodes[1..2]);
    world.create(front, &one).await;
    assert_eq!(
        world.probe(front, Kind::LoadBalancer).await,
        Some(one.fingerprint())
    );
    assert_eq!(get(address, PLAIN).as_deref(), Ok("n2"));

    // A second server is added and removed under load. No request fails.
    let mut open_stream = connect(address, PLAIN).expect("a connection");
    let stop = Arc::new(AtomicBool::new(false));
    let count = Arc::new(AtomicU32::new(0));
    let loads: Vec<_> = (0..4)
        .map(|_| {
            let (stop, count) = (Arc::clone(&stop), Arc::clone(&count));
            tokio::task::spawn_blocking(move || load(address, PLAIN, &stop, &count))
        })
        .collect();
    let both = balancer(&nodes[1..]);
    for spec in [&both, &one, &both] {
        world.create(front, spec).await;
        let before = count.load(Ordering::Relaxed);
        wait_until("requests reach the new configuration", || {
            count.load(Ordering::Relaxed) > before + 20
        });
    }
    stop.store(true, Ordering::Relaxed);
    for load in loads {
        let failed = load.await.expect("it does not panic");
        assert_eq!(failed, Vec::<String>::new());
    }
    let text = request(&mut open_stream).expect("it is open");
    assert!(text.ends_with("n2"), "{text}");
    drop(open_stream);

    // Requests go to both servers; the PROXY protocol has the client's address; a sticky client
    // keeps its server after a reload.
    let names: std::collections::BTreeSet<_> = (0..6).map(|_| get(address, PLAIN)).collect();
    assert_eq!(names.len(), 2, "{names:?}");
    let client_address = get(address, PROXIED).expect("an answer");
    let own = connect(address, PROXIED)
        .expect("a connection")
        .local_addr();
    assert_eq!(client_address, own.expect("an address").ip().to_string());
    let chosen = get(address, STICKY);
    front.shell(RELOAD);
    for _ in 0..10 {
        assert_eq!(get(address, STICKY), chosen);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn load_balancer_update_waits_for_open_connections() {
    let Some(world) = HaproxyLab::start(3).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let (front, address) = (&nodes[0], nodes[0].public);
    let (one, both) = (balancer(&nodes[1..2]), balancer(&nodes[1..]));
    let open = || open_to_each(&nodes[1..], address, PLAIN);
    world.create(front, &both).await;
    let under_way = open();
    let started = Instant::now();
    let closer = tokio::task::spawn_blocking(move || {
        std::thread::sleep(Duration::from_millis(1_500));
        drop(under_way);
    });
    world.create(front, &one).await;
    let took = started.elapsed();
    assert!(
        took >= Duration::from_millis(1_400),
        "it did not wait: {took:?}"
    );
    closer.await.expect("it does not panic");

    world.create(front, &both).await;
    let mut open_streams = open();
    let started = Instant::now();
    world.create(front, &one).await;
    let took = started.elapsed();
    assert!(took >= Duration::from_secs(3), "it did not wait: {took:?}");
    // The update waits for only 3 s, so the connections are still open.
    for stream in &mut open_streams {
        let text = request(stream).expect("it is open");
        assert!(text.contains(" 200 "), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, sshd, WireGuard and haproxy"]
async fn load_balancer_repairs_edits_reports_taken_ports_and_is_removed() {
    let Some(world) = HaproxyLab::start(2).await else {
        return;
    };
    let nodes = &world.net.nodes;
    let (front, address) = (&nodes[0], nodes[0].public);
    let spec = balancer(&nodes[1..]);
    let before = front.shell("ls -A /etc /opt /var/lib /run | sort");
    world.create(front, &spec).await;
    let master = front.shell("cat /run/quorate-balancer.pid");
    world.create(front, &spec).await;
    assert_eq!(front.shell("cat /run/quorate-balancer.pid"), master);

    front.shell("echo '# by hand' >>/etc/quorate/balancer.cfg");
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, Some(0));
    world.create(front, &spec).await;
    let fingerprint = Some(spec.fingerprint());
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, fingerprint);
    front.shell(&format!("kill -9 {master}"));
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, Some(0));
    world.create(front, &spec).await;
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, fingerprint);

    // If another program uses a port of the new configuration, the old configuration stays in use.
    front.shell(
        "printf 'defaults\\n mode http\\n timeout client 1s\\nfrontend x\\n bind 127.0.0.1:9000\\n' \
         >/run/other.cfg && haproxy -D -f /run/other.cfg -p /run/other.pid 2>/dev/null",
    );
    let ResourceSpec::LoadBalancer { mut forwards } = balancer(&nodes[1..]) else {
        unreachable!("it is one")
    };
    forwards[1].port = 9000;
    let taken = ResourceSpec::LoadBalancer { forwards };
    let outcome = world
        .call(Verb::Update, front, Kind::LoadBalancer, Some(&taken))
        .await;
    let error = outcome.expect_err("the port is taken");
    assert_eq!(error.class, ErrorClass::Invalid, "{error}");
    assert!(error.detail.contains("9000"), "{error}");
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, fingerprint);
    assert_eq!(get(address, PLAIN).as_deref(), Ok("n2"));
    front.shell("kill $(cat /run/other.pid); rm /run/other.*");

    world.delete(front, Kind::LoadBalancer).await;
    assert_eq!(world.probe(front, Kind::LoadBalancer).await, None);
    assert!(get(address, PLAIN).is_err());
    world.delete(front, Kind::LoadBalancer).await;
    assert_eq!(front.shell("ls -A /etc /opt /var/lib /run | sort"), before);
}
