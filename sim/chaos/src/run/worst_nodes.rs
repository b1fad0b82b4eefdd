//! `worstNodes`: repeats a run for each node whose loss is predicted to be worst, in clones of the started world.

mod combined;
mod stakes;

use super::forecast::LossForecast;
use super::model::ModelRun;
use super::{PreparedScenario, StartedWorld};
use crate::outcome::RunOutcome;
use crate::scenario::Scenario;
use quorate_world::fault::{FaultTarget, TargetPick};
use std::collections::BTreeSet;

/// The seed that simulates all of the worst nodes. Other seeds simulate only one node. A shrunk failure keeps its seed,
/// and therefore its nodes.
const THOROUGH_SEED: u64 = 1;

/// The maximum number of nodes to simulate. Each node costs one run.
pub(crate) const MAX_WORST_NODES: usize = 16;

/// Returns the target of the first fault, if it picks one machine by pool or role.
pub(super) fn target(scenario: &Scenario) -> Option<&FaultTarget> {
    let target = scenario.phases.first()?.faults.first()?.target.as_ref()?;
    let plain_target = FaultTarget {
        pool: target.pool.clone(),
        role: target.role,
        pick: TargetPick::One,
        ..FaultTarget::default()
    };
    (*target == plain_target).then_some(target)
}

pub(super) fn run(
    prepared: &PreparedScenario,
    started: StartedWorld,
    target: &FaultTarget,
    forecast: &mut LossForecast<'_>,
) -> RunOutcome {
    let candidates = candidates(prepared, &started, target);
    let worst = stakes::worst_nodes(started.world(), &prepared.manifest, &candidates, forecast);
    let count = match worst.first() {
        _ if started.seed() == THOROUGH_SEED => MAX_WORST_NODES,
        // Other seeds place the pods differently, so they lose the worst node if that is predicted to miss an
        // expectation. Otherwise they lose a random node.
        Some((_, impact)) if impact.misses(&prepared.scenario) => 1,
        _ => 0,
    };
    let names = || worst.iter().map(|(name, _)| name);
    let runs = names().take(count).map(|name| {
        let run = ModelRun::new(&with_target(prepared, name), started.clone()).run();
        (name.as_str(), run)
    });
    let combined = combined::combine(runs.collect(), &prepared.scenario);
    let mut run = combined.unwrap_or_else(|| ModelRun::new(prepared, started).run());
    let already_hit = run.diagnosis.aftermath.as_ref().map(|it| &it.machines);
    let untested = names().skip(count);
    let untested = untested.filter(|name| !already_hit.is_some_and(|it| it.contains(*name)));
    run.diagnosis.untested_nodes = untested.cloned().collect();
    run
}

/// The names of the machines that the target can hit.
fn candidates(
    prepared: &PreparedScenario,
    started: &StartedWorld,
    target: &FaultTarget,
) -> BTreeSet<String> {
    let mut pools = Vec::from_iter(&prepared.manifest.spec.node_pools);
    pools.retain(|pool| target.pool.iter().all(|it| *it == pool.name));
    pools.retain(|pool| target.role.iter().all(|it| pool.roles.contains(it)));
    let (world, mut names) = (started.world(), BTreeSet::new());
    let lost = world.lost_machines();
    for (id, machine) in world.recorded_machines() {
        let pool = machine.label.split('/').next();
        if !lost.contains(&id) && pools.iter().any(|it| pool == Some(&it.name)) {
            names.insert(machine.label);
        }
    }
    names
}

/// Returns a copy of the scenario whose first fault hits `machine`.
fn with_target(prepared: &PreparedScenario, machine: &str) -> PreparedScenario {
    let mut prepared = prepared.clone();
    if let Some(target) = &mut prepared.scenario.phases[0].faults[0].target {
        target.name = Some(machine.to_owned());
    }
    prepared
}
