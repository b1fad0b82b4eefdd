//! etcd's members along the steps of a plan: how many may fail, and the risk that too many do.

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

/// The risk during a plan.
pub(super) struct PlanRisk {
    pub(super) steps: Vec<ForecastStep>,
    pub(super) least_failure_tolerance: Option<i64>,
    pub(super) bare_minutes: f64,
    pub(super) risk: f64,
}

/// Follows the steps in the order in which they can begin at the earliest.
pub(super) fn plan_risk(plan: &Plan, designs: &[&Design; 2], rates: &[Vec<f64>]) -> PlanRisk {
    let begins = earliest_starts(plan);
    let mut order: Vec<usize> = (0..plan.steps.len()).collect();
    order.sort_by_key(|at| (begins[*at], *at));
    let mut voters: BTreeSet<ResourceId> = members(designs[0]);
    let whole = !voters.is_empty();
    // Members that restart, and until when. Other steps may begin meanwhile.
    let mut restarts = Vec::<(Span, &ResourceId)>::new();
    let mut walked = PlanRisk {
        steps: Vec::new(),
        // A plan without steps leaves etcd as it is.
        least_failure_tolerance: (whole && plan.steps.is_empty())
            .then(|| failure_tolerance(&voters, &serving(&voters, &restarts))),
        bare_minutes: 0.0,
        risk: 0.0,
    };
    let end = begins
        .iter()
        .zip(&plan.steps)
        .map(|(at, step)| *at + length(step))
        .max();
    let end = end.unwrap_or(Span::ZERO);
    let domains = member_domains(designs, rates);
    let copying = copy_times(plan);
    // Thousands of steps leave the members as they are.
    let mut known = BTreeMap::<(BTreeSet<ResourceId>, i64), f64>::new();
    for (turn, at) in order.iter().enumerate() {
        let step = &plan.steps[*at];
        let begin = begins[*at];
        restarts.retain(|(end, _)| *end > begin);
        restarts.extend(restarted(step.change.as_ref()).map(|id| (begin + length(step), id)));
        apply_member_change(step.change.as_ref(), &mut voters);
        let slack = whole.then(|| failure_tolerance(&voters, &serving(&voters, &restarts)));
        if let Some(slack) = slack {
            walked.least_failure_tolerance = Some(
                walked
                    .least_failure_tolerance
                    .map_or(slack, |least| least.min(slack)),
            );
        }
        let next = order.get(turn + 1).map_or(end, |next| begins[*next]);
        let mut from = begin;
        while whole && from < next {
            restarts.retain(|(end, _)| *end > from);
            let ends = restarts.iter().map(|(end, _)| *end);
            let until = ends.fold(next, Span::min);
            let stretch = minutes(until - from);
            let serving = serving(&voters, &restarts);
            let slack = failure_tolerance(&voters, &serving);
            walked.bare_minutes += if slack <= 0 { stretch } else { 0.0 };
            let per_year = known
                .entry((serving, slack))
                .or_insert_with_key(|(serving, slack)| {
                    fatal_failures_per_year(&domains, serving, *slack)
                });
            walked.risk += *per_year * stretch / YEAR_MINUTES;
            from = until;
        }
        if !reads(step) {
            let takes = step.expected + copying.get(at).copied().unwrap_or_default();
            walked.steps.push(forecast_step(step, begin, takes, slack));
        }
    }
    walked
}

fn forecast_step(step: &Step, begin: Span, takes: Span, tolerance: Option<i64>) -> ForecastStep {
    let data = step.data.as_deref();
    ForecastStep {
        title: step.title(),
        reason: step.reason.clone(),
        begins: minutes(begin),
        lasts: minutes(takes),
        reversible: step.reversible.to_string(),
        failure_tolerance: tolerance,
        data_tolerance: data.and_then(|data| data.tolerance.as_ref().map(VolumeTolerance::from)),
        loses: data.map_or_else(Vec::new, |data| data.lost.clone()),
    }
}

/// For each step that begins an evacuation or gives up a replica: how long the plan then waits for the copies.
fn copy_times(plan: &Plan) -> BTreeMap<usize, Span> {
    let waits = plan.steps.iter();
    let waits = waits.filter(|step| step.until.and_then(WaitCondition::ends).is_some());
    let before = waits.flat_map(|wait| wait.after.iter().map(|at| (*at as usize, wait.expected)));
    before
        .filter(|(at, _)| matches!(plan.steps[*at].verb, Verb::Evacuate | Verb::Retire))
        .collect()
}

