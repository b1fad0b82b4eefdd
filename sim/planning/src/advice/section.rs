//! The section of a report with the search's proposals.

use super::{Advice, DesignFigures, Proposal};
use crate::opening::capitalised;
use crate::price::price_cell;
use quorate_pages::{
    ChartDrawing, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn, Tone,
};

impl Advice {
    /// Renders the advice as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Table(self.proposals_table())];
        let missing = self.now.missing.as_ref();
        let missing = missing.map(|names| format!("No price is known for {names}."));
        blocks.extend(missing.map(PageBlock::Caution));
        for (at, proposal) in self.proposals.iter().enumerate() {
            blocks.push(PageBlock::Heading(format!("Proposal {}", at + 1)));
            blocks.extend(proposal.blocks());
        }
        blocks.push(PageBlock::Heading("What availability costs".to_owned()));
        blocks.push(PageBlock::Chart(self.front_chart()));
        blocks.push(PageBlock::Table(self.front_table()));
        let first = self.proposals.first();
        let caveat = first.and_then(|it| it.only_for_new_cluster.clone());
        let mut lead: Vec<_> = [self.lead_text()].into_iter().chain(caveat).collect();
        if self.reachable {
            blocks.insert(1, PageBlock::Text(self.provider_limits.clone()))
        } else {
            lead.push(self.provider_limits.clone())
        }
        PageSection::new("advice", "Advice", lead.join(" "), blocks)
    }

    fn lead_text(&self) -> String {
        let evaluated = format!("{} designs were evaluated", self.looked_at);
        match (self.proposals.first(), self.now.missed, self.reachable) {
            (None, 0, _) => {
                format!("The design meets its objectives; {evaluated}, and none is better.")
            }
            (None, _, _) => {
                format!("No design was found that comes closer to the objectives; {evaluated}.")
            }
            (Some(first), 0, _) => format!(
                "The design meets its objectives. An improvement: {}; {evaluated}.",
                capitalised(&first.point.changes.join(", and "))
            ),
            (Some(first), _, true) => {
                let changes = first.point.changes.join(", and ");
                let price = first.point.extra_cost_text(self.currency);
                match first.point.extra_cost {
                    Some(_) => format!(
                        "The cheapest change that meets every objective: {changes}, for {price}; \
                         {evaluated}."
                    ),
                    None => format!(
                        "A change that meets every objective: {changes} ({price}); {evaluated}."
                    ),
                }
            }
            (Some(first), _, false) => format!(
                "No evaluated design meets every objective. The closest: {}; {evaluated}.",
                first.point.changes.join(", and ")
            ),
        }
    }

    fn row(&self, name: String, point: &DesignFigures) -> Vec<TableCell> {
        let monthly = price_cell(point.monthly, self.currency).at_least_if(point.unpriced > 0);
        let (monthly, extra) = match point.extra_cost {
            Some(extra) => (
                monthly,
                TableCell::figure(extra, format!("{extra:+.2}")).in_unit(self.currency.to_string()),
            ),
            None => (
                TableCell::text(monthly.text),
                TableCell::unknown("price unknown"),
            ),
        };
        let missed = match point.missed {
            0 => TableCell::figure(0.0, "all met").toned(Tone::Good),
            missed => TableCell::figure(missed as f64, format!("{missed} missed")).toned(Tone::Bad),
        };
        vec![
            TableCell::text(name),
            if point.changes.is_empty() {
                TableCell::text("as it is").shown_as("no changes")
            } else {
                TableCell::text(point.changes.join("; "))
            },
            monthly,
            extra,
            TableCell::figure(
                point.minutes_per_year,
                format!("{:.1} min", point.minutes_per_year),
            )
            .in_unit("min"),
            missed,
        ]
    }

    fn columns() -> Vec<TableColumn> {
        vec![
            TableColumn::words("design"),
            TableColumn::words("changes"),
            TableColumn::figures("a month").shown_as("monthly cost"),
            TableColumn::figures("more").shown_as("difference"),
            TableColumn::figures("down a year").shown_as("mean downtime per year"),
            TableColumn::words("objectives"),
        ]
    }

    fn proposals_table(&self) -> PageTable {
        let caption = "Proposed changes, the best first";
        let mut table = PageTable::new("advice", caption, Self::columns());
        table.push(self.row("now".to_owned(), &self.now));
        for (at, proposal) in self.proposals.iter().enumerate() {
            table.push(self.row(format!("proposal {}", at + 1), &proposal.point));
        }
        table
    }

    fn front_table(&self) -> PageTable {
        let caption =
            "Designs with a known price that no other beats in both price and availability";
        let mut table = PageTable::new("front", caption, Self::columns());
        for (at, point) in self.front.iter().enumerate() {
            table.push(self.row(format!("{}", at + 1), point));
        }
        table
    }

    fn front_chart(&self) -> PageChart {
        let point = |(at, point): (usize, &DesignFigures)| {
            let now = point.changes.is_empty();
            let name = if now {
                "now".to_owned()
            } else {
                format!("{}", at + 1)
            };
            (name, point.monthly, point.minutes_per_year, now)
        };
        let mut points: Vec<_> = self.front.iter().enumerate().map(point).collect();
        if !points.iter().any(|point| point.3) {
            let now = &self.now;
            points.push(("now".to_owned(), now.monthly, now.minutes_per_year, true));
        }
        let mut shown = self.front.iter().chain([&self.now]);
        let price = if shown.any(|point| point.unpriced > 0) {
            "Known prices"
        } else {
            "Price"
        };
        PageChart::new(
            "front-chart",
            format!("{price} and downtime"),
            ChartDrawing::Points {
                x: format!("{} a month", self.currency),
                y: "minutes a year".to_owned(),
                points,
            },
        )
    }
}

