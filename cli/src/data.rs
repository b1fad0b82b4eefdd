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
use error::{TablesError, list_errors};
use quorate_planning::data::{DataDate, DataTables, PlanningData, ProviderTerms, STALE_DAYS};
use serde_json::json;
use std::path::Path;
use table_files::TableFiles;

/// Runs a `quorate data` command.
pub(crate) fn run(command: &Command) -> Exit {
    let result = match command {
        Command::Check { dir, json } => check(dir.as_deref(), *json),
        #[cfg(feature = "live")]
        Command::Refresh(args) => refresh::refresh(args),
        Command::Show(args) => show::show(args),
        Command::UpdateFrom(args) => update::update(args),
    };
    result.unwrap_or_else(TablesError::report)
}

/// Reads the user's files, and prints a warning for each file that looks like a table but is not read.
fn files(dir: Option<&Path>) -> Result<TableFiles, TablesError> {
    let files = TableFiles::read(dir)?;
    terminal::eprint(&files.warnings());
    Ok(files)
}

/// Returns today's date in the format of the tables.
pub(crate) fn today() -> DataDate {
    DataDate::parse(&calendar::today()).expect("the calendar writes dates as tables do")
}

/// Loads the tables; rows in the user's directory replace built-in ones. Prints all errors.
pub(crate) fn load(dir: Option<&Path>) -> Result<PlanningData, Exit> {
    let tables = files(dir).and_then(|files| Ok(files.tables()?));
    Ok(tables.map_err(TablesError::report)?.data())
}

/// Loads the tables, and adds the currency and provider terms from the flags. Refuses a currency without a rate.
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
    let (tables, errors) = match files.tables() {
        Ok(tables) => (tables, Vec::new()),
        Err(errors) => (DataTables::built_in(), errors),
    };
    let today = today();
    let stale = tables.data().stale(&today, STALE_DAYS);
    if as_json {
        let report = json!({
            "today": today, "files": files.texts.iter().map(|(name, _)| name).collect::<Vec<_>>(),
            "mistakes": errors, "staleAfterDays": STALE_DAYS, "stale": stale,
            "notRead": files.unread,
        });
        terminal::print(&format!("{report:#}\n"));
    } else if errors.is_empty() {
        terminal::print(&show::overview(&tables, &stale));
    } else {
        terminal::print(&list_errors(&errors));
    }
    Ok(if errors.is_empty() {
        Exit::Fine
    } else {
        Exit::Failed
    })
}
