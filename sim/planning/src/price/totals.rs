//! The first table of the price section: the cost of each category.

use super::section::price_cell;
use super::{DesignPrice, MonthPrice, PriceGroup};
use crate::data::PlanningData;
use quorate_pages::{PageTable, TableCell, TableColumn};
use std::collections::BTreeSet;

impl DesignPrice {
    pub(super) fn totals_table(&self, data: &PlanningData) -> PageTable {
        let mut columns = vec![
            TableColumn::words("Category"),
            TableColumn::figures("Normal month"),
        ];
        let failover = self.failover.as_ref();
        columns.extend(failover.map(|_| TableColumn::figures(self.failover_title())));
        let mut table = PageTable::new("price-totals", "Monthly cost, before tax", columns);
        let mut row = |name: &str, cell: &dyn Fn(&MonthPrice) -> TableCell| {
            let cells = self.months().map(cell);
            table.push([TableCell::text(name)].into_iter().chain(cells).collect());
        };
        row("total", &|month| {
            price_cell(month.total, self.currency).at_least_if(!month.unknown.is_empty())
        });
        let lines = self.months().flat_map(|month| &month.lines);
        for group in lines.map(|line| line.group).collect::<BTreeSet<_>>() {
            row(group.word(), &|month| self.group_cell(month, group, data));
        }
        table
    }

    fn group_cell(&self, month: &MonthPrice, group: PriceGroup, data: &PlanningData) -> TableCell {
        let mut lines = month.lines.iter().filter(|line| line.group == group);
        let providers: BTreeSet<&str> = lines.clone().map(|it| it.provider.as_str()).collect();
        let amounts = providers
            .iter()
            .map(|it| month.group_total(it, group, data, self.currency));
        let is_partial = lines.any(|it| it.amount.is_none() || it.unpriced() > 0.0);
        price_cell(amounts.sum(), self.currency).at_least_if(is_partial)
    }
}
