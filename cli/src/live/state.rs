//! `quorate state`: shows, moves, corrects and unlocks the state of a cluster.

use crate::args::{StateCommand, StateDirArgs};
use crate::exit::Exit;
use crate::input::{self, TextError};
use crate::live::{STDERR, refuse};
use crate::{calendar, terminal};
use quorate_manifest::text::plain;
use quorate_operations::state;
use quorate_pages::PageTable;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateDocument, StateStore, StoreError};
use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;

/// The maximum size of an exported state. Exports from earlier releases contain up to 1 GB of traces.
const MAX_EXPORT_BYTES: usize = 1_800 << 20;

pub(crate) fn run(command: &StateCommand) -> Exit {
    match command {
        StateCommand::Show { dir, json } => print_result(show(&dir.state, *json)),
        StateCommand::Export { dir } => print_result(export(dir)),
        StateCommand::Import { dir, file, force } => print_result(import(dir, file, *force)),
        StateCommand::ForgetCa { dir } => print_result(forget_ca(&dir.state)),
        StateCommand::Unlock { dir, force } => print_result(unlock_state(&dir.state, *force)),
    }
}

fn print_result(result: Result<String, impl Error>) -> Exit {
    match result {
        Ok(text) => {
            terminal::print(&text);
            Exit::Fine
        }
        Err(error) => refuse(&error),
    }
}

fn show(dir: &Path, as_json: bool) -> Result<String, StoreError> {
    let store = StateStore::open_read_only(dir)?;
    if as_json {
        return Ok(format!("{:#}\n", state::summary(&store)?));
    }
    let (runs, machines) = (store.runs()?, store.inventory()?);
    let journal = store.journal()?;
    let state = JournalState::replay(&journal);
    let mut out = format!(
        "cluster {}, lineage {}, serial {}\n\n",
        plain(store.cluster()),
        store.lineage(),
        store.serial()
    );
    let rows = runs.iter().map(|run| {
        let ending = run
            .ending
            .as_deref()
            .unwrap_or("interrupted, or still running");
        [run.id.to_string(), run.command.clone(), ending.to_owned()]
    });
    let table = PageTable::of_words(["run", "command", "result"], rows).with_numbers(&[0]);
    out.push_str(&quorate_pages::terminal::table(
        &table,
        terminal::list_width(),
    ));
    let rows = machines.iter().map(|(id, machine)| {
        let public = machine.public.map(|address| address.to_string());
        let mesh = state.addresses.get(id).map(ToString::to_string);
        let provider = machine.provider.clone();
        [
            id.to_string(),
            provider.unwrap_or_else(|| "existing host".to_owned()),
            public.unwrap_or_else(|| "-".to_owned()),
            mesh.unwrap_or_else(|| "-".to_owned()),
        ]
    });
    let titles = ["machine", "provider", "public address", "mesh address"];
    let table = PageTable::of_words(titles, rows);
    let table = quorate_pages::terminal::table(&table, terminal::list_width());
    let _ = write!(out, "\n{table}");
    out.push_str(&forgotten_table(&journal));
    Ok(out)
}

/// Lists the machines that `quorate forget` has removed, each with the time and the reason.
fn forgotten_table(journal: &[JournalEntry]) -> String {
    let rows = journal.iter().filter_map(|entry| match entry {
        JournalEntry::Forgotten {
            machine,
            reason,
            at_ms,
        } => Some([
            machine.to_string(),
            calendar::format_minute(*at_ms),
            reason.clone(),
        ]),
        _ => None,
    });
    let table = PageTable::of_words(["forgotten", "at", "reason"], rows);
    if table.rows.is_empty() {
        return String::new();
    }
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("\n{text}")
}

fn export(dir: &StateDirArgs) -> Result<String, StoreError> {
    Ok(StateStore::open_read_only(&dir.state)?.export()?.to_text())
}

#[derive(Debug, thiserror::Error)]
enum ImportError {
    #[error(transparent)]
    File(#[from] TextError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

fn import(dir: &StateDirArgs, file: &Path, force: bool) -> Result<String, ImportError> {
    let text = input::text_up_to(file, MAX_EXPORT_BYTES)?;
    let document = StateDocument::parse(&text)?;
    let store = StateStore::import(&dir.state, &document, "quorate state import", force)?;
    Ok(format!(
        "The state of {} is in {}, serial {}.\n",
        plain(store.cluster()),
        store.location().display(),
        store.serial()
    ))
}

/// Lets the next run pin new CAs.
fn forget_ca(dir: &Path) -> Result<String, StoreError> {
    let mut store = state::open_existing(dir, "quorate state forget-ca", STDERR)?;
    if !state::forget_ca(&mut store)? {
        return Ok("The state has no certificate authorities.\n".to_owned());
    }
    let message =
        "The next run trusts the CAs that the cluster presents, and stores them in the state.\n";
    Ok(message.to_owned())
}

fn unlock_state(dir: &Path, force: bool) -> Result<String, StoreError> {
    let result = StateStore::unlock(dir, force)?;
    Ok(format!("{result}.\n"))
}
