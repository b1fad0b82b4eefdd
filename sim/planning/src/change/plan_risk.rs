//! Tracks the etcd members through the steps of a plan: how many may fail, and the risk that too many do.

use super::{ForecastStep, VolumeTolerance, minutes};
use crate::design::Design;
use quorate_manifest::manifest::Role;
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_model::domains::DomainKind;
use quorate_model::resource::ResourceId;
use quorate_reconcile::plan::{Plan, Step, WaitCondition};
use quorate_reconcile::quorum::MemberChange;
use std::collections::{BTreeMap, BTreeSet};

const YEAR_MINUTES: f64 = crate::reliability::YEAR_MINUTES;

/// The parts of a forecast that follow from the plan's steps. `ChangeForecast` describes the fields.
pub(super) struct PlanRisk {
    pub(super) steps: Vec<ForecastStep>,
    pub(super) least_failure_tolerance: Option<i64>,
    pub(super) zero_tolerance_minutes: f64,
    pub(super) quorum_risk: f64,
}

/// Calculates the risk, step by step in order of earliest start. `designs` has the old and the new design, and `rates`
/// has the failures per year of each design's domains.
pub(super) fn plan_risk(plan: &Plan, designs: &[&Design; 2], rates: &[Vec<f64>]) -> PlanRisk {
    let starts = earliest_starts(plan);
    let mut order: Vec<usize> = (0..plan.steps.len()).collect();
    order.sort_by_key(|at| (starts[*at], *at));
    let mut voters: BTreeSet<ResourceId> = members(designs[0]);
    let has_etcd = !voters.is_empty();
    // The restarting members, each with the end of its restart. Other steps may start in the meantime.
    let mut restarts = Vec::<(Span, &ResourceId)>::new();
    let mut result = PlanRisk {
        steps: Vec::new(),
        // A plan without steps leaves etcd as it is.
        least_failure_tolerance: (has_etcd && plan.steps.is_empty())
            .then(|| failure_tolerance(&voters, &serving(&voters, &restarts))),
        zero_tolerance_minutes: 0.0,
        quorum_risk: 0.0,
    };
    let end = starts
        .iter()
        .zip(&plan.steps)
        .map(|(at, step)| *at + duration_of(step))
        .max();
    let end = end.unwrap_or(Span::ZERO);
    let domains = member_domains(designs, rates);
    let copy_time_by_step = copy_times(plan);
    // Cache the fatal failure rates, because thousands of steps leave the members unchanged.
    let mut cache = BTreeMap::<(BTreeSet<ResourceId>, i64), f64>::new();
    for (position, at) in order.iter().enumerate() {
        let step = &plan.steps[*at];
        let start = starts[*at];
        restarts.retain(|(end, _)| *end > start);
        restarts.extend(restarted(step.change.as_ref()).map(|id| (start + duration_of(step), id)));
        apply_member_change(step.change.as_ref(), &mut voters);
        let tolerance = has_etcd.then(|| failure_tolerance(&voters, &serving(&voters, &restarts)));
        if let Some(tolerance) = tolerance {
            result.least_failure_tolerance = Some(
                result
                    .least_failure_tolerance
                    .map_or(tolerance, |least| least.min(tolerance)),
            );
        }
        let next = order.get(position + 1).map_or(end, |next| starts[*next]);
        let mut from = start;
        while has_etcd && from < next {
            restarts.retain(|(end, _)| *end > from);
            let ends = restarts.iter().map(|(end, _)| *end);
            let until = ends.fold(next, Span::min);
            let interval = minutes(until - from);
            let serving = serving(&voters, &restarts);
            let tolerance = failure_tolerance(&voters, &serving);
            result.zero_tolerance_minutes += if tolerance <= 0 { interval } else { 0.0 };
            let per_year =
                cache
                    .entry((serving, tolerance))
                    .or_insert_with_key(|(serving, tolerance)| {
                        fatal_failures_per_year(&domains, serving, *tolerance)
                    });
            result.quorum_risk += *per_year * interval / YEAR_MINUTES;
            from = until;
        }
        if !is_read_only(step) {
            let duration = step.expected + copy_time_by_step.get(at).copied().unwrap_or_default();
            result
                .steps
                .push(forecast_step(step, start, duration, tolerance));
        }
    }
    result
}

fn forecast_step(step: &Step, start: Span, duration: Span, tolerance: Option<i64>) -> ForecastStep {
    let data = step.data.as_deref();
    ForecastStep {
        title: step.title(),
        reason: step.reason.clone(),
        start_minutes: minutes(start),
        duration_minutes: minutes(duration),
        reversible: step.reversible.to_string(),
        failure_tolerance: tolerance,
        data_tolerance: data.and_then(|data| data.tolerance.as_ref().map(VolumeTolerance::from)),
        loses: data.map_or_else(Vec::new, |data| data.lost.clone()),
    }
}

/// For each step that starts an evacuation or removes a replica: how long the plan then waits for replicas to move.
fn copy_times(plan: &Plan) -> BTreeMap<usize, Span> {
    let waits = plan.steps.iter();
    let waits = waits.filter(|step| {
        step.until
            .and_then(WaitCondition::completed_disruption)
            .is_some()
    });
    let awaited = waits.flat_map(|wait| wait.after.iter().map(|at| (*at as usize, wait.expected)));
    awaited
        .filter(|(at, _)| matches!(plan.steps[*at].verb, Verb::Evacuate | Verb::Retire))
        .collect()
}

fn is_read_only(step: &Step) -> bool {
    matches!(
        step.verb,
        Verb::List | Verb::Await | Verb::Probe | Verb::Read
    )
}

