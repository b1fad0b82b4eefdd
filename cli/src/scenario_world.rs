//! Prepares scenarios for the simulated worlds. Other modules run them through [`ScenarioRunner`].

#[cfg(feature = "live")]
use crate::input::CheckedInput;
use crate::input::ScenarioInput;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::suite::FailureDemand;
#[cfg(feature = "live")]
use quorate_manifest::diagnostic::sort_diagnostics;
use quorate_manifest::manifest::Manifest;
use quorate_model::random::hash_name;
#[cfg(feature = "live")]
use quorate_wire::WireScenario;
#[cfg(feature = "reports")]
use std::sync::Arc;

/// Runs a scenario in one of the simulated worlds.
pub(crate) trait ScenarioRunner: Send + Sync {
    /// Runs one seed in a fresh world.
    fn run_seed(&self, seed: u64) -> RunOutcome;

    /// Returns the scenario if it runs in the fully simulated world (`--world model`), which runs can clone.
    fn model(&self) -> Option<&PreparedScenario> {
        None
    }
}

impl ScenarioRunner for PreparedScenario {
    fn run_seed(&self, seed: u64) -> RunOutcome {
        self.run(seed)
    }

    fn model(&self) -> Option<&PreparedScenario> {
        Some(self)
    }
}

#[cfg(feature = "live")]
impl ScenarioRunner for WireScenario {
    fn run_seed(&self, seed: u64) -> RunOutcome {
        self.run(seed)
    }
}

pub(crate) struct RunnableScenario {
    /// The path of the scenario or, for a standard suite, of the manifest, as the user gave it.
    pub(crate) file: String,
    pub(crate) name: String,
    pub(crate) title: String,
    /// The default number of seeds.
    pub(crate) seeds: u64,
    pub(crate) first_seed: u64,
    /// Fingerprint of the cluster's manifest.
    pub(crate) manifest_hash: u64,
    /// The directory of measured round-trip times, if the user gave one.
    pub(crate) data_dir: Option<String>,
    /// Whether and how fast the cluster must recover, if the scenario is a failure from a standard suite.
    pub(crate) demand: Option<FailureDemand>,
    /// The failures that the scenario's suite omits, as sentences.
    pub(crate) omitted: Vec<String>,
    /// The manifest whose standard suite the scenario belongs to.
    #[cfg(feature = "reports")]
    pub(crate) cluster: Option<Arc<Manifest>>,
    pub(crate) runner: Box<dyn ScenarioRunner>,
}

/// Prepares a scenario to run in the fully simulated world.
pub(crate) fn prepare(input: &ScenarioInput) -> RunnableScenario {
    let scenario = input.document.value.clone();
    let runner = PreparedScenario::new(scenario, &input.manifests);
    runnable(input, Box::new(runner))
}

#[cfg(feature = "live")]
/// Prepares a scenario to run with the real name server in a simulated network, or reports what is unsupported there.
pub(crate) fn prepare_wire(
    mut input: ScenarioInput,
) -> Result<(RunnableScenario, Vec<CheckedInput>), Vec<CheckedInput>> {
    let scenario = &input.document.value;
    let manifest = &input.manifests[&scenario.manifest];
    let findings = quorate_wire::find_unsupported(scenario, manifest);
    if !findings.is_empty() {
        let located = findings.into_iter().map(|one| input.document.locate(one));
        let diagnostics = &mut input.checked[0].diagnostics;
        diagnostics.extend(located);
        *diagnostics = sort_diagnostics(std::mem::take(diagnostics));
        return Err(input.checked);
    }
    let runner = WireScenario::new(scenario.clone(), manifest);
    let prepared = runnable(&input, Box::new(runner));
    Ok((prepared, input.checked))
}

fn runnable(input: &ScenarioInput, runner: Box<dyn ScenarioRunner>) -> RunnableScenario {
    let scenario = &input.document.value;
    RunnableScenario {
        file: input.file.clone(),
        name: scenario.name.clone(),
        title: scenario.title.clone(),
        seeds: u64::from(scenario.seeds),
        first_seed: scenario.first_seed,
        manifest_hash: fingerprint(&input.manifests[&scenario.manifest]),
        data_dir: input.data_dir.clone(),
        demand: None,
        omitted: Vec::new(),
        #[cfg(feature = "reports")]
        cluster: None,
        runner,
    }
}

/// Hashes a manifest, so that results can be matched to the manifest that produced them.
pub(crate) fn fingerprint(manifest: &Manifest) -> u64 {
    hash_name(&serde_json::to_string(manifest).expect("a manifest is plain data"))
}
