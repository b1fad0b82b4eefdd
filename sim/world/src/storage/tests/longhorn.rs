//! Tests of the failure, rebuild and eviction of Longhorn's replicas.

use super::*;
use crate::ids::EndpointId;
use VolumeReplicaState::{Good, Rebuilding, Unknown};

fn longhorn(replicas: u32, zones: &str) -> StorageFixture {
    fixture(StorageEngine::Longhorn, replicas, zones)
}

fn replicas_in(fixture: &StorageFixture, state: VolumeReplicaState) -> Vec<u16> {
    fixture.replicas(VolumeSystem::Longhorn, state)
}

#[test]
fn replicas_are_in_different_zones_and_one_is_beside_the_pod() {
    let fixture = longhorn(3, "aab");
    assert_eq!(replicas_in(&fixture, Good), [1, 3]);
    let volume = &fixture.view().volumes[0];
    assert_eq!((volume.desired, volume.needed), (3, 1));
    assert_eq!(volume.claims, ["default/data-db-0"]);
}

#[test]
fn lost_replica_is_rebuilt_after_ten_minutes_as_fast_as_disk_and_flow_allow() {
    // One window of 3 MiB per 100 ms is a quarter of the disk's throughput.
    for (round_trip, takes) in [(1, 100), (100, 398)] {
        let mut fixture = longhorn(2, "ab");
        fixture.env.round_trip = Span::from_ms(round_trip);
        fixture.join(3, 3, 'b', None);
        fixture.destroy(2);
        fixture.run(600);
        assert_eq!(replicas_in(&fixture, Unknown), [2]);
        assert_eq!(fixture.view().bytes_to_copy, 0);
        fixture.run(takes - 2);
        assert_eq!(replicas_in(&fixture, Rebuilding), [3]);
        assert!(fixture.view().bytes_to_copy > 0 && fixture.is_writable());
        assert_eq!(
            fixture.run(2),
            [StorageNote::Rebuilt(VOLUME, EndpointId(3))]
        );
        assert_eq!(fixture.view().volumes[0].replicas.len(), 2);
    }
}

#[test]
fn replica_that_missed_writes_does_not_count_until_it_has_caught_up() {
    for (is_written, is_lost) in [(true, true), (false, false)] {
        let mut fixture = longhorn(2, "ab");
        fixture.claim.is_in_use = is_written;
        fixture.env.off.insert(EndpointId(2));
        fixture.run(60);
        let mut returned = fixture.storage.clone();
        assert_eq!(!fixture.destroy(1).is_empty(), is_lost);

        fixture.env.off.clear();
        std::mem::swap(&mut fixture.storage, &mut returned);
        fixture.run(4);
        assert_eq!(fixture.destroy(1), []);
    }
}

#[test]
fn successor_of_the_same_name_stores_nothing_until_the_old_node_is_forgotten() {
    let mut fixture = longhorn(2, "ab");
    fixture.destroy(2);
    fixture.join(3, 2, 'b', None);
    fixture.run(3_600);
    assert_eq!(replicas_in(&fixture, Good), [1]);
    assert_eq!(fixture.storage.blocked_successor(), Some(&id(2)));
    assert_eq!(
        fixture.storage.forget(fixture.env.now, &id(2)),
        Ok(Vec::new())
    );
    fixture.run(100);
    assert_eq!(replicas_in(&fixture, Good), [1, 2]);
    assert_eq!(fixture.storage.blocked_successor(), None);
    assert!(fixture.storage.forget(fixture.env.now, &id(2)).is_err());
}

#[test]
fn evicted_replica_stays_until_another_node_has_all_data() {
    let mut fixture = longhorn(1, "a");
    let evacuate = |fixture: &mut StorageFixture, on: bool| {
        let since = on.then_some(fixture.env.now);
        fixture.storage.evacuate(&id(1), since).unwrap();
    };
    evacuate(&mut fixture, true);
    fixture.run(60);
    let in_use = fixture.view().nodes[0].in_use.clone();
    assert_eq!(in_use.as_deref(), Some("no other node can take a replica"));
    fixture.join(2, 2, 'a', None);
    fixture.run(98);
    assert_eq!(replicas_in(&fixture, Good), [1]);
    fixture.run(2);
    assert_eq!(replicas_in(&fixture, Good), [2]);
    assert!(fixture.is_writable() && fixture.view().nodes[0].evacuating);
    evacuate(&mut fixture, false);
    assert!(!fixture.view().nodes[0].evacuating);
}
