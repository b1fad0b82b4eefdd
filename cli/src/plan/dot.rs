//! Renders a plan as a Graphviz graph. A solid arrow leads from a step that must succeed first, and a dashed arrow from
//! a step that only has to finish.

use super::ShownPlan;
use quorate_manifest::text::plain;
use quorate_reconcile::plan::{Reversibility, Step};
use std::fmt::Write as _;

pub(super) fn dot(shown: &ShownPlan) -> String {
    let mut out = String::from("digraph plan {\n  rankdir=LR;\n");
    let _ = writeln!(out, "  label={};", quoted(&shown.cluster));
    out.push_str("  node [shape=box, fontname=\"sans-serif\"];\n");
    for (index, step) in shown.plan.steps.iter().enumerate() {
        let border = match step.reversible {
            Reversibility::ReadOnly => ", style=dotted",
            Reversibility::Reversible | Reversibility::Costly => "",
            Reversibility::Irreversible => ", style=bold",
        };
        let _ = writeln!(
            out,
            "  s{index} [label={}{border}];",
            quoted(&label(index, step))
        );
    }
    for (index, step) in shown.plan.steps.iter().enumerate() {
        for before in &step.after {
            let _ = writeln!(out, "  s{before} -> s{index};");
        }
        for before in &step.settled {
            let _ = writeln!(out, "  s{before} -> s{index} [style=dashed];");
        }
    }
    out.push_str("}\n");
    out
}

fn label(index: usize, step: &Step) -> String {
    let title = plain(&step.title());
    format!(
        "{}. {title}\n{} ({})",
        index + 1,
        plain(&step.reason),
        step.expected
    )
}

/// Quotes a string for the DOT language. In a label, a backslash starts an escape sequence.
fn quoted(text: &str) -> String {
    let text = text
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n");
    format!("\"{text}\"")
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn dot_shows_steps_and_dependencies() {
        insta::assert_snapshot!(dot(&sample::planned()));
    }
}
