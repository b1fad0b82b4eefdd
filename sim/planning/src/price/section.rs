//! The price of a design as a section of a report.

use super::missing::{missing_sentence, missing_text};
use super::{DesignPrice, MonthPrice, PriceGroup, PriceLine, not_included};
use crate::data::{Currency, MONTH_HOURS, PlanningData};
use quorate_pages::{
    ChartDrawing, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn,
};
use std::collections::{BTreeMap, BTreeSet};

fn amount_cell(line: Option<&PriceLine>) -> TableCell {
    match line {
        None => TableCell::text("-"),
        Some(line) => match (line.amount, line.currency) {
            (Some(amount), Some(currency)) => {
                price_cell(amount, currency).at_least_if(line.unpriced() > 0.0)
            }
            (None, _) | (_, None) => TableCell::unknown("unknown"),
        },
    }
}

/// An amount with its currency.
pub(crate) fn price_cell(amount: f64, currency: Currency) -> TableCell {
    let text = format!("{:.2} {currency}", amount + 0.0); // not -0.00
    TableCell::figure(amount, text).in_unit(currency.to_string())
}

fn quantity_cell(line: &PriceLine) -> TableCell {
    let text = format!("{:.1} {}", line.quantity, line.unit);
    TableCell::figure(line.quantity, text).in_unit(line.unit)
}

/// The dates of the price table rows that an item is based on.
fn row_dates(line: &PriceLine) -> String {
    let dates: BTreeSet<&str> = line
        .rows
        .iter()
        .map(|row| row.source.date.as_ref().map_or("no date", |date| &date.0))
        .collect();
    let mut text = dates.into_iter().collect::<Vec<_>>().join(", ");
    if line.rows.iter().any(|row| !row.is_checked()) {
        text.push_str(" (unchecked)");
    }
    text
}

/// The lines of the normal month and the failover month side by side, keyed by group, provider and item.
struct LinePairs<'a>(BTreeMap<(PriceGroup, &'a str, &'a str), [Option<&'a PriceLine>; 2]>);

impl<'a> LinePairs<'a> {
    fn of(price: &'a DesignPrice) -> Self {
        let mut pairs = BTreeMap::<_, [Option<&PriceLine>; 2]>::new();
        let failover = price.failover.as_ref().map(|one| &one.month);
        for (at, month) in [Some(&price.normal), failover].into_iter().enumerate() {
            for line in month.into_iter().flat_map(|month| &month.lines) {
                let key = (line.group, line.provider.as_str(), line.what.as_str());
                pairs.entry(key).or_default()[at] = Some(line);
            }
        }
        Self(pairs)
    }

