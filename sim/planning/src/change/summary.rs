//! The short forms of a change: the summary for a terminal, and the comment for a pull request.

use super::ChangeForecast;
use crate::compare::{differences, headline_table};
use crate::price::missing_sentence;
use crate::report::PlanningReport;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, Summary, first_blocks, markdown_comment};

/// The number of reasons of each kind that are printed. The rest are only counted.
const MAX_REASONS: usize = 3;

const COLUMN_NAMES: [&str; 2] = ["before", "after"];

impl ChangeForecast {
    /// Returns the summary that `quorate report --change` prints.
    #[must_use]
    pub fn summary(&self, before: &PlanningReport, after: &PlanningReport) -> Summary {
        let mut groups = self.findings(before, after);
        let hint = "Use --section change for the steps, or --full for the whole report.";
        groups.push(vec![PageBlock::Text(hint.to_owned())]);
        Summary {
            verdict: self.verdict(after),
            groups,
        }
    }

    /// Renders the summary as Markdown, with the tables collapsed. The result is a single line if nothing differs,
    /// which the pull request jobs rely on.
    #[must_use]
    pub fn comment(&self, before: &PlanningReport, after: &PlanningReport) -> String {
        let is_idle = self.steps.is_empty() && self.blocked.is_empty() && self.problems.is_empty();
        let differing = differences(before, after, COLUMN_NAMES);
        let is_same = differing.is_empty() && changed_headlines(before, after).is_empty();
        let [old_unknowns, new_unknowns] = [before, after].map(|it| {
            let inputs = it.unknown.iter().map(|input| &input.key);
            Vec::from_iter(inputs.chain(&it.unknown_verdicts))
        });
        if is_idle && is_same && old_unknowns == new_unknowns && self.simulation_problem().is_none()
        {
            return markdown_comment(&self.verdict(after), &[]);
        }
        let mut blocks = self.findings(before, after).concat();
        if !is_idle {
            let name = "Steps, duration and risk".to_owned();
            blocks.push(PageBlock::Details(name, self.section().blocks));
        }
        if !differing.is_empty() {
            blocks.push(PageBlock::Details(
                "Figures that differ".to_owned(),
                differing,
            ));
        }
        markdown_comment(&self.verdict(after), &blocks)
    }

    fn verdict(&self, after: &PlanningReport) -> String {
        if !self.problems.is_empty() {
            return "The change is refused.".to_owned();
        }
        let steps = count_text(self.steps.len(), "step");
        let change = match (
            self.steps.len(),
            self.blocked.len(),
            self.irreversible_steps().count(),
        ) {
            (0, 1.., _) => "is blocked".to_owned(),
            _ if self.simulation_problem().is_some() => "fails when it is simulated".to_owned(),
            (_, 1.., _) => "is partly blocked".to_owned(),
            (0, 0, _) => "does not affect the infrastructure".to_owned(),
            (_, 0, 0) => format!("has {steps}"),
            (_, 0, irreversible) => {
                format!("has {steps}, of which {irreversible} cannot be undone")
            }
        };
        format!("The change {change}. The new design {}.", after.verdict())
    }

    /// Returns three groups of blocks: the problems, the effects of the change, and the headline figures that differ.
    fn findings(&self, before: &PlanningReport, after: &PlanningReport) -> Vec<Vec<PageBlock>> {
        let errors = self
            .problems
            .iter()
            .cloned()
            .chain(self.simulation_problem());
        let mut problems = first_blocks(
            errors.map(|it| PageBlock::Text(format!("✗ {it}"))),
            MAX_REASONS,
        );
        let blocked = self
            .blocked
            .iter()
            .map(|it| PageBlock::Caution(format!("Blocked: {it}.")));
        problems.extend(first_blocks(blocked, MAX_REASONS));
        problems.extend(self.prerequisite.clone().map(PageBlock::Caution));
        problems.extend(self.data.cautions());
        problems.extend(after.problems(MAX_REASONS));
        let effects: Vec<PageBlock> = if self.steps.is_empty() {
            let missing = before
                .price
                .normal
                .missing_in_difference(&after.price.normal);
            let missing = missing.map(|it| PageBlock::Text(missing_sentence(Some(it.as_str()))));
            missing.into_iter().collect()
        } else {
            self.effects().into_iter().map(PageBlock::Text).collect()
        };
        vec![problems, effects, changed_headlines(before, after)]
    }
}

fn changed_headlines(before: &PlanningReport, after: &PlanningReport) -> Vec<PageBlock> {
    let mut table = headline_table(before, after, COLUMN_NAMES);
    table.rows.retain(|row| row[1] != row[2]);
    if table.rows.is_empty() {
        Vec::new()
    } else {
        vec![PageBlock::Table(table)]
    }
}
