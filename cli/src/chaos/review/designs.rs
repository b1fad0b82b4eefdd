//! Compares the tested manifests with the base manifest, for the Markdown summary: their quorum and price, and whether
//! the cluster survived the same failures before the change.

use crate::args::ChaosArgs;
use crate::campaign::{jobs, progress_bar};
use crate::chaos::gated::GatedCampaign;
use crate::exit::Exit;
use crate::input;
use crate::input::measured_data::MeasuredData;
use crate::{data, diagnostics, prepare, suite, terminal};
use quorate_chaos::results::{ChaosCampaign, EarlierResult, ScenarioRuns, unknown_blocks};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_pages::{PageBlock, markdown_comment};
use quorate_planning::data::PlanningData;
use quorate_planning::review;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The manifests whose clusters are tested.
pub(super) struct ReviewedDesigns {
    /// Each manifest with its file name.
    current: Vec<(String, Arc<Manifest>)>,
    /// The manifest before the change. It is only set if there is exactly one current manifest.
    base: Option<Arc<Manifest>>,
    data: PlanningData,
}

impl ReviewedDesigns {
    /// Reads the base manifest and the prices. `clusters` may name a file several times.
    pub(super) fn new(args: &ChaosArgs, clusters: &[(&str, &Arc<Manifest>)]) -> Result<Self, Exit> {
        let mut current: Vec<(String, Arc<Manifest>)> = Vec::new();
        for &(file, manifest) in clusters {
            if current.iter().all(|(known, _)| known != file) {
                current.push((file.to_owned(), Arc::clone(manifest)));
            }
        }
        let base = match &args.base {
            None => None,
            Some(_) if current.len() != 1 => {
                terminal::error("`--base` needs exactly one manifest to compare with");
                return Err(Exit::Usage);
            }
            Some(file) => read_base_manifest(file, args)?,
        };
        let data = data::load_with(args.data.as_deref(), &args.terms)?;
        Ok(Self {
            current,
            base,
            data,
        })
    }

    /// Renders the summary. Results are omitted if the manifest is unchanged and no scenario or search fails.
    pub(super) fn markdown(&self, gated: &GatedCampaign, args: &ChaosArgs) -> String {
        let GatedCampaign {
            campaign,
            gate,
            comparison,
        } = gated;
        let mut headline = gate.headline(campaign);
        let campaign = gate.decisive(campaign);
        let current = self.current.first().map(|(_, manifest)| manifest);
        let is_unchanged = self.base.is_some() && self.base.as_ref() == current;
        // Scenarios are not compared with earlier ones, so the change may have broken them.
        let mut scenarios = campaign.suites.iter().filter(|it| it.demand.is_none());
        if is_unchanged && scenarios.all(|it| it.failed_run().is_none()) {
            headline.push_str(" The manifest is unchanged.");
            if !campaign.verdict().is_acceptable() {
                headline.push_str(" See the job log for the causes.");
            }
            let mut blocks = unknown_blocks(campaign, gate);
            if !comparison.is_unchanged() {
                blocks.extend(comparison.blocks());
            }
            return markdown_comment(&headline, &blocks);
        }
        if args.base.is_some() && self.base.is_none() {
            headline.push_str(" The base manifest has errors, so it was not compared.");
        }
        let mut blocks = super::results::blocks(gated, || self.base_results(campaign, args));
        if self.base.is_some() || !comparison.is_unchanged() {
            blocks.extend(self.quorum_and_price());
        }
        markdown_comment(&headline, &blocks)
    }

    /// Reruns each failure that is not survived on the base manifest, and returns the results by scenario name. Search
    /// runs are not repeated, because their faults are specific to their own manifest.
    fn base_results(
        &self,
        campaign: &ChaosCampaign,
        args: &ChaosArgs,
    ) -> BTreeMap<String, EarlierResult> {
        let Some(base) = &self.base else {
            return BTreeMap::new();
        };
        let failed = campaign.suites.iter();
        let failed = failed.filter(|suite| suite.demand.is_some() && suite.failed_run().is_some());
        let result = |survived| match survived {
            Some(true) => EarlierResult::Survived,
            Some(false) => EarlierResult::NotSurvived,
            None => EarlierResult::Absent,
        };
        let failed: Vec<&ScenarioRuns> = failed.collect();
        let bar = progress_bar(args, failed.len());
        let mut results = BTreeMap::new();
        for runs in failed {
            bar.set_message(format!("{} before the change", plain(&runs.title)));
            let survived = suite::survives_with(base, runs, jobs(args));
            results.insert(runs.scenario.clone(), result(survived));
            bar.inc(1);
        }
        bar.finish_and_clear();
        results
    }

    fn quorum_and_price(&self) -> Vec<PageBlock> {
        let base = self.base.as_ref();
        let designs = self.current.iter().enumerate();
        // This cannot fail: each manifest's suite was built, so its mesh has enough addresses.
        let sections = designs.filter_map(|(at, (file, current))| {
            let section = review::section(at, base, current, &self.data).ok()?;
            let title = format!("{} of {file}", section.title);
            Some([
                PageBlock::Text(section.lead),
                PageBlock::Details(title, section.blocks),
            ])
        });
        sections.flatten().collect()
    }
}

/// Reads the manifest before the change. Returns `None` if it has errors, because the change may fix them.
fn read_base_manifest(file: &Path, args: &ChaosArgs) -> Result<Option<Arc<Manifest>>, Exit> {
    let measured = MeasuredData::read(args.data.as_deref());
    let read = measured.and_then(|measured| {
        input::manifest(
            file,
            args.cluster.as_deref(),
            &measured,
            input::ManifestPurpose::Evaluate,
        )
    });
    match read {
        Ok(input) => Ok(Some(Arc::new(input.manifest))),
        Err(checked) if checked.bytes.is_empty() => Err(prepare::refuse(&[checked])),
        Err(checked) => {
            let name = plain(&checked.name);
            let text = diagnostics::render(&[checked], terminal::stderr_coloured());
            terminal::eprint(&format!(
                "{text}{name} has errors, so nothing is compared with it\n"
            ));
            Ok(None)
        }
    }
}
