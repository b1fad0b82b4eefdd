//! `quorate data update-from`: adds rows to the user's tables of planning data, after showing the changes.

use super::table_files::TableFiles;
use super::{TablesError, files};
use crate::args::DataUpdateArgs;
use crate::exit::Exit;
use crate::input;
use crate::terminal;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::text::{count_text, plain};
use quorate_planning::data::{
    DataDate, DataRow, DataTable, DataTables, RowChange, VendorList, decode, vendor_rows,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

/// The user's directory to which rows are added. It need not exist yet.
pub(super) struct UserTables<'a> {
    directory: &'a Path,
    files: TableFiles,
    /// The built-in tables merged with the directory's rows.
    pub(super) tables: DataTables,
}

impl<'a> UserTables<'a> {
    pub(super) fn read(directory: &'a Path) -> Result<Self, TablesError> {
        let files = files(Some(directory).filter(|directory| directory.exists()))?;
        let tables = files.tables()?;
        Ok(Self {
            directory,
            files,
            tables,
        })
    }
}

pub(super) fn update(args: &DataUpdateArgs) -> Result<Exit, TablesError> {
    let (name, bytes) = input::read_large(&args.file)?;
    let text = decode(&name, &bytes).map_err(|error| vec![error])?;
    let user_tables = UserTables::read(&args.data)?;
    let (table, rows) = match &args.provider {
        Some(provider) => (
            DataTable::Machines,
            read_price_list(args, provider, &text, &user_tables.tables)?,
        ),
        None => {
            let stem = args
                .file
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default();
            let table = args.table.or_else(|| DataTable::named(stem));
            let table = table.ok_or_else(|| TablesError::UnknownTable(name.clone()))?;
            let rows = DataTables::read(table, &name, &text);
            (table, rows?)
        }
    };
    save_changes(&user_tables, vec![(table, rows)], args.yes)
}

/// Shows how the rows change the tables, asks for confirmation unless `yes` is set, and writes them.
pub(super) fn save_changes(
    user_tables: &UserTables<'_>,
    tables: Vec<(DataTable, Vec<DataRow>)>,
    yes: bool,
) -> Result<Exit, TablesError> {
    let row_count: usize = tables.iter().map(|(_, rows)| rows.len()).sum();
    let (mut out, mut to_save) = (String::new(), Vec::new());
    for (table, rows) in tables {
        let changes = user_tables.tables.changes(table, &rows);
        if changes.is_empty() {
            continue;
        }
        for change in &changes {
            let _ = writeln!(out, "  {}", plain(&change_text(table, change)));
        }
        let _ = writeln!(
            out,
            "{} of {} in {}",
            count_text(changes.len(), "change"),
            count_text(rows.len(), "row"),
            table.file()
        );
        let new_rows = changes.into_iter().filter_map(|change| change.new);
        // An egress tariff is replaced as a whole, so all its rows are needed.
        let whole = table == DataTable::Egress;
        to_save.push((table, if whole { rows } else { new_rows.collect() }));
    }
    if to_save.is_empty() {
        let row_count = count_text(row_count, "row");
        terminal::print(&format!("{row_count} read: nothing to change\n"));
        return Ok(Exit::Fine);
    }
    terminal::print(&out);
    if !yes && !confirm_update() {
        return Ok(Exit::Stopped);
    }
    for (table, rows) in to_save {
        let path = save(user_tables.directory, table, &user_tables.files, rows)?;
        terminal::print(&format!("{} was written\n", path.display()));
    }
    Ok(Exit::Fine)
}

/// Adds rows to the user's own table, and returns its path. Built-in rows are not copied into it.
fn save(
    directory: &Path,
    table: DataTable,
    user_files: &TableFiles,
    rows: Vec<DataRow>,
) -> Result<PathBuf, TablesError> {
    let mut merged = DataTables::empty();
    let mut path = directory.join(table.file());
    let mut files = user_files.texts.iter();
    if let Some((file, text)) = files.find(|(file, _)| DataTable::of_file(file) == Some(table)) {
        let own_rows = DataTables::read(table, file, text)?;
        merged.replace(table, own_rows);
        // The user's file may be called `MACHINES.CSV`.
        path = PathBuf::from(file);
    }
    merged.replace(table, rows);
    write(&path, &DataTables::csv(table, merged.rows(table)))
        .map_err(|why| TablesError::Unwritable(path.clone(), why))?;
    Ok(path)
}

