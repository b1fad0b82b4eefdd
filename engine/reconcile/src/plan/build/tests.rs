//! Changes to a running cluster: a replacement is created first, and the old resource is removed last.

use crate::check::check;
use crate::engine::Preview;
use crate::plan::{Plan, Step, WaitCondition, critical_path};
use crate::tests::*;
use quorate_fixtures::manifest as small_manifest;
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, ProviderResource};
use quorate_model::etcd_version::etcd_version;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceSpec};
use std::sync::Arc;

mod addons;
mod advice;
mod agent_updates;
mod backends;
mod ceph;
mod cluster_dns;
mod data;
mod databases;
mod drains;
mod explanations;
mod host_firewalls;
mod host_settings;
mod ports_in_use;
mod random_data;
mod repairs;
mod settings;
mod surplus_members;
mod taints;
mod volume_moves;
mod warnings;

/// The first step with this title.
fn find_step<'a>(plan: &'a Plan, title: &str) -> &'a Step {
    &plan.steps[at(plan, title)]
}

/// The problems that the check finds in a plan for this manifest.
fn problems(
    plan: &Plan,
    observed: &Observation,
    manifest: &Manifest,
    declared: u32,
) -> Vec<String> {
    let found = check(plan, observed, etcd_version(manifest), &policy(declared));
    found.into_iter().map(|problem| problem.text).collect()
}

/// Asserts that a step starts only after another step has succeeded.
fn assert_requires(plan: &Plan, step: &str, earlier: &str) {
    assert_waits(plan, step, earlier, |it| it.after.clone());
}

/// Asserts that a step starts only after another step has finished, with any outcome.
fn assert_follows(plan: &Plan, step: &str, earlier: &str) {
    assert_waits(plan, step, earlier, |it| {
        [&it.after[..], &it.settled].concat()
    });
}

fn assert_waits(plan: &Plan, step: &str, earlier: &str, edges: fn(&Step) -> Vec<u32>) {
    let (target, mut pending) = (at(plan, earlier), vec![at(plan, step)]);
    while let Some(next) = pending.pop() {
        if next == target {
            return;
        }
        let dependencies = edges(&plan.steps[next]);
        pending.extend(dependencies.iter().map(|before| *before as usize));
    }
    panic!("{step} does not wait for {earlier}");
}

/// Returns the manifest with a different machine type for all pools except control plane and static ones.
fn with_other_machines(manifest: &Manifest) -> Manifest {
    let mut new = manifest.clone();
    for pool in &mut new.spec.node_pools {
        if !pool.roles.contains(&Role::ControlPlane) && pool.hosts.is_empty() {
            pool.machine_type = Some("cx53".to_owned());
        }
    }
    new
}

#[test]
fn old_machine_is_removed_after_the_new_one_is_ready() {
    let cluster = small_manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("lb", "a", 1, &["load-balancer"]),
        ("w", "a", 1, &["worker"]),
    ]);
    let plan = planned(&with_other_machines(&cluster), &built(&cluster));
    assert_requires(&plan, "delete shop/lb/1", "create shop/lb/2/balancer");
    assert_requires(&plan, "drain shop/w/1/worker", "create shop/w/2/worker");
    assert_requires(&plan, "delete shop/w/1", "create shop/w/2/worker");

    // Machines without Kubernetes are only peers of the mesh.
    let mut mesh = Manifest::clone(&small_manifest(&[("m", "a", 2, &[])]));
    mesh.spec.kubernetes = None;
    let plan = planned(&with_other_machines(&mesh), &built(&mesh));
    assert_requires(&plan, "delete shop/m/1", "create shop/m/3/links");
    assert_requires(&plan, "delete shop/m/2", "create shop/m/4/links");
}

