//! `worstNodes`: the first fault hits the nodes that matter, each in its own copy of the started world.

mod combined;
mod stakes;

use super::forecast::LossForecast;
use super::model::ModelRun;
use super::{PreparedScenario, StartedWorld};
use crate::outcome::RunOutcome;
use crate::scenario::Scenario;
use quorate_world::fault::{FaultTarget, TargetPick};
use std::collections::BTreeSet;

/// The seed that simulates all nodes that matter. A failure that was cut down keeps its seed, and so its nodes.
const THOROUGH_SEED: u64 = 1;

/// The most nodes that it simulates. Each takes as long as a run.
pub(crate) const MOST_NODES: usize = 16;

/// The target of the first fault, if that is one machine of a pool or with a role.
pub(super) fn target(scenario: &Scenario) -> Option<&FaultTarget> {
    let target = scenario.phases.first()?.faults.first()?.target.as_ref()?;
    let supported = FaultTarget {
        pool: target.pool.clone(),
        role: target.role,
        pick: TargetPick::One,
        ..FaultTarget::default()
    };
    (*target == supported).then_some(target)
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
        _ if started.seed() == THOROUGH_SEED => MOST_NODES,
        // Other seeds place the pods in other ways, and only some of those may be fatal.
        Some((_, harm)) if harm.misses(&prepared.scenario) => 1,
        _ => 0,
    };
    let names = || worst.iter().map(|(name, _)| name);
    let runs = names().take(count).map(|name| {
        let run = ModelRun::new(&hitting(prepared, name), started.clone()).run();
        (name.as_str(), run)
    });
    let combined = combined::of(runs.collect(), &prepared.scenario);
    let mut run = combined.unwrap_or_else(|| ModelRun::new(prepared, started).run());
    let drawn = run.diagnosis.aftermath.as_ref().map(|it| &it.machines);
    let untested = names().skip(count);
    let untested = untested.filter(|name| !drawn.is_some_and(|it| it.contains(*name)));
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

/// The same scenario, whose first fault hits this machine.
fn hitting(prepared: &PreparedScenario, machine: &str) -> PreparedScenario {
    let mut prepared = prepared.clone();
    if let Some(target) = &mut prepared.scenario.phases[0].faults[0].target {
        target.name = Some(machine.to_owned());
    }
    prepared
}
