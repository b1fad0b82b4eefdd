//! Compares any number of designs and existing clusters, with a column for each.

use crate::data::{Currency, PlanningData};
use crate::existing::{ExistingCluster, amount_cell, month_cell, price_tables};
use crate::objectives::least_available;
use crate::price::{MonthPrice, PriceGroup, not_included};
use crate::report::PlanningReport;
use quorate_impact::LossVerdict;
use quorate_pages::{
    PageBlock, PageSection, PageTable, Summary, TableCell, TableColumn, first_blocks,
};
use schemars::JsonSchema;
use serde::Serialize;

const TOPICS: [&str; 5] = [
    "Objectives",
    "Survives",
    "Recovery",
    "Downtime",
    "Monthly cost",
];

const DUMP_CAVEAT: &str = "The cost of an existing cluster includes only its machines. Its yearly \
                           downtime and the loss of its provider are not evaluated, so a design's \
                           recovery time can be for a larger failure.";

/// A design or an existing cluster.
#[derive(Debug, Clone, Copy)]
pub enum Compared<'a> {
    /// The report of a manifest.
    Design(&'a PlanningReport),
    /// The results for a dump of an existing cluster.
    Existing(&'a ExistingCluster),
}

/// The heading and the content of a column.
pub type Column<'a> = (&'a str, Compared<'a>);

/// One column of a comparison.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct ColumnFigures {
    /// The heading of the column.
    pub name: String,
    /// Whether the details are in `existing` instead of `reports`.
    pub is_existing: bool,
    /// Whether it has objectives, and is known to meet all of them.
    pub meets_objectives: bool,
    /// The failures that it survives, in words.
    pub survives: String,
    /// Its recovery time, in words.
    pub recovery: String,
    /// The mean downtime of its least available component, if that is known.
    pub downtime_minutes_per_year: Option<f64>,
    /// The sum of the known prices, or null if no price is known.
    pub monthly_cost: Option<f64>,
    /// Whether every item has a price.
    pub is_cost_complete: bool,
    /// The currency of the cost.
    pub currency: Currency,
}

impl<'a> Compared<'a> {
    pub(crate) fn month(self) -> (&'a MonthPrice, Currency) {
        match self {
            Self::Design(it) => (&it.price.normal, it.price.currency),
            Self::Existing(it) => (&it.price.normal, it.price.currency),
        }
    }

    fn is_existing(self) -> bool {
        matches!(self, Self::Existing(_))
    }

    fn meets_objectives(self) -> bool {
        match self {
            Self::Design(it) => {
                let is_known = it.unknown_verdicts.is_empty()
                    && !it.unknown.iter().any(|input| input.affects_verdict);
                is_known && it.meets_objectives() && !it.objectives.is_empty()
            }
            Self::Existing(it) => it.cluster.verdict == LossVerdict::Survives,
        }
    }

    /// Returns a cell for each of the [`TOPICS`].
    fn cells(self) -> [TableCell; 5] {
        match self {
            Self::Design(report) => {
                let [survives, recovery, cost] = report
                    .headline_figures()
                    .map(|it| TableCell::text(it.figure).toned(it.tone));
                let yearly = report.yearly_downtime().unwrap_or_else(|| "-".to_owned());
                [
                    TableCell::text(report.verdict()),
                    survives,
                    recovery,
                    TableCell::text(yearly),
                    cost,
                ]
            }
            Self::Existing(it) => {
                let [verdict, survives, recovery] = it.answers();
                let cost = month_cell(&it.price.normal, it.price.currency).text;
                [
                    verdict,
                    survives,
                    recovery,
                    TableCell::unknown("unknown"),
                    TableCell::unknown(cost),
                ]
            }
        }
    }

    /// Returns the part of the cost that is known for both designs and existing clusters.
    fn machines_cell(self, data: &PlanningData) -> TableCell {
        use PriceGroup::{ControlPlane, LoadBalancers, OtherMachines, Workers};
        let (month, currency) = self.month();
        let lines = month.lines.iter();
        let lines = lines.filter(|it| {
            matches!(
                it.group,
                ControlPlane | Workers | LoadBalancers | OtherMachines
            )
        });
        let amounts: Vec<Option<f64>> = lines
            .map(|it| Some(data.exchange(it.amount?, it.currency?, currency)))
            .collect();
        let cell = amount_cell(
            amounts.iter().flatten().sum(),
            amounts.iter().all(Option::is_some),
            currency,
        );
        TableCell::text(cell.text).toned(cell.tone)
    }

    fn problems(self) -> Vec<PageBlock> {
        match self {
            Self::Design(it) => it.problems(usize::MAX),
            Self::Existing(it) => it.problems(),
        }
    }
}