/// Reads the rows of a vendor's generated price list.
fn read_price_list(
    args: &DataUpdateArgs,
    provider: &str,
    text: &str,
    tables: &DataTables,
) -> Result<Vec<DataRow>, TablesError> {
    let kind: ProviderKind =
        serde_json::from_value(json!(provider)).map_err(TablesError::UnknownProvider)?;
    let date = args.date.as_deref().unwrap_or_default();
    if DataDate::parse(date).is_none() {
        return Err(TablesError::InvalidDate(date.to_owned()));
    }
    let list = VendorList {
        provider: kind,
        text,
        date,
        source: args.source.as_deref().unwrap_or_default(),
    };
    let rows = vendor_rows(&list, tables).ok_or_else(|| TablesError::NoPriceList {
        file: args.file.clone(),
        provider: provider.to_owned(),
    })?;
    // Read the rows back, so that they are validated like all others.
    let text = DataTables::csv(DataTable::Machines, rows.iter());
    let name = args.file.display().to_string();
    Ok(DataTables::read(DataTable::Machines, &name, &text)?)
}

/// Formats a change, such as `aws eu-central-1 m5.large: price 0.115 -> 0.118, date 2025 -> 2026-07-20`.
fn change_text(table: DataTable, change: &RowChange) -> String {
    let key = |row: &DataRow| {
        let parts = row.key(table);
        let parts: Vec<&str> = parts
            .iter()
            .map(String::as_str)
            .filter(|p| !p.is_empty())
            .collect();
        parts.join(" ")
    };
    match (&change.old, &change.new) {
        (Some(old), Some(new)) => {
            let cells = old.cells.iter().zip(&new.cells).zip(table.columns());
            let diffs = cells.filter(|((old, new), _)| old != new);
            let diffs = diffs.map(|((old, new), column)| {
                let or_nothing = |cell: &str| {
                    if cell.is_empty() {
                        "nothing".to_owned()
                    } else {
                        cell.to_owned()
                    }
                };
                format!("{column} {} -> {}", or_nothing(old), or_nothing(new))
            });
            format!("{}: {}", key(new), diffs.collect::<Vec<_>>().join(", "))
        }
        (None, Some(new)) => {
            let values: BTreeMap<&str, &String> =
                table.columns().iter().copied().zip(&new.cells).collect();
            let main_value = ["price", "value", "rate", "minutes"]
                .into_iter()
                .find_map(|column| values.get(column).map(|cell| format!(", {column} {cell}")));
            format!("{}: new{}", key(new), main_value.unwrap_or_default())
        }
        (Some(old), None) => format!("{}: removed", key(old)),
        (None, None) => panic!("a change has an old row or a new one"),
    }
}

/// Asks for confirmation. Without a terminal the answer is no, and the message names `--yes`.
fn confirm_update() -> bool {
    if !std::io::stdin().is_terminal() {
        terminal::eprint(
            "Cannot ask for confirmation without a terminal: use `--yes` to confirm.\n",
        );
        return false;
    }
    terminal::eprint("\nWrite these changes? [yes/no] ");
    let mut line = String::new();
    let read = std::io::stdin().lock().read_line(&mut line);
    read.is_ok() && matches!(line.trim(), "yes" | "y")
}

/// Writes a new file and renames it over the old one, so that the file is never incomplete.
fn write(path: &Path, text: &str) -> std::io::Result<()> {
    let directory = path.parent().map(PathBuf::from).unwrap_or_default();
    std::fs::create_dir_all(&directory)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let temp_file = directory.join(format!(".{name}.{}", std::process::id()));
    let written = std::fs::File::create_new(&temp_file).and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&temp_file, path)
    });
    if written.is_err() {
        drop(std::fs::remove_file(&temp_file));
    }
    written
}
