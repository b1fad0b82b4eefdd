//! Machines that cannot be changed, because they belong to another cluster, are busy, or are not prepared.

use super::mesh_lab::{MeshLab, peer};
use crate::lab::host;
use quorate_model::call::{ErrorClass, MachineReport};
use quorate_model::resource::Kind;
use quorate_testing::wait_until;
use std::time::Duration;

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn machine_of_another_cluster_is_not_changed() {
    let Some(world) = MeshLab::start(1) else {
        return;
    };
    let [node] = &world.net.nodes[..] else {
        unreachable!("one")
    };
    node.shell("mkdir -p /etc/quorate; echo 'bank 0000000000000001 bank/w/1' >/etc/quorate/owner");
    let state = "cat /etc/quorate/*; ls /var/lib/quorate /opt/quorate 2>&1 || true; wg show";
    let before = node.shell(state);
    assert_eq!(world.probe(node).await, MachineReport::default());
    for outcome in [
        world.create(node, host(), &[]).await,
        world.create(node, peer(node), &[]).await,
        world.delete(node, Kind::Host).await,
    ] {
        let error = outcome.unwrap_err();
        assert_eq!(error.class, ErrorClass::Exists, "{error}");
        assert!(error.detail.contains("bank/w/1"), "{error}");
    }
    assert_eq!(node.shell(state), before);
}

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn busy_or_unprepared_machine_is_reported() {
    let Some(world) = MeshLab::start(1) else {
        return;
    };
    let [node] = &world.net.nodes[..] else {
        unreachable!("one")
    };
    let error = world.create(node, peer(node), &[]).await.unwrap_err();
    assert!(error.detail.contains("not prepared"), "{error}");
    // cloud-init is still running.
    let tool = "mkdir -p /opt/bin; printf '#!/bin/sh\\necho status: running\\n' >/opt/bin/cloud-init; \
        chmod +x /opt/bin/cloud-init; mount --bind /opt/bin /usr/local/bin";
    node.shell(tool);
    let error = world.create(node, host(), &[]).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Busy, "{error}");
    node.shell("umount /usr/local/bin; rm -r /opt/bin");
    // Another run holds the lock for longer than this run waits.
    world.create(node, host(), &[]).await.unwrap();
    let hour = Duration::from_secs(3_600);
    node.shell("sh -c 'exec 9>/var/lib/quorate/lock; flock 9; exec sleep 3600' >/dev/null 2>&1 &");
    wait_until("another run has the lock", || {
        !node.succeeds("flock --nonblock /var/lib/quorate/lock true")
    });
    let error = world.create(node, host(), &[]).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Busy, "{error}");
    node.end_sleep(hour);
    world.create(node, host(), &[]).await.unwrap();
}
