//! `quorate render`: prints a manifest as other commands read it, with its bases merged and its variables substituted.
//! Also converts a Claudie `InputManifest`.

use crate::args::RenderArgs;
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ManifestPurpose};
use crate::{diagnostics, terminal};
use quorate_manifest::yaml::{decode, document_text};

/// Prints the merged document even if it has errors, because it may show where they come from.
pub(crate) fn run(args: &RenderArgs) -> Exit {
    let (cluster, data) = (args.cluster.as_deref(), MeasuredData::default());
    let checked = match input::manifest(&args.file, cluster, &data, ManifestPurpose::Build) {
        Ok(input) => input.checked,
        Err(checked) => checked,
    };
    let (loaded, has_errors) = (checked.load(cluster), checked.has_errors());
    let document = loaded.document().and_then(|root| decode(root).ok());
    let converted = quorate_claudie::converted(&loaded);
    // The comments of a converted manifest replace the warnings about the original.
    let has_comments = converted.is_some();
    let text = converted.or_else(|| document.as_ref().map(document_text));
    terminal::print(text.as_deref().unwrap_or_default());
    if has_errors || !has_comments {
        let coloured = terminal::stderr_coloured();
        terminal::eprint(&diagnostics::render(&[checked], coloured));
    }
    if has_errors || text.is_none() {
        Exit::Failed
    } else {
        Exit::Fine
    }
}
