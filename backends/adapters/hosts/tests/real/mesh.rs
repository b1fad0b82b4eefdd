//! Machines join the mesh, are repaired and leave it, with real WireGuard in network namespaces.

mod agents;
mod mesh_lab;
mod refusals;
mod rotation;

use super::lab::host;
use super::net::{TestMachine, machine_call};
use mesh_lab::{LINKS, MeshLab, fingerprints, peer};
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
    let before = a.shell("ls -A /etc /opt /var/lib /run | grep -v '^/run' | sort");

    // Two machines.
    let [peer_a, peer_b] = [world.join(a).await, world.join(b).await];
    let two = [peer_a.clone(), peer_b.clone()];
    world.link(a, &two).await;
    world.link(b, &two).await;
    assert!(a.pings(b) && b.pings(a), "{}", a.shell("wg show quorate0"));
    let view = world.probe(a).await;
    assert_eq!(view.installed, fingerprints(a, &two));
    assert_eq!(view.mesh_key, Some(peer_a.key));
    assert_eq!(a.shell("cat /proc/sys/net/ipv4/ip_forward"), "1");
    assert_eq!(a.shell("cat /sys/class/net/quorate0/mtu"), "1380");
    let private = a.shell("stat -c %a /var/lib/quorate /var/lib/quorate/mesh/key");
    assert_eq!(private, "700\n600");

    // Repeating the calls changes nothing: the process and the session stay.
    let state = "cat /run/quorate-mesh.pid; wg show quorate0 latest-handshakes";
    let initial_state = a.shell(state);
    assert_eq!(world.join(a).await, peer_a);
    world.link(a, &two).await;
    assert_eq!(a.shell(state), initial_state);

    // A third machine joins. The session between the first two survives, and loses no packets.
    let flow = a.shell("ping -n -i 0.05 -c 60 10.88.0.2 >/run/flow 2>&1 & echo $!");
    let peer_c = world.join(c).await;
    let three = [peer_a.clone(), peer_b.clone(), peer_c.clone()];
    for node in [a, b, c] {
        world.link(node, &three).await;
    }
    assert!(c.pings(a) && c.pings(b) && a.pings(c));
    assert!(
        a.shell("wg show quorate0 latest-handshakes")
            .contains(&initial_state[initial_state.len() - 10..])
    );
    a.shell(&format!(
        "while kill -0 {flow} 2>/dev/null; do sleep 0.1; done"
    ));
    let flow = a.shell("cat /run/flow; rm /run/flow");
    assert!(flow.contains(" 0% packet loss"), "{flow}");
    check_link_health(&world, &three).await;
    check_repairs(&world, a, &three).await;

    // The machines are removed one after the other.
    for kind in [Kind::Links, Kind::Peer, Kind::Host, Kind::Host] {
        assert_eq!(world.delete(a, kind).await, Ok(Reply::Done), "{kind}");
    }
    assert_eq!(world.delete(b, Kind::Host).await, Ok(Reply::Done));
    for node in [a, b] {
        assert_eq!(world.probe(node).await, MachineReport::default());
        assert!(
            !node.succeeds("ip link show quorate0"),
            "the interface is removed"
        );
        assert_eq!(node.shell("ls /run/wireguard"), "");
        assert_eq!(node.agents(), Vec::<String>::new());
        assert_eq!(node.shell("cat /proc/sys/net/ipv4/ip_forward"), "0");
        let after = node.shell("ls -A /etc /opt /var/lib /run | grep -v '^/run' | sort");
        assert_eq!(after, before);
    }
}

/// Checks that the health of every link is reported, including a link that loses large packets.
async fn check_link_health(world: &MeshLab, peers: &[MeshPeer]) {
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
    // The MTU of the network of `b` is smaller than configured.
    b.shell("ip link set eth0 mtu 1000");
    c.shell("ip link set quorate0 down");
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
    b.shell("ip link set eth0 mtu 1500");
    world.create(c, peer(c), &[]).await.expect("mended");
}

