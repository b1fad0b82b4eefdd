//! Machines join the mesh, are repaired and leave it, with real WireGuard in network namespaces.

mod agents;
mod mesh_lab;
mod refusals;
mod rotation;

use super::net::{TestMachine, ask};
use mesh_lab::{LINKS, MeshLab, host, peer, prints};
use quorate_model::call::{MachineReport, Reply, Verb};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::Kind;
use quorate_testing::wait_until;

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn mesh_machines_join_are_repaired_and_leave() {
    let Some(world) = MeshLab::start(3) else {
        return;
    };
    let [a, b, c] = &world.net.nodes[..] else {
        unreachable!("three")
    };
    assert_eq!(world.probe(a).await, MachineReport::default());
    let before = a.by_hand("ls -A /etc /opt /var/lib /run | grep -v '^/run' | sort");

    // Two machines.
    let [fact_a, fact_b] = [world.join(a).await, world.join(b).await];
    let two = [fact_a.clone(), fact_b.clone()];
    world.link(a, &two).await;
    world.link(b, &two).await;
    assert!(
        a.pings(b) && b.pings(a),
        "{}",
        a.by_hand("wg show quorate0")
    );
    let view = world.probe(a).await;
    assert_eq!(view.installed, prints(&a.machine(), a, &two));
    assert_eq!(view.mesh_key, Some(fact_a.key));
    assert_eq!(a.by_hand("cat /proc/sys/net/ipv4/ip_forward"), "1");
    assert_eq!(a.by_hand("cat /sys/class/net/quorate0/mtu"), "1380");
    let private = a.by_hand("stat -c %a /var/lib/quorate /var/lib/quorate/mesh/key");
    assert_eq!(private, "700\n600");

    // A repetition changes nothing: process and session stay.
    let state = "cat /run/quorate-mesh.pid; wg show quorate0 latest-handshakes";
    let lives = a.by_hand(state);
    assert_eq!(world.join(a).await, fact_a);
    world.link(a, &two).await;
    assert_eq!(a.by_hand(state), lives);

    // A third machine joins. The session between the first two survives, with packets all the time.
    let flow = a.by_hand("ping -n -i 0.05 -c 60 10.88.0.2 >/run/flow 2>&1 & echo $!");
    let fact_c = world.join(c).await;
    let three = [fact_a.clone(), fact_b.clone(), fact_c.clone()];
    for node in [a, b, c] {
        world.link(node, &three).await;
    }
    assert!(c.pings(a) && c.pings(b) && a.pings(c));
    assert!(
        a.by_hand("wg show quorate0 latest-handshakes")
            .contains(&lives[lives.len() - 10..])
    );
    a.by_hand(&format!(
        "while kill -0 {flow} 2>/dev/null; do sleep 0.1; done"
    ));
    let flow = a.by_hand("cat /run/flow; rm /run/flow");
    assert!(flow.contains(" 0% packet loss"), "{flow}");
    healthy(&world, &three).await;
    mended(&world, a, &three).await;

    // All leave, one after the other.
    for kind in [Kind::Links, Kind::Peer, Kind::Host, Kind::Host] {
        assert_eq!(world.delete(a, kind).await, Ok(Reply::Done), "{kind}");
    }
    assert_eq!(world.delete(b, Kind::Host).await, Ok(Reply::Done));
    for node in [a, b] {
        assert_eq!(world.probe(node).await, MachineReport::default());
        assert!(
            !node.tries("ip link show quorate0"),
            "the interface is removed"
        );
        assert_eq!(node.by_hand("ls /run/wireguard"), "");
        assert_eq!(node.agents(), Vec::<String>::new());
        assert_eq!(node.by_hand("cat /proc/sys/net/ipv4/ip_forward"), "0");
        let after = node.by_hand("ls -A /etc /opt /var/lib /run | grep -v '^/run' | sort");
        assert_eq!(after, before);
    }
}

/// The health of every link is reported, also of one that loses large packets.
async fn healthy(world: &MeshLab, peers: &[MeshPeer]) {
    let [a, b, c] = &world.net.nodes[..] else {
        unreachable!("three")
    };
    let health = async || {
        let machine = a.machine();
        let health = world.hosts.mesh_health(&machine, peers, 1380, &[]);
        health.await.expect("it answers")
    };
    for link in health().await {
        assert!(
            link.ping_ok == Some(true) && link.ping_large_ok == Some(true),
            "{link:?}"
        );
        assert!(
            link.handshake_age.is_some_and(|age| age.as_secs() < 120),
            "{link:?}"
        );
        assert!(link.rx > 0 && link.tx > 0 && link.rtt.is_some(), "{link:?}");
    }
    // The MTU of its network is smaller than configured.
    b.by_hand("ip link set eth0 mtu 1000");
    c.by_hand("ip link set quorate0 down");
    let seen = health().await;
    let [to_b, to_c] = &seen[..] else {
        unreachable!("two peers")
    };
    assert_eq!(to_b.machine, b.machine());
    assert_eq!(
        (to_b.ping_ok, to_b.ping_large_ok),
        (Some(true), Some(false))
    );
    assert_eq!((to_c.ping_ok, to_c.rtt), (Some(false), None));
    b.by_hand("ip link set eth0 mtu 1500");
    world.make(c, peer(c), &[]).await.expect("mended");
}

