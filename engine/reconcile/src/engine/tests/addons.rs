//! Whole runs with an add-on that is slow, never becomes ready, or is rejected.

use super::{handle, task};
use crate::engine::preview::reconstruct_journal;
use crate::engine::{Engine, Mode};
use crate::seam::{Effect, EngineExit, Event};
use crate::tests::{built, report_of, view};
use quorate_fixtures::with_addons;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallResult, ClusterView, ErrorClass, Reply, Verb,
};
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;
use std::sync::Arc;

const SERVICE: Mode = Mode::Keep {
    interval: Span::from_secs(30),
};

/// A cluster that is complete except for its add-ons.
struct AddonWorld {
    now: Time,
    engine: Engine,
    events: Vec<Event>,
    wakes: BTreeSet<Time>,
    observed: Observation,
    /// The error that calls for the add-on `web` return, or `None` if it is ready.
    error: Option<ErrorClass>,
    /// The target of each call that changes something.
    changes: Vec<ResourceId>,
}

impl AddonWorld {
    fn new(mode: Mode, error: ErrorClass) -> Self {
        let manifest = Arc::new(with_addons());
        let observed = built(&manifest);
        let mut engine = Engine::new(task(manifest, mode), &[]);
        engine.journal = reconstruct_journal(&observed);
        let mut world = Self {
            now: Time::ZERO,
            engine,
            events: vec![Event::Start],
            wakes: BTreeSet::new(),
            observed,
            error: Some(error),
            changes: Vec::new(),
        };
        world.cluster().addons.installed.clear();
        world
    }

    fn cluster(&mut self) -> &mut ClusterView {
        view(&mut self.observed)
    }

    /// Runs for the given number of seconds, or until the engine exits.
    fn run(&mut self, seconds: u64) -> Option<EngineExit> {
        let until = self.now + Span::from_secs(seconds);
        for _ in 0..10_000 {
            if self.events.is_empty() {
                if *self.wakes.first().expect("it waits for something") > until {
                    self.now = until;
                    return None;
                }
                self.now = self.now.max(self.wakes.pop_first().unwrap());
            }
            let event = self.events.pop().unwrap_or(Event::Wake);
            for effect in handle(&mut self.engine, self.now, event) {
                match effect {
                    Effect::Call { id, call, .. } => {
                        let outcome = self.respond(&call);
                        self.events.push(Event::Response { call: id, outcome });
                    }
                    Effect::WakeAt(at) => self.wakes.extend([at]),
                    Effect::Record(_) | Effect::Notify(_) => {}
                    Effect::Done(exit) => return Some(exit),
                }
            }
        }
        panic!("the engine does not rest");
    }

    fn respond(&mut self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::List) => {
                return self.observed.providers[&**name].clone().map(Reply::List);
            }
            (_, Verb::Probe) => {
                return self.observed.machines[&machine].clone().map(Reply::Machine);
            }
            (_, Verb::Read) => return Ok(Reply::Cluster(self.cluster().clone())),
            _ => self.changes.push(call.target.clone()),
        }
        let spec = &call.resource.as_ref().unwrap().spec;
        match (call.target.addon_name(), self.error) {
            (Some("web"), Some(class)) => return Err(ApiError::new(class, "no such image")),
            (Some(_), _) => self.cluster().addons.mark_ready(spec),
            (None, _) => self
                .installed(&machine)
                .push((call.kind, spec.fingerprint())),
        }
        Ok(Reply::Done)
    }

    fn installed(&mut self, machine: &ResourceId) -> &mut Vec<(Kind, u64)> {
        &mut report_of(&mut self.observed, machine).installed
    }

    fn calls_for(&self, target: &str) -> usize {
        self.changes
            .iter()
            .filter(|it| it.as_str() == target)
            .count()
    }
}

#[test]
fn observation_has_time_for_the_dry_run_of_a_chart() {
    let cluster_deadline = |manifest| {
        let mut engine = Engine::new(task(Arc::new(manifest), Mode::Observe), &[]);
        engine.journal = reconstruct_journal(&built(&Arc::new(with_addons())));
        let effects = handle(&mut engine, Time::ZERO, Event::Start);
        effects.into_iter().find_map(|effect| match effect {
            Effect::Call { call, deadline, .. } if call.adapter == AdapterId::Cluster => {
                Some(deadline.since(Time::ZERO).as_secs())
            }
            _ => None,
        })
    };
    assert_eq!(cluster_deadline(with_addons()), Some(15));
    let mut with_chart = with_addons();
    let chart = serde_json::json!({"name": "db", "chart": {"path": "db"}});
    let chart = serde_json::from_value(chart).unwrap();
    with_chart.spec.addons.push(chart);
    assert_eq!(cluster_deadline(with_chart), Some(15 + 20));
}

#[test]
fn apply_waits_for_a_slow_addon() {
    for class in [ErrorClass::Busy, ErrorClass::Retryable, ErrorClass::Unknown] {
        let mut world = AddonWorld::new(Mode::Apply, class);
        assert_eq!(world.run(540), None);
        assert_eq!(world.calls_for("shop/addon.app"), 0);
        world.error = None;
        assert_eq!(world.run(10), Some(EngineExit::Converged));
        assert_eq!(world.calls_for("shop/addon.app"), 1);
    }
}

#[test]
fn apply_ends_with_the_cause_of_a_failed_addon() {
    for (class, seconds) in [(ErrorClass::Busy, 780), (ErrorClass::Invalid, 5)] {
        let exit = AddonWorld::new(Mode::Apply, class).run(seconds);
        let Some(EngineExit::Incomplete(undone)) = exit else {
            panic!("{class}: {exit:?}")
        };
        assert_eq!(undone.len(), 2, "{undone:?}");
        assert!(
            undone[0].1.detail.ends_with(": no such image"),
            "{undone:?}"
        );
        assert_eq!(undone[1].1.detail, "the add-on web must be ready first");
    }
}

#[test]
fn service_repairs_within_its_interval_beside_a_failing_addon() {
    for class in [ErrorClass::Busy, ErrorClass::Invalid] {
        let mut world = AddonWorld::new(SERVICE, class);
        for round in 1..=25 {
            world.run(10);
            let installed = world.installed(&ResourceId::new("shop/w/1"));
            installed.retain(|(kind, _)| *kind != Kind::ApiProxy);
            world.run(31);
            assert_eq!(world.calls_for("shop/w/1/api-proxy"), round, "{class}");
        }
    }
}

#[test]
fn service_tries_a_failed_addon_again_later_or_after_an_edit() {
    let mut world = AddonWorld::new(SERVICE, ErrorClass::Invalid);
    for (seconds, calls) in [(280, 1), (60, 2)] {
        world.run(seconds);
        assert_eq!(world.calls_for("shop/addon.web"), calls);
    }
    let mut edited = with_addons();
    edited.spec.addons[0].digest = Some("edited".to_owned());
    world.engine.set_manifest(Arc::new(edited));
    world.error = None;
    world.run(31);
    assert_eq!(world.calls_for("shop/addon.app"), 1);
}

#[test]
fn apply_waits_as_long_as_the_timeout_of_an_addon() {
    let mut world = AddonWorld::new(Mode::Apply, ErrorClass::Busy);
    let mut longer_timeout = with_addons();
    longer_timeout.spec.addons[0].timeout = "20m".parse().ok();
    world.engine.task.manifest = Arc::new(longer_timeout);
    assert_eq!(world.run(1200), None);
    assert!(matches!(world.run(180), Some(EngineExit::Incomplete(_))));
}
