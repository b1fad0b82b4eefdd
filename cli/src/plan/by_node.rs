//! The steps of a plan, grouped by node. Nodes with equal steps share one entry.

use super::lists::{first_names, grouped, item};
use super::table::reason;
use quorate_manifest::text::count_text;
use quorate_model::call::Verb;
use quorate_pages::terminal::Width;
use quorate_reconcile::plan::{Deviation, Reversibility, Step, WaitCondition};
use std::fmt::Write as _;

/// The maximum number of entries to show. An entry with an irreversible step is always shown, with all its nodes.
const ENTRIES_SHOWN: usize = 50;

/// The maximum number of nodes that one entry lists.
const NODES_SHOWN: usize = 10;

/// Renders an entry for each node. Resources that belong to no node, such as networks, get their own entries.
pub(super) fn text(steps: &[Step], width: Width) -> String {
    let nodes = grouped(steps.iter().map(|step| (step.resource.machine(), step)));
    let nodes = nodes.into_iter();
    let entries = grouped(nodes.map(|(node, steps)| {
        let is_irreversible = steps
            .iter()
            .any(|it| it.reversible == Reversibility::Irreversible);
        ((lines(&steps), is_irreversible), node.to_string())
    }));
    let mut out = "Steps by node (`--full` lists every step in order):\n".to_owned();
    let mut more = 0;
    for (index, ((lines, is_irreversible), nodes)) in entries.into_iter().enumerate() {
        if index >= ENTRIES_SHOWN && !is_irreversible {
            more += nodes.len();
            continue;
        }
        let max_names = if is_irreversible {
            nodes.len()
        } else {
            NODES_SHOWN
        };
        out.push_str(&item(&first_names(&nodes, max_names), 2, width));
        out.extend(lines.iter().map(|line| item(line, 6, width)));
    }
    if more > 0 {
        let more = count_text(more, "more resource");
        let _ = writeln!(out, "  and the steps of {more}; use --full");
    }
    out
}

/// Renders the steps of one node. Consecutive steps with the same remark share a line.
fn lines(steps: &[&Step]) -> Vec<String> {
    steps
        .chunk_by(|a, b| remark(a) == remark(b))
        .map(|run| {
            let by_verb = run.chunk_by(|a, b| a.verb == b.verb);
            let actions: Vec<String> = by_verb.map(action).collect();
            format!("{}{}", actions.join("; "), remark(run[0]))
        })
        .collect()
}

/// Renders steps that share a verb, such as `create host, peer`.
fn action(steps: &[&Step]) -> String {
    let parts: Vec<String> = steps.iter().map(|step| part(step)).collect();
    format!("{} {}", steps[0].verb, parts.join(", "))
}

/// Returns the resource's name within its node, such as `etcd`, or its kind if the ID has no such part.
fn part(step: &Step) -> String {
    let part = step.resource.as_str().splitn(4, '/').nth(3);
    part.map_or_else(|| step.kind.to_string(), str::to_owned)
}

/// Renders the details that follow an action: its risk, its reason, and the failure tolerance after it.
fn remark(step: &Step) -> String {
    let mut text = String::new();
    if step.reversible == Reversibility::Irreversible {
        text.push_str(" (irreversible)");
    }
    let awaits_machine = step.until == Some(WaitCondition::Running);
    let is_absent = step.deviation == Some(Deviation::Absent(None));
    if !is_absent && step.verb != Verb::Promote && !awaits_machine {
        let _ = write!(text, ": {}", reason(step, false));
    }
    // A learner does not vote.
    if let Some(etcd) = step.tolerance.filter(|_| step.verb != Verb::AddLearner) {
        let _ = write!(text, " (etcd afterward: {etcd})");
    }
    if let Some(data) = step.data.as_ref().and_then(|it| it.tolerance.as_ref()) {
        let _ = write!(text, " (data afterward: {data})");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn steps_are_listed_below_their_node() {
        let text = text(&sample::planned().plan.steps, Width::Unlimited);
        let entry = "  shop/htz-cp/2\n      create machine, host; add-learner etcd\n      \
                     promote etcd (etcd afterward: 4/4, tolerates 1)\n  shop/htz-cp/1\n      \
                     remove-member etcd: not in the";
        assert!(text.contains(entry), "{text}");
    }

    #[test]
    fn equal_nodes_share_an_entry_and_the_rest_is_counted() {
        let mut steps = sample::with_steps(300).plan.steps;
        let equal = text(&steps, Width::Unlimited);
        let end = "shop/w/9 and 290 more\n      create machine\n";
        assert!(equal.ends_with(end), "{equal}");
        for step in &mut steps {
            step.reason = format!("it replaces {}", step.resource);
            step.deviation = None;
        }
        let unequal = text(&steps, Width::Unlimited);
        let end = "250 more resources; use --full\n";
        assert!(unequal.ends_with(end), "{unequal}");
        steps[299].reversible = Reversibility::Irreversible;
        assert!(text(&steps, Width::Unlimited).contains("  shop/w/299\n"));
    }
}
