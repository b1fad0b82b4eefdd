//! `quorate data`: shows, checks and updates the tables behind reports.

mod error;
#[cfg(feature = "live")]
mod refresh;
mod show;
mod table_files;
mod update;

use crate::args::{DataCommand as Command, TermsArgs};
use crate::calendar;
use crate::exit::Exit;
use crate::terminal;
use error::{TablesError, list_mistakes};
use quorate_planning::data::{DataDate, DataTables, PlanningData, ProviderTerms, STALE_DAYS};
use serde_json::json;
use std::path::Path;
use table_files::TableFiles;

/// Runs a `quorate data` command.
pub(crate) fn run(command: &Command) -> Exit {
    let done = match command {
        Command::Check { dir, json } => check(dir.as_deref(), *json),
        #[cfg(feature = "live")]
        Command::Refresh(args) => refresh::refresh(args),
        Command::Show(args) => show::show(args),
        Command::UpdateFrom(args) => update::update(args),
    };
    done.unwrap_or_else(TablesError::report)
}

/// Reads the user's files, and prints a warning for each that looks like a table and is not read.
fn files(dir: Option<&Path>) -> Result<TableFiles, TablesError> {
    let files = TableFiles::read(dir)?;
    terminal::eprint(&files.warnings());
    Ok(files)
}

/// Today, in the date format of the tables.
pub(crate) fn today() -> DataDate {
    DataDate::parse(&calendar::today()).expect("the calendar writes dates as tables do")
}

/// Loads the tables; rows of the user's directory replace built-in ones. Prints all mistakes.
pub(crate) fn load(dir: Option<&Path>) -> Result<PlanningData, Exit> {
    let tables = files(dir).and_then(|files| Ok(files.tables()?));
    Ok(tables.map_err(TablesError::report)?.data())
}

/// Loads the tables, and adds the terms from the command line. Refuses a currency without an exchange rate.
pub(crate) fn load_with(dir: Option<&Path>, terms: &TermsArgs) -> Result<PlanningData, Exit> {
    let mut data = load(dir)?;
    let currency = terms.currency.unwrap_or_default();
    if data.rate(currency).is_none() {
        terminal::error(&format!(
            "no exchange rate is known for {currency}: add a row with base EUR and quote \
             {currency} to rates.csv, and pass its directory with --data"
        ));
        return Err(Exit::Failed);
    }
    data.terms = ProviderTerms {
        currency,
        waived_egress: terms.waive_egress.iter().copied().collect(),
        allowed_providers: terms.providers.iter().copied().collect(),
    };
    Ok(data)
}

fn check(dir: Option<&Path>, as_json: bool) -> Result<Exit, TablesError> {
    let files = files(dir)?;
    let (tables, mistakes) = match files.tables() {
        Ok(tables) => (tables, Vec::new()),
        Err(mistakes) => (DataTables::built_in(), mistakes),
    };
    let today = today();
    let stale = tables.data().stale(&today, STALE_DAYS);
    if as_json {
        let report = json!({
            "today": today, "files": files.texts.iter().map(|(name, _)| name).collect::<Vec<_>>(),
            "mistakes": mistakes, "staleAfterDays": STALE_DAYS, "stale": stale,
            "notRead": files.unread,
        });
        terminal::print(&format!("{report:#}\n"));
    } else if mistakes.is_empty() {
        terminal::print(&show::overview(&tables, &stale));
    } else {
        terminal::print(&list_mistakes(&mistakes));
    }
    Ok(if mistakes.is_empty() {
        Exit::Fine
    } else {
        Exit::Failed
    })
}
