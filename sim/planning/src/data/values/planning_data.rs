//! Converts all tables to the values that a report uses.

use super::row_reader::RowReader;
use super::{assumption, egress, incident, machine, other_price, parse_valid, rate};
use crate::data::{DataTable, DataTables, MachinePrices, PlanningData, ProviderTerms};

impl DataTables {
    /// All rows as values.
    ///
    /// # Panics
    /// If a row is invalid; all rows are validated when they are read.
    #[must_use]
    pub fn data(&self) -> PlanningData {
        let mut incidents = parse_all(self, DataTable::Incidents, incident);
        incidents.sort_by(|a, b| a.start.cmp(&b.start));
        let mut egress = parse_all(self, DataTable::Egress, egress);
        egress.sort_by(|a, b| a.tier_from_gb.total_cmp(&b.tier_from_gb));
        PlanningData {
            assumptions: parse_all(self, DataTable::Assumptions, assumption),
            incidents,
            machines: MachinePrices {
                user_rows: parse_all(self, DataTable::Machines, machine),
                built_in: self.has_built_in_prices,
            },
            egress,
            others: parse_all(self, DataTable::Prices, other_price),
            rates: parse_all(self, DataTable::Rates, rate)
                .into_iter()
                .collect(),
            terms: ProviderTerms::default(),
        }
    }
}

fn parse_all<T>(
    tables: &DataTables,
    table: DataTable,
    read: fn(&mut RowReader<'_>) -> T,
) -> Vec<T> {
    let rows = tables.read_rows(table);
    rows.map(|row| parse_valid(table, row, read)).collect()
}
