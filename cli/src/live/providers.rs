//! `quorate providers`: lists the types of providers, or tests those of a manifest.

mod checkup;
mod trial;

use crate::args::{ProvidersArgs, ProvidersCommand};
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::manifest::ProviderKind;
use quorate_pages::PageTable;
use quorate_providers::{ProviderRequirements, ProviderSupport};
use serde_json::{Value, json};

/// Explains the words of the table.
const LEGEND: &str = "
full: `quorate apply` can provision it
plan only: supported in offline plans, simulations and reports
plan only*: the same, but the manifest must specify the size of its machines (`capacity`)
";

/// Runs a `quorate providers` command.
pub(crate) fn run(args: &ProvidersArgs) -> Exit {
    match &args.command {
        Some(ProvidersCommand::Test(test)) if test.create => trial::run(test, args.json),
        Some(ProvidersCommand::Test(test)) => checkup::run(&test.wanted, args.json),
        None => {
            terminal::print(&if args.json { list_json() } else { list() });
            Exit::Fine
        }
    }
}

/// All types; those that can be built come first.
fn kinds() -> Vec<(ProviderKind, ProviderSupport)> {
    let all = ProviderKind::ALL.map(|kind| (kind, ProviderSupport::of(kind)));
    let supports = [
        ProviderSupport::Built,
        ProviderSupport::Planned,
        ProviderSupport::Named,
    ];
    let sorted = supports
        .into_iter()
        .flat_map(|support| all.into_iter().filter(move |(_, of)| *of == support));
    sorted.collect()
}

/// What only a plan needs is nothing.
fn requirements(kind: ProviderKind, support: ProviderSupport) -> Option<ProviderRequirements> {
    let built = support == ProviderSupport::Built;
    ProviderRequirements::of(kind).filter(|_| built)
}

fn list_json() -> String {
    let types = kinds().into_iter().map(|(kind, support)| {
        let needs = requirements(kind, support);
        json!({
            "type": kind,
            "support": support,
            "machines": kind.has_machines(),
            "credentials": needs.map(|needs| needs.credentials),
            "permissions": needs.map(|needs| needs.permissions),
        })
    });
    format!(
        "{:#}\n",
        json!({ "providers": types.collect::<Vec<Value>>() })
    )
}

fn list() -> String {
    let rows = kinds().into_iter().map(|(kind, support)| {
        let needs = requirements(kind, support);
        let support = match support {
            ProviderSupport::Built => "full",
            ProviderSupport::Planned => "plan only",
            ProviderSupport::Named => "plan only*",
        };
        [
            kind.to_string(),
            support.to_owned(),
            needs.map_or_else(String::new, |needs| needs.credentials.to_owned()),
            needs.map_or_else(String::new, |needs| needs.permissions.join("; ")),
        ]
    });
    let table = PageTable::of_words(["type", "support", "credentials", "permissions"], rows);
    quorate_pages::terminal::table(&table, terminal::width()) + LEGEND
}