/// The earliest start of each step, relative to the start of the plan.
fn earliest_starts(plan: &Plan) -> Vec<Span> {
    let mut starts = Vec::<Span>::with_capacity(plan.steps.len());
    for step in &plan.steps {
        let prerequisites = step.after.iter().chain(&step.settled);
        let ends = prerequisites.map(|at| {
            let at = *at as usize;
            starts[at] + duration_of(&plan.steps[at])
        });
        starts.push(ends.max().unwrap_or(Span::ZERO));
    }
    starts
}

fn duration_of(step: &Step) -> Span {
    match step.until {
        Some(WaitCondition::Elapsed(span)) => span.max(step.expected),
        _ => step.expected,
    }
}

fn members(design: &Design) -> BTreeSet<ResourceId> {
    let nodes = design.nodes_with_role(Role::ControlPlane);
    nodes.map(|at| design.nodes()[at].id.clone()).collect()
}

fn apply_member_change(change: Option<&MemberChange>, voters: &mut BTreeSet<ResourceId>) {
    match change {
        Some(MemberChange::Promote(id)) => {
            voters.insert(id.clone());
        }
        Some(MemberChange::Remove(id)) => {
            voters.remove(id);
        }
        Some(
            MemberChange::AddLearner(_) | MemberChange::MoveLeader(_) | MemberChange::Restart(_),
        )
        | None => {}
    }
}

/// The member that does not respond while a step with this change runs.
fn restarted(change: Option<&MemberChange>) -> Option<&ResourceId> {
    match change? {
        MemberChange::Restart(id) => Some(id),
        MemberChange::AddLearner(_)
        | MemberChange::MoveLeader(_)
        | MemberChange::Promote(_)
        | MemberChange::Remove(_) => None,
    }
}

/// The voting members that are not restarting.
fn serving(
    voters: &BTreeSet<ResourceId>,
    restarts: &[(Span, &ResourceId)],
) -> BTreeSet<ResourceId> {
    let responds = |id: &&ResourceId| restarts.iter().all(|(_, restarting)| restarting != id);
    voters.iter().filter(responds).cloned().collect()
}

fn failure_tolerance(voters: &BTreeSet<ResourceId>, serving: &BTreeSet<ResourceId>) -> i64 {
    serving.len() as i64 - quorum(voters.len()) as i64
}

/// A failure domain of the old or the new design.
struct MemberDomain<'a> {
    failures_per_year: f64,
    /// The control plane nodes of both designs that are in the domain.
    members: BTreeSet<&'a ResourceId>,
}

fn member_domains<'a>(designs: &[&'a Design; 2], rates: &[Vec<f64>]) -> Vec<MemberDomain<'a>> {
    let mut index_of = BTreeMap::<(DomainKind, &str), usize>::new();
    let mut domains: Vec<MemberDomain<'a>> = Vec::new();
    for (design, rates) in designs.iter().zip(rates) {
        let nodes = design.nodes();
        let members: BTreeSet<usize> = design.nodes_with_role(Role::ControlPlane).collect();
        for (domain, per_year) in design.domains.iter().zip(rates) {
            let at = *index_of
                .entry((domain.kind, &domain.name))
                .or_insert_with(|| {
                    domains.push(MemberDomain {
                        failures_per_year: *per_year,
                        members: BTreeSet::new(),
                    });
                    domains.len() - 1
                });
            let inside = domain.nodes.intersection(&members);
            let inside = inside.map(|node| &nodes[*node].id);
            domains[at].members.extend(inside);
        }
    }
    domains
}

/// The yearly rate of single-domain failures that would take down more serving members than etcd tolerates.
fn fatal_failures_per_year(
    domains: &[MemberDomain<'_>],
    serving: &BTreeSet<ResourceId>,
    tolerance: i64,
) -> f64 {
    let fatal = domains.iter().filter(|domain| {
        let affected = domain.members.iter().filter(|id| serving.contains(**id));
        affected.count() as i64 > tolerance
    });
    fatal.map(|domain| domain.failures_per_year).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::tests::design;
    use quorate_model::call::AdapterId;
    use quorate_model::resource::Kind;
    use quorate_reconcile::plan::Reversibility;
    use serde_json::{Value, json};

    fn step(seconds: u64, after: &[u32], change: Option<MemberChange>) -> Step {
        Step {
            resource: ResourceId::new("shop/w/1"),
            kind: Kind::Worker,
            verb: Verb::Update,
            adapter: AdapterId::Machines,
            desired: None,
            reason: String::new(),
            deviation: None,
            after: after.to_vec(),
            settled: Vec::new(),
            reversible: Reversibility::Reversible,
            expected: Span::from_secs(seconds),
            deadline: Span::from_secs(seconds),
            change,
            tolerance: None,
            until: None,
            budgets: Vec::new(),
            data: None,
        }
    }

    #[test]
    fn member_is_missing_for_its_whole_restart() {
        let three = design(&[("w", "a", "fsn1", 1, 4, None)], &json!([]), &Value::Null);
        let member = members(&three).pop_first().expect("three members");
        let plan = Plan {
            steps: vec![
                step(60, &[], Some(MemberChange::Restart(member))),
                // This step starts together with the restart, and finishes before it.
                step(10, &[], None),
                step(110, &[1], None),
            ],
            ..Plan::default()
        };
        let rates = vec![vec![1.0; three.domains.len()]; 2];
        let found = plan_risk(&plan, &[&three, &three], &rates);
        assert_eq!(found.least_failure_tolerance, Some(0));
        assert!(
            (found.zero_tolerance_minutes - 1.0).abs() < 1e-9,
            "{}",
            found.zero_tolerance_minutes
        );
        let tolerance: Vec<_> = found
            .steps
            .iter()
            .map(|step| step.failure_tolerance)
            .collect();
        assert_eq!(tolerance, [Some(0), Some(0), Some(0)]);
    }
}
