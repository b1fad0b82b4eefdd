//! The forecast of a change has the steps that `quorate plan` shows.

use crate::common::{assert_contains, manifest_with};
use crate::random_manifest::{numbers, random_manifest};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, Call, Reply, Verb};
use quorate_model::etcd_version::etcd_version;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::random::Seed;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_planning::change::{ChangeForecast, SimulatedChange, forecast_change};
use quorate_planning::data::PlanningData;
use quorate_reconcile::engine::{Engine, Mode, Preview, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::quorum::Policy;
use quorate_reconcile::seam::{Effect, EngineExit, Event};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

pub(super) fn forecast(old: &Arc<Manifest>, new: &Arc<Manifest>) -> ChangeForecast {
    static DATA: LazyLock<PlanningData> = LazyLock::new(PlanningData::built_in);
    forecast_change(old, new, &DATA, 0, &mut |_, _, _| ()).expect("the mesh has room")
}

/// Plans as `quorate plan` does: an engine observes the world and continues from the journal.
fn preview(old: &Arc<Manifest>, new: &Arc<Manifest>) -> Preview {
    let topology = Topology::resolve(old, &TopologyInputs::default()).expect("the mesh has room");
    let world = Observation::as_desired(&Desired::of(Arc::new(topology)));
    let mut journal = vec![JournalEntry::Initialised { uid: 7 }];
    let adopted = observe(old, &journal, &world).adopted_entries(None);
    journal.extend(adopted);
    let engine = observe(new, &journal, &world);
    engine.preview(Mode::Apply).expect("the mesh has room")
}

fn observe(manifest: &Arc<Manifest>, journal: &[JournalEntry], world: &Observation) -> Engine {
    let policy = Policy {
        declared: 0,
        scale_down: false,
        force: false,
    };
    let version = etcd_version(manifest);
    let task = Task {
        manifest: Arc::clone(manifest),
        mode: Mode::Observe,
        repair_timeout: Span::from_secs(600),
        limits: RunLimits::new(QuorumRules { version, policy }),
        seed: Seed(1),
        uid: 7,
        approved: None,
        safeguards: None,
    };
    let mut engine = Engine::new(task, journal);
    let (mut now, mut events, mut wakes) = (Time::ZERO, vec![Event::Start], BTreeSet::new());
    for _ in 0..10_000 {
        let event = events.pop().unwrap_or_else(|| {
            now = now.max(wakes.pop_first().expect("it waits for something"));
            Event::Wake
        });
        let mut effects = Vec::new();
        engine.handle(now, event, &mut effects);
        for effect in effects {
            match effect {
                Effect::Call { id, call, .. } => events.push(Event::Response {
                    call: id,
                    outcome: Ok(respond(&call, world)),
                }),
                Effect::WakeAt(at) => {
                    wakes.insert(at);
                }
                Effect::Done(exit) => {
                    assert_eq!(exit, EngineExit::Converged);
                    return engine;
                }
                Effect::Record(_) | Effect::Notify(_) => {}
            }
        }
    }
    panic!("the engine does not end");
}

fn respond(call: &Call, world: &Observation) -> Reply {
    match (&call.adapter, call.verb) {
        (AdapterId::Provider(name), Verb::List) => {
            let list = world.providers.get(&**name).cloned();
            Reply::List(list.and_then(Result::ok).unwrap_or_default())
        }
        (AdapterId::Machines, Verb::Probe) => {
            let report = world.machines.get(&call.target).cloned();
            Reply::Machine(report.and_then(Result::ok).unwrap_or_default())
        }
        (AdapterId::Cluster, Verb::Read) => {
            Reply::Cluster(world.cluster().expect("there is a cluster").clone())
        }
        (_, verb) => panic!("observing only reads: {verb} {}", call.target),
    }
}

/// Returns another manifest for the same cluster. Half of its pools get a different image, so their machines are
/// replaced.
fn changed(old: &Manifest, number: u64) -> Manifest {
    let mut new = random_manifest(number + 100);
    let mut rng = Seed(number).stream("change", "images");
    for pool in &mut new.spec.node_pools {
        if rng.chance(0.5) {
            pool.image = Some("debian-13".to_owned());
        }
    }
    // A provider must stay in the manifest until its machines are deleted.
    for provider in &old.spec.providers {
        if new.spec.providers.iter().all(|p| p.name != provider.name) {
            new.spec.providers.push(provider.clone());
        }
    }
    new
}

#[test]
fn forecast_has_the_steps_of_the_plan_for_random_manifests() {
    let mut replaced = 0;
    for number in numbers(200) {
        let old = Arc::new(random_manifest(number));
        let new = Arc::new(changed(&old, number));
        let (forecast, mut preview) = (forecast(&old, &new), preview(&old, &new));
        let topology = quorate_planning::design::Design::of(&old).unwrap().topology;
        let earlier = [Desired::of(Arc::new(topology))];
        let observed = Observation::as_desired(&earlier[0]);
        quorate_reconcile::plan::name_differences(&mut preview.plan, &earlier, &observed);
        let changes = preview.plan.steps.iter();
        let changes = changes.filter(|step| !matches!(step.verb, Verb::Await | Verb::Read));
        let mut planned: Vec<_> = changes
            .map(|step| (step.title(), step.reason.clone()))
            .collect();
        let steps = forecast.steps.iter();
        let mut forecast_steps: Vec<_> = steps
            .map(|step| (step.title.clone(), step.reason.clone()))
            .collect();
        planned.sort();
        forecast_steps.sort();
        assert_eq!(forecast_steps, planned, "manifest {number}");
        assert_eq!(forecast.blocked.len(), preview.plan.blocked.len());
        assert_eq!(forecast.problems.len(), preview.problems.len());
        let mut steps = forecast_steps.iter();
        replaced += usize::from(steps.any(|(title, _)| title.starts_with("drain")));
    }
    assert!(replaced > 0, "no worker was replaced");
}

/// One control plane, and one worker of this type.
fn with_worker(machine_type: &str) -> Arc<Manifest> {
    let pool = |name: &str, machine_type: &str, role: &str| {
        json!({"name": name, "provider": "htz", "region": "fsn1", "count": 1,
               "machineType": machine_type, "image": "ubuntu-24.04", "roles": [role]})
    };
    Arc::new(manifest_with(&json!({
        "kubernetes": {"version": "1.35.2"}, "providers": [{"name": "htz", "type": "hetzner"}],
        "nodePools": [pool("cp", "cx33", "control-plane"), pool("w", machine_type, "worker")]
    })))
}

#[test]
fn another_machine_type_replaces_the_machine() {
    let change = forecast(&with_worker("cx33"), &with_worker("cx43"));
    let at = |title: &str| {
        let found = change.steps.iter().position(|step| step.title == title);
        found.unwrap_or_else(|| panic!("{title}: {:#?}", change.steps))
    };
    let order = [
        at("create shop/w/2"),
        at("create shop/w/2/worker"),
        at("drain shop/w/1/worker"),
        at("delete shop/w/1"),
    ];
    assert!(order.is_sorted(), "{:#?}", change.steps);
    assert_eq!(change.problems, Vec::<String>::new());
    assert!(change.double_running > 0.0, "both machines run for a while");
    let same = forecast(&with_worker("cx33"), &with_worker("cx33"));
    assert!(same.steps.is_empty(), "{:#?}", same.steps);
    assert_eq!(same.least_failure_tolerance, Some(0), "it has one member");
}

/// Returns a figure from the forecast's first table: its text, value, unit, and whether it is a lower bound.
pub(super) fn figure(
    change: &ChangeForecast,
    what: &str,
) -> (String, Option<f64>, Option<String>, bool) {
    let section = change.section();
    let table = section.tables().next().expect("a table of figures");
    let row = table.rows.iter().find(|row| row[0].text == what);
    let cell = &row.unwrap_or_else(|| panic!("no {what}: {table:#?}"))[1];
    let unit = cell.unit.as_deref().map(str::to_owned);
    (cell.text.clone(), cell.value, unit, cell.at_least)
}

#[test]
fn machine_without_a_price_is_not_free_while_both_run() {
    let (small, large) = (with_worker("cx33"), with_worker("cx42"));
    let change = forecast(&small, &large);
    let lead = change.section().lead;
    assert_contains(&lead, "after. No price is known for cx42 in ");
    let double = figure(&change, "extra cost while old and new machines both run");
    assert_eq!(double, ("price unknown".to_owned(), None, None, false));
    assert_eq!(change.monthly_unpriced.1, change.monthly_unpriced.0 + 1);
    assert!(
        figure(&change, "monthly cost after").3,
        "a part of it is not known"
    );
    let back = forecast(&large, &small);
    assert!(back.double_running_known && back.double_running > 0.0);
}

#[test]
fn figures_of_a_change_have_units() {
    let change = forecast(&with_worker("cx33"), &with_worker("cx43"));
    let section = change.section();
    for table in section.tables() {
        for cell in table.rows.iter().flatten() {
            assert_eq!(cell.value.is_some(), cell.unit.is_some(), "{cell:?}");
        }
    }
    let month = figure(&change, "monthly cost before");
    assert_eq!(month.2.as_deref(), Some("EUR"));
}

#[test]
fn headline_names_the_share_of_failed_requests() {
    let mut change = forecast(&with_worker("cx33"), &with_worker("cx43"));
    assert!(!change.section().lead.contains("requests"));
    for (failed, share) in [(0, "none"), (1, "0.50 %"), (196, "98 %")] {
        change.simulated = Some(SimulatedChange {
            runs: 3,
            done: 3,
            limit_minutes: 120.0,
            replicas_move: false,
            took: None,
            leaderless: None,
            least_failure_tolerance: None,
            failed: vec![("web/https".to_owned(), failed, 200)],
            lost_writes: 0,
            unsafe_runs: 0,
            cause: None,
        });
        let lead = change.section().lead;
        let expected = format!("{share} of the requests failed");
        assert!(lead.contains(&expected), "{lead}");
    }
}

#[test]
fn forecast_refuses_changes_to_immutable_fields() {
    let old = with_worker("cx33");
    let mut new = Manifest::clone(&with_worker("cx43"));
    let kubernetes = new.spec.kubernetes.as_mut().expect("it has Kubernetes");
    kubernetes.service_cidr = "10.100.0.0/16".parse().expect("a range");
    let change = forecast(&old, &Arc::new(new));
    assert!(change.steps.is_empty(), "{:#?}", change.steps);
    assert_eq!(change.problems.len(), 1);
    assert!(change.problems[0].contains("set it back to 10.96.0.0/12"));

    let mut new = Manifest::clone(&old);
    new.spec.providers[0].name = "other".to_owned();
    let pools = new.spec.node_pools.iter_mut();
    pools.for_each(|pool| pool.provider = "other".to_owned());
    let change = forecast(&old, &Arc::new(new));
    assert!(change.problems[0].contains("keep `htz` under `providers`"));
}
