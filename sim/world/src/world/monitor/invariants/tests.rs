//! Each invariant is violated by a forbidden action, and not by the most similar allowed action.

use crate::etcd::{ConfigChange, MemberId};
use crate::world::SimWorld;
use crate::world::shared::mesh::tests::{built, new_world};
use quorate_manifest::manifest::{Manifest, NodePool, RegionSettings};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, ResourceId};
use quorate_node::paths;
use quorate_node_model::NodeEffect;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::Notice;
use std::sync::Arc;

/// The violations that `check` finds in a copy of the world.
fn violation_text(world: &SimWorld, check: impl FnOnce(&mut SimWorld)) -> String {
    let mut world = world.clone();
    check(&mut world);
    let violations = world.monitor().violations().iter();
    violations.map(|one| one.text.as_str()).collect()
}

fn wait(world: &mut SimWorld, seconds: u64) {
    world.run(world.now() + Span::from_secs(seconds));
}

fn wait_for(world: &mut SimWorld, condition: impl Fn(&SimWorld) -> bool) {
    world.run_until(world.now() + Span::from_secs(1_800), &condition);
    assert!(condition(world));
}

/// The manifest with a change to the pool `workers-htz`.
fn with_workers(world: &SimWorld, change: impl FnOnce(&mut NodePool)) -> Arc<Manifest> {
    let mut manifest = Manifest::clone(&world.manifest);
    let mut pools = manifest.spec.node_pools.iter_mut();
    change(pools.find(|pool| pool.name == "workers-htz").unwrap());
    Arc::new(manifest)
}

#[test]
fn member_that_is_down_forbids_restarts_and_learners_once_it_can_be_known() {
    let mut world = built();
    let etcd = world.etcd.as_ref().unwrap();
    let leader = etcd.leader().unwrap();
    let others: Vec<MemberId> = etcd.config().voters.without(leader).collect();
    let change = |world: &SimWorld, change| {
        violation_text(world, |it| it.observer().check_member_change(change))
    };
    let restart =
        |world: &SimWorld| violation_text(world, |it| it.observer().check_restart(others[1]));
    let new = ResourceId::new("shop/control-htz/2");
    let join = |world: &SimWorld| violation_text(world, |it| it.observer().check_join(&new));
    wait(&mut world, 20);
    assert_eq!(change(&world, ConfigChange::Remove(others[0])), "");
    assert!(change(&world, ConfigChange::Remove(leader)).ends_with("removes the leader"));

    world.with_etcd(|etcd, env| etcd.crash(env, others[0]));
    wait(&mut world, 5);
    assert_eq!(restart(&world) + &join(&world), "");
    wait(&mut world, 15);
    assert!(restart(&world).ends_with("is restarted while 2 of 3 voters run"));
    assert!(join(&world).ends_with("joins while 2 of 3 voters run"));
}

#[test]
fn data_of_a_voter_stay_and_no_second_cluster_starts() {
    let world = built();
    let on = |machine: &str, effect: NodeEffect| {
        let endpoint = world.shared.find(&ResourceId::new(machine)).unwrap();
        violation_text(&world, |it| it.on_node(endpoint, effect))
    };
    assert_eq!(on("shop/workers-htz/1", NodeEffect::Resets), "");
    let reset = on("shop/control-htz/1", NodeEffect::Resets);
    assert_eq!(reset, "control-htz/1 is reset while it is a voter");
    let founds = NodeEffect::FoundsCluster {
        heartbeat_ms: 100,
        election_ms: 1_000,
    };
    let second = on("shop/workers-htz/1", founds);
    assert_eq!(second, "workers-htz/1 starts a second cluster");
}

#[test]
fn converged_node_has_no_process_with_old_files() {
    let mut world = built();
    let found = violation_text(&world, |it| it.observer().check_processes());
    assert_eq!(found, "");
    let worker = world.shared.find(&ResourceId::new("shop/workers-htz/1"));
    world.with_node(worker.unwrap(), |node, _| {
        node.put(paths::KUBELET_CONFIG, "new")
    });
    let wrong = violation_text(&world, |it| it.observer().check_processes());
    assert_eq!(wrong, "the kubelet on workers-htz/1 runs with old files");
}

#[test]
fn only_another_minor_version_needs_a_drain() {
    let world = built();
    let machine = ResourceId::new("shop/control-htz/1");
    let endpoint = world.shared.find(&machine).unwrap();
    let upgrade = |to| {
        violation_text(&world, |it| {
            it.observer().check_upgrade(endpoint, "1.35.2", to)
        })
    };
    assert_eq!(upgrade("1.35.3"), "");
    assert_eq!(
        upgrade("1.36.0"),
        "control-htz/1 goes to 1.36.0 without a drain"
    );
}

#[test]
fn converged_pool_has_no_more_machines_than_the_manifest_allows() {
    let mut world = built();
    let found = violation_text(&world, |it| it.observer().check_pool_sizes());
    assert_eq!(found, "");
    world.driver.manifest_of_plan = with_workers(&world, |pool| pool.count = Some(1));
    let wrong = violation_text(&world, |it| it.observer().check_pool_sizes());
    assert_eq!(wrong, "workers-htz has 2 machines, not 1");
}