fn reads(step: &Step) -> bool {
    matches!(
        step.verb,
        Verb::List | Verb::Await | Verb::Probe | Verb::Read
    )
}

/// The earliest begin of each step, from the begin of the plan.
fn earliest_starts(plan: &Plan) -> Vec<Span> {
    let mut begins = Vec::<Span>::with_capacity(plan.steps.len());
    for step in &plan.steps {
        let needs = step.after.iter().chain(&step.settled);
        let ends = needs.map(|at| {
            let at = *at as usize;
            begins[at] + length(&plan.steps[at])
        });
        begins.push(ends.max().unwrap_or(Span::ZERO));
    }
    begins
}

fn length(step: &Step) -> Span {
    match step.until {
        Some(WaitCondition::Elapsed(span)) => span.max(step.expected),
        _ => step.expected,
    }
}

fn members(design: &Design) -> BTreeSet<ResourceId> {
    let of = design.nodes_with_role(Role::ControlPlane);
    of.map(|at| design.nodes()[at].id.clone()).collect()
}

/// Applies a step's change to the voters.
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

/// The member that does not answer while a step with this change runs.
fn restarted(change: Option<&MemberChange>) -> Option<&ResourceId> {
    match change? {
        MemberChange::Restart(id) => Some(id),
        MemberChange::AddLearner(_)
        | MemberChange::MoveLeader(_)
        | MemberChange::Promote(_)
        | MemberChange::Remove(_) => None,
    }
}

/// The voters that answer.
fn serving(
    voters: &BTreeSet<ResourceId>,
    restarts: &[(Span, &ResourceId)],
) -> BTreeSet<ResourceId> {
    let answers = |id: &&ResourceId| restarts.iter().all(|(_, away)| away != id);
    voters.iter().filter(answers).cloned().collect()
}

fn failure_tolerance(voters: &BTreeSet<ResourceId>, serving: &BTreeSet<ResourceId>) -> i64 {
    serving.len() as i64 - quorum(voters.len()) as i64
}

/// A failure domain of either design.
struct MemberDomain<'a> {
    /// Failures a year.
    per_year: f64,
    /// The control planes in it, of both designs.
    members: BTreeSet<&'a ResourceId>,
}

fn member_domains<'a>(designs: &[&'a Design; 2], rates: &[Vec<f64>]) -> Vec<MemberDomain<'a>> {
    let mut known = BTreeMap::<(DomainKind, &str), usize>::new();
    let mut domains: Vec<MemberDomain<'a>> = Vec::new();
    for (design, rates) in designs.iter().zip(rates) {
        let nodes = design.nodes();
        let members: BTreeSet<usize> = design.nodes_with_role(Role::ControlPlane).collect();
        for (domain, per_year) in design.domains.iter().zip(rates) {
            let at = *known.entry((domain.kind, &domain.name)).or_insert_with(|| {
                domains.push(MemberDomain {
                    per_year: *per_year,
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

/// Failures a year of single domains that would take more of the serving members than may fail.
fn fatal_failures_per_year(
    domains: &[MemberDomain<'_>],
    serving: &BTreeSet<ResourceId>,
    slack: i64,
) -> f64 {
    let fatal = domains.iter().filter(|domain| {
        let hit = domain.members.iter().filter(|id| serving.contains(**id));
        hit.count() as i64 > slack
    });
    fatal.map(|domain| domain.per_year).sum()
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
                // It begins at the same time, and ends before the restart does.
                step(10, &[], None),
                step(110, &[1], None),
            ],
            ..Plan::default()
        };
        let rates = vec![vec![1.0; three.domains.len()]; 2];
        let found = plan_risk(&plan, &[&three, &three], &rates);
        assert_eq!(found.least_failure_tolerance, Some(0));
        assert!(
            (found.bare_minutes - 1.0).abs() < 1e-9,
            "{}",
            found.bare_minutes
        );
        let tolerance: Vec<_> = found
            .steps
            .iter()
            .map(|step| step.failure_tolerance)
            .collect();
        assert_eq!(tolerance, [Some(0), Some(0), Some(0)]);
    }
}
