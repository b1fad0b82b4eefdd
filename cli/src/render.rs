//! `quorate render`: prints a manifest as other commands read it, with its bases and variables in it.

use crate::args::RenderArgs;
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ManifestPurpose};
use crate::{diagnostics, terminal};
use quorate_manifest::yaml::{decode, document_text};

/// Prints the merged document also if it has errors: it may show where they come from.
pub(crate) fn run(args: &RenderArgs) -> Exit {
    let (cluster, data) = (args.cluster.as_deref(), MeasuredData::default());
    let checked = match input::manifest(&args.file, cluster, &data, ManifestPurpose::Build) {
        Ok(input) => input.checked,
        Err(checked) => checked,
    };
    let (loaded, has_errors) = (checked.load(cluster), checked.has_errors());
    let document = loaded.document().and_then(|root| decode(root).ok());
    if let Some(document) = &document {
        terminal::print(&document_text(document));
    }
    let coloured = terminal::stderr_coloured();
    terminal::eprint(&diagnostics::rendered(&[checked], coloured));
    if document.is_none() && !has_errors {
        terminal::error("only manifests in Quorate's own format support `extends` and variables");
    }
    match has_errors || document.is_none() {
        true => Exit::Failed,
        false => Exit::Fine,
    }
}
