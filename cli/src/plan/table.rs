//! A plan for people: one line for each step, then the totals.

use super::{PlanSource, PlanTotals, ShownPlan};
use quorate_engine::plan::{Plan, Step};
use quorate_engine::seam::{CertificateReport, Verb};
use quorate_report::terminal::Width;
use quorate_report::{PageTable, count_text, plain};
use std::fmt::Write as _;

/// Number of steps that are shown without `--full`.
const STEPS_SHOWN: usize = 200;

/// Number of dependencies of a step that are shown without `--full`.
const DEPENDENCIES_SHOWN: usize = 4;

/// Number of disruption budgets beside a drain that are shown without `--full`.
const BUDGETS_SHOWN: usize = 3;

const HEAD: [&str; 9] = [
    "#",
    "action",
    "resource",
    "reason",
    "after",
    "undo",
    "takes",
    "etcd after it",
    "data after it",
];

/// The plan as a table.
pub(super) fn table(planned: &ShownPlan, full: bool, width: Width) -> String {
    let plan = &planned.plan;
    let mut out = String::new();
    let world = match planned.source {
        PlanSource::Nothing => "nothing",
        PlanSource::Saved => "the saved observation",
        PlanSource::World => "what exists now",
    };
    let cluster = plain(&planned.cluster);
    if plan.is_empty() {
        out.push_str(&without_steps(&cluster, world, plan));
    } else {
        let _ = writeln!(out, "Plan for cluster {cluster}, starting from {world}");
        for sentence in planned.consequences.sentences() {
            let _ = writeln!(out, "{}", plain(&sentence));
        }
        if let Some(tolerance) = plan.tolerance {
            let _ = writeln!(out, "etcd now: {tolerance}");
        }
        if let Some(tolerance) = &plan.data_tolerance {
            let _ = writeln!(out, "Data now: {}", plain(&tolerance.in_words()));
        }
        if let Some(timing) = planned
            .timing
            .as_ref()
            .filter(|timing| !timing.is_default())
        {
            let _ = writeln!(out, "etcd has {}", plain(&timing.reason()));
        }
        out.push('\n');
        steps(&mut out, &plan.steps, full, width);
        totals(&mut out, planned);
        harm_to_data(&mut out, &plan.steps);
    }
    if let Some(end) = planned.certificates.and_then(certificates_end) {
        let _ = writeln!(out, "Certificates of control planes end on {end}.");
    }
    if !planned.diskless.is_empty() {
        let _ = writeln!(
            out,
            "\nThis version cannot add `disks` at the providers of these node pools: {}\n  \
             Longhorn stores volumes on the machine's system disk; Ceph needs workers with an \
             empty disk at AWS, Azure, Google Cloud or OpenStack, or your own hosts (type static)",
            plain(&planned.diskless.join(", "))
        );
    }
    if !planned.without_adapter.is_empty() {
        let _ = writeln!(
            out,
            "\nThis version can only plan and simulate these providers, and `quorate apply` refuses \
             them: {}",
            plain(&planned.without_adapter.join(", "))
        );
    }
    let unchanged = [
        ("Left unchanged on purpose", &plan.held),
        ("Closed outside Quorate, and left so", &plan.closed),
        ("Maintenance that comes later", &plan.later),
    ];
    for (title, resources) in unchanged.iter().filter(|(_, all)| !all.is_empty()) {
        let _ = writeln!(out, "\n{title}:");
        for held in *resources {
            let _ = writeln!(
                out,
                "  {}: {}",
                plain(held.resource.as_str()),
                plain(&held.reason)
            );
        }
    }
    out
}

/// When the first certificate ends.
#[cfg(any(feature = "live", feature = "reports"))]
fn certificates_end(certificates: CertificateReport) -> Option<String> {
    let ms = certificates.expires_s.saturating_mul(1_000);
    Some(crate::calendar::minute(ms))
}

/// The same in a build without a calendar.
#[cfg(not(any(feature = "live", feature = "reports")))]
fn certificates_end(_: CertificateReport) -> Option<String> {
    None
}

fn steps(out: &mut String, steps: &[Step], full: bool, width: Width) {
    let shown = if full {
        steps.len()
    } else {
        STEPS_SHOWN.min(steps.len())
    };
    let rows = steps[..shown].iter().enumerate();
    let rows = rows.map(|(index, step)| row(index, step, full));
    let has_data = |step: &Step| {
        step.data
            .as_ref()
            .is_some_and(|data| data.tolerance.is_some())
    };
    let table = if steps.iter().any(has_data) {
        PageTable::of_words(HEAD, rows)
    } else {
        PageTable::of_words(without_last(HEAD), rows.map(without_last))
    };
    let table = table.with_numbers(&[0, 6]);
    out.push_str(&quorate_report::terminal::table(&table, width));
    if let more @ 1.. = steps.len() - shown {
        let _ = writeln!(out, "… and {more} more; `--full` shows all");
    }
}

fn without_last<T>([cells @ .., _]: [T; HEAD.len()]) -> [T; HEAD.len() - 1] {
    cells
}

