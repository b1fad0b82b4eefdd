//! Tests of Ceph's placement groups and monitors.

use super::*;
use crate::ids::EndpointId;
use VolumeReplicaState::Good;

fn ceph(replicas: u32, zones: &str) -> StorageFixture {
    fixture(StorageEngine::RookCeph, replicas, zones)
}

fn monitors(fixture: &StorageFixture) -> Vec<u16> {
    fixture.replicas(VolumeSystem::CephMonitors, Good)
}

#[test]
fn ceph_does_not_start_without_three_nodes_for_its_monitors() {
    let mut fixture = ceph(2, "ab");
    assert!(!fixture.is_writable() && fixture.view().unusable.is_some());
    fixture.join(3, 3, 'b', None);
    fixture.run(10);
    assert!(fixture.is_writable() && fixture.view().unusable.is_none());
}

#[test]
fn volume_is_not_writable_while_a_group_is_below_min_size() {
    let mut fixture = ceph(3, "abcabc");
    assert_eq!(monitors(&fixture), [1, 2, 3]);
    assert_eq!(
        fixture.replicas(VolumeSystem::Ceph, Good),
        [1, 2, 3, 4, 5, 6]
    );
    fixture.env.off.insert(EndpointId(5));
    assert_eq!(fixture.run(60), []);
    fixture.env.off.insert(EndpointId(6));
    assert_eq!(fixture.run(60), [StorageNote::Writable(VOLUME, false)]);
    assert_eq!(
        fixture.view().unread,
        None,
        "the monitors have their quorum"
    );
    // Ten minutes after they went down, the two OSDs are marked out.
    fixture.run(460);
    assert!(!fixture.is_writable());
    fixture.run(180);
    assert!(fixture.is_writable());
    assert_eq!(fixture.replicas(VolumeSystem::Ceph, Good), [1, 2, 3, 4]);
}

#[test]
fn zone_with_two_of_three_monitors_stops_all_volumes() {
    for (off, is_writable) in [([1, 2], false), ([3, 4], true)] {
        let mut fixture = ceph(2, "aabb");
        assert_eq!(monitors(&fixture), [1, 2, 3]);
        fixture.claim.machine = Some(EndpointId(if is_writable { 1 } else { 3 }));
        fixture.env.off.extend(off.map(EndpointId));
        fixture.run(3_600);
        assert_eq!(fixture.is_writable(), is_writable);
        assert_eq!(fixture.view().unread.is_none(), is_writable);
        let forgotten = fixture.storage.forget(fixture.env.now, &id(9));
        assert_eq!(forgotten.is_ok(), is_writable);
    }
}

#[test]
fn monitor_fails_over_after_ten_minutes() {
    let mut fixture = ceph(3, "abcb");
    fixture.env.off.insert(EndpointId(2));
    fixture.run(600);
    assert_eq!(monitors(&fixture), [1, 3]);
    assert_eq!(fixture.run(2), [StorageNote::MonitorMoved(EndpointId(4))]);
}

#[test]
fn evacuated_node_gives_up_its_groups_and_its_monitor() {
    let mut fixture = ceph(3, "abc");
    let now = Some(fixture.env.now);
    let refused = fixture.storage.evacuate(&id(2), now);
    assert_eq!(refused, Err("no other node can take its monitor"));
    fixture.join(4, 4, 'b', None);
    fixture.run(2);
    assert_eq!(fixture.storage.evacuate(&id(2), now), Ok(()));
    let notes = fixture.run(110);
    assert_eq!(
        notes,
        [
            StorageNote::MonitorMoved(EndpointId(4)),
            StorageNote::Recovered
        ]
    );
    assert_eq!(fixture.replicas(VolumeSystem::Ceph, Good), [1, 3, 4]);
    assert_eq!(fixture.destroy(2), []);
    assert_eq!(
        fixture.storage.forget(fixture.env.now, &id(2)),
        Ok(Vec::new())
    );
    assert_eq!(fixture.view().node(&id(2)), None);
}

#[test]
fn one_node_from_each_zone_has_all_replicas_of_some_group() {
    let mut fixture = ceph(3, "abcabc");
    let lost = [4, 5, 6].map(|machine| fixture.destroy(machine).len());
    assert_eq!(lost, [0, 0, 1]);
}

#[test]
fn ceph_that_has_not_started_lets_a_machine_be_removed() {
    let mut fixture = ceph(2, "ab");
    fixture.destroy(1);
    assert_eq!(
        fixture.storage.forget(fixture.env.now(), &id(1)),
        Ok(vec![])
    );
}

#[test]
fn monitor_returns_to_its_zone_only_on_request_after_a_cooldown() {
    let mut fixture = ceph(3, "abcb");
    let to_move = |fixture: &StorageFixture| fixture.view().details.monitor_to_move;
    fixture.env.off.insert(EndpointId(1));
    fixture.run(700);
    fixture.env.off.clear();
    fixture.run(700);
    assert_eq!(to_move(&fixture), None, "the new monitor is too young");
    fixture.run(3_600);
    assert_eq!(monitors(&fixture), [2, 3, 4]);
    assert_eq!(to_move(&fixture), Some(id(4)));
    for _ in 0..2 {
        let now = fixture.env.now;
        assert_eq!(fixture.storage.move_monitor(now, &id(4)), Ok(()));
        fixture.run(20);
        assert_eq!(monitors(&fixture), [2, 3]);
    }
    assert_eq!(fixture.run(30), [StorageNote::MonitorMoved(EndpointId(1))]);
    fixture.run(3_600);
    assert_eq!(to_move(&fixture), None);
}

#[test]
fn worker_that_joins_a_degraded_ceph_gets_no_osd_until_rook_restarts() {
    // Three OSDs remain, and none of them may stop while zone c has none.
    let mut fixture = ceph(3, "aabc");
    fixture.destroy(4);
    fixture.run(60);
    fixture.storage.forget(fixture.env.now, &id(4)).unwrap();
    fixture.storage.restart_rook().unwrap();
    fixture.run(60);
    fixture.join(5, 5, 'c', None);
    fixture.run(3_600);
    assert_eq!(fixture.replicas(VolumeSystem::Ceph, Good), [1, 2, 3]);
    assert_eq!(fixture.view().details.without_osd, [id(5)].into());
    fixture.storage.restart_rook().unwrap();
    fixture.run(200);
    assert_eq!(fixture.replicas(VolumeSystem::Ceph, Good), [1, 2, 3, 5]);
    assert!(fixture.view().details.without_osd.is_empty());
}

#[test]
fn pool_with_one_replica_keeps_rook_from_new_workers() {
    for (replicas, nodes_without_osd) in [(1, 1), (2, 0)] {
        let mut fixture = ceph(replicas, "abc");
        for machine in [4, 5] {
            fixture.join(machine, machine, 'a', None);
            fixture.run(60);
        }
        assert_eq!(fixture.view().details.without_osd.len(), nodes_without_osd);
    }
}
