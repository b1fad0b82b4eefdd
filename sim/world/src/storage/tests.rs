//! Tests of the storage model, in a small test environment.

mod ceph;
mod longhorn;
mod provisioner;

use super::*;
use crate::ids::EndpointId;
use quorate_manifest::time::Time;
use quorate_manifest::units::Bytes;
use quorate_model::call::{DataView, VolumeReplicaState, VolumeSystem};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

const VOLUME: VolumeId = VolumeId {
    workload: 0,
    slot: 0,
};

/// The size of the volume, which takes 100 s to copy to a disk.
const SIZE: u64 = 100 * COPY_RATE;

#[derive(Default)]
struct TestStorageEnv {
    now: Time,
    /// Machines that are off, and whose nodes are NotReady.
    off: BTreeSet<EndpointId>,
    round_trip: Span,
}

impl StorageEnv for TestStorageEnv {
    fn now(&self) -> Time {
        self.now
    }
    fn node(&self, machine: EndpointId) -> NodeCondition {
        let is_running = !self.off.contains(&machine);
        NodeCondition {
            is_running,
            is_registered: true,
            is_ready: is_running,
            ..NodeCondition::default()
        }
    }
    fn reaches(&self, _: EndpointId, to: EndpointId) -> bool {
        !self.off.contains(&to)
    }
    fn round_trip(&self, _: EndpointId, _: EndpointId) -> Span {
        self.round_trip
    }
    fn reaches_api(&self, _: EndpointId) -> bool {
        true
    }
}

/// One volume, whose pod is on machine 1.
struct StorageFixture {
    storage: SimStorage,
    env: TestStorageEnv,
    claim: VolumeUse,
}

fn id(name: u16) -> ResourceId {
    ResourceId::new(format!("shop/w/{name}"))
}

/// One worker per character of `zones`, numbered from 1, each with this capacity.
fn with_capacity(
    system: Option<(StorageEngine, u32)>,
    zones: &str,
    capacity: Option<u64>,
) -> StorageFixture {
    let mut fixture = StorageFixture {
        storage: SimStorage::default(),
        env: TestStorageEnv::default(),
        claim: VolumeUse {
            id: VOLUME,
            machine: Some(EndpointId(1)),
            is_in_use: true,
            has_primary: false,
        },
    };
    for (machine, zone) in (1..).zip(zones.chars()) {
        fixture.join(machine, machine, zone, capacity);
    }
    if let Some((engine, replicas)) = system {
        fixture.storage.install(StoragePool {
            engine,
            replicas,
            spread: Domain::Zone,
            fingerprint: 1,
        });
    }
    let data = DataSet {
        size: Bytes(SIZE),
        local: false,
        writes: None,
        write_size: None,
        replication: None,
    };
    fixture.storage.add_workload(0, "db", data);
    fixture.run(30);
    fixture
}

fn fixture(engine: StorageEngine, replicas: u32, zones: &str) -> StorageFixture {
    with_capacity(Some((engine, replicas)), zones, None)
}

impl StorageFixture {
    fn join(&mut self, machine: u16, name: u16, zone: char, capacity: Option<u64>) {
        self.storage.join(StorageNodeSpec {
            id: id(name),
            machine: EndpointId(machine),
            location: ["p".to_owned(), "r".to_owned(), zone.to_string()],
            takes_pods: true,
            capacity,
            local_capacity: None,
        });
    }

    fn run(&mut self, secs: u64) -> Vec<StorageNote> {
        let mut notes = Vec::new();
        for _ in 0..secs / INTERVAL.as_secs() {
            self.env.now += INTERVAL;
            notes.extend(self.storage.observe(&self.env, &[self.claim]));
        }
        notes
    }

    fn destroy(&mut self, machine: u16) -> Vec<LostData> {
        let machine = EndpointId(machine);
        self.env.off.insert(machine);
        self.storage
            .lose_disk(self.env.now, machine, DiskLoss::Fault)
    }

    fn view(&self) -> DataView {
        self.storage.view(&self.env)
    }

    /// The numbers in the names of the machines that have a replica in this state.
    fn replicas(&self, system: VolumeSystem, state: VolumeReplicaState) -> Vec<u16> {
        let volumes = self.view().volumes.into_iter();
        let replicas = volumes
            .filter(|it| it.system == system)
            .flat_map(|it| it.replicas);
        let machines: Vec<_> = replicas
            .filter(|it| it.state == state)
            .map(|it| it.machine)
            .collect();
        (1..20)
            .filter(|name| machines.contains(&id(*name)))
            .collect()
    }

    fn is_writable(&self) -> bool {
        self.storage.is_writable(VOLUME)
    }
}

#[test]
fn local_volume_is_lost_with_its_disk_although_a_successor_shows_it_as_good() {
    let mut fixture = with_capacity(None, "ab", None);
    assert!(fixture.is_writable());
    assert_eq!(fixture.destroy(2), []);
    assert_eq!(fixture.destroy(1)[0].volumes, [VOLUME]);
    assert_eq!(
        fixture.replicas(VolumeSystem::Local, VolumeReplicaState::Unknown),
        [1]
    );
    fixture.join(3, 1, 'a', None);
    fixture.claim.machine = Some(EndpointId(3));
    fixture.run(3_600);
    assert!(!fixture.is_writable());
    assert_eq!(
        fixture.replicas(VolumeSystem::Local, VolumeReplicaState::Good),
        [1]
    );

    fixture.claim.has_primary = true;
    assert_eq!(fixture.run(2)[0], StorageNote::Emptied(VOLUME));
    assert!(fixture.is_writable());
}

#[test]
fn volume_that_is_larger_than_every_disk_is_not_writable() {
    let (longhorn, ceph) = (StorageEngine::Longhorn, StorageEngine::RookCeph);
    for system in [None, Some((longhorn, 3)), Some((ceph, 3))] {
        assert!(
            with_capacity(system, "abc", Some(SIZE)).is_writable(),
            "{system:?}"
        );
        assert!(
            !with_capacity(system, "abc", Some(SIZE - 1)).is_writable(),
            "{system:?}"
        );
    }
}

#[test]
fn lost_volume_serves_again_only_when_an_operator_restores_it() {
    for engine in [StorageEngine::Longhorn, StorageEngine::RookCeph] {
        let mut fixture = fixture(engine, 3, "abc");
        assert_eq!(fixture.storage.restore(), []);
        let lost = [1, 2, 3].map(|machine| fixture.destroy(machine).len());
        assert_eq!(lost, [0, 0, 1], "{engine:?}");
        for (machine, zone) in [(4, 'a'), (5, 'b'), (6, 'c')] {
            fixture.join(machine, machine, zone, None);
        }
        fixture.claim.machine = Some(EndpointId(4));
        fixture.run(3_600);
        assert!(!fixture.is_writable(), "{engine:?}");
        assert_eq!(fixture.storage.restore(), [VOLUME]);
        fixture.run(10);
        assert!(fixture.is_writable(), "{engine:?}");
    }
}