#[test]
fn old_machine_waits_for_a_pool_of_another_name() {
    let control = ("cp", "a", 1, &["control-plane"][..]);
    let old = small_manifest(&[control, ("lb", "a", 1, &["load-balancer"])]);
    let new = small_manifest(&[control, ("entry", "b", 1, &["load-balancer"])]);
    let mut observed = built(&old);
    let plan = planned(&new, &observed);
    assert_requires(&plan, "delete shop/lb/1", "create shop/entry/1/balancer");

    // An unreachable provider creates no machine, so the old one stays.
    break_provider(&mut observed, "b");
    let plan = planned(&new, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    let mut blocked = plan.blocked.iter();
    assert!(blocked.any(|blocked| blocked.resource.as_str() == "shop/lb/1"));
}

#[test]
fn pool_moves_off_an_unreachable_provider_under_new_names() {
    let control = ("cp", "b", 1, &["control-plane"][..]);
    let old = small_manifest(&[control, ("w", "a", 1, &["worker"])]);
    let mut new = Manifest::clone(&old);
    new.spec.node_pools[1].provider = "b".to_owned();
    let mut observed = built(&old);
    break_provider(&mut observed, "a");
    for is_unreachable in [false, true] {
        if is_unreachable {
            data::break_machine(&mut observed, "w/1", None);
        }
        let titles = titles(&planned(&new, &observed));
        assert!(titles.contains(&"create shop/w/2".to_owned()), "{titles:?}");
        let mut of_old = titles.iter().filter(|it| it.contains("/w/1"));
        assert!(of_old.all(|it| it.ends_with("/links")), "{titles:?}");
    }
}

#[test]
fn old_worker_stays_while_its_successor_is_unreachable_and_has_never_joined() {
    let pools = |count| small_cluster(1, count);
    let new = with_other_machines(&pools(2));
    let mut observed = built(&pools(2));
    let upgraded = built(&with_other_machines(&pools(4)));
    // w/3 has joined to replace w/1. w/4 was prepared, and became unreachable before it could join.
    let ids = ["w/1", "w/3", "w/4"].map(id);
    let [old, joined, unreachable] = &ids;
    let kept = |id: &_| id != old;
    let listed = upgraded
        .listed()
        .map(|(_, it)| it)
        .filter(|it| it.id == *joined || it.id == *unreachable);
    let list = resources_at(&mut observed, "a");
    list.retain(|it| kept(&it.id));
    list.extend(listed.cloned());
    observed.machines.remove(old);
    observed
        .machines
        .insert(joined.clone(), upgraded.machines[joined].clone());
    let view = view(&mut observed);
    let node = view.nodes.iter_mut().find(|it| it.machine == *old).unwrap();
    node.machine = joined.clone();
    for known in [
        &mut observed.history.prepared,
        &mut observed.history.created,
    ] {
        known.remove(old);
        known.extend([joined.clone(), unreachable.clone()]);
    }
    let plan = planned(&new, &observed);
    assert!(!titles(&plan).contains(&"delete shop/w/2".to_owned()));
    assert_contains(block_reason(&plan, "shop/w/2"), "its replacement machine");
}

/// Returns the manifest with the same DNS records at another provider.
fn with_other_name_servers(manifest: &Manifest) -> Manifest {
    let mut new = manifest.clone();
    let mut names = new.spec.providers[3].clone();
    assert_eq!(names.name, "cf");
    names.name = "names".to_owned();
    new.spec.providers.push(names);
    for dns in &mut new.spec.dns {
        dns.provider = "names".to_owned();
    }
    new
}

const NAMES: [&str; 3] = [
    "api.shop.example.com",
    "shop.example.com",
    "www.example.com",
];

#[test]
fn old_records_are_deleted_a_ttl_after_the_new_ones_exist() {
    let old = three_clouds();
    let new = with_other_name_servers(&old);
    let mut observed = built(&old);
    let plan = planned(&new, &observed);
    for old in NAMES {
        for new in NAMES {
            let delete = format!("delete shop/dns.cf/{old}");
            let create = format!("create shop/dns.names/{new}");
            assert_requires(&plan, &delete, &create);
        }
    }
    // Their TTL is 60 s, and name servers need up to another minute for a change.
    let wait = find_step(&plan, "await shop/dns.cf/www.example.com");
    let two_minutes = Span::from_secs(120);
    assert_eq!(wait.until, Some(WaitCondition::Elapsed(two_minutes)));
    assert!(critical_path(&plan.steps) > two_minutes);

    // The orchestrator crashes after the new records were created, so the wait starts again.
    let cf = observed.providers.remove("cf").unwrap();
    observed = built(&new);
    let mut records = cf.unwrap();
    records.retain(|record| record.kind == Kind::RecordSet);
    observed.providers.insert("cf".to_owned(), Ok(records));
    let plan = planned(&new, &observed);
    assert_eq!(plan.steps.len(), 2 * NAMES.len(), "{:#?}", titles(&plan));
    for name in NAMES {
        let delete = format!("delete shop/dns.cf/{name}");
        assert_requires(&plan, &delete, &format!("await shop/dns.cf/{name}"));
    }
}

#[test]
fn old_records_stay_while_new_ones_cannot_be_created() {
    let old = three_clouds();
    let mut observed = built(&old);
    break_provider(&mut observed, "names");
    let plan = planned(&with_other_name_servers(&old), &observed);
    assert_eq!(titles(&plan), [""; 0]);
    let mut blocked = plan.blocked.iter();
    assert!(blocked.any(|blocked| blocked.resource.as_str() == "shop/dns.cf/shop.example.com"));
}

#[test]
fn moved_records_and_their_load_balancers_stay_until_the_zone_is_delegated() {
    let old = three_clouds();
    let new = with_other_machines(&with_other_name_servers(&old));
    let mut observed = built(&old);
    let records = resources_at(&mut observed, "cf");
    for record in records.iter_mut().filter(|it| it.kind == Kind::RecordSet) {
        let delegated = ProviderResource::DELEGATED.to_owned();
        record.fields.insert(delegated, "true".to_owned());
    }
    let plan = planned(&new, &observed);
    let steps = titles(&plan);
    let has_step = |word: &str| steps.iter().any(|step| step.starts_with(word));
    assert!(has_step("create shop/dns.names/"), "{steps:#?}");
    assert!(
        !has_step("delete shop/dns.cf/") && !has_step("delete shop/lb-"),
        "{steps:#?}"
    );
    for blocked in ["shop/dns.cf/www.example.com", "shop/lb-htz/1"] {
        let mut all = plan.blocked.iter();
        assert!(all.any(|it| it.resource.as_str() == blocked), "{blocked}");
    }
    // Without any DNS records in the manifest, there are no clients to redirect.
    let mut none = old.clone();
    none.spec.dns.clear();
    let plan = planned(&none, &observed);
    at(&plan, "delete shop/dns.cf/www.example.com");
}

#[test]
fn records_without_a_successor_are_deleted_at_once() {
    let old = three_clouds();
    let mut new = old.clone();
    new.spec.dns.clear();
    let plan = planned(&new, &built(&old));
    let delete = find_step(&plan, "delete shop/dns.cf/shop.example.com");
    assert!(delete.after.is_empty() && delete.settled.is_empty());
}

#[test]
fn load_balancer_is_removed_after_the_records_that_point_to_it() {
    let old = three_clouds();
    let new = with_other_machines(&with_other_name_servers(&old));
    let plan = planned(&new, &built(&old));
    for name in NAMES {
        let delete = format!("delete shop/dns.cf/{name}");
        assert_requires(&plan, "delete shop/lb-htz/1", &delete);
    }
}

#[test]
fn record_does_not_move_to_another_zone_of_its_provider() {
    let old = three_clouds();
    let mut new = old.clone();
    new.spec.dns[0].zone = "shop.example.com".to_owned();
    new.spec.dns[0].hostname = "api".to_owned();
    let plan = planned(&new, &built(&old));
    assert_eq!(titles(&plan), [""; 0]);
    assert_eq!(plan.blocked.len(), 1);
    let blocked = &plan.blocked[0];
    assert_eq!(
        blocked.resource.as_str(),
        "shop/dns.cf/api.shop.example.com"
    );
    assert!(blocked.reason.contains("in the zone example.com"));
}

#[test]
fn network_keeps_its_range_when_regions_are_added_or_removed() {
    let in_regions = |regions: &[&str]| {
        let roles: &[&str] = &[];
        let pools = regions.iter().map(|region| (*region, "a", 1, roles));
        let pools: Vec<(&str, &str, u32, &[&str])> = pools.collect();
        let mut manifest = Manifest::clone(&small_manifest(&pools));
        manifest.spec.kubernetes = None;
        for pool in &mut manifest.spec.node_pools {
            pool.region = Some(pool.name.clone());
        }
        manifest
    };
    let range = |plan: &Plan, region: &str| {
        let create = at(plan, &format!("create shop/network.a/{region}"));
        let network = plan.steps[create].desired.as_ref().unwrap();
        let ResourceSpec::Network { cidr, .. } = &network.spec else {
            panic!("{} is a network", network.id)
        };
        cidr.to_string()
    };
    let old = in_regions(&["hel1", "nbg1"]);
    let fresh = planned(&old, &Observation::default());
    assert_eq!(range(&fresh, "hel1"), "10.0.0.0/24");
    assert_eq!(range(&fresh, "nbg1"), "10.0.1.0/24");

    let grown = planned(&in_regions(&["fsn1", "hel1", "nbg1"]), &built(&old));
    assert_eq!(range(&grown, "fsn1"), "10.0.2.0/24");
    let moved = planned(&in_regions(&["fsn1", "nbg1"]), &built(&old));
    assert_eq!(range(&moved, "fsn1"), "10.0.2.0/24", "hel1 is still there");
    for plan in [grown, moved] {
        let titles = titles(&plan);
        assert!(!titles.contains(&"update shop/network.a/nbg1".to_owned()));
        assert_eq!(plan.blocked, []);
    }
}

#[test]
fn no_cluster_is_initialised_while_the_machine_that_started_init_is_unreachable() {
    let manifest = small_manifest(&[("cp", "a", 3, &["control-plane"])]);
    let mut observed = built(&manifest);
    (observed.cluster, observed.history.initialised) = (None, false);
    let first = observed.history.first_control_plane.clone().unwrap();
    let error = ApiError::new(ErrorClass::Unknown, "no answer in time");
    observed.machines.insert(first.clone(), Err(error));
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(
        plan.blocked.iter().any(|blocked| blocked.resource == first),
        "{:?}",
        plan.blocked
    );
}