#[test]
fn old_workers_wait_for_their_replacements() {
    let mut world = built();
    let old = ResourceId::new("shop/workers-htz/1");
    let new = ResourceId::new("shop/new/1");
    world.set_manifest(&with_workers(&world, |pool| {
        (pool.name, pool.image) = ("new".to_owned(), Some("newer".to_owned()));
    }));
    let calls = |verb: Verb, kind: Kind| {
        move |world: &SimWorld| {
            let mut calls = world.driver.open_calls();
            calls.any(|call| (call.verb, call.kind) == (verb, kind))
        }
    };
    wait_for(&mut world, calls(Verb::Create, Kind::Worker));
    let wrong = violation_text(&world, |it| it.observer().check_deletion(&old));
    assert_eq!(
        wrong,
        "workers-htz/1 is deleted before another worker is ready"
    );
    let wrong = violation_text(&world, |it| it.observer().check_drain(&new));
    assert!(wrong.starts_with("new/1 is drained while new/"));
    let found = violation_text(&world, |it| it.observer().check_drain(&old));
    assert_eq!(found, "");
    wait_for(&mut world, |world| world.converged_at().is_some());
    assert_eq!(violation_text(&world, |_| ()), "");
}

#[test]
fn resource_whose_creation_is_in_flight_is_unknown_to_the_journal() {
    let mut world = new_world(1, Mode::Apply);
    world.start_orchestrator();
    wait_for(&mut world, |world| world.cloud.owned().next().is_some());
    let wrong = violation_text(&world, |it| it.observer().check_journal());
    assert!(wrong.ends_with("exists, and the journal does not know"));
}

#[test]
fn only_what_does_not_exist_is_created() {
    let world = built();
    let create = |at, id| {
        violation_text(&world, |it| {
            it.observer().check_creation(at, &ResourceId::new(id))
        })
    };
    let wrong = create("htz", "shop/workers-htz/1");
    assert_eq!(wrong, "shop/workers-htz/1 exists, and is created again");
    assert_eq!(
        create("htz", "shop/workers-htz/3") + &create("aws", "shop/workers-htz/1"),
        ""
    );
}

/// The manifest with existing subnets at AWS.
fn with_subnets(world: &SimWorld) -> Arc<Manifest> {
    let mut manifest = Manifest::clone(&world.manifest);
    let mut providers = manifest.spec.providers.iter_mut();
    let aws = providers.find(|it| it.name == "aws").unwrap();
    let settings = RegionSettings {
        subnets: vec!["subnet-1".to_owned()],
        ..RegionSettings::default()
    };
    aws.regions.insert("eu-central-1".to_owned(), settings);
    Arc::new(manifest)
}

#[test]
fn no_network_changes_in_a_region_with_existing_subnets() {
    let mut world = new_world(1, Mode::Apply);
    world.set_manifest(&with_subnets(&world));
    world.start_orchestrator();
    wait_for(&mut world, |world| world.converged_at().is_some());
    let check = |verb, provider: &str, region: &str| {
        let call = Call {
            adapter: AdapterId::Provider(provider.into()),
            verb,
            target: ResourceId::new(format!("shop/network.{provider}/{region}")),
            kind: Kind::Network,
            resource: None,
            key: IdempotencyKey(1),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        violation_text(&world, |it| it.observer().check_call(&call))
    };
    for verb in [Verb::Create, Verb::Update, Verb::Delete] {
        let wrong = check(verb, "aws", "eu-central-1");
        assert!(wrong.starts_with("eu-central-1 has existing subnets"));
    }
    assert_eq!(check(Verb::Await, "aws", "eu-central-1"), "");
    assert_eq!(check(Verb::Update, "gcp", "europe-west3"), "");
}

#[test]
fn own_network_stays_when_the_manifest_changes_to_existing_subnets() {
    let mut world = built();
    world.set_manifest(&with_subnets(&world));
    wait(&mut world, 120);
    assert_eq!(violation_text(&world, |_| ()), "");
    assert!(world.converged_at().is_none());
}

#[test]
fn host_is_reset_when_it_leaves_the_manifest_and_not_before() {
    let mut world = built();
    let host = ResourceId::new("shop/rack/2");
    let wrong = violation_text(&world, |it| it.observer().check_reset(&host));
    assert_eq!(wrong, "rack/2 is reset, and is in the manifest");
    let mut manifest = Manifest::clone(&world.manifest);
    let mut pools = manifest.spec.node_pools.iter_mut();
    pools.find(|pool| pool.name == "rack").unwrap().hosts.pop();
    world.set_manifest(&Arc::new(manifest));
    wait_for(&mut world, SimWorld::is_changing);
    let wrong = violation_text(&world, |it| it.observer().check_former_hosts());
    assert_eq!(wrong, "rack/2 has left the manifest, and was not reset");
    wait_for(&mut world, |world| world.converged_at().is_some());
    assert_eq!(violation_text(&world, |_| ()), "");
}

#[test]
fn only_a_complete_plan_has_to_leave_all_tunnels() {
    let mut world = built();
    let endpoint = world.shared.find(&ResourceId::new("shop/rack/1")).unwrap();
    world.shared.machine_mut(endpoint).mesh = Default::default();
    let after = |world: &SimWorld, failed| {
        let (run, done, skipped) = (9, 1, 0);
        violation_text(world, |it| {
            it.observer().check_mesh_after(&JournalEntry::RunEnded {
                run,
                done,
                failed,
                skipped,
            })
        })
    };
    assert!(after(&world, 0).contains("and rack/1 have no tunnel"));
    assert_eq!(after(&world, 1), "");
    let blocked = vec!["shop/rack/1: it does not answer".to_owned()];
    world
        .driver
        .on_notice(&mut world.shared, &Notice::Planned { steps: 0, blocked });
    assert_eq!(after(&world, 0), "");
}
