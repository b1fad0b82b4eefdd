//! Tests that a search's scenarios are valid for any manifest, deterministic, and leave a core that can recover.

use super::*;
use crate::run::validate;
use crate::scenario::{Scenario, ScenarioStart};
use quorate_manifest::manifest::{self, Role};
use quorate_world::fault::FaultVerb;
use std::collections::BTreeSet;

const MANIFESTS: [&str; 4] = [
    include_str!("../../../../scenarios/manifests/three-clouds.yaml"),
    include_str!("../../../../scenarios/manifests/five-members.yaml"),
    include_str!("../../../../scenarios/manifests/three-switches.yaml"),
    include_str!("../../../../scenarios/manifests/two-providers.yaml"),
];

fn world(text: &str, number: u64) -> SwarmWorld {
    let loaded = manifest::load(text.as_bytes(), None);
    let cluster = loaded.manifest.expect("the manifest can be read");
    SwarmWorld::new(&Arc::new(cluster), "m.yaml", number).expect("the mesh has room")
}

fn seed(world: &SwarmWorld, faults: u64) -> SwarmSeed {
    SwarmSeed {
        world: world.number,
        faults,
        variations: Vec::new(),
    }
}

fn valid_scenario(world: &SwarmWorld, seed: &SwarmSeed) -> Scenario {
    let scenario = world.scenario(seed);
    assert_eq!(validate(&scenario, world.manifest()), [], "{seed}");
    scenario
}

#[test]
fn every_scenario_is_valid_and_follows_from_its_seed() {
    let mut verbs = BTreeSet::new();
    let mut starts = BTreeSet::new();
    let mut different = Vec::new();
    for text in MANIFESTS {
        for number in 1..=12 {
            let again = world(text, number);
            let world = world(text, number);
            for faults in 1..=6 {
                let fresh = seed(&world, faults);
                let varied = fresh.varied_by(7).varied_by(8);
                let scenarios = [&fresh, &varied].map(|seed| valid_scenario(&world, seed));
                assert_eq!(scenarios[0], again.scenario(&fresh));
                different.push(scenarios[0] != scenarios[1]);
                for scenario in &scenarios {
                    let faults = scenario.phases.iter().flat_map(|phase| &phase.faults);
                    verbs.extend(faults.map(|fault| fault.verb));
                    starts.insert(scenario.start == ScenarioStart::Empty);
                }
            }
        }
    }
    let varied = different.iter().filter(|is| **is).count();
    assert!(varied * 10 > different.len() * 9, "{varied}");
    assert!(verbs.len() > 12, "{verbs:?}");
    assert_eq!(starts.len(), 2, "most clusters exist, some are built");
}

/// Without this a cluster that cannot recover would count as a failure.
#[test]
fn only_a_minority_of_members_is_lost_permanently() {
    for text in MANIFESTS {
        for number in 1..=10 {
            let world = world(text, number);
            let members = world.topology.with_role(Role::ControlPlane);
            let names: Vec<String> = members.map(|node| world.label(node)).collect();
            for faults in 1..=10 {
                let scenario = world.scenario(&seed(&world, faults));
                let lost = scenario.phases[0].faults.iter();
                let lost = lost.filter(|fault| fault.verb == FaultVerb::NodeDestroy);
                let lost = lost.filter_map(|fault| fault.target.as_ref()?.name.clone());
                let lost: BTreeSet<String> = lost.filter(|name| names.contains(name)).collect();
                assert!(lost.len() * 2 < names.len().max(1), "{lost:?} of {names:?}");
            }
        }
    }
}

#[test]
fn every_run_of_a_changing_world_has_one_operation() {
    let mut operations = BTreeSet::new();
    for text in MANIFESTS {
        for number in 1..=4 {
            let world = world(text, CHANGING_WORLDS + number);
            for faults in 1..=12 {
                let scenario = valid_scenario(&world, &seed(&world, faults).varied_by(7));
                let [change] = scenario.phases[0].changes.as_slice() else {
                    panic!("{number}.{faults}: {scenario:#?}");
                };
                let mut applied = change.apply.iter();
                assert!(applied.all(|name| world.next_manifests.contains_key(name)));
                operations.extend(change.apply.clone().or(change.upgrade.clone()));
            }
        }
    }
    for expected in [
        "1.35.3",
        "1.36.1",
        "another number of control planes",
        "control-htz-2 in the place of control-htz",
        "workers-htz-2 in the place of workers-htz",
    ] {
        assert!(operations.contains(expected), "{expected}: {operations:#?}");
    }
}

#[test]
fn faults_of_a_moment_come_together_in_operations_of_all_kinds() {
    let mut operations = BTreeSet::new();
    for text in MANIFESTS {
        for number in 1..=3 {
            let world = world(text, MOMENT_WORLDS + number);
            for faults in 1..=40 {
                let scenario = valid_scenario(&world, &seed(&world, faults));
                let phase = &scenario.phases[0];
                let routines = [FaultVerb::RebootRequired, FaultVerb::CertificateExpire];
                let once = phase.faults.iter().filter(|fault| fault.every.is_none());
                let once: Vec<_> = once.filter(|it| !routines.contains(&it.verb)).collect();
                for pair in once.windows(2) {
                    assert_eq!(pair[0].when, pair[1].when, "{number}.{faults}");
                    let [one, other] = [0, 1].map(|at| pair[at].at.0.as_secs());
                    assert!(one.abs_diff(other) < 120, "{number}.{faults}");
                }
                operations.extend(phase.changes.iter().filter_map(|it| it.apply.clone()));
            }
        }
    }
    for expected in [
        "a maintenance window that is open",
        "a list without its first host",
        "new certificate authorities",
        "another number of control planes",
        "the old manifest again",
    ] {
        assert!(operations.contains(expected), "{expected}: {operations:#?}");
    }
}

