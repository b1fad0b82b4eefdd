//! The output of `quorate chaos` for the reviewer of a change: a Markdown summary, and SARIF, which code hosts show at
//! the lines of the manifest.

#[cfg(feature = "reports")]
mod designs;
mod findings;
mod results;

use super::gated::GatedCampaign;
use super::source::CampaignSource;
use crate::args::ChaosArgs;
use crate::diagnostics::{self, SeverityCounts};
use crate::exit::Exit;
use crate::input::CheckedInput;
use crate::printing::write_reports;
use crate::{prepare, sarif};
#[cfg(feature = "reports")]
use designs::ReviewedDesigns;
use quorate_pages::{PageBlock, markdown_comment};
use std::collections::BTreeMap;

/// The number of errors that a summary shows outside its collapsed details.
const SHOWN_ERRORS: usize = 5;

/// The inputs of the Markdown and SARIF output, which are read before the first run.
pub(crate) struct Review<'a> {
    args: &'a ChaosArgs,
    files: &'a [CheckedInput],
    /// `None` if no summary was requested.
    #[cfg(feature = "reports")]
    designs: Option<ReviewedDesigns>,
}

impl<'a> Review<'a> {
    /// Reads the manifests and prices that the summary compares, and prints any errors.
    pub(crate) fn new(
        args: &'a ChaosArgs,
        source: &CampaignSource,
        files: &'a [CheckedInput],
    ) -> Result<Self, Exit> {
        #[cfg(not(feature = "reports"))]
        let _ = source; // only the `reports` feature prices the source's manifests
        Ok(Self {
            args,
            files,
            #[cfg(feature = "reports")]
            designs: match args.md {
                Some(_) => Some(ReviewedDesigns::new(args, &source.clusters())?),
                None => None,
            },
        })
    }

    /// Renders the pull request summary as Markdown.
    pub(crate) fn markdown(&self, gated: &GatedCampaign) -> String {
        #[cfg(feature = "reports")]
        if let Some(designs) = &self.designs {
            return designs.markdown(gated, self.args);
        }
        markdown_comment(
            &gated.gate.headline(&gated.campaign),
            &results::blocks(gated, BTreeMap::new),
        )
    }

    /// Renders the failures and the unknown inputs as SARIF.
    pub(crate) fn sarif(&self, gated: &GatedCampaign) -> String {
        let cluster = self.args.cluster.as_deref();
        let failed = gated.gate.decisive(&gated.campaign);
        let mut results = findings::failures(failed, self.files, cluster);
        results.extend(findings::unknown(gated, self.files));
        sarif::sarif(&results)
    }
}

/// Reports invalid input files, both on the terminal and in the requested Markdown and SARIF files.
pub(crate) fn refuse(args: &ChaosArgs, checked: &[CheckedInput]) -> Exit {
    let exit = prepare::refuse(checked);
    let summary = || errors_markdown(checked);
    let findings = || sarif::sarif(&findings::errors(checked));
    let written = write_reports(&[(&args.md, &summary), (&args.sarif, &findings)]);
    written.err().unwrap_or(exit)
}

fn errors_markdown(checked: &[CheckedInput]) -> String {
    let text = diagnostics::render(checked, false);
    let errors = findings::errors(checked).into_iter().take(SHOWN_ERRORS);
    let errors = errors.map(|it| {
        let (line, message) = (it.diagnostic.span.line, &it.diagnostic.finding.message);
        format!("{}:{line}: {message}", it.file)
    });
    let blocks = [
        PageBlock::Code(errors.collect::<Vec<_>>().join("\n")),
        PageBlock::Details("All findings".to_owned(), vec![PageBlock::Code(text)]),
    ];
    let counts = SeverityCounts::of(checked);
    markdown_comment(&format!("Nothing was run: {counts}."), &blocks)
}
