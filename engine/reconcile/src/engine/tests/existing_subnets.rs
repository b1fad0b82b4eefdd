//! Regions with existing subnets, and machines without a public address.

use super::test_cluster::{TestCluster, manifest, undone_steps};
use crate::engine::Mode;
use crate::journal::JournalState;
use crate::seam::EngineExit;
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind, RegionSettings};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::fixed_settings::switched_networks;
use quorate_model::resource::ResourceId;
use std::sync::Arc;

fn at_aws(subnets: &[&str], change: fn(&mut NodePool)) -> Arc<Manifest> {
    let mut manifest = Manifest::clone(&manifest(1, &[]));
    let settings = RegionSettings {
        subnets: subnets.iter().map(|it| (*it).to_owned()).collect(),
        ..RegionSettings::default()
    };
    let provider = &mut manifest.spec.providers[0];
    provider.kind = ProviderKind::Aws;
    provider.regions.insert("fsn1".to_owned(), settings);
    change(&mut manifest.spec.node_pools[0]);
    Arc::new(manifest)
}

fn own_network() -> Arc<Manifest> {
    at_aws(&[], |_| {})
}

fn existing_subnets() -> Arc<Manifest> {
    at_aws(&["subnet-1"], |_| {})
}

fn private() -> Arc<Manifest> {
    at_aws(&["subnet-1"], |pool| pool.public_address = Some(false))
}

#[test]
fn region_is_created_emptied_and_destroyed_without_a_network() {
    let empty = at_aws(&["subnet-1"], |pool| pool.count = Some(0));
    for (manifest, mode) in [(empty, Mode::Apply), (private(), Mode::Destroy)] {
        let mut cluster = TestCluster::built(&private());
        let created: Vec<_> = cluster.resources.keys().map(ResourceId::as_str).collect();
        assert_eq!(created, ["shop/firewall.a/fsn1", "shop/w/1"]);
        assert_eq!(cluster.run(&manifest, mode, None).1, EngineExit::Converged);
        let deleted = ["delete shop/w/1", "delete shop/firewall.a/fsn1"];
        assert_eq!(cluster.mutations(), deleted);
    }
}

#[test]
fn region_keeps_its_kind_of_network_and_a_second_provider_changes_it() {
    let (own, existing) = (own_network(), existing_subnets());
    for (old, new) in [(&own, &existing), (&existing, &own)] {
        let mut cluster = TestCluster::built(old);
        let created = JournalState::replay(&cluster.journal).created;
        assert_eq!(switched_networks(old, new, &created).len(), 1);
        assert_eq!(switched_networks(old, old, &created), []);
        assert_eq!(switched_networks(new, old, &created), []);

        cluster.adopt(new, 1);
        let undone = undone_steps(cluster.apply(new));
        assert!(undone[0].1.detail.contains("add a second provider"));
        assert_eq!(cluster.mutations(), [""; 0]);

        let mut moved = Manifest::clone(old);
        let mut second = new.spec.providers[0].clone();
        "b".clone_into(&mut second.name);
        "b".clone_into(&mut moved.spec.node_pools[0].provider);
        moved.spec.providers.push(second);
        assert_eq!(switched_networks(old, &moved, &created), []);
        assert_eq!(cluster.preview(&Arc::new(moved), Mode::Apply).refused, []);
    }
}

#[test]
fn region_whose_network_was_denied_can_change_to_existing_subnets() {
    let mut cluster = TestCluster::default();
    let denial = ApiError::new(ErrorClass::Policy, "no new networks");
    let call = "create shop/network.a/fsn1".to_owned();
    cluster.errors.insert(call, denial);
    assert_ne!(cluster.apply(&own_network()), EngineExit::Converged);
    let created = JournalState::replay(&cluster.journal).created;
    let refused = switched_networks(&own_network(), &existing_subnets(), &created);
    assert_eq!(refused, []);
    assert_eq!(cluster.apply(&existing_subnets()), EngineExit::Converged);
}

#[test]
fn other_address_or_boot_setting_replaces_a_machine_after_its_successor_works() {
    let secure = at_aws(&["subnet-1"], |pool| pool.secure_boot = true);
    for changed in [private(), secure] {
        let mut cluster = TestCluster::built(&existing_subnets());
        assert_eq!(cluster.apply(&changed), EngineExit::Converged);
        let calls = cluster.mutations();
        let position = |call: &str| calls.iter().position(|it| it == call).expect(call);
        assert!(position("create shop/w/2/links") < position("delete shop/w/1"));
    }
}

#[test]
fn adopted_private_machine_that_is_being_removed_still_opens_its_own_tunnels() {
    let mut cluster = TestCluster::built(&private());
    let without = at_aws(&["subnet-1"], |pool| pool.count = Some(0));
    cluster.adopt(&without, 1);
    let peers = JournalState::replay(&cluster.journal).peers;
    assert!(peers[&ResourceId::new("shop/w/1")].dial_out);
}
