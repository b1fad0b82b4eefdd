//! The gate: whether a campaign passes, given a baseline and `--fail-on-unknown`. Reports still show every run.

use super::{ChaosCampaign, headline};
use std::collections::BTreeSet;

/// The decisions of a gate. The default accepts no failure and tolerates all unknown input.
#[derive(Debug, Clone, Default)]
pub struct CampaignGate {
    /// The sentences with which reports start.
    pub verdict: Vec<String>,
    /// A sentence for each difference from the baseline, which has the accepted results of an earlier campaign.
    pub changes: Vec<String>,
    /// The campaign with the runs that the baseline accepts marked as skipped, or `None` without a baseline.
    pub remaining: Option<ChaosCampaign>,
    /// The keys of the unknown inputs (those that Quorate does not understand) that fail the gate.
    pub refused: BTreeSet<String>,
    /// The keys of the unknown inputs that the baseline accepts.
    pub accepted: BTreeSet<String>,
}

impl CampaignGate {
    /// The campaign that decides the result: `remaining` if there is a baseline, otherwise `campaign`.
    #[must_use]
    pub fn decisive<'a>(&'a self, campaign: &'a ChaosCampaign) -> &'a ChaosCampaign {
        self.remaining.as_ref().unwrap_or(campaign)
    }

    /// The verdict of the gate, followed by that of the runs.
    #[must_use]
    pub fn headline(&self, campaign: &ChaosCampaign) -> String {
        let mut sentences = self.verdict.clone();
        sentences.push(headline(campaign));
        sentences.join(" ")
    }
}
