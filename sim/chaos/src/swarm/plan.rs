//! The faults and changes of one run, and their variations.

use super::data_fit::{can_shrink, has_data};
use super::faults::FaultDraws;
use super::operations::operation;
use super::rest::{HEALED, broken_member, broken_rest, with_api_for_replacements};
use super::routines::routine;
use super::storage::MOVING;
use super::{
    SwarmWorld, aims_at_procedures, aims_at_storage, databases, has_moments, has_operator,
    is_changing, moments, moves_local_data, partial_failures, procedures, storage,
};
use crate::run::validate;
use crate::scenario::{Scenario, ScenarioChange};
use crate::suite::next_patch;
use quorate_manifest::diagnostic::{Path, Severity};
use quorate_manifest::manifest::{NodePool, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::{Seed, SeededRng};
use quorate_world::fault::{Fault, FaultCondition, retain_places};
use serde_json::{Value, json};

/// A machine that is silent for so long is replaced. Less than usual: a run need not wait for it.
const PATIENCE: &str = "3m";

/// How long clients may wait for a healthy core.
const RECOVERY: &str = "30m";

/// How long the cluster may take to become as desired once everything works.
const REPAIR: &str = "2h";

/// The most faults of a run, without those of the broken rest.
const MOST_FAULTS: u64 = 7;

/// Faults begin within this time of an operation: most are over by then.
const OPERATION: Span = Span::from_secs(180);

/// Removals are announced for so long. About half of the wrong manifests are withdrawn sooner.
const NOTICE: &str = "90s";

/// The operator's mistakes begin within this time.
const MISTAKES: Span = Span::from_secs(300);

/// What happens in one run.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SwarmPlan {
    /// How long anything may fail.
    lasts: Span,
    /// Faults begin within this time.
    within: Span,
    faults: Vec<Fault>,
    changes: Vec<ScenarioChange>,
}

impl SwarmPlan {
    pub(super) fn draw(world: &SwarmWorld, seed: u64) -> Self {
        let mut rng = Seed(seed).stream_of(world.number, "swarm-plan");
        if has_operator(world.number) {
            return Self::draw_mistakes(world, rng);
        }
        if has_moments(world.number) {
            return Self::draw_moment(world, rng);
        }
        if aims_at_procedures(world.number) {
            return Self::draw_procedure(world, rng);
        }
        if aims_at_storage(world.number) {
            return Self::draw_storage(world, rng);
        }
        if is_changing(world.number) {
            return Self::draw_operation(world, rng);
        }
        if let Some(plan) = Self::draw_partial_failure(world, seed) {
            return plan;
        }
        let lasts = Span::from_secs(60 * (6 + rng.below(7)));
        let has_rest = world.is_built && rng.chance(0.75);
        let mut faults = if has_rest {
            broken_rest(world, &mut rng)
        } else {
            Vec::new()
        };
        let changes = changes(world, &mut rng);
        let count = 1 + rng.below(MOST_FAULTS);
        let mut draws = FaultDraws::new(world, rng, lasts);
        faults.extend((0..count).filter_map(|_| draws.fault()));
        Self {
            lasts,
            within: lasts,
            faults,
            changes,
        }
    }

    /// It has its own random stream, so that it does not change the other runs.
    fn draw_partial_failure(world: &SwarmWorld, seed: u64) -> Option<Self> {
        let mut rng = Seed(seed).stream_of(world.number, "swarm-partial-failure");
        let is_drawn = world.is_built && world.manifest().spec.avoids_degraded() && rng.chance(0.5);
        let faults = is_drawn.then(|| partial_failures::faults(world, &mut rng));
        Some(Self {
            lasts: partial_failures::DURATION,
            within: partial_failures::DURATION,
            faults: faults.filter(|it| !it.is_empty())?,
            changes: Vec::new(),
        })
    }

    fn draw_operation(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let lasts = Span::from_secs(60 * (5 + rng.below(11)));
        let change = operation(world, &mut rng);
        let members_stay = change.as_ref().is_none_or(|change| change.apply.is_none());
        let broken = broken_member(world, members_stay, &mut rng).filter(|_| rng.chance(0.4));
        let count = 1 + rng.below(MOST_FAULTS / 2 + 1);
        let mut draws = FaultDraws::new(world, rng, OPERATION);
        let others = (0..count).filter_map(|_| draws.fault());
        Self {
            lasts,
            within: OPERATION,
            faults: broken.into_iter().chain(others).collect(),
            changes: change.into_iter().collect(),
        }
    }