/// Changes by hand are noticed, and an update repairs them.
async fn mended(world: &MeshLab, node: &TestMachine, peers: &[MeshPeer]) {
    let sound = prints(&node.machine(), node, peers);
    assert_eq!(world.probe(node).await.installed, sound);
    let other = peers[1].key;
    let cases = [
        (Kind::Links, format!("wg set quorate0 peer {other} remove")),
        (
            Kind::Links,
            format!("wg set quorate0 peer {other} allowed-ips 10.88.0.77/32"),
        ),
        (
            Kind::Links,
            format!("wg set quorate0 peer {other} persistent-keepalive 3"),
        ),
        (
            Kind::Links,
            format!("wg genpsk | wg set quorate0 peer {other} preshared-key /dev/stdin"),
        ),
        (
            Kind::Links,
            "wg set quorate0 peer $(wg genkey | wg pubkey)".to_owned(),
        ),
        (
            Kind::Links,
            "ip route del 10.88.0.2 dev quorate0".to_owned(),
        ),
        (
            Kind::Links,
            "sed -i s/10.88.0.2/10.88.0.9/ /var/lib/quorate/mesh/links".to_owned(),
        ),
        (Kind::Peer, "ip link set quorate0 mtu 1280".to_owned()),
        (
            Kind::Peer,
            "ip address add 10.9.9.9/32 dev quorate0".to_owned(),
        ),
        (Kind::Peer, "wg set quorate0 listen-port 4711".to_owned()),
        (
            Kind::Peer,
            "wg genkey | wg set quorate0 private-key /dev/stdin".to_owned(),
        ),
        (
            Kind::Host,
            "echo 0 >/proc/sys/net/ipv4/ip_forward".to_owned(),
        ),
    ];
    for (kind, script) in cases {
        node.by_hand(&script);
        let view = world.probe(node).await;
        for (seen, fingerprint) in view.installed {
            assert_eq!(fingerprint == 0, seen == kind, "{seen} after `{script}`");
        }
        let spec = match kind {
            Kind::Links => LINKS,
            Kind::Peer => peer(node),
            _ => host(),
        };
        let call = ask(Verb::Update, node, kind, Some(spec), peers);
        world
            .hosts
            .call(&call)
            .await
            .unwrap_or_else(|error| panic!("{script}: {error}"));
        assert_eq!(world.probe(node).await.installed, sound, "after `{script}`");
    }
    revived(world, node, &sound).await;
}

/// After the death of the mesh agent, one update of the peer repairs everything.
async fn revived(world: &MeshLab, node: &TestMachine, sound: &[(Kind, u64)]) {
    node.by_hand("kill -9 $(cat /run/quorate-mesh.pid)");
    wait_until("the agent's interface is gone", || {
        !node.tries("ip link show quorate0")
    });
    let view = world.probe(node).await;
    assert_eq!(view.installed[1..], [(Kind::Peer, 0), (Kind::Links, 0)]);
    world.make(node, peer(node), &[]).await.unwrap();
    assert_eq!(world.probe(node).await.installed, sound);
    assert!(node.pings(&world.net.nodes[1]));
}

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn pod_routes_are_set_and_removed() {
    let Some(world) = MeshLab::start(2) else {
        return;
    };
    let [a, b] = &world.net.nodes[..] else {
        unreachable!("two")
    };
    let bare = [world.join(a).await, world.join(b).await];
    let mut facts = bare.clone();
    for (fact, node) in facts.iter_mut().zip([a, b]) {
        let subnet = format!("10.244.{}.0/24", node.number);
        fact.pods = Some(subnet.parse().expect("a network"));
        node.by_hand(&format!(
            "ip address add 10.244.{}.1/32 dev lo",
            node.number
        ));
    }
    let ping = "ping -q -n -c 1 -w 10 -I 10.244.1.1 10.244.2.1";
    let routes = "ip -4 route show dev quorate0 | cut -d ' ' -f 1 | sort";
    for _ in 0..2 {
        for node in [a, b] {
            world.link(node, &facts).await;
        }
        assert_eq!(a.by_hand(routes), "10.244.2.0/24\n10.88.0.2");
        assert!(a.tries(ping), "pods do not reach each other");
        assert_eq!(
            world.probe(a).await.installed,
            prints(&a.machine(), a, &facts)
        );
        // Again, and back.
        a.by_hand("ip route delete 10.244.2.0/24 dev quorate0");
        assert_eq!(world.probe(a).await.installed[2], (Kind::Links, 0));
    }
    world.link(a, &bare).await;
    assert_eq!(a.by_hand(routes), "10.88.0.2");
    assert!(
        !a.by_hand("wg show quorate0 allowed-ips")
            .contains("10.244.")
    );
}
