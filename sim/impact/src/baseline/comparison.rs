//! How the findings of a run differ from a baseline.

use super::{Baseline, Entry, GateFinding, GateScope, NOT_UNDERSTOOD, Recovery};
use crate::notes::short_list;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageTable};
use serde::Serialize;
use std::collections::BTreeSet;

/// The maximum number of findings that a sentence names.
const MAX_NAMED: usize = 3;

/// The findings of a run, classified against a baseline. The default value means that there is no baseline.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct Comparison {
    #[serde(skip)]
    baseline: Option<Baseline>,
    new: Vec<GateFinding>,
    worse: Vec<Worse>,
    /// Findings whose entry has no reason.
    without_reason: Vec<GateFinding>,
    accepted: Vec<Entry>,
    /// Entries that match no finding.
    stale: Vec<Entry>,
}

/// A finding whose recovery is worse than its baseline entry accepts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Worse {
    #[serde(flatten)]
    finding: GateFinding,
    accepted_recovery: Recovery,
}

impl Baseline {
    /// Compares the findings of a run with the entries.
    #[must_use]
    pub fn compare(self, findings: &[GateFinding], scope: GateScope) -> Comparison {
        let mut result = Comparison::default();
        let findings = self.worst_of(findings);
        for finding in findings.iter().cloned() {
            let entries = self.entries_of(&finding);
            if let Some(entry) = self.accepting_entry(&finding) {
                result.accepted.push(Entry {
                    finding,
                    ..entry.clone()
                });
            } else if entries.iter().any(|it| it.finding.covers(&finding)) {
                result.without_reason.push(finding);
            } else if let Some(entry) = entries.last() {
                let accepted_recovery = entry.finding.recovery;
                result.worse.push(Worse {
                    finding,
                    accepted_recovery,
                });
            } else {
                result.new.push(finding);
            }
        }
        let keys: BTreeSet<_> = findings.iter().map(GateFinding::key).collect();
        let is_stale = |it: &&Entry| scope.includes(it) && !keys.contains(&it.finding.key());
        result.stale = self.entries.iter().filter(is_stale).cloned().collect();
        result.baseline = Some(self);
        result
    }

    fn accepting_entry(&self, finding: &GateFinding) -> Option<&Entry> {
        let mut entries = self.entries_of(finding).iter();
        entries.find(|it| it.finding.covers(finding) && !it.reason.is_empty())
    }
}

impl Comparison {
    /// Whether there is a baseline.
    #[must_use]
    pub fn is_used(&self) -> bool {
        self.baseline.is_some()
    }

    /// Returns the reason for which a finding is accepted, or `None` if it fails the check.
    #[must_use]
    pub fn reason(&self, finding: &GateFinding) -> Option<&str> {
        let baseline = self.baseline.as_ref()?;
        Some(
            &baseline
                .accepting_entry(&baseline.with_stable_subject(finding))?
                .reason,
        )
    }

    /// Whether a baseline accepts every finding and has no stale entry.
    #[must_use]
    pub fn is_unchanged(&self) -> bool {
        self.is_used() && self.failing_count() == 0 && self.stale.is_empty()
    }

    fn failing_count(&self) -> usize {
        self.new.len() + self.worse.len() + self.without_reason.len()
    }

    /// The result in one sentence.
    #[must_use]
    pub fn headline(&self) -> String {
        let accepted = count_text(self.accepted.len(), "accepted finding");
        match self.failing_count() {
            0 => format!("Nothing is new or worse than the baseline ({accepted})."),
            count if !self.without_reason.is_empty() => {
                format!(
                    "The baseline does not accept {}.",
                    count_text(count, "finding")
                )
            }
            1 => "1 finding is new or worse than the baseline.".to_owned(),
            count => format!("{count} findings are new or worse than the baseline."),
        }
    }

    /// A sentence for each kind of difference.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let worse = self.worse.iter().map(|it| {
            let (before, now) = (it.accepted_recovery, it.finding.recovery);
            format!("{} from {before} to {now}", name(&it.finding))
        });
        let lists: [(&str, Vec<String>); 4] = [
            ("New", self.new.iter().map(name).collect()),
            ("Worse recovery", worse.collect()),
            (
                "Not accepted until you write a `reason` in the baseline",
                self.without_reason.iter().map(name).collect(),
            ),
            (
                "Stale entries, which `--update-baseline` removes",
                self.stale.iter().map(|it| name(&it.finding)).collect(),
            ),
        ];
        let lists = lists.iter().filter(|(_, names)| !names.is_empty());
        let lines = lists.map(|(title, names)| {
            let names = short_list(names.iter().map(String::as_str), MAX_NAMED);
            format!("{title}: {names}.")
        });
        lines.collect()
    }

    /// Returns [`Self::lines`] as paragraphs.
    #[must_use]
    pub fn blocks(&self) -> Vec<PageBlock> {
        self.lines().into_iter().map(PageBlock::Text).collect()
    }

    /// Returns a table of all findings and all stale entries.
    #[must_use]
    pub fn table(&self) -> PageTable {
        let row = |it: &GateFinding, state: &str, reason: &str| {
            let recovery = it.recovery.to_string();
            [&*it.subject, &*it.failure, &*recovery, state, reason].map(str::to_owned)
        };
        let rows = (self.new.iter().map(|it| row(it, "new", "")))
            .chain(self.worse.iter().map(|it| row(&it.finding, "worse", "")))
            .chain(
                self.without_reason
                    .iter()
                    .map(|it| row(it, "no reason", "")),
            )
            .chain(
                self.stale
                    .iter()
                    .map(|it| row(&it.finding, "stale", &it.reason)),
            )
            .chain(
                self.accepted
                    .iter()
                    .map(|it| row(&it.finding, "accepted", &it.reason)),
            );
        let mut table =
            PageTable::of_words(["subject", "failure", "recovery", "state", "reason"], rows);
        table.id = "baseline".into();
        table
    }

    /// The length of each list, by its key in JSON.
    pub(crate) fn counts(&self) -> [(&'static str, usize); 5] {
        [
            ("new", self.new.len()),
            ("worse", self.worse.len()),
            ("without_reason", self.without_reason.len()),
            ("accepted", self.accepted.len()),
            ("stale", self.stale.len()),
        ]
    }
}

fn name(finding: &GateFinding) -> String {
    match finding.key() {
        (subject, NOT_UNDERSTOOD) => format!("{subject} (not understood)"),
        (subject, failure) => format!("{subject} ({failure})"),
    }
}
