//! The figures of an existing cluster that can be compared with those of a design.

use crate::data::{Currency, PlanningData};
use crate::price::{MonthPrice, existing_month, missing_sentence, price_cell};
use quorate_impact::{ImpactReport, LossKind, LossVerdict};
use quorate_kubernetes::Objects;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn};
use schemars::JsonSchema;
use serde::Serialize;

/// The price of an existing cluster.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct ExistingPrice {
    /// The currency of the total.
    pub currency: Currency,
    /// The list price of the cluster's machines for a month of 730 hours.
    pub normal: MonthPrice,
}

impl ExistingPrice {
    /// Calculates the price from the labels of the nodes.
    #[must_use]
    pub fn of(objects: &Objects, data: &PlanningData) -> Self {
        let currency = data.terms.currency;
        Self {
            currency,
            normal: existing_month(objects, data, currency),
        }
    }

    /// Returns the total as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        let total = month_cell(&self.normal, self.currency);
        format!("The monthly cost is {}.", total.text)
    }

    /// Returns the `price` section of the cluster's report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let lead = self.sentence() + &missing_sentence(self.normal.missing().as_deref());
        PageSection::new("price", "Price", lead, price_tables("price", &self.normal))
    }
}

/// The results for one dump.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct ExistingCluster {
    /// The price of its machines.
    pub price: ExistingPrice,
    /// The result of each failure, in the same format as in the report of a single dump.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub cluster: quorate_impact::Assessment,
}

impl ExistingCluster {
    /// Returns the verdict, the failures that the cluster survives, and its recovery time.
    pub(crate) fn answers(&self) -> [TableCell; 3] {
        let answers = quorate_impact::opening(&ImpactReport::new(&self.cluster, "")).answers;
        let (required, recovery) = (&answers[0], &answers[1]);
        let kinds = [
            LossKind::Node,
            LossKind::Zone,
            LossKind::Region,
            LossKind::Provider,
        ]
        .into_iter();
        let survived = kinds.filter_map(|kind| {
            let losses = || self.cluster.losses.iter().filter(|it| it.kind == kind);
            let survived = losses()
                .filter(|it| it.verdict == LossVerdict::Survives)
                .count();
            let total = count_text(losses().count(), &format!("{} failure", kind.word()));
            losses().next().map(|_| format!("{survived} of {total}"))
        });
        [
            TableCell::text(match self.cluster.verdict {
                LossVerdict::Unknown => "has an unknown verdict".to_owned(),
                _ => format!("survives {} required failures", required.figure),
            }),
            TableCell::text(survived.collect::<Vec<_>>().join(", ")).toned(required.tone),
            TableCell::text(&recovery.figure).toned(recovery.tone),
        ]
    }

    /// Lists the required failures that the cluster does not survive, and the input that makes its verdict unknown.
    pub(crate) fn problems(&self) -> Vec<PageBlock> {
        let required = self.cluster.losses.iter().filter(|it| it.required);
        let causes = required.filter_map(|loss| {
            let cause = loss.cause()?.cause.trim_end_matches('.');
            Some(format!("{}: {cause}.", loss.title))
        });
        let unknowns = self.cluster.unknowns.iter().filter(|it| it.changes_verdict);
        let all = causes.chain(unknowns.map(|it| format!("{}.", it.why)));
        all.map(PageBlock::Caution).collect()
    }
}

/// Returns an amount that may be a lower bound. If no part of it is known, the cell does not show zero.
pub(crate) fn amount_cell(amount: f64, is_complete: bool, currency: Currency) -> TableCell {
    if is_complete || amount > 0.0 {
        price_cell(amount, currency).at_least_if(!is_complete)
    } else {
        TableCell::unknown("unknown")
    }
}

pub(crate) fn month_cell(month: &MonthPrice, currency: Currency) -> TableCell {
    amount_cell(month.total, month.unknown.is_empty(), currency)
}

/// Returns a table whose cells are stacked on a narrow screen, or `None` if there are no rows.
pub(crate) fn stacked_table<const N: usize>(
    id: &str,
    caption: &str,
    titles: [&str; N],
    rows: impl IntoIterator<Item = [TableCell; N]>,
) -> Option<PageBlock> {
    let mut table = PageTable::new(
        id.to_owned(),
        caption,
        titles.map(TableColumn::words).to_vec(),
    );
    table.is_stacked = true;
    table.rows.extend(rows.into_iter().map(Vec::from));
    (!table.rows.is_empty()).then_some(PageBlock::Table(table))
}

/// Returns a table of a month's items, and a table of the items without a price.
pub(crate) fn price_tables(id: &str, month: &MonthPrice) -> Vec<PageBlock> {
    let lines = month.lines.iter().map(|line| {
        let quantity = format!("{:.1} {}", line.quantity, line.unit);
        let dates = line.rows.iter().filter_map(|row| row.source.date.as_ref());
        [
            TableCell::text(&line.what),
            TableCell::text(&line.provider),
            TableCell::figure(line.quantity, quantity).in_unit(line.unit),
            match line.amount.zip(line.currency) {
                Some((amount, currency)) => price_cell(amount, currency),
                None => TableCell::unknown("unknown"),
            },
            TableCell::text(dates.map(|it| it.0.as_str()).min().unwrap_or("-")),
        ]
    });
    let unknown = month
        .unknown
        .iter()
        .map(|it| [&it.what, &it.fix].map(TableCell::text));
    let titles = ["item", "provider", "quantity", "per month", "price date"];
    let tables = [
        stacked_table(id, "List prices before tax", titles, lines),
        stacked_table(
            &format!("{id}-unknown"),
            "Items without a price",
            ["item", "needs"],
            unknown,
        ),
    ];
    tables.into_iter().flatten().collect()
}