/// Checks that manual changes are detected, and that an update repairs them.
async fn check_repairs(world: &MeshLab, node: &TestMachine, peers: &[MeshPeer]) {
    let expected = fingerprints(node, peers);
    assert_eq!(world.probe(node).await.installed, expected);
    let other = peers[1].key;
    let links = [
        &*format!("wg set quorate0 peer {other} remove"),
        &format!("wg set quorate0 peer {other} allowed-ips 10.88.0.77/32"),
        &format!("wg set quorate0 peer {other} persistent-keepalive 3"),
        &format!("wg genpsk | wg set quorate0 peer {other} preshared-key /dev/stdin"),
        "wg set quorate0 peer $(wg genkey | wg pubkey)",
        "ip route del 10.88.0.2 dev quorate0",
        "sed -i s/10.88.0.2/10.88.0.9/ /var/lib/quorate/mesh/links",
    ]
    .map(|script| (LINKS, script.to_owned()));
    let interface = [
        "ip link set quorate0 mtu 1280",
        "ip address add 10.9.9.9/32 dev quorate0",
        "wg set quorate0 listen-port 4711",
        "wg genkey | wg set quorate0 private-key /dev/stdin",
    ]
    .map(|script| (peer(node), script.to_owned()));
    let forwarding = (host(), "echo 0 >/proc/sys/net/ipv4/ip_forward".to_owned());
    for (spec, script) in links.into_iter().chain(interface).chain([forwarding]) {
        let kind = spec.kind();
        node.shell(&script);
        let view = world.probe(node).await;
        for (seen, fingerprint) in view.installed {
            assert_eq!(fingerprint == 0, seen == kind, "{seen} after `{script}`");
        }
        let call = machine_call(Verb::Update, node, kind, Some(spec), peers);
        world.hosts.call(&call).await.expect(&script);
        let repaired = world.probe(node).await.installed;
        assert_eq!(repaired, expected, "after `{script}`");
    }
    check_agent_restart(world, node, &expected).await;
}

/// After the death of the mesh agent, one update of the peer repairs everything.
async fn check_agent_restart(world: &MeshLab, node: &TestMachine, expected: &[(Kind, u64)]) {
    node.shell("kill -9 $(cat /run/quorate-mesh.pid)");
    wait_until("the agent's interface is gone", || {
        !node.succeeds("ip link show quorate0")
    });
    let view = world.probe(node).await;
    assert_eq!(view.installed[1..], [(Kind::Peer, 0), (Kind::Links, 0)]);
    world.create(node, peer(node), &[]).await.unwrap();
    assert_eq!(world.probe(node).await.installed, expected);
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
    let mut peers = bare.clone();
    for (peer, node) in peers.iter_mut().zip([a, b]) {
        let subnet = format!("10.244.{}.0/24", node.number);
        peer.pods = Some(subnet.parse().expect("a network"));
        node.shell(&format!(
            "ip address add 10.244.{}.1/32 dev lo",
            node.number
        ));
    }
    let ping = "ping -q -n -c 1 -w 10 -I 10.244.1.1 10.244.2.1";
    let routes = "ip -4 route show dev quorate0 | cut -d ' ' -f 1 | sort";
    for _ in 0..2 {
        for node in [a, b] {
            world.link(node, &peers).await;
        }
        assert_eq!(a.shell(routes), "10.244.2.0/24\n10.88.0.2");
        assert!(a.succeeds(ping), "pods do not reach each other");
        assert_eq!(world.probe(a).await.installed, fingerprints(a, &peers));
        // A deleted route is detected, and the next iteration restores it.
        a.shell("ip route delete 10.244.2.0/24 dev quorate0");
        assert_eq!(world.probe(a).await.installed[2], (Kind::Links, 0));
    }
    world.link(a, &bare).await;
    assert_eq!(a.shell(routes), "10.88.0.2");
    assert!(!a.shell("wg show quorate0 allowed-ips").contains("10.244."));
}
