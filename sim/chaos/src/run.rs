//! One run: a scenario and a seed, from an empty world to a verdict.
//!
//! Every world, simulated or real, follows the same `timeline`, collects the same measurements (`evidence`), and gets
//! its verdicts from `conclude`. `model` runs the simulated world. It is pure, so the same scenario and seed give the
//! same [`RunOutcome`] on any machine.

mod assumptions;
mod cause;
mod clients;
mod conclude;
mod cost;
mod evaluate;
mod evidence;
mod forecast;
mod model;
mod outages;
mod series;
mod share;
mod timeline;
mod validate;
mod worst_nodes;

pub use assumptions::assumptions;
pub use clients::{client_retries, client_systems};
pub use conclude::{RunFacts, check, conclude, validity};
pub(crate) use evaluate::{allowance, name as expectation_name};
pub use evaluate::{expectation_of, find_outcome};
pub use evidence::{ClientEvidence, InjectedFault, PhaseRun, RunEvidence, SkippedFault, unsteady};
pub use model::StartedWorld;
pub(crate) use model::longer_caching;
pub use timeline::{DueFault, ScenarioTimeline, TimelineStep};
pub use validate::validate;
pub(crate) use validate::{can_be_simulated, is_valid_with};
pub(crate) use worst_nodes::MAX_WORST_NODES;

use crate::outcome::RunOutcome;
use crate::scenario::Scenario;
use forecast::LossForecast;
use model::{ModelRun, StartSettings};
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A scenario with everything it refers to, ready to run.
#[derive(Debug, Clone)]
pub struct PreparedScenario {
    scenario: Scenario,
    manifest: Arc<Manifest>,
    /// The manifests that the scenario's changes apply, by path.
    changed_manifests: BTreeMap<String, Arc<Manifest>>,
    /// The codes of the findings from validating the manifest.
    finding_codes: Vec<&'static str>,
    /// The setup before the first phase.
    start: Arc<StartSettings>,
    /// Set by [`Self::recorded`].
    is_recorded: bool,
    /// Set by [`Self::with_risks`].
    finds_risks: bool,
}

impl PreparedScenario {
    /// Prepares a scenario. `manifests` contains every manifest that it names, by the path that it gives. Call
    /// [`validate`] first to find errors in the scenario.
    ///
    /// # Panics
    /// If a manifest that the scenario names is missing.
    #[must_use]
    pub fn new(scenario: Scenario, manifests: &BTreeMap<String, Manifest>) -> Self {
        let manifest_at = |path: &String| {
            let found = manifests
                .get(path)
                .unwrap_or_else(|| panic!("{path} was loaded"));
            Arc::new(found.clone())
        };
        let changes = scenario.phases.iter().flat_map(|phase| &phase.changes);
        let paths = changes.filter_map(|change| change.apply.as_ref());
        let others = paths
            .map(|path| (path.clone(), manifest_at(path)))
            .collect();
        let manifest = manifest_at(&scenario.manifest);
        let codes = quorate_validate::validate(&manifest)
            .into_iter()
            .map(|finding| finding.code)
            .collect();
        Self {
            start: Arc::new(StartSettings::of(&scenario, &manifest)),
            scenario,
            manifest,
            changed_manifests: others,
            finding_codes: codes,
            is_recorded: false,
            finds_risks: false,
        }
    }

    /// Adds a [recording](quorate_world::recording) to the series of each run. Nothing else changes.
    #[must_use]
    pub fn recorded(self) -> Self {
        Self {
            is_recorded: true,
            ..self
        }
    }

    /// Makes each run name the workloads [at risk](crate::outcome::RunDiagnosis::at_risk). Nothing else changes.
    #[must_use]
    pub fn with_risks(self) -> Self {
        // Planned changes put no workload at risk, because they drain a machine before they remove it.
        let finds_risks = self.scenario.phases.iter().all(|it| it.changes.is_empty());
        Self {
            finds_risks,
            ..self
        }
    }

    /// The scenario.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Every manifest that the scenario refers to, by path.
    #[must_use]
    pub fn manifests(&self) -> BTreeMap<String, Manifest> {
        let own = (&self.scenario.manifest, &self.manifest);
        let all = self.changed_manifests.iter().chain([own]);
        let all = all.map(|(path, manifest)| (path.clone(), Manifest::clone(manifest)));
        all.collect()
    }

    /// Runs the scenario with a seed.
    #[must_use]
    pub fn run(&self, seed: u64) -> RunOutcome {
        self.run_in(self.start(seed))
    }

    /// The simulated world at the start of the first phase.
    #[must_use]
    pub fn start(&self, seed: u64) -> StartedWorld {
        StartedWorld::new(&self.start, seed)
    }

    /// Whether both scenarios have the same setup before their first phase, so that each can run in a world that the
    /// other has started.
    #[must_use]
    pub fn starts_like(&self, other: &Self) -> bool {
        self.start == other.start
    }

    /// Runs the scenario in a world that it, or a scenario that [starts like it](Self::starts_like), has started. The
    /// outcome is the same as that of [`Self::run`] with the seed of that world.
    ///
    /// # Panics
    /// If the world was started by a scenario with a different setup.
    #[must_use]
    pub fn run_in(&self, world: StartedWorld) -> RunOutcome {
        assert!(
            world.is_start_of(self),
            "{} starts in another world",
            self.scenario.name
        );
        let target = worst_nodes::target(&self.scenario).filter(|_| self.scenario.worst_nodes);
        if target.is_none() && !self.finds_risks {
            return ModelRun::new(self, world).run();
        }
        let mut forecast = LossForecast::of(world.world(), &self.manifest);
        let mut run = match target {
            Some(target) => worst_nodes::run(self, world, target, &mut forecast),
            None => ModelRun::new(self, world).run(),
        };
        if let Some(loss) = run
            .diagnosis
            .aftermath
            .as_ref()
            .filter(|_| self.finds_risks)
        {
            run.diagnosis.at_risk = forecast.at_risk(&loss.machines, &self.scenario);
        }
        run
    }
}
