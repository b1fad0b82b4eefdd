//! The headline figures for choosing between two designs.

use super::columns::{Compared, topic_table};
use crate::availability::minutes_text;
use crate::objectives::least_available;
use crate::price::{missing_in_either, missing_sentence};
use crate::report::PlanningReport;
use quorate_pages::{PageBlock, PageTable, Summary};

/// Returns the summary that `quorate report` prints for two manifests.
#[must_use]
pub fn summary(a: &PlanningReport, b: &PlanningReport, names: [&str; 2]) -> Summary {
    let mut groups = vec![vec![PageBlock::Table(headline_table(a, b, names))]];
    for (name, report) in names.into_iter().zip([a, b]) {
        let mut problems = report.problems(PlanningReport::MAX_WARNINGS);
        if !problems.is_empty() {
            problems.insert(0, PageBlock::Text(format!("{name}:")));
        }
        groups.push(problems);
    }
    let missing = missing_in_either([&a.price.normal, &b.price.normal]);
    groups.push(vec![PageBlock::Text(format!(
        "{} Use --section comparison to compare all figures, or --full for the whole report.",
        missing_sentence(missing.as_deref())
    ))]);
    Summary {
        verdict: if b.meets_objectives() {
            trade_off(a, b)
        } else {
            format!("{} It {}.", trade_off(a, b), b.verdict())
        },
        groups,
    }
}

/// Describes how the second design differs from the first in cost and in downtime.
pub(super) fn trade_off(a: &PlanningReport, b: &PlanningReport) -> String {
    let currency = a.price.currency;
    let cost = match super::monthly([a, b]).values {
        [Some(a), Some(b)] if (a - b).abs() < 0.005 => "costs the same".to_owned(),
        [Some(a), Some(b)] if a < b => format!("costs {:.2} {currency} more per month", b - a),
        [Some(a), Some(b)] => format!("costs {:.2} {currency} less per month", a - b),
        _ => "differs in cost by an unknown amount".to_owned(),
    };
    let yearly =
        [a, b].map(|it| least_available(&it.availability).map(|worst| worst.minutes_per_year));
    let downtime = match yearly {
        [Some(a), Some(b)] if (a - b).abs() < 1.0 / 60.0 => "the same".to_owned(),
        [Some(a), Some(b)] if a < b => format!("{} more", minutes_text(b - a)),
        [Some(a), Some(b)] => format!("{} less", minutes_text(a - b)),
        _ => return format!("The second design {cost}."),
    };
    format!("The second design {cost} and has {downtime} mean downtime per year.")
}

/// The headline figures, with a column for each design.
pub(crate) fn headline_table(
    a: &PlanningReport,
    b: &PlanningReport,
    names: [&str; 2],
) -> PageTable {
    topic_table(&[
        (names[0], Compared::Design(a)),
        (names[1], Compared::Design(b)),
    ])
}
