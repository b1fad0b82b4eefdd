//! The simulated world at the start of a scenario's first phase.
//!
//! Building this world takes most of a run's time, so scenarios with the same setup can each run in a copy of one
//! world. Building therefore does not depend on a scenario's phases, faults or expectations.

use crate::run::PreparedScenario;
use crate::scenario::{Clients, Orchestrator, RoundTrip, Scenario, ScenarioStart};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::units::Duration;
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::world::{SimWorld, WorldSettings};
use std::sync::Arc;

/// A scenario's setup before its first phase. The world depends only on these settings and the seed, so equal settings
/// give equal worlds.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::run) struct StartSettings {
    pub(super) manifest: Arc<Manifest>,
    pub(super) clients: Vec<Clients>,
    pub(super) orchestrator: Orchestrator,
    round_trips: Vec<RoundTrip>,
    /// The mean time that a pod spends on a request, if the scenario sets it.
    pod_work: Option<Duration>,
    start: ScenarioStart,
    /// Whether etcd snapshots are taken, which is needed if a phase restores etcd.
    takes_snapshots: bool,
}

impl StartSettings {
    pub(in crate::run) fn of(scenario: &Scenario, manifest: &Arc<Manifest>) -> Self {
        let mut changes = scenario.phases.iter().flat_map(|phase| &phase.changes);
        Self {
            manifest: Arc::clone(manifest),
            clients: scenario.clients.clone(),
            orchestrator: scenario.orchestrator.clone(),
            round_trips: scenario.round_trips.clone(),
            pod_work: scenario.pod_work,
            start: scenario.start,
            takes_snapshots: changes.any(|change| change.restore.is_some()),
        }
    }

    /// A world in which nothing has happened yet.
    pub(super) fn new_world(&self, seed: u64) -> SimWorld {
        let mut world = SimWorld::new(&WorldSettings {
            manifest: Arc::clone(&self.manifest),
            seed: Seed(seed),
            mode: Mode::Keep {
                interval: self.orchestrator.interval.0,
            },
            repair_timeout: self.orchestrator.repair_timeout.0,
            restart_delay: self.orchestrator.restart.0,
        });
        if let Some(safeguards) = &self.orchestrator.safeguards {
            world.add_operator(safeguards.notice.0);
        }
        for round_trip in &self.round_trips {
            let [a, b] = &round_trip.between;
            world.set_measured_rtt((a, b), round_trip.rtt.0);
        }
        if let Some(work) = self.pod_work {
            world.set_pod_work(work.0);
        }
        world
    }
}

/// The simulated world at the start of a scenario's first phase, for one seed. Each clone can run a different scenario
/// with the same setup: see [`PreparedScenario::run_in`].
#[derive(Clone)]
pub struct StartedWorld {
    pub(super) settings: Arc<StartSettings>,
    pub(super) seed: u64,
    pub(super) world: SimWorld,
    /// Whether the first phase can start: the cluster was built, if it had to be.
    pub(super) is_ready: bool,
    /// Reasons why runs in this world prove nothing.
    pub(super) invalid: Vec<String>,
    /// The names and values of the world's parameters, for reports.
    pub(super) parameters: Vec<(String, String)>,
}

impl StartedWorld {
    pub(in crate::run) fn new(settings: &Arc<StartSettings>, seed: u64) -> Self {
        let world = settings.new_world(seed);
        let mut started = Self {
            settings: Arc::clone(settings),
            seed,
            parameters: world.parameters(),
            world,
            is_ready: true,
            invalid: Vec::new(),
        };
        if settings.takes_snapshots {
            started.world.schedule_snapshots();
        }
        if settings.start == ScenarioStart::Built {
            started.is_ready = started.build();
        }
        started
    }

    pub(in crate::run) fn seed(&self) -> u64 {
        self.seed
    }

    /// The world before any fault.
    #[must_use]
    pub fn world(&self) -> &SimWorld {
        &self.world
    }

    /// Whether a scenario has the setup from which this world was started.
    pub(in crate::run) fn is_start_of(&self, prepared: &PreparedScenario) -> bool {
        Arc::ptr_eq(&self.settings, &prepared.start) || self.settings == prepared.start
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::evidence::PhaseRun;
    use crate::run::model::ModelRun;
    use quorate_manifest::manifest;
    use quorate_manifest::time::{Span, Time};
    use quorate_world::fault::Fault;
    use serde_json::{Value, json};
    use std::collections::BTreeMap;

    const THREE_CLOUDS: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    /// A scenario whose document was edited by `change`.
    fn prepared(change: impl Fn(&mut Value)) -> PreparedScenario {
        let mut document = json!({
            "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "calm", "manifest": "shop",
            "start": "empty", "clients": [{"name": "users", "through": "web/https", "rate": "1/s"}],
            "phases": [{"name": "calm", "for": "1m"}], "expect": [],
        });
        change(&mut document);
        let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
        let shop = loaded.manifest.expect("the manifest is valid");
        let mut other = shop.clone();
        other.spec.workloads.clear();
        let manifests = [("shop".to_owned(), shop), ("other".to_owned(), other)];
        let scenario = serde_json::from_value(document).expect("a valid scenario");
        PreparedScenario::new(scenario, &BTreeMap::from(manifests))
    }

    #[test]
    fn scenarios_start_alike_if_they_differ_only_from_the_first_phase_on() {
        let kill = json!({"do": "node.kill", "where": {"role": "worker", "pick": "one"}});
        let restore = json!({"at": "5s", "restore": "disk"});
        let later = [
            ("name", json!("killed")),
            ("seeds", json!(7)),
            (
                "phases",
                json!([{"name": "killed", "for": "2m", "faults": [kill]}]),
            ),
            ("expect", json!([{"measure": "lost-writes", "atMost": 0}])),
        ];
        let before = [
            ("manifest", json!("other")),
            ("start", json!("built")),
            ("clients", json!([])),
            (
                "roundTrips",
                json!([{"between": ["htz", "aws"], "rtt": "9ms"}]),
            ),
            ("orchestrator", json!({"heals": false})),
            (
                "phases",
                json!([{"name": "lost", "for": "1m", "changes": [restore]}]),
            ),
        ];
        let starts_like = |(field, value): &(&str, Value)| {
            let changed = prepared(|document| document[*field] = value.clone());
            changed.starts_like(&prepared(|_| ()))
        };
        for change in &later {
            assert!(starts_like(change), "{change:?}");
        }
        for change in &before {
            assert!(!starts_like(change), "{change:?}");
        }
    }

    #[test]
    fn calls_that_failed_before_the_first_phase_do_not_count() {
        let prepared = prepared(|_| ());
        let mut started = prepared.start(1);
        let fault =
            json!({"do": "provider.api-error", "share": "100%", "where": {"provider": "htz"}});
        let fault: Fault = serde_json::from_value(fault).expect("a fault");
        let mut rng = Seed(1).stream("htz", "fault-target");
        let applied = started.world.start_fault(&fault, &mut rng);
        assert!(applied.is_ok(), "it has an API");
        started.world.start_orchestrator();
        started.world.run(Time::ZERO + Span::from_secs(60));
        assert!(started.world.failed_calls()["htz"] > 0);
        let mut run = ModelRun::new(&prepared, started);
        run.end_phase(PhaseRun::default());
        assert_eq!(run.evidence.phases[0].failed_calls["htz"], 0);
    }

    #[test]
    #[should_panic(expected = "calm starts in another world")]
    fn world_of_a_scenario_that_starts_otherwise_is_refused() {
        let started = prepared(|document| document["clients"] = json!([])).start(1);
        let _ = prepared(|_| ()).run_in(started);
    }
}