    fn draw_mistakes(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let lasts = MISTAKES + Span::from_secs(60 * (3 + rng.below(8)));
        let change = operation(world, &mut rng).filter(|_| rng.chance(0.4));
        let count = 2 + rng.below(MOST_FAULTS - 1);
        let mut draws = FaultDraws::new(world, rng, MISTAKES);
        Self {
            lasts,
            within: MISTAKES,
            faults: (0..count).filter_map(|_| draws.fault()).collect(),
            changes: change.into_iter().collect(),
        }
    }

    fn draw_moment(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let lasts = Span::from_secs(60 * (6 + rng.below(5)));
        let routine = routine(world, &mut rng);
        Self {
            lasts: lasts + routine.waits.unwrap_or_default(),
            within: OPERATION,
            faults: moments::faults(world, &routine, OPERATION, rng),
            changes: routine.changes(),
        }
    }

    fn draw_procedure(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let lasts = Span::from_secs(60 * (8 + rng.below(8)));
        let routine = routine(world, &mut rng);
        let waits = routine.waits.unwrap_or_default();
        Self {
            lasts: lasts + waits,
            within: OPERATION + waits,
            faults: procedures::faults(world, &routine, OPERATION + waits, rng),
            changes: routine.changes(),
        }
    }

    fn draw_storage(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let lasts = MOVING + Span::from_secs(60 * (1 + rng.below(10)));
        let routine = if moves_local_data(world.number) {
            databases::routine(world, &mut rng)
        } else {
            storage::routine(world, &mut rng)
        };
        let count = 1 + rng.below(MOST_FAULTS - 2);
        let mut draws = FaultDraws::new(world, rng, MOVING);
        let own = (0..count).filter_map(|_| draws.fault());
        Self {
            lasts,
            within: MOVING,
            faults: routine
                .faults
                .iter()
                .map(moments::optional)
                .chain(own)
                .collect(),
            changes: routine.changes(),
        }
    }

    /// Changes a part of it.
    pub(super) fn vary(&mut self, world: &SwarmWorld, seed: u64) {
        let rng = Seed(seed).stream_of(world.number, "swarm-variation");
        if has_moments(world.number) {
            // Faults at different moments could take a majority of the members for good.
            *self = Self::draw_moment(world, rng);
            return;
        }
        if aims_at_procedures(world.number) {
            *self = Self::draw_procedure(world, rng);
            return;
        }
        let mut draws = FaultDraws::new(world, rng, self.within);
        for _ in 0..=draws.rng.below(3) {
            self.vary_once(&mut draws);
        }
    }

    /// The broken rest stays: a core that recovers depends on it.
    fn vary_once(&mut self, draws: &mut FaultDraws<'_>) {
        let own = self.faults.iter().enumerate();
        let own = own.filter(|(_, fault)| fault.lasts_until.is_none());
        let own: Vec<usize> = own.map(|(at, _)| at).collect();
        let drawn = own.get(draws.rng.below(own.len() as u64) as usize).copied();
        let (way, Some(at)) = (draws.rng.below(6), drawn) else {
            return self.faults.extend(draws.fault());
        };
        let fault = &mut self.faults[at];
        match way {
            0 => drop(self.faults.remove(at)),
            1 => fault.at = draws.time(),
            2 if fault.duration.is_some() => fault.duration = Some(draws.duration()),
            3 if fault.every.is_none() => {
                fault.when = Some(FaultCondition::LearnerInFlight);
                fault.at = Duration(Span::from_secs(draws.rng.below(10)));
            }
            _ => self.faults.extend(draws.fault()),
        }
    }

