//! The faults and changes of one run, and their variations.

use super::data_fit::{can_shrink, has_data};
use super::faults::FaultDraws;
use super::operations::operation;
use super::rest::{HEALED, broken_member, persistent_outage, with_api_for_replacements};
use super::routines::routine;
use super::storage::MOVE_WINDOW;
use super::{
    SwarmWorld, databases, has_moments, has_operator, is_changing, moments, moves_local_data,
    partial_failures, procedures, storage, targets_procedures, targets_storage,
};
use crate::run::validate;
use crate::scenario::{Scenario, ScenarioChange};
use crate::suite::next_patch;
use quorate_manifest::diagnostic::{Path, Severity};
use quorate_manifest::manifest::{NodePool, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::{Seed, SeededRng};
use quorate_world::fault::{Fault, FaultCondition, retain_positions};
use serde_json::{Value, json};

/// An unreachable machine is replaced after this time. It is shorter than the default, to keep runs short.
const REPAIR_TIMEOUT: &str = "3m";

/// The time limit for serving clients again once the *core* has healed. The core is the whole cluster except the
/// failure domain that stays down.
const RECOVERY_LIMIT: &str = "30m";

/// The time limit for the cluster to converge once everything works.
const REPAIR_LIMIT: &str = "2h";

/// The maximum number of faults per run, excluding those from `persistent_outage`.
const MAX_FAULTS: u64 = 7;

/// Faults start within this time after an operation starts. Most operations have finished by then.
const OPERATION_TIME: Span = Span::from_secs(180);

/// The notice period of removals. About half of the wrong manifests are reverted before it ends.
const NOTICE: &str = "90s";

/// The operator's mistakes start within this time.
const MISTAKE_TIME: Span = Span::from_secs(300);

/// What happens in one run.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SwarmPlan {
    /// The duration of the first phase, in which anything may fail.
    duration: Span,
    /// Faults start within this time.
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
        if targets_procedures(world.number) {
            return Self::draw_procedure(world, rng);
        }
        if targets_storage(world.number) {
            return Self::draw_storage(world, rng);
        }
        if is_changing(world.number) {
            return Self::draw_operation(world, rng);
        }
        if let Some(plan) = Self::draw_partial_failure(world, seed) {
            return plan;
        }
        let duration = Span::from_secs(60 * (6 + rng.below(7)));
        let has_outage = world.is_built && rng.chance(0.75);
        let mut faults = if has_outage {
            persistent_outage(world, &mut rng)
        } else {
            Vec::new()
        };
        let changes = changes(world, &mut rng);
        let count = 1 + rng.below(MAX_FAULTS);
        let mut draws = FaultDraws::new(world, rng, duration);
        faults.extend((0..count).filter_map(|_| draws.fault()));
        Self {
            duration,
            within: duration,
            faults,
            changes,
        }
    }

    /// Draws a run with partial failures, or returns `None`. Uses a separate random stream, so that the other runs are
    /// not affected.
    fn draw_partial_failure(world: &SwarmWorld, seed: u64) -> Option<Self> {
        let mut rng = Seed(seed).stream_of(world.number, "swarm-partial-failure");
        let is_drawn = world.is_built && world.manifest().spec.avoids_degraded() && rng.chance(0.5);
        let faults = is_drawn.then(|| partial_failures::faults(world, &mut rng));
        Some(Self {
            duration: partial_failures::DURATION,
            within: partial_failures::DURATION,
            faults: faults.filter(|it| !it.is_empty())?,
            changes: Vec::new(),
        })
    }

    fn draw_operation(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let duration = Span::from_secs(60 * (5 + rng.below(11)));
        let change = operation(world, &mut rng);
        let members_stay = change.as_ref().is_none_or(|change| change.apply.is_none());
        let member_fault = broken_member(world, members_stay, &mut rng).filter(|_| rng.chance(0.4));
        let count = 1 + rng.below(MAX_FAULTS / 2 + 1);
        let mut draws = FaultDraws::new(world, rng, OPERATION_TIME);
        let others = (0..count).filter_map(|_| draws.fault());
        Self {
            duration,
            within: OPERATION_TIME,
            faults: member_fault.into_iter().chain(others).collect(),
            changes: change.into_iter().collect(),
        }
    }

    fn draw_mistakes(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let duration = MISTAKE_TIME + Span::from_secs(60 * (3 + rng.below(8)));
        let change = operation(world, &mut rng).filter(|_| rng.chance(0.4));
        let count = 2 + rng.below(MAX_FAULTS - 1);
        let mut draws = FaultDraws::new(world, rng, MISTAKE_TIME);
        Self {
            duration,
            within: MISTAKE_TIME,
            faults: (0..count).filter_map(|_| draws.fault()).collect(),
            changes: change.into_iter().collect(),
        }
    }

    fn draw_moment(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let duration = Span::from_secs(60 * (6 + rng.below(5)));
        let routine = routine(world, &mut rng);
        Self {
            duration: duration + routine.delay.unwrap_or_default(),
            within: OPERATION_TIME,
            faults: moments::faults(world, &routine, OPERATION_TIME, rng),
            changes: routine.changes(),
        }
    }

    fn draw_procedure(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let duration = Span::from_secs(60 * (8 + rng.below(8)));
        let routine = routine(world, &mut rng);
        let delay = routine.delay.unwrap_or_default();
        Self {
            duration: duration + delay,
            within: OPERATION_TIME + delay,
            faults: procedures::faults(world, &routine, OPERATION_TIME + delay, rng),
            changes: routine.changes(),
        }
    }

    fn draw_storage(world: &SwarmWorld, mut rng: SeededRng) -> Self {
        let duration = MOVE_WINDOW + Span::from_secs(60 * (1 + rng.below(10)));
        let routine = if moves_local_data(world.number) {
            databases::routine(world, &mut rng)
        } else {
            storage::routine(world, &mut rng)
        };
        let count = 1 + rng.below(MAX_FAULTS - 2);
        let mut draws = FaultDraws::new(world, rng, MOVE_WINDOW);
        let drawn = (0..count).filter_map(|_| draws.fault());
        Self {
            duration,
            within: MOVE_WINDOW,
            faults: routine
                .faults
                .iter()
                .map(moments::optional)
                .chain(drawn)
                .collect(),
            changes: routine.changes(),
        }
    }

    /// Randomly changes a part of the plan.
    pub(super) fn vary(&mut self, world: &SwarmWorld, seed: u64) {
        let rng = Seed(seed).stream_of(world.number, "swarm-variation");
        if has_moments(world.number) {
            // Draw the whole plan again, because faults at different moments could permanently destroy a majority of
            // the etcd members.
            *self = Self::draw_moment(world, rng);
            return;
        }
        if targets_procedures(world.number) {
            *self = Self::draw_procedure(world, rng);
            return;
        }
        let mut draws = FaultDraws::new(world, rng, self.within);
        for _ in 0..=draws.rng.below(3) {
            self.vary_once(&mut draws);
        }
    }

    /// Adds, removes or changes one fault. Keeps the faults from `persistent_outage`, because the recovery of the core
    /// depends on them.
    fn vary_once(&mut self, draws: &mut FaultDraws<'_>) {
        let changeable_faults = self.faults.iter().enumerate();
        let changeable_faults = changeable_faults.filter(|(_, fault)| fault.lasts_until.is_none());
        let changeable_faults: Vec<usize> = changeable_faults.map(|(at, _)| at).collect();
        let drawn = changeable_faults
            .get(draws.rng.below(changeable_faults.len() as u64) as usize)
            .copied();
        let (choice, Some(at)) = (draws.rng.below(6), drawn) else {
            return self.faults.extend(draws.fault());
        };
        let fault = &mut self.faults[at];
        match choice {
            0 => drop(self.faults.remove(at)),
            1 => fault.at = draws.start_time(),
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
            "name": "faults", "for": Duration(self.duration), "faults": faults, "changes": self.changes,
        })];
        if world.is_built {
            phases.push(json!({"name": "core healed", "for": RECOVERY_LIMIT, "until": "served"}));
        }
        phases.push(json!({"name": HEALED, "for": REPAIR_LIMIT, "until": "converged"}));
        if has_data(world.manifest()) || world.manifest().spec.storage.is_some() {
            // Faults may have destroyed a volume's last replica or Ceph's monitors, which no orchestrator can repair.
            phases[1]["changes"] = json!([{"restoreVolumes": true}]);
        }
        let mut orchestrator = json!({"patience": REPAIR_TIMEOUT});
        if has_moments(world.number)
            || (is_changing(world.number) && world.number.is_multiple_of(2))
        {
            // With these short times, the orchestrator sees transient states, and restarts before providers list what
            // it has created.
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
            "manifest": world.manifest_path,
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
    // Without clients, the etcd leader shows whether the core works.
    let has_cluster = world.manifest().spec.kubernetes.is_some();
    if world.is_built && world.clients.is_empty() && has_cluster {
        expected.push(json!({"measure": "leaderless", "in": "core healed", "atMost": "10m"}));
    }
    expected
}

/// Draws an upgrade, a pool resize, both or neither.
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
    let is_resizable = |pool: &&NodePool| pool.hosts.is_empty() && pool.roles == [Role::Worker];
    let pools: Vec<&NodePool> = spec.node_pools.iter().filter(is_resizable).collect();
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

/// Removes faults and changes that are invalid for this manifest, such as a partition of a single etcd member.
fn without_invalid_parts(mut scenario: Scenario, world: &SwarmWorld) -> Scenario {
    let findings = validate(&scenario, world.manifest());
    let errors = findings
        .iter()
        .filter(|one| one.severity == Severity::Error);
    let errors: Vec<&str> = errors.map(|one| one.path.as_str()).collect();
    if errors.is_empty() {
        return scenario;
    }
    let phase = Path::root().field("phases").index(0);
    let is_valid = |list: &str, number: usize| {
        let path = phase.field(list).index(number);
        !errors.iter().any(|error| error.starts_with(path.as_str()))
    };
    let first = &mut scenario.phases[0];
    retain_positions(&mut first.faults, |at| is_valid("faults", at));
    retain_positions(&mut first.changes, |at| is_valid("changes", at));
    scenario
}
