//! Tests of the built-in provisioner of local volumes.

use super::*;

/// Runs with a provisioner that prefers machine 8 to machine 9.
fn run(fixture: &mut StorageFixture, secs: u64) {
    for _ in 0..secs / INTERVAL.as_secs() {
        fixture
            .storage
            .observe_provisioner(&fixture.env, &[8, 9].map(EndpointId));
        fixture.run(INTERVAL.as_secs());
    }
}

#[test]
fn only_new_claims_wait_for_a_lost_provisioner() {
    let mut fixture = with_capacity(None, "ab", None);
    run(&mut fixture, 10);
    fixture.env.off.insert(EndpointId(8));
    run(&mut fixture, 10);
    assert!(fixture.is_writable());
    fixture.storage.delete_local(VOLUME);
    run(&mut fixture, 20);
    assert!(!fixture.is_writable());
    run(&mut fixture, 20);
    assert!(fixture.is_writable());
}

#[test]
fn lost_volume_does_not_mount_on_a_successor_until_its_claim_is_deleted() {
    let mut fixture = with_capacity(None, "ab", None);
    fixture.destroy(1);
    fixture.join(3, 1, 'a', None);
    (fixture.claim.machine, fixture.claim.has_primary) = (Some(EndpointId(3)), true);
    run(&mut fixture, 600);
    assert!(!fixture.is_writable());
    fixture.storage.delete_local(VOLUME);
    run(&mut fixture, 4);
    assert!(fixture.is_writable());
}
