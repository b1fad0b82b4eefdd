//! Prints an overview of all tables, or the rows of one table.

use super::{TablesError, files, today};
use crate::args::DataShowArgs;
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::text::count_text;
use quorate_pages::{PageTable, TableCell, TableColumn};
use quorate_planning::data::{AgedRow, DataRow, DataTable, DataTables, STALE_DAYS};
use serde_json::{Map, Value, json};
use std::fmt::Write as _;

/// Renders one line for each table, followed by the number of stale rows.
pub(super) fn overview(tables: &DataTables, stale: &[AgedRow]) -> String {
    let mut lines = Vec::new();
    for table in DataTable::ALL {
        let rows: Vec<&DataRow> = tables.rows(table).collect();
        let built_in_file = table.file();
        let evidence = table.column("evidence");
        let date_column = match table {
            DataTable::Incidents => table.column("start"),
            DataTable::Assumptions
            | DataTable::Egress
            | DataTable::Machines
            | DataTable::Prices
            | DataTable::Rates => table.column("date"),
        };
        let newest = rows.iter().map(|row| row.cells[date_column].as_str()).max();
        let count =
            |predicate: &dyn Fn(&DataRow) -> bool| rows.iter().filter(|row| predicate(row)).count();
        lines.push([
            table.name().to_owned(),
            rows.len().to_string(),
            count(&|row| row.file != built_in_file).to_string(),
            count(&|row| row.cells[evidence] == "general knowledge").to_string(),
            stale
                .iter()
                .filter(|aged| aged.row.table == table)
                .count()
                .to_string(),
            newest.map_or_else(String::new, |date| date.chars().take(10).collect()),
        ]);
    }
    let titles = ["table", "rows", "yours", "unchecked", "old", "newest"];
    let lines = PageTable::of_words(titles, lines).with_numbers(&[1, 2, 3, 4]);
    let mut out = quorate_pages::terminal::table(&lines, terminal::width());
    let _ = writeln!(
        out,
        "\nold: prices and rates older than {STALE_DAYS} days; unchecked: without a source"
    );
    let undated = stale.iter().filter(|aged| aged.days.is_none()).count();
    let oldest = stale.iter().filter_map(|aged| aged.days).max();
    if let Some(oldest) = oldest {
        let _ = writeln!(
            out,
            "{}; the oldest is {oldest} days old",
            count_text(stale.len() - undated, "old row")
        );
    }
    if undated > 0 {
        let _ = writeln!(out, "{} without a date", count_text(undated, "row"));
    }
    out
}

pub(super) fn show(args: &DataShowArgs) -> Result<Exit, TablesError> {
    let files = files(args.data.as_deref())?;
    let tables = files.tables()?;
    let Some(table) = args.table else {
        let stale = tables.data().stale(&today(), STALE_DAYS);
        terminal::print(&overview(&tables, &stale));
        return Ok(Exit::Fine);
    };
    let mut rows: Vec<&DataRow> = tables.rows(table).collect();
    if let Some(provider) = &args.provider {
        let column = table
            .columns()
            .iter()
            .position(|column| *column == "provider");
        let at = column.ok_or(TablesError::NoProviderColumn(table))?;
        rows.retain(|row| row.cells[at].eq_ignore_ascii_case(provider));
    }
    let text = if args.csv {
        DataTables::csv(table, rows.into_iter())
    } else if args.json {
        let objects: Vec<Value> = rows.iter().map(|row| row_json(table, row)).collect();
        format!("{:#}\n", Value::Array(objects))
    } else {
        readable_table(table, &rows)
    };
    terminal::print(&text);
    Ok(Exit::Fine)
}

fn row_json(table: DataTable, row: &DataRow) -> Value {
    let cells = table.columns().iter().zip(&row.cells);
    let cells = cells.map(|(column, cell)| ((*column).to_owned(), json!(cell)));
    Value::Object(cells.collect::<Map<_, _>>())
}

/// Renders a table for the terminal, without the columns that are empty in every row.
fn readable_table(table: DataTable, rows: &[&DataRow]) -> String {
    let has_values = |at: &usize| rows.iter().any(|row| !row.cells[*at].is_empty());
    let columns: Vec<usize> = (0..table.columns().len()).filter(has_values).collect();
    let titles = columns
        .iter()
        .map(|at| TableColumn::words(table.columns()[*at]));
    let mut page_table = PageTable::new("rows", "", titles.collect());
    for row in rows {
        let cells = columns.iter().map(|at| TableCell::text(&row.cells[*at]));
        page_table.push(cells.collect());
    }
    let text = quorate_pages::terminal::table(&page_table, terminal::list_width());
    let count = count_text(rows.len(), "row");
    format!("{text}\n{count} of {}\n", table.file())
}
