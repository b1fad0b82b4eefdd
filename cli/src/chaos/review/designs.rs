//! The manifests behind a summary, and the one before the change: their quorum and price, and whether the
//! failures that do not hold did so before.

use crate::args::ChaosArgs;
use crate::campaign::{bar, jobs};
use crate::chaos::judged::JudgedCampaign;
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

/// The manifests whose clusters are tried.
pub(super) struct ReviewedDesigns {
    /// With their files.
    now: Vec<(String, Arc<Manifest>)>,
    /// Only beside a single one.
    before: Option<Arc<Manifest>>,
    data: PlanningData,
}

impl ReviewedDesigns {
    /// Reads the manifest before the change, and the prices. `clusters` may name a file several times.
    pub(super) fn new(args: &ChaosArgs, clusters: &[(&str, &Arc<Manifest>)]) -> Result<Self, Exit> {
        let mut now: Vec<(String, Arc<Manifest>)> = Vec::new();
        for &(file, manifest) in clusters {
            if now.iter().all(|(known, _)| known != file) {
                now.push((file.to_owned(), Arc::clone(manifest)));
            }
        }
        let before = match &args.base {
            None => None,
            Some(_) if now.len() != 1 => {
                terminal::error("`--base` needs exactly one manifest to compare with");
                return Err(Exit::Usage);
            }
            Some(file) => manifest_before(file, args)?,
        };
        let data = data::load_with(args.data.as_deref(), &args.terms)?;
        Ok(Self { now, before, data })
    }

    /// The summary. It has only its first line if the manifest is unchanged and no scenario or search fails.
    pub(super) fn markdown(&self, judged: &JudgedCampaign, args: &ChaosArgs) -> String {
        let JudgedCampaign {
            campaign,
            gate,
            comparison,
        } = judged;
        let mut first = gate.headline(campaign);
        let campaign = gate.decisive(campaign);
        let now = self.now.first().map(|(_, manifest)| manifest);
        let is_unchanged = self.before.is_some() && self.before.as_ref() == now;
        // Scenarios are not compared with earlier ones, so the change may have broken them.
        let mut scenarios = campaign.suites.iter().filter(|it| it.demand.is_none());
        if is_unchanged && scenarios.all(|it| it.failed_run().is_none()) {
            first.push_str(" The manifest is unchanged.");
            if !campaign.verdict().is_acceptable() {
                first.push_str(" See the job log for the causes.");
            }
            let mut blocks = unknown_blocks(campaign, gate);
            if !comparison.is_unchanged() {
                blocks.extend(comparison.blocks());
            }
            return markdown_comment(&first, &blocks);
        }
        if args.base.is_some() && self.before.is_none() {
            first.push_str(" The base manifest has errors, so it was not compared.");
        }
        let mut blocks = super::results::blocks(judged, || self.before(campaign, args));
        if self.before.is_some() || !comparison.is_unchanged() {
            blocks.extend(self.quorum_and_price());
        }
        markdown_comment(&first, &blocks)
    }

    /// What became of each failing failure with the manifest before the change, by the name of its scenario. Runs
    /// of a search are not repeated: their faults fit their own manifest.
    fn before(
        &self,
        campaign: &ChaosCampaign,
        args: &ChaosArgs,
    ) -> BTreeMap<String, EarlierResult> {
        let Some(before) = &self.before else {
            return BTreeMap::new();
        };
        let failed = campaign.suites.iter();
        let failed = failed.filter(|suite| suite.demand.is_some() && suite.failed_run().is_some());
        let result = |held| match held {
            Some(true) => EarlierResult::Survived,
            Some(false) => EarlierResult::NotSurvived,
            None => EarlierResult::Absent,
        };
        let failed: Vec<&ScenarioRuns> = failed.collect();
        let bar = bar(args, failed.len());
        let mut found = BTreeMap::new();
        for runs in failed {
            bar.set_message(format!("{} before the change", plain(&runs.title)));
            let held = suite::holds_with(before, runs, jobs(args));
            found.insert(runs.scenario.clone(), result(held));
            bar.inc(1);
        }
        bar.finish_and_clear();
        found
    }

    /// Quorum and price of each manifest.
    fn quorum_and_price(&self) -> Vec<PageBlock> {
        let before = self.before.as_ref();
        let designs = self.now.iter().enumerate();
        // The mesh of every manifest has room: its suite was made.
        let sections = designs.filter_map(|(at, (file, now))| {
            let section = review::section(at, before, now, &self.data).ok()?;
            let title = format!("{} of {file}", section.title);
            Some([
                PageBlock::Text(section.lead),
                PageBlock::Details(title, section.blocks),
            ])
        });
        sections.flatten().collect()
    }
}

/// Reads the manifest before the change. None if it has errors: the change may be there to mend them.
fn manifest_before(file: &Path, args: &ChaosArgs) -> Result<Option<Arc<Manifest>>, Exit> {
    let measured = MeasuredData::read(args.data.as_deref());
    let read = measured.and_then(|measured| {
        input::manifest(
            file,
            args.cluster.as_deref(),
            &measured,
            input::ManifestPurpose::Try,
        )
    });
    match read {
        Ok(input) => Ok(Some(Arc::new(input.manifest))),
        Err(checked) if checked.bytes.is_empty() => Err(prepare::refuse(&[checked])),
        Err(checked) => {
            let name = plain(&checked.name);
            let text = diagnostics::rendered(&[checked], terminal::stderr_coloured());
            terminal::eprint(&format!(
                "{text}{name} has errors, so nothing is compared with it\n"
            ));
            Ok(None)
        }
    }
}
