//! The key of a machine in the mesh is replaced, or stays if something fails.

use super::mesh_lab::{MeshLab, fingerprints};
use crate::net::TestMachine;
use quorate_hosts::rotate::RotationOutcome;
use quorate_model::mesh::MeshPeer;
use quorate_testing::wait_until;
use std::time::Duration;

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn mesh_key_rotates_and_reverts_on_failure() {
    let Some(world) = MeshLab::start(3) else {
        return;
    };
    let [a, b, c] = &world.net.nodes[..] else {
        unreachable!("three")
    };
    let mut peers = Vec::new();
    for node in [a, b, c] {
        peers.push(world.join(node).await);
    }
    for node in [a, b, c] {
        world.link(node, &peers).await;
    }
    assert!(a.pings(b) && a.pings(c) && b.pings(c));
    let old = peers[0].key;

    // Without errors all machines have the new key, and none has the old one.
    let outcome = world.hosts.rotate(&a.machine(), &peers, &[]).await;
    let RotationOutcome::Rotated {
        key,
        outdated_peers,
    } = outcome
    else {
        panic!("{outcome:?}")
    };
    assert!(
        key != old && outdated_peers.is_empty(),
        "{outdated_peers:?}"
    );
    assert!(a.pings(b) && b.pings(a) && a.pings(c));
    assert_eq!(world.probe(a).await.mesh_key, Some(key));
    for node in [a, b, c] {
        let keys = node.shell("wg show quorate0 peers");
        assert!(!keys.contains(&old.to_string()));
    }
    peers[0].key = key;
    for node in [a, b, c] {
        world.link(node, &peers).await;
        let expected = fingerprints(node, &peers);
        assert_eq!(world.probe(node).await.installed, expected);
    }

    // One peer cannot be reached during the check: all machines have the old key again.
    let neighbour = format!("{} dev eth0", a.public);
    b.shell(&format!(
        "ip neigh replace {neighbour} lladdr 02:00:00:00:00:01 nud permanent"
    ));
    let outcome = world.hosts.rotate(&a.machine(), &peers, &[]).await;
    assert!(
        matches!(outcome, RotationOutcome::Kept { .. }),
        "{outcome:?}"
    );
    b.shell(&format!("ip neigh del {neighbour}"));
    for node in [a, b, c] {
        world.link(node, &peers).await;
        let expected = fingerprints(node, &peers);
        assert_eq!(world.probe(node).await.installed, expected);
    }
    assert!(a.pings(b) && a.pings(c));
    assert!(!a.succeeds("test -e /var/lib/quorate/mesh/key.new"));
    check_dead_man_switch(&world, a, &peers).await;
}

/// If Quorate dies after the switch, the node restores its old key.
async fn check_dead_man_switch(world: &MeshLab, node: &TestMachine, peers: &[MeshPeer]) {
    let machine = node.machine();
    let within = Duration::from_secs(3_600);
    let rotation = world.hosts.rotate_within(&machine, peers, &[], within);
    let key = || node.shell("wg show quorate0 public-key");
    let old = key();
    {
        let mut rotation = Box::pin(rotation);
        let switched = async {
            let deadline = quorate_testing::Deadline::start("the key changes");
            while key() == old {
                deadline.check();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::select! {
            outcome = &mut rotation => panic!("too quick to be interrupted: {outcome:?}"),
            () = switched => {}
        }
    }
    assert!(
        node.succeeds("test -e /var/lib/quorate/mesh/key.new"),
        "the new key is not confirmed"
    );
    node.end_sleep(within);
    wait_until("the node restores the old key", || {
        key() == old && !node.succeeds("test -e /var/lib/quorate/mesh/key.new")
    });
    for other in &world.net.nodes {
        world.link(other, peers).await;
    }
    assert!(node.pings(&world.net.nodes[1]));
}
