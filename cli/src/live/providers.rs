//! `quorate providers`: lists the provider types, or tests the providers of a manifest.

mod checkup;
mod trial;

use crate::args::{ProvidersArgs, ProvidersCommand};
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::manifest::ProviderKind;
use quorate_pages::PageTable;
use quorate_providers::ProviderRequirements;
use serde_json::json;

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

/// CloudRift is experimental, because it changes its API without keeping earlier versions.
fn is_experimental(kind: ProviderKind) -> bool {
    kind == ProviderKind::Cloudrift
}

fn list_json() -> String {
    let types = ProviderKind::ALL.map(|kind| {
        let requirements = ProviderRequirements::of(kind);
        json!({
            "type": kind,
            "support": "built",
            "experimental": is_experimental(kind),
            "machines": kind.has_machines(),
            "credentials": requirements.credentials,
            "permissions": requirements.permissions,
        })
    });
    format!("{:#}\n", json!({ "providers": types }))
}

fn list() -> String {
    let rows = ProviderKind::ALL.into_iter().map(|kind| {
        let requirements = ProviderRequirements::of(kind);
        let support = if is_experimental(kind) {
            "experimental"
        } else {
            "full"
        };
        [
            kind.to_string(),
            support.to_owned(),
            requirements.credentials.to_owned(),
            requirements.permissions.join("; "),
        ]
    });
    let table = PageTable::of_words(["type", "support", "credentials", "permissions"], rows);
    quorate_pages::terminal::table(&table, terminal::width())
}