    fn either(pair: &[Option<&'a PriceLine>; 2]) -> &'a PriceLine {
        pair[0].or(pair[1]).expect("a pair has a line")
    }
}

impl DesignPrice {
    /// Renders the price as a section of a report. `data` has the exchange rates for the chart.
    #[must_use]
    pub fn section(&self, data: &PlanningData) -> PageSection {
        let mut blocks = vec![
            PageBlock::Table(self.totals_table(data)),
            PageBlock::Table(self.items_table()),
            PageBlock::Chart(self.chart(data)),
        ];
        let unknown: BTreeSet<_> = self.months().flat_map(|month| &month.unknown).collect();
        if !unknown.is_empty() {
            let parts = unknown
                .iter()
                .map(|one| format!("{} (missing: {})", one.what, one.fix));
            let parts: Vec<String> = parts.collect();
            let text = format!(
                "Not in these totals: {}. `quorate data refresh` asks the vendors for the prices \
                 of machines and disks.",
                parts.join("; ")
            );
            blocks.push(PageBlock::Caution(text));
        }
        blocks.push(PageBlock::Heading("Traffic".to_owned()));
        blocks.push(PageBlock::Table(self.egress_table()));
        blocks.push(PageBlock::Text(
            "Responses travel from a pod through the node that received the request to an entry point, and \
             from there to clients. Requests follow `trafficDistribution` and the settings of each Service. \
             Workloads without a Kubernetes object have the Services that `quorate objects` writes. \
             Traffic is split equally among the addresses that clients know; without a \
             DNS record, they know only one. Incoming traffic is free. All traffic of an account \
             counts toward the same price tiers, and each row shows its share of the cost."
                .to_owned(),
        ));
        if !self.regimes.is_empty() {
            let text = self.regimes.join("; ");
            let text = format!(
                "Traffic between providers may cost less on request: {text}. If a provider has \
                 waived its fee, use --waive-egress."
            );
            blocks.push(PageBlock::Text(text));
        }
        blocks.extend(self.cautions().into_iter().map(PageBlock::Caution));
        blocks.push(PageBlock::Heading("Not included".to_owned()));
        blocks.push(PageBlock::Table(not_included()));
        PageSection::new(
            "price",
            "Price",
            self.lead_text() + &self.saving_sentence(),
            blocks,
        )
    }

    pub(super) fn months(&self) -> impl Iterator<Item = &MonthPrice> {
        let failover = self.failover.as_ref().map(|one| &one.month);
        [Some(&self.normal), failover].into_iter().flatten()
    }

    /// Formats a total as `120.00 EUR`, or as `at least 120.00 EUR` if some prices are unknown.
    fn total_text(&self, month: &MonthPrice) -> String {
        let total = price_cell(month.total, self.currency);
        total.at_least_if(!month.unknown.is_empty()).text
    }

    /// Returns a text such as ` (131.27 USD)` to follow the total of a normal month, if the whole month is billed in
    /// one other currency. Otherwise the text is empty.
    pub(crate) fn billed_text(&self) -> String {
        let mut billed = self.normal.totals.iter().filter(|(_, sum)| **sum > 0.0);
        match (billed.next(), billed.next()) {
            (Some((currency, sum)), None) if *currency != self.currency => {
                format!(" ({})", price_cell(*sum, *currency).text)
            }
            _ => String::new(),
        }
    }

    /// A sentence, with a leading space, on how `PreferSameProvider` would change the price. Empty if the change is
    /// small.
    pub(crate) fn saving_sentence(&self) -> String {
        let saving = self.same_provider_saving.filter(|it| it.abs() >= 1.0);
        saving.map_or_else(String::new, |saving| {
            let verb = if saving > 0.0 { "save" } else { "add" };
            let amount = price_cell(saving.abs(), self.currency).text;
            format!(" Setting `trafficDistribution: PreferSameProvider` would {verb} {amount} per month.")
        })
    }

    fn lead_text(&self) -> String {
        let normal = self.total_text(&self.normal) + &self.billed_text();
        let missing = missing_text(self.months().flat_map(|month| &month.unknown));
        let missing = missing_sentence(missing.as_deref());
        match &self.failover {
            None => format!("A normal month costs {normal} before tax.{missing}"),
            Some(failover) => {
                let time = if failover.hours < MONTH_HOURS {
                    format!("{:.0} hours", failover.hours)
                } else {
                    "the whole month".to_owned()
                };
                format!(
                    "A normal month costs {normal} before tax. If provider {} is down for {time}, \
                     the month costs {}.{missing}",
                    failover.lost,
                    self.total_text(&failover.month)
                )
            }
        }
    }

    pub(super) fn failover_title(&self) -> String {
        self.failover.as_ref().map_or_else(
            || "Failover month".to_owned(),
            |failover| format!("Without {}", failover.lost),
        )
    }

    fn items_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("Item"),
            TableColumn::words("Part").shown_as("Category"),
            TableColumn::words("Provider"),
            // A text column can wrap, which lets the table fit a terminal.
            TableColumn::words("Quantity"),
            TableColumn::figures("Normal month"),
            TableColumn::figures(self.failover_title()),
            TableColumn::words("Price of").shown_as("Price date"),
        ];
        let caption = "Monthly cost by item, before tax".to_owned();
        let mut table = PageTable::new("price", caption, columns);
        for ((group, provider, what), pair) in &LinePairs::of(self).0 {
            let line = LinePairs::either(pair);
            table.push(vec![
                TableCell::text(*what),
                TableCell::text(group.word()),
                TableCell::text(*provider),
                quantity_cell(line),
                amount_cell(pair[0]),
                amount_cell(pair[1]),
                TableCell::text(row_dates(line)),
            ]);
        }
        let currencies: BTreeSet<Currency> = self
            .months()
            .flat_map(|month| month.totals.keys().copied())
            .collect();
        for currency in &currencies {
            let total = |month: &MonthPrice| month.totals.get(currency).copied().unwrap_or(0.0);
            table.push(self.total_row(format!("Total in {currency}"), *currency, total));
        }
        if currencies.iter().any(|it| *it != self.currency) {
            let name = format!("Total, all in {}", self.currency);
            table.push(self.total_row(name, self.currency, |month| month.total));
        }
        table
    }

    fn total_row(
        &self,
        name: String,
        currency: Currency,
        amount_of: impl Fn(&MonthPrice) -> f64,
    ) -> Vec<TableCell> {
        let cell = |month: &MonthPrice| {
            price_cell(amount_of(month), currency).at_least_if(!month.unknown.is_empty())
        };
        let failover = self.failover.as_ref();
        vec![
            TableCell::text(name),
            TableCell::text("total"),
            TableCell::text(""),
            TableCell::text(""),
            cell(&self.normal),
            failover.map_or_else(|| TableCell::text("-"), |one| cell(&one.month)),
            TableCell::text(""),
        ]
    }

