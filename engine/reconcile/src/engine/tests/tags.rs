//! Updates of tags change nothing else, and repairs do not wait for them.

use super::test_cluster::{TestCluster, manifest};
use crate::engine::{Mode, Preview};
use crate::journal::{JournalEntry, JournalState};
use crate::plan::Step;
use crate::seam::EngineExit;
use crate::tests::{built, desired, small_cluster};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, MachineState, ProviderResource, Verb};
use quorate_model::drift::RULES;
use quorate_model::observation::Observation;
use quorate_model::resource::{FirewallRules, Kind, ResourceId};
use std::sync::Arc;

fn outdate(listed: &mut ProviderResource) {
    let field = ProviderResource::OUTDATED_TAGS.to_owned();
    listed.fields.insert(field, "cost-center, team".to_owned());
}

fn with_outdated_tags(manifest: &Arc<Manifest>) -> TestCluster {
    let mut cluster = TestCluster::built(manifest);
    cluster.resources.values_mut().for_each(outdate);
    cluster
}

/// The observation of a Kubernetes cluster whose resources all have outdated tags.
fn observed_cluster() -> (Arc<Manifest>, Observation) {
    let manifest = Arc::new(small_cluster(1, 1));
    let mut observed = built(&manifest);
    let listed = observed.providers.values_mut().flatten().flatten();
    listed.for_each(outdate);
    (manifest, observed)
}

#[test]
fn outdated_tags_get_one_unguarded_update_each() {
    let (manifest, observed) = observed_cluster();
    let preview = Preview::of(&manifest, &observed).unwrap();
    let titles: Vec<_> = preview.plan.steps.iter().map(Step::title).collect();
    let resources = ["cp/1", "firewall.a/fsn1", "network.a/fsn1", "w/1"];
    assert_eq!(titles, resources.map(|it| format!("update shop/{it}")));
    for step in &preview.plan.steps {
        assert!(step.reason.ends_with(": cost-center, team"));
        assert!(step.change.is_none() && step.data.is_none() && step.after.is_empty());
    }
    assert_eq!(preview.problems, []);
    assert!(preview.removals.new.is_empty());
}

#[test]
fn blocked_firewall_gets_no_update_for_its_tags() {
    let (manifest, mut observed) = observed_cluster();
    // Somebody has opened another SSH port, and no machine responds on the default port.
    let mut other = Manifest::clone(&manifest);
    other.spec.ssh.port = 2222;
    let firewall = ResourceId::new("shop/firewall.a/fsn1");
    let desired = desired(&other);
    let rules = FirewallRules::of(&desired.get(&firewall).unwrap().spec).unwrap();
    let mut listed = observed.providers.values_mut().flatten().flatten();
    let listed = listed.find(|it| it.kind == Kind::Firewall).unwrap();
    listed.fields.insert(RULES.to_owned(), rules.to_text());
    observed.machines.clear();
    let plan = Preview::of(&manifest, &observed).unwrap().plan;
    assert!(plan.blocked.iter().any(|it| it.resource == firewall));
    assert!(plan.steps.iter().any(|it| it.kind == Kind::Network));
    assert!(plan.steps.iter().all(|it| it.resource != firewall));
}

#[test]
fn tags_of_a_machine_that_stays_stopped_are_updated() {
    let manifest = manifest(2, &[]);
    let mut cluster = with_outdated_tags(&manifest);
    let machine = ResourceId::new("shop/w/1");
    cluster.resources.get_mut(&machine).unwrap().state = MachineState::Stopped;
    let denial = ApiError::new(ErrorClass::Policy, "no starts at night");
    cluster.errors.insert("start shop/w/1".to_owned(), denial);
    let calls = cluster.run_service(&manifest, 200);
    assert!(calls.contains(&"update shop/w/1".to_owned()), "{calls:?}");
}

#[test]
fn repair_comes_before_tags_and_does_not_depend_on_them() {
    let manifest = manifest(3, &[]);
    let mut cluster = with_outdated_tags(&manifest);
    let lost = ResourceId::new("shop/w/3");
    cluster.resources.remove(&lost);
    cluster.hosts.remove(&lost);
    cluster.unreachable_hosts.insert(lost.clone());
    let repair = cluster.preview(&manifest, Mode::Apply).plan;
    let at_provider = repair.steps.iter().filter(|it| it.kind.at_provider());
    let titles: Vec<_> = at_provider.map(Step::title).collect();
    assert_eq!(titles, ["create shop/w/3", "await shop/w/3"]);
    assert_eq!(repair.postponed.len(), 1);
}

#[test]
fn service_updates_few_tags_at_a_time_and_skips_denied_ones() {
    let manifest = manifest(14, &[]);
    let mut cluster = with_outdated_tags(&manifest);
    let interval = Span::from_secs(30);
    let first = cluster.preview(&manifest, Mode::Keep { interval }).plan;
    assert_eq!(first.steps.len(), 10);
    for step in &first.steps {
        let denial = ApiError::new(ErrorClass::Policy, "this tag is reserved");
        cluster.errors.insert(step.title(), denial);
    }
    assert_eq!(cluster.run_service(&manifest, 200).len(), 16);

    cluster.errors.clear();
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert_eq!(cluster.mutations().len(), 10);
}

#[test]
fn update_of_a_machine_is_confirmed_after_a_crash() {
    let manifest = manifest(1, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machine = ResourceId::new("shop/w/1");
    outdate(cluster.resources.get_mut(&machine).unwrap());
    cluster.apply(&manifest);
    let is_update = |entry: &JournalEntry| matches!(entry, JournalEntry::Started { verb: Verb::Update, resource, .. } if *resource == machine);
    let started = cluster.journal.iter().position(is_update).unwrap();
    cluster.journal.truncate(started + 1);
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert_eq!(cluster.mutations(), [""; 0]);
    let state = JournalState::replay(&cluster.journal);
    assert!(state.in_flight.is_empty() && state.prepared.contains(&machine));
}