    pub(super) fn scenario(&self, world: &SwarmWorld) -> Scenario {
        let faults = with_api_for_replacements(storage::without_second_loss(world, &self.faults));
        let mut phases = vec![json!({
            "name": "faults", "for": Duration(self.lasts), "faults": faults, "changes": self.changes,
        })];
        if world.is_built {
            phases.push(json!({"name": "core healed", "for": RECOVERY, "until": "served"}));
        }
        phases.push(json!({"name": HEALED, "for": REPAIR, "until": "converged"}));
        if has_data(world.manifest()) || world.manifest().spec.storage.is_some() {
            // Faults may have taken the last copy or Ceph's monitors, which no orchestrator can bring back.
            phases[1]["changes"] = json!([{"restoreVolumes": true}]);
        }
        let mut orchestrator = json!({"patience": PATIENCE});
        if has_moments(world.number)
            || (is_changing(world.number) && world.number.is_multiple_of(2))
        {
            // It sees what lasts only a moment, and is back before providers list what it has made.
            orchestrator["interval"] = json!("10s");
            orchestrator["restart"] = json!("1s");
        }
        if has_operator(world.number) {
            orchestrator["safeguards"] = json!({"notice": NOTICE});
        }
        let scenario = json!({
            "apiVersion": "quorate.dev/v1",
            "kind": "Scenario",
            "name": "swarm",
            "title": "random faults, changes and variations of the manifest",
            "manifest": world.path,
            "seeds": 1,
            "firstSeed": world.number,
            "start": if world.is_built { "built" } else { "empty" },
            "clients": world.clients,
            "orchestrator": orchestrator,
            "phases": phases,
            "expect": expectations(world),
        });
        let scenario = serde_json::from_value(scenario).expect("a valid scenario");
        without_invalid_parts(scenario, world)
    }
}

fn expectations(world: &SwarmWorld) -> Vec<Value> {
    let mut expected = vec![json!({"measure": "lost-writes", "atMost": 0})];
    // Without clients etcd's leader shows whether the core works.
    let has_cluster = world.manifest().spec.kubernetes.is_some();
    if world.is_built && world.clients.is_empty() && has_cluster {
        expected.push(json!({"measure": "leaderless", "in": "core healed", "atMost": "10m"}));
    }
    expected
}

/// An upgrade, another size of a pool, both or none.
fn changes(world: &SwarmWorld, rng: &mut SeededRng) -> Vec<ScenarioChange> {
    let spec = &world.manifest().spec;
    let mut changes = Vec::new();
    let mut add = |at: u64, name: &str, change: Value| {
        let at = Duration(Span::from_secs(at));
        let change = json!({"at": at, name: change});
        changes.push(serde_json::from_value(change).expect("a valid change"));
    };
    let (upgrades, resizes) = (rng.chance(0.35), rng.chance(0.5));
    let version = spec.kubernetes.as_ref().and_then(next_patch);
    if let Some(version) = version.filter(|_| upgrades) {
        add(rng.below(120), "upgrade", json!(version));
    }
    let is_sizeable = |pool: &&NodePool| pool.hosts.is_empty() && pool.roles == [Role::Worker];
    let pools: Vec<&NodePool> = spec.node_pools.iter().filter(is_sizeable).collect();
    let pool = pools.get(rng.below(pools.len() as u64) as usize);
    if let Some(pool) = pool.filter(|_| resizes) {
        let nodes = pool.node_range().0;
        let nodes = if rng.chance(0.7) {
            nodes + 1
        } else {
            nodes.saturating_sub(1).max(1)
        };
        let at = rng.below(180);
        if nodes >= pool.node_range().0 || can_shrink(world.manifest(), &pool.name, nodes) {
            add(at, "resize", json!({"pool": pool.name, "nodes": nodes}));
        }
    }
    changes
}

/// What does not fit this manifest is left out: a partition among members needs two, for example.
fn without_invalid_parts(mut scenario: Scenario, world: &SwarmWorld) -> Scenario {
    let found = validate(&scenario, world.manifest());
    let errors = found.iter().filter(|one| one.severity == Severity::Error);
    let errors: Vec<&str> = errors.map(|one| one.path.as_str()).collect();
    if errors.is_empty() {
        return scenario;
    }
    let phase = Path::root().field("phases").index(0);
    let is_valid = |list: &str, number: usize| {
        let place = phase.field(list).index(number);
        !errors.iter().any(|error| error.starts_with(place.as_str()))
    };
    let first = &mut scenario.phases[0];
    retain_places(&mut first.faults, |at| is_valid("faults", at));
    retain_places(&mut first.changes, |at| is_valid("changes", at));
    scenario
}