impl Proposal {
    fn blocks(&self) -> Vec<PageBlock> {
        let changes = capitalised(&self.point.changes.join("; "));
        let claims: usize = self.simulated_losses.iter().map(|loss| loss.claims).sum();
        let losses = self.simulated_losses.len();
        let mut blocks = vec![
            PageBlock::Text(format!("{changes}.")),
            PageBlock::Text(format!(
                "The plan for this change has {} steps, typically takes {:.0} min, and passes \
                 the safety checks. {losses} failures of the new design were simulated and \
                 compared with {claims} predictions of its failure table. The cluster still \
                 survives every failure of the standard suite that it survived before.",
                self.steps, self.minutes
            )),
        ];
        blocks.extend(self.only_for_new_cluster.clone().map(PageBlock::Text));
        let missing = self.point.missing_in_more.as_ref();
        let missing = missing.map(|names| format!("Its price leaves out {names}."));
        blocks.extend(missing.map(PageBlock::Caution));
        let differences = self
            .simulated_losses
            .iter()
            .flat_map(|loss| &loss.differences);
        blocks.extend(differences.cloned().map(PageBlock::Caution));
        blocks.extend(self.warnings.iter().cloned().map(PageBlock::Caution));
        let patch = || serde_json::to_string_pretty(&self.patch).expect("a patch is plain data");
        let (intro, text) = match &self.diff {
            Some(diff) => ("Changes to the manifest:", diff.clone()),
            None => ("As a JSON Patch (RFC 6902) of the manifest:", patch()),
        };
        blocks.extend([PageBlock::Text(intro.to_owned()), PageBlock::Code(text)]);
        blocks
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::Currency;

    fn figures(monthly: f64, extra_cost: Option<f64>, missed: usize) -> DesignFigures {
        DesignFigures {
            changes: vec!["one more worker".to_owned()],
            monthly,
            extra_cost,
            unpriced: 1,
            missing: Some("g9.huge in eu-west-3 and the machines of rack".to_owned()),
            missing_in_more: extra_cost
                .is_none()
                .then(|| "g9.huge in eu-west-3".to_owned()),
            minutes_per_year: 20.0,
            missed,
        }
    }

    #[test]
    fn proposal_without_a_price_saves_nothing() {
        let proposal = Proposal {
            point: figures(1_590.0, None, 0),
            patch: Vec::new(),
            diff: None,
            objectives: Vec::new(),
            only_for_new_cluster: None,
            warnings: Vec::new(),
            steps: 1,
            minutes: 1.0,
            simulated_losses: Vec::new(),
        };
        let advice = Advice {
            now: figures(1_807.0, Some(0.0), 1),
            proposals: vec![proposal],
            reachable: true,
            front: Vec::new(),
            looked_at: 2,
            provider_limits: String::new(),
            currency: Currency::Eur,
        };
        let section = advice.section();
        assert_eq!(
            section.lead,
            "A change that meets every objective: one more worker (price unknown for g9.huge in \
             eu-west-3); 2 designs were evaluated."
        );
        let table = section.tables().next().expect("a table of proposals");
        let cells: Vec<_> = table.rows[1][2..4]
            .iter()
            .map(|cell| (cell.text.as_str(), cell.value))
            .collect();
        assert_eq!(
            cells,
            [("at least 1590.00 EUR", None), ("price unknown", None)]
        );
    }
}
