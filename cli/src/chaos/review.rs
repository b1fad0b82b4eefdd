//! What the reviewer of a change gets from `quorate chaos`: a Markdown summary, and SARIF, which code hosts
//! show at the lines of the manifest.

#[cfg(feature = "reports")]
mod designs;
mod findings;
mod results;

use super::judged::JudgedCampaign;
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

/// Errors that a summary shows outside its details.
const SHOWN_ERRORS: usize = 5;

/// What is known of the files before the first run.
pub(crate) struct Review<'a> {
    args: &'a ChaosArgs,
    files: &'a [CheckedInput],
    /// None if no summary is asked for.
    #[cfg(feature = "reports")]
    designs: Option<ReviewedDesigns>,
}

impl<'a> Review<'a> {
    /// Reads what the summary compares. Prints what is wrong with it.
    pub(crate) fn new(
        args: &'a ChaosArgs,
        source: &CampaignSource,
        files: &'a [CheckedInput],
    ) -> Result<Self, Exit> {
        #[cfg(not(feature = "reports"))]
        let _ = source; // the prices of its manifests are part of reports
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

    /// The summary in Markdown.
    pub(crate) fn markdown(&self, judged: &JudgedCampaign) -> String {
        #[cfg(feature = "reports")]
        if let Some(designs) = &self.designs {
            return designs.markdown(judged, self.args);
        }
        markdown_comment(
            &judged.gate.headline(&judged.campaign),
            &results::blocks(judged, BTreeMap::new),
        )
    }

    /// What fails the check and what is unknown, as SARIF.
    pub(crate) fn sarif(&self, judged: &JudgedCampaign) -> String {
        let cluster = self.args.cluster.as_deref();
        let failed = judged.gate.decisive(&judged.campaign);
        let mut results = findings::failures(failed, self.files, cluster);
        results.extend(findings::unknown(judged, self.files));
        sarif::sarif(&results)
    }
}

/// Reports files that cannot run, also where a reviewer expects results.
pub(crate) fn refuse(args: &ChaosArgs, checked: &[CheckedInput]) -> Exit {
    let exit = prepare::refuse(checked);
    let summary = || refusal(checked);
    let findings = || sarif::sarif(&findings::errors(checked));
    let written = write_reports(&[(&args.md, &summary), (&args.sarif, &findings)]);
    written.err().unwrap_or(exit)
}

fn refusal(checked: &[CheckedInput]) -> String {
    let text = diagnostics::rendered(checked, false);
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
