//! The monthly price as a headline figure.

use super::short_list;
use crate::data::PlanningData;
use crate::price::{DesignPrice, PriceGroup, price_cell};
use quorate_manifest::text::count_text;
use quorate_pages::{PageAnswer, Tone};

/// The total, with its unpriced items and its largest part. `priced` is `None` if the price tables are unreadable.
pub(crate) fn cost_answer(priced: Option<(&DesignPrice, &PlanningData)>) -> PageAnswer {
    let question = "Monthly cost before tax".to_owned();
    let Some((price, data)) = priced else {
        return PageAnswer {
            question,
            figure: "Unknown".to_owned(),
            tone: Tone::Unknown,
            details: vec!["The price tables could not be read.".to_owned()],
        };
    };
    let month = &price.normal;
    let unknown: Vec<&str> = month.unknown.iter().map(|it| it.name.as_str()).collect();
    let mut details = Vec::new();
    if !unknown.is_empty() {
        let items = count_text(unknown.len(), "item");
        details.push(format!(
            "Excludes {items} with an unknown price: {}.",
            short_list(&unknown)
        ));
    }
    details.extend(largest_part(price, data));
    let unchecked = price.used.iter().filter(|row| !row.is_checked()).count();
    if unchecked > 0 {
        let rows = count_text(price.used.len(), "row");
        details.push(format!("Unverified data: {unchecked} of {rows}."));
    }
    let total = price_cell(month.total, price.currency).at_least_if(!unknown.is_empty());
    PageAnswer {
        question,
        figure: total.text,
        tone: if unknown.is_empty() {
            Tone::Plain
        } else {
            Tone::Unknown
        },
        details,
    }
}

fn largest_part(price: &DesignPrice, data: &PlanningData) -> Option<String> {
    let month = &price.normal;
    let sum = |group: PriceGroup| -> f64 {
        let lines = month.lines.iter().filter(|line| line.group == group);
        let amounts =
            lines.filter_map(|it| Some(data.exchange(it.amount?, it.currency?, price.currency)));
        amounts.sum()
    };
    let parts = PriceGroup::ALL.into_iter().map(|group| (group, sum(group)));
    let (group, amount) = parts.max_by(|one, other| one.1.total_cmp(&other.1))?;
    let name = match group {
        PriceGroup::Egress => "outgoing traffic",
        other => other.word(),
    };
    let qualifier = if month.unknown.is_empty() {
        ""
    } else {
        " of the known cost"
    };
    let share = 100.0 * amount / month.total;
    (amount > 0.0).then(|| format!("The largest part{qualifier}: {name}, {share:.0}%."))
}
