//! The key of a machine in the mesh is replaced, or stays if something fails.

use super::mesh_lab::{MeshLab, prints};
use crate::net::TestMachine;
use quorate_hosts::rotate::RotationEnd;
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
    let mut facts = Vec::new();
    for node in [a, b, c] {
        facts.push(world.join(node).await);
    }
    for node in [a, b, c] {
        world.link(node, &facts).await;
    }
    assert!(a.pings(b) && a.pings(c) && b.pings(c));
    let old = facts[0].key;

    // Without errors all machines have the new key, and none has the old one.
    let ending = world.hosts.rotate(&a.machine(), &facts, &[]).await;
    let RotationEnd::Rotated { key, behind } = ending else {
        panic!("{ending:?}")
    };
    assert!(key != old && behind.is_empty(), "{behind:?}");
    assert!(a.pings(b) && b.pings(a) && a.pings(c));
    assert_eq!(world.probe(a).await.mesh_key, Some(key));
    for node in [a, b, c] {
        assert!(
            !node
                .by_hand("wg show quorate0 peers")
                .contains(&old.to_string())
        );
    }
    facts[0].key = key;
    for node in [a, b, c] {
        world.link(node, &facts).await;
        let sound = prints(&node.machine(), node, &facts);
        assert_eq!(world.probe(node).await.installed, sound);
    }

    // One peer cannot be reached during the check: all machines have the old key again.
    let neighbour = format!("{} dev eth0", a.public);
    b.by_hand(&format!(
        "ip neigh replace {neighbour} lladdr 02:00:00:00:00:01 nud permanent"
    ));
    let ending = world.hosts.rotate(&a.machine(), &facts, &[]).await;
    assert!(matches!(ending, RotationEnd::Kept { .. }), "{ending:?}");
    b.by_hand(&format!("ip neigh del {neighbour}"));
    for node in [a, b, c] {
        world.link(node, &facts).await;
        let sound = prints(&node.machine(), node, &facts);
        assert_eq!(world.probe(node).await.installed, sound);
    }
    assert!(a.pings(b) && a.pings(c));
    assert!(!a.tries("test -e /var/lib/quorate/mesh/key.new"));
    dead_man(&world, a, &facts).await;
}

/// If Quorate dies after the switch, the node restores its old key.
async fn dead_man(world: &MeshLab, node: &TestMachine, facts: &[MeshPeer]) {
    let machine = node.machine();
    let within = Duration::from_secs(3_600);
    let rotation = world.hosts.rotate_within(&machine, facts, &[], within);
    let key = || node.by_hand("wg show quorate0 public-key");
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
            ending = &mut rotation => panic!("too quick to be interrupted: {ending:?}"),
            () = switched => {}
        }
    }
    assert!(
        node.tries("test -e /var/lib/quorate/mesh/key.new"),
        "the new key is not confirmed"
    );
    node.end_sleep(within);
    wait_until("the node restores the old key", || {
        key() == old && !node.tries("test -e /var/lib/quorate/mesh/key.new")
    });
    for other in &world.net.nodes {
        world.link(other, facts).await;
    }
    assert!(node.pings(&world.net.nodes[1]));
}