#[test]
fn procedures_are_interrupted_in_operations_of_all_kinds() {
    let (mut operations, mut verbs) = (BTreeSet::new(), BTreeSet::new());
    let world = world(MANIFESTS[0], PROCEDURE_WORLDS + 1);
    for faults in 1..=150 {
        let scenario = valid_scenario(&world, &seed(&world, faults));
        let phase = &scenario.phases[0];
        let name =
            |it: &crate::scenario::ScenarioChange| it.apply.clone().unwrap_or(it.name().to_owned());
        operations.extend(phase.changes.iter().map(name));
        let interruptions = phase.faults.iter().filter(|fault| fault.step.is_some());
        verbs.extend(interruptions.map(|fault| fault.verb));
    }
    assert_eq!(
        verbs,
        [FaultVerb::ProcedureCrash, FaultVerb::ProcedureReboot].into()
    );
    for expected in [
        "upgrade",
        "other settings",
        "another name of the API",
        "another timing of etcd",
        "encrypted Secrets",
        "new certificate authorities",
        "a maintenance window that is open",
    ] {
        assert!(operations.contains(expected), "{expected}: {operations:#?}");
    }
}

/// Returns the kinds of changes and the fault verbs of runs that target workers.
fn drawn_for_storage(text: &str) -> (BTreeSet<&'static str>, BTreeSet<FaultVerb>) {
    let (mut changes, mut verbs) = (BTreeSet::new(), BTreeSet::new());
    for number in 1..=3 {
        let world = world(text, STORAGE_WORLDS + number);
        for faults in 1..=40 {
            let scenario = valid_scenario(&world, &seed(&world, faults));
            changes.extend(scenario.phases[0].changes.iter().map(|it| it.name()));
            verbs.extend(scenario.phases[0].faults.iter().map(|it| it.verb));
        }
    }
    (changes, verbs)
}

#[test]
fn workers_are_removed_only_if_their_data_can_move() {
    let (changes, verbs) = drawn_for_storage(MANIFESTS[0]);
    assert_eq!(changes, ["apply", "replace", "resize", "upgrade"].into());
    assert!(verbs.contains(&FaultVerb::NodeStop) && verbs.contains(&FaultVerb::NodeDestroy));
    let local = MANIFESTS[0].replace("  storage: {", "  # storage: {");
    let local = local.replace(
        "100Gi }",
        "100Gi, replication: { lag: 0s, failover: 30s } }",
    );
    assert_eq!(drawn_for_storage(&local).0, ["apply", "upgrade"].into());
}

#[test]
fn database_on_local_volumes_moves_in_its_own_worlds() {
    let mut changes = BTreeSet::new();
    for (text, number) in MANIFESTS.into_iter().zip(1..) {
        let world = world(text, DATABASE_WORLDS + number);
        for faults in 1..=40 {
            let scenario = valid_scenario(&world, &seed(&world, faults));
            let spec = &world.manifest().spec;
            if spec.storage.is_none() && spec.workloads.iter().any(|it| it.is_database()) {
                changes.extend(scenario.phases[0].changes.iter().map(|it| it.name()));
            }
        }
    }
    assert!(
        changes.is_superset(&["replace", "upgrade"].into()),
        "{changes:?}"
    );
}

#[test]
fn operator_makes_every_mistake_in_a_world_with_standbys() {
    let mut verbs = BTreeSet::new();
    for (text, number) in MANIFESTS.into_iter().zip(1..) {
        let world = world(text, OPERATOR_WORLDS + number);
        assert!(world.manifest().spec.standbys.is_some(), "{number}");
        for faults in 1..=20 {
            let scenario = valid_scenario(&world, &seed(&world, faults));
            verbs.extend(scenario.phases[0].faults.iter().map(|it| it.verb));
        }
    }
    use FaultVerb::*;
    let mistakes = [DropPool, WrongAccount, Interrupt, Apply, OldState];
    let logins = [ApiLoginRefused, LoginRefused, SshDown];
    for verb in mistakes.iter().chain(&logins) {
        assert!(verbs.contains(verb), "{verb:?}");
    }
}

#[test]
fn cluster_with_failover_agents_gets_valid_partial_failures() {
    let world = world(&format!("{}  failover: {{}}\n", MANIFESTS[0]), 1);
    let phases = (1..=250).map(|it| world.scenario(&seed(&world, it)).phases.swap_remove(0));
    let faults: Vec<_> = phases.flat_map(|it| it.faults).collect();
    assert!(faults.iter().any(|it| it.verb == FaultVerb::CpuSlow));
    assert!(faults.iter().any(|it| it.verb == FaultVerb::NoForwarding));
    assert!(
        faults
            .iter()
            .any(|it| it.larger_than.is_some() && it.every.is_some())
    );
}

#[test]
fn only_its_own_worlds_have_existing_subnets_and_private_workers() {
    let mut operations = BTreeSet::new();
    let mut private = 0;
    for number in 1..=8 {
        let plain = world(MANIFESTS[0], CHANGING_WORLDS + number);
        let mut providers = plain.manifest().spec.providers.iter();
        assert!(providers.all(|it| it.regions.is_empty()));

        let world = world(MANIFESTS[0], SUBNET_WORLDS + CHANGING_WORLDS + number);
        let pools = world.manifest().spec.node_pools.iter();
        private += pools.filter(|it| it.is_private()).count();
        operations.extend(world.next_manifests.keys().cloned());
        for faults in 1..=6 {
            valid_scenario(&world, &seed(&world, faults));
        }
    }
    assert!(private > 2, "{private}");
    let expected = "workers-aws with public addresses";
    assert!(operations.contains(expected), "{operations:#?}");
}
