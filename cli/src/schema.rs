//! `quorate schema`: JSON Schemas for editors.

use crate::args::{SchemaArgs, SchemaSubject};
use crate::exit::Exit;
use crate::input;
use crate::terminal;
use quorate_manifest::document::with_aliases;
use quorate_manifest::manifest::schema_of_manifest;

pub(crate) fn run(args: &SchemaArgs) -> Exit {
    let schema = match args.of {
        SchemaSubject::Manifest => with_aliases(schema_of_manifest()),
        SchemaSubject::Scenario => with_aliases(input::schema_of_scenario()),
        #[cfg(feature = "reports")]
        SchemaSubject::Report => quorate_planning::document::schema(),
        #[cfg(feature = "live")]
        SchemaSubject::Dns => quorate_name_server::config::json_schema(),
    };
    terminal::print(&format!("{schema:#}\n"));
    Exit::Fine
}