/// Returns the main figures, with a column for each design or cluster.
pub(super) fn topic_table(columns: &[Column<'_>]) -> PageTable {
    let titles = std::iter::once("topic").chain(columns.iter().map(|it| it.0));
    let mut table = PageTable::new(
        "comparison-summary",
        "",
        titles.map(TableColumn::words).collect(),
    );
    table.is_stacked = true;
    table.rows = TOPICS.map(|topic| vec![TableCell::text(topic)]).to_vec();
    for (_, compared) in columns {
        for (row, cell) in table.rows.iter_mut().zip(compared.cells()) {
            row.push(cell);
        }
    }
    table
}

/// Several designs and existing clusters.
pub struct Comparison<'a> {
    /// The columns, in the order of the command line.
    pub columns: Vec<Column<'a>>,
    /// The tables that the prices come from.
    pub data: &'a PlanningData,
}

impl Comparison<'_> {
    /// Returns the columns as data.
    #[must_use]
    pub fn figures(&self) -> Vec<ColumnFigures> {
        let figures = self.columns.iter().map(|&(name, compared)| {
            let [_, survives, recovery, ..] = compared.cells();
            let (month, currency) = compared.month();
            let worst = match compared {
                Compared::Design(it) => least_available(&it.availability),
                Compared::Existing(_) => None,
            };
            ColumnFigures {
                name: name.to_owned(),
                is_existing: compared.is_existing(),
                meets_objectives: compared.meets_objectives(),
                survives: survives.text,
                recovery: recovery.text,
                downtime_minutes_per_year: worst.map(|it| it.minutes_per_year),
                monthly_cost: month_cell(month, currency).value,
                is_cost_complete: month.unknown.is_empty(),
                currency,
            }
        });
        figures.collect()
    }

    fn verdict(&self) -> String {
        let met = self.columns.iter().filter(|it| it.1.meets_objectives());
        let met: Vec<&str> = met.map(|it| it.0).collect();
        let (total, names) = (self.columns.len(), met.join(", "));
        match met.len() {
            0 => format!("None of the {total} clusters is known to meet its objectives."),
            1 => format!("1 of {total} clusters meets its objectives: {names}."),
            count if count == total => format!("All {total} clusters meet their objectives."),
            count => format!("{count} of {total} clusters meet their objectives: {names}."),
        }
    }

    /// Returns the table, followed by a caveat if it includes an existing cluster.
    pub(crate) fn blocks(&self) -> Vec<PageBlock> {
        let mut table = topic_table(&self.columns);
        if !self.columns.iter().any(|it| it.1.is_existing()) {
            return vec![PageBlock::Table(table)];
        }
        let machines = self.columns.iter().map(|it| it.1.machines_cell(self.data));
        table.push(
            std::iter::once(TableCell::text("Machines only"))
                .chain(machines)
                .collect(),
        );
        vec![
            PageBlock::Table(table),
            PageBlock::Caution(DUMP_CAVEAT.to_owned()),
        ]
    }

    /// Returns what the terminal shows without `--full`.
    #[must_use]
    pub fn summary(&self) -> Summary {
        let missed = self.columns.iter().filter(|it| !it.1.meets_objectives());
        let causes = missed.filter_map(|(name, it)| match it.problems().into_iter().next()? {
            PageBlock::Text(text) | PageBlock::Caution(text) => {
                Some(PageBlock::Text(format!("{name}: {text}")))
            }
            _ => None,
        });
        let hint = "Use --full for the findings and prices of each column.";
        Summary {
            verdict: self.verdict(),
            groups: vec![
                self.blocks(),
                first_blocks(causes, 2),
                vec![PageBlock::Text(hint.to_owned())],
            ],
        }
    }

    /// Returns the comparison, followed by a section for each column.
    #[must_use]
    pub fn sections(&self) -> Vec<PageSection> {
        let mut sections = vec![PageSection::new(
            "comparison",
            "Comparison",
            self.verdict(),
            self.blocks(),
        )];
        let excluded = vec![PageBlock::Table(not_included())];
        sections[0].blocks.push(PageBlock::Details(
            "What the prices do not include".to_owned(),
            excluded,
        ));
        for (at, &(name, compared)) in self.columns.iter().enumerate() {
            let id = format!("column-{}", at + 1);
            let [verdict, .., cost] = compared.cells();
            let lead = format!(
                "The cluster {}. Its monthly cost is {}.",
                verdict.text, cost.text
            );
            let mut blocks = compared.problems();
            if let Compared::Design(report) = compared {
                let answers = report.headline_figures().into_iter();
                let answers = answers.filter(|it| !it.details.is_empty());
                blocks.extend(answers.map(|it| {
                    PageBlock::Text(format!(
                        "{}: {}. {}",
                        it.question,
                        it.figure,
                        it.details.join(" ")
                    ))
                }));
            }
            let prices = price_tables(&format!("{id}-price"), compared.month().0);
            blocks.push(PageBlock::Details("Prices".to_owned(), prices));
            sections.push(PageSection::new(id, name, lead, blocks));
        }
        sections
    }
}