    fn egress_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("Traffic"),
            TableColumn::words("Provider"),
            TableColumn::figures("GB, normal"),
            TableColumn::words("By tier"),
            TableColumn::figures("Normal month"),
            TableColumn::figures(format!("GB, {}", self.failover_title().to_lowercase())),
            TableColumn::figures(self.failover_title()),
            TableColumn::words("Price of").shown_as("Price date"),
        ];
        let caption = "Traffic between zones and to clients".to_owned();
        let mut table = PageTable::new("egress", caption, columns);
        for ((group, provider, what), pair) in &LinePairs::of(self).0 {
            if *group != PriceGroup::Egress {
                continue;
            }
            let gb = |line: Option<&PriceLine>| {
                line.map_or_else(
                    || TableCell::text("-"),
                    |line| TableCell::figure(line.quantity, format!("{:.1}", line.quantity)),
                )
            };
            table.push(vec![
                TableCell::text(*what),
                TableCell::text(*provider),
                gb(pair[0]),
                TableCell::text(pair[0].map_or_else(String::new, tiers_text)),
                amount_cell(pair[0]),
                gb(pair[1]),
                amount_cell(pair[1]),
                TableCell::text(row_dates(LinePairs::either(pair))),
            ]);
        }
        table
    }

    fn chart(&self, data: &PlanningData) -> PageChart {
        let providers: BTreeSet<&str> = self
            .months()
            .flat_map(|month| &month.lines)
            .map(|line| line.provider.as_str())
            .collect();
        let mut bars = Vec::new();
        for provider in providers {
            let bar = |month: &MonthPrice| {
                let total_of = |group| month.group_total(provider, group, data, self.currency);
                PriceGroup::ALL
                    .into_iter()
                    .map(total_of)
                    .collect::<Vec<f64>>()
            };
            bars.push((provider.to_owned(), bar(&self.normal)));
            if let Some(failover) = &self.failover {
                let name = format!("{provider}, without {}", failover.lost);
                bars.push((name, bar(&failover.month)));
            }
        }
        let subject = if self.months().all(|month| month.unknown.is_empty()) {
            "Price"
        } else {
            "Known prices"
        };
        PageChart::new(
            "price-by-provider",
            format!("{subject} by provider, in a normal month and in one with a failover"),
            ChartDrawing::Bars {
                unit: format!("{} a month", self.currency),
                parts: PriceGroup::ALL
                    .iter()
                    .map(|group| group.word().to_owned())
                    .collect(),
                bars,
            },
        )
    }

    fn cautions(&self) -> Vec<String> {
        let mut cautions = Vec::new();
        let mut lines = self.failover.iter().flat_map(|one| &one.month.lines);
        if lines.any(|line| line.purpose == Some(super::TrafficPurpose::Rebuild)) {
            cautions.push(
                "The month with a provider outage includes the traffic for rebuilding every lost \
                 replica."
                    .to_owned(),
            );
        }
        if self.has_private_pools {
            cautions.push(
                "The charges for the NAT of private machines are not included. Providers usually \
                 bill each GB that passes it, including traffic between providers."
                    .to_owned(),
            );
        }
        let unchecked = self.used.iter().filter(|row| !row.is_checked()).count();
        if unchecked > 0 {
            cautions.push(format!(
                "{unchecked} of the {} rows behind these prices are from memory and not checked. \
                 List them with `quorate data show`, and override them with `--data DIR`.",
                self.used.len()
            ));
        }
        if !self.aged.is_empty() {
            let oldest = self.aged.iter().filter_map(|row| row.days).max();
            let oldest = oldest.map_or_else(String::new, |days| {
                format!(" (the oldest is {days} days old)")
            });
            cautions.push(format!(
                "Prices or assumptions that are undated or older than {} days: {}{oldest}.",
                crate::data::STALE_DAYS,
                self.aged.len()
            ));
        }
        cautions
    }
}

/// Describes the volume and price in each tier, such as `100.0 GB at 0.0000, 52.4 GB at 0.0900`.
fn tiers_text(line: &PriceLine) -> String {
    let steps = line.steps.iter().map(|step| match step.per_gb {
        Some(price) => format!("{:.1} GB at {price:.4}", step.gb),
        None => format!("{:.1} GB beyond the last known tier", step.gb),
    });
    steps.collect::<Vec<_>>().join(", ")
}
