//! A plan warns of the losses and outages that no guard blocks.

use super::explanations::explained;
use super::*;
use quorate_model::call::PodLoss;

/// A cluster whose nodes all run pods.
fn running(workers: u32) -> (Manifest, Observation) {
    let cluster = small_cluster(1, workers);
    let mut observed = built(&cluster);
    for node in &mut view(&mut observed).nodes {
        node.pods = 1;
    }
    (cluster, observed)
}

fn only_warning(plan: &Plan) -> &str {
    assert_eq!(plan.warnings.len(), 1, "{:?}", plan.warnings);
    &plan.warnings[0]
}

#[test]
fn losses_are_named_only_for_the_nodes_that_are_drained() {
    for (loss, words) in [
        (PodLoss::HostPath, "deleted with its machine: web/on-2."),
        (PodLoss::Pod, "not recreated: web/on-2."),
        (PodLoss::EmptyDir, "`emptyDir` volumes: web/on-2."),
        (PodLoss::Job, "running Jobs: web/on-2."),
    ] {
        let (mut manifest, mut observed) = running(2);
        let on = |number| {
            let machine = id(&format!("w/{number}"));
            (machine, [(loss, format!("web/on-{number}"))].into())
        };
        view(&mut observed).pod_risks.losses = [1, 2].map(on).into();
        assert!(planned(&manifest, &observed).warnings.is_empty());
        manifest.spec.node_pools[1].count = Some(1);
        assert!(only_warning(&planned(&manifest, &observed)).contains(words));
    }
}

#[test]
fn drain_of_the_only_worker_is_an_outage_until_there_is_another() {
    let (mut manifest, observed) = running(1);
    kubernetes(&mut manifest).version = "1.36.0".to_owned();
    let plan = planned(&manifest, &observed);
    assert!(only_warning(&plan).starts_with("shop/w/1 is the only worker node"));
    manifest.spec.node_pools[1].count = Some(2);
    assert!(planned(&manifest, &observed).warnings.is_empty());
}

#[test]
fn removal_of_all_workers_is_an_outage_and_their_replacement_is_not() {
    let (mut manifest, observed) = running(1);
    let replaced = planned(&with_other_machines(&manifest), &observed);
    assert!(replaced.warnings.is_empty());
    manifest.spec.node_pools.pop();
    assert!(only_warning(&planned(&manifest, &observed)).contains("all worker nodes"));
}

#[test]
fn listener_that_is_handed_to_services_is_named_once_in_the_overview() {
    let (plan, overview) = explained(|new| {
        let listener = &mut new.spec.load_balancers[1].listeners[0];
        (listener.service, listener.target_port) = (true, None);
    });
    let warning = only_warning(&plan);
    assert!(warning.starts_with("Port 443 of the listener web/https closes"));
    assert_eq!(overview.sentences()[0], format!("Warning: {warning}"));
}

#[test]
fn zone_that_moves_at_once_is_named_until_both_providers_have_its_entries() {
    let (old, mut new) = (three_clouds(), three_clouds());
    let mut observed = built(&old);
    for record in resources_at(&mut observed, "cf") {
        let fields = [
            (ProviderResource::DELEGATED, "true"),
            ("zone", "example.com"),
        ];
        let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
        record.fields.extend(fields);
    }
    for entry in &mut new.spec.dns {
        entry.provider = "aws".to_owned();
    }
    assert!(only_warning(&planned(&new, &observed)).contains("records of example.com"));
    new.spec.dns.extend(old.spec.dns);
    assert!(planned(&new, &observed).warnings.is_empty());
}
