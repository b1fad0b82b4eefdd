//! The reports that the user requested. Their files are opened before the first run, so that a wrong path fails early.

use super::gated::GatedCampaign;
use super::review::Review;
use super::source::CampaignSource;
use crate::args::ChaosArgs;
use crate::exit::Exit;
use crate::printing::unwritable;
use crate::terminal;
use quorate_chaos::results::{ChaosCampaign, gated_summary, json, junit, page, summary};
use quorate_manifest::text::plain;
use quorate_pages::{Page, PageBlock, PageSection};
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

const PAGE_KIND: &str = "Chaos campaign";

/// Formats a campaign as a report.
type ReportWriter<'a> = Box<dyn Fn(&GatedCampaign) -> String + 'a>;

/// A requested report.
struct OutputFile<'a> {
    path: PathBuf,
    /// `None` for stdout.
    file: Option<File>,
    format: ReportWriter<'a>,
}

/// All requested reports.
pub(super) struct CampaignReports<'a>(Vec<OutputFile<'a>>);

impl<'a> CampaignReports<'a> {
    pub(super) fn open(
        args: &'a ChaosArgs,
        source: &'a CampaignSource,
        review: &'a Review<'_>,
    ) -> Result<Self, Exit> {
        let json = |it: &GatedCampaign| {
            json::json_with_baseline(
                &it.campaign,
                it.comparison.is_used().then_some(&it.comparison),
            )
        };
        let junit = |it: &GatedCampaign| junit::gated_junit(&it.campaign, &it.gate);
        let html = move |it: &GatedCampaign| html(args, source, it);
        let markdown = move |it: &GatedCampaign| review.markdown(it);
        let sarif = move |it: &GatedCampaign| review.sarif(it);
        let requested: [(&Option<PathBuf>, ReportWriter<'a>); 5] = [
            (&args.json, Box::new(json)),
            (&args.junit, Box::new(junit)),
            (&args.html, Box::new(html)),
            (&args.md, Box::new(markdown)),
            (&args.sarif, Box::new(sarif)),
        ];
        let requested = requested
            .into_iter()
            .filter_map(|(path, format)| Some((path.clone()?, format)));
        let opened = requested.map(|(path, format)| {
            let file = if path.as_os_str() == "-" {
                None
            } else {
                Some(File::create(&path).map_err(|error| unwritable(&path, &error))?)
            };
            Ok(OutputFile { path, file, format })
        });
        opened.collect::<Result<_, Exit>>().map(Self)
    }

    /// Prints to stdout, or to stderr if a report is written to stdout.
    pub(super) fn print(&self, text: &str) {
        if self.0.iter().any(|report| report.file.is_none()) {
            terminal::eprint(text)
        } else {
            terminal::print(text)
        }
    }

    /// Prints the summary and writes all reports. A shard prints no summary, because its log is its report.
    pub(super) fn write(&mut self, args: &ChaosArgs, gated: &GatedCampaign) -> Result<(), Exit> {
        let GatedCampaign { campaign, gate, .. } = gated;
        if campaign.shard.is_none() {
            self.print(&if args.full {
                let lines = gate.verdict.iter().chain(&gate.changes);
                lines.map(|it| plain(it) + "\n").collect::<String>()
                    + &summary(campaign, terminal::width())
            } else {
                gated_summary(campaign, gate, hint(args, campaign), terminal::width())
            });
        }
        for report in &mut self.0 {
            let text = (report.format)(gated);
            match &mut report.file {
                None => terminal::print(&text),
                Some(file) => file
                    .write_all(text.as_bytes())
                    .map_err(|error| unwritable(&report.path, &error))?,
            }
        }
        Ok(())
    }
}

/// The last line of the short summary.
fn hint(args: &ChaosArgs, campaign: &ChaosCampaign) -> &'static str {
    #[cfg(feature = "reports")]
    let offers_advice = !args.advice;
    #[cfg(not(feature = "reports"))]
    let offers_advice = false;
    let mut failures = campaign.suites.iter().filter(|it| it.demand.is_some());
    if offers_advice && !args.shards.merge && failures.any(|it| it.missed_run().is_some()) {
        "Use --full to see all results, and --advice to look for the cheapest fix."
    } else {
        "Use --full to see all results."
    }
}

fn gated_page(gated: &GatedCampaign) -> Page {
    let mut page = page(&gated.campaign, PAGE_KIND);
    page.title = gated.gate.headline(&gated.campaign);
    if gated.comparison.is_used() {
        let (lead, blocks) = (
            gated.comparison.headline(),
            vec![PageBlock::Table(gated.comparison.table())],
        );
        page.sections
            .insert(0, PageSection::new("baseline", "Baseline", lead, blocks));
    }
    page
}

/// Renders the HTML page. For a single manifest's suite, the page opens with the verdict and a picture.
#[cfg(feature = "reports")]
fn html(args: &ChaosArgs, source: &CampaignSource, gated: &GatedCampaign) -> String {
    let (page, campaign) = (gated_page(gated), &gated.campaign);
    match source {
        CampaignSource::Scenarios(scenarios) => {
            crate::opening::chaos_html(page, args, scenarios, campaign)
        }
        CampaignSource::Search(..) | CampaignSource::Shards(_) => quorate_pages::html(&page),
    }
}

/// Renders the HTML page.
#[cfg(not(feature = "reports"))]
fn html(_: &ChaosArgs, _: &CampaignSource, gated: &GatedCampaign) -> String {
    quorate_pages::html(&gated_page(gated))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::tests::args;

    #[test]
    fn report_paths_are_checked_before_the_first_run() {
        let opened = |line: &str| -> Result<Vec<bool>, Exit> {
            let args = args(line);
            let source = CampaignSource::Scenarios(Vec::new());
            let review = Review::new(&args, &source, &[])?;
            let reports = CampaignReports::open(&args, &source, &review)?.0;
            Ok(reports.iter().map(|report| report.file.is_none()).collect())
        };
        let nowhere = "quorate chaos a --junit no/such/place/junit.xml";
        assert_eq!(opened(nowhere), Err(Exit::Invalid));
        let both = "quorate chaos a --json - --sarif -";
        assert_eq!(opened(both), Ok(vec![true, true]));
    }
}
