//! The steps of a plan as a table: one line for each step, then the totals.

use super::PlanTotals;
use quorate_manifest::text::count_text;
use quorate_pages::PageTable;
use quorate_pages::terminal::Width;
use quorate_reconcile::plan::{Plan, Step};
use std::fmt::Write as _;

/// The maximum number of PodDisruptionBudgets that are shown for a drain without `--full`.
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

pub(super) fn table(plan: &Plan, width: Width) -> String {
    let steps = &plan.steps;
    let rows = steps.iter().enumerate();
    let rows = rows.map(|(index, step)| row(index, step));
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
    let mut out = quorate_pages::terminal::table(&table, width);
    write_totals(&mut out, plan);
    out
}

fn without_last<T>([cells @ .., _]: [T; HEAD.len()]) -> [T; HEAD.len() - 1] {
    cells
}

fn row(index: usize, step: &Step) -> [String; HEAD.len()] {
    [
        (index + 1).to_string(),
        step.verb.to_string(),
        step.resource.to_string(),
        reason(step, true),
        dependencies(step),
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

/// Returns the reason for a step, followed by the PodDisruptionBudgets that would block it.
pub(super) fn reason(step: &Step, full: bool) -> String {
    let count = if full {
        step.budgets.len()
    } else {
        BUDGETS_SHOWN.min(step.budgets.len())
    };
    let mut text = step.reason.clone();
    for budget in &step.budgets[..count] {
        let _ = write!(text, "; {budget}");
    }
    if let more @ 1.. = step.budgets.len() - count {
        let _ = write!(text, "; and {more} more PodDisruptionBudgets");
    }
    text
}

/// Lists the numbers of the steps that `step` waits for. Steps in parentheses must finish, but may fail.
fn dependencies(step: &Step) -> String {
    let must_succeed = step.after.iter().map(|before| (before + 1).to_string());
    let must_finish = step
        .settled
        .iter()
        .map(|before| format!("({})", before + 1));
    let all: Vec<String> = must_succeed.chain(must_finish).collect();
    all.join(" ")
}

fn write_totals(out: &mut String, plan: &Plan) {
    let totals = PlanTotals::of(plan);
    let verbs: Vec<String> = totals
        .by_verb
        .iter()
        .map(|(verb, count)| format!("{count} {verb}"))
        .collect();
    let steps = count_text(plan.steps.len(), "step");
    let _ = writeln!(out, "\n{steps}: {}", verbs.join(", "));
    let _ = writeln!(
        out,
        "Expected duration: {} with parallel steps, {} one by one.",
        totals.critical_path, totals.sequential
    );
    if plan.steps.iter().any(|step| !step.settled.is_empty()) {
        let _ = writeln!(
            out,
            "A step in parentheses must finish first, but does not have to succeed."
        );
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn table_lists_steps_in_order() {
        insta::assert_snapshot!(table(&sample::planned().plan, Width::Unlimited));
    }

    #[test]
    fn table_has_all_steps_and_dependencies() {
        let full = table(&sample::with_steps(300).plan, Width::Unlimited);
        assert!(
            full.contains("shop/w/299") && full.contains("1 2 3 4 5 6 7 8 9"),
            "{full}"
        );
    }
}