/// Names every claim that `spec.volumes` lets the plan harm, however long the plan is.
fn harm_to_data(out: &mut String, steps: &[Step]) {
    let effects = || {
        steps
            .iter()
            .filter_map(|step| Some((step, step.data.as_ref()?)))
    };
    let lost = effects().map(|(step, data)| (step, &data.lost));
    // The steps that remove a machine repeat what its drain says.
    let drains = effects().filter(|(step, _)| step.verb == Verb::Drain);
    let interrupted = drains.map(|(step, data)| (step, &data.interrupted));
    for (title, mut harmed) in [
        ("These LOSE THEIR DATA", lost.collect::<Vec<_>>()),
        ("These take no writes for a while", interrupted.collect()),
    ] {
        harmed.retain(|(_, claims)| !claims.is_empty());
        if !harmed.is_empty() {
            let _ = writeln!(out, "\n{title}, as spec.volumes allows:");
        }
        for (step, claims) in harmed {
            let _ = writeln!(
                out,
                "  {}: {}",
                plain(&step.title()),
                plain(&claims.join(", "))
            );
        }
    }
}

fn row(index: usize, step: &Step, full: bool) -> [String; HEAD.len()] {
    [
        (index + 1).to_string(),
        step.verb.to_string(),
        step.resource.to_string(),
        reason(step, full),
        after(step, full),
        step.reversible.to_string(),
        step.expected.to_string(),
        step.tolerance
            .map(|tolerance| tolerance.to_string())
            .unwrap_or_default(),
        (step.data.as_ref())
            .and_then(|data| Some(data.tolerance.as_ref()?.to_string()))
            .unwrap_or_default(),
    ]
}

/// The reason for a step, and the disruption budgets that would hold it up.
fn reason(step: &Step, full: bool) -> String {
    let shown = if full {
        step.budgets.len()
    } else {
        BUDGETS_SHOWN.min(step.budgets.len())
    };
    let mut text = step.reason.clone();
    for budget in &step.budgets[..shown] {
        let _ = write!(text, "; {budget}");
    }
    if let more @ 1.. = step.budgets.len() - shown {
        let _ = write!(text, "; {more} more budgets");
    }
    text
}

/// Numbers of the steps that this one waits for. Those in brackets must end, but may fail.
fn after(step: &Step, full: bool) -> String {
    let hard = step.after.iter().map(|before| (before + 1).to_string());
    let soft = step
        .settled
        .iter()
        .map(|before| format!("({})", before + 1));
    let all: Vec<String> = hard.chain(soft).collect();
    if full || all.len() <= DEPENDENCIES_SHOWN {
        return all.join(" ");
    }
    format!(
        "{} +{}",
        all[..DEPENDENCIES_SHOWN].join(" "),
        all.len() - DEPENDENCIES_SHOWN
    )
}

fn totals(out: &mut String, planned: &ShownPlan) {
    let totals = PlanTotals::of(&planned.plan);
    let verbs: Vec<String> = totals
        .by_verb
        .iter()
        .map(|(verb, count)| format!("{count} {verb}"))
        .collect();
    let steps = count_text(planned.plan.steps.len(), "step");
    let _ = writeln!(out, "\n{steps}: {}", verbs.join(", "));
    let _ = writeln!(
        out,
        "Expected duration: {} with parallel steps, {} one by one.",
        totals.critical_path, totals.sum
    );
    if planned
        .plan
        .steps
        .iter()
        .any(|step| !step.settled.is_empty())
    {
        let _ = writeln!(
            out,
            "A number in brackets: that step must have ended, even if it failed."
        );
    }
    let mut steps = planned.plan.steps.iter();
    if let Some(drain) = steps.find(|step| !step.budgets.is_empty()) {
        let _ = writeln!(
            out,
            "Disruption budgets hold up a drain, which fails after {}: let each of them spare a pod \
             first.",
            drain.deadline
        );
    }
}

/// The first line of a plan without steps.
fn without_steps(cluster: &str, world: &str, plan: &Plan) -> String {
    let what = match plan.held.is_empty() {
        true => "nothing to do",
        false => "nothing can be done now",
    };
    format!("Plan for cluster {cluster}, starting from {world}: {what}\n")
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn table_lists_steps_in_order() {
        insta::assert_snapshot!(table(&sample::planned(), false, Width::Unlimited));
    }

    #[test]
    fn table_shortens_long_plans() {
        let long = sample::long(300);
        let short = table(&long, false, Width::Unlimited);
        assert!(
            short.contains("… and 100 more") && short.contains("1 2 3 4 +5"),
            "{short}"
        );
        let full = table(&long, true, Width::Unlimited);
        assert!(
            full.contains("shop/w/299") && full.contains("1 2 3 4 5 6 7 8 9"),
            "{full}"
        );
        assert!(!full.contains('…'));
    }

    #[test]
    fn table_names_budgets_that_hold_up_a_drain() {
        let text = table(&sample::drained(), false, Width::Unlimited);
        let named = "its pods move away; disruption budget default/db never lets a pod go";
        assert!(text.contains(named), "{text}");
        assert!(
            text.contains("hold up a drain, which fails after 15"),
            "{text}"
        );
        let text = table(&sample::planned(), false, Width::Unlimited);
        assert!(!text.contains("isruption budget"), "{text}");
    }

    #[test]
    fn table_shows_the_data_beside_etcd_and_who_loses_them() {
        let text = table(&sample::with_data(), false, Width::Unlimited);
        for expected in [
            "Data now: 3/3, tolerates 2 (the copies of shop/db; no data are lost with 2 machines)",
            "data after it",
            "2/3, tolerates 1",
            "These LOSE THEIR DATA, as spec.volumes allows:\n  delete shop/w/1: shop/cache\n",
        ] {
            assert!(text.contains(expected), "{text}");
        }
        assert!(!text.contains("take no writes"), "{text}");
    }

    #[test]
    fn empty_plan_is_reported() {
        assert_eq!(
            table(&sample::long(0), false, Width::Unlimited),
            "Plan for cluster shop, starting from nothing: nothing to do\n"
        );
    }
}
