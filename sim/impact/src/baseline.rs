//! The findings that a team has accepted, so that a check fails only on what is new or worse.
//!
//! This module knows neither dumps nor manifests: both describe their results as [`GateFinding`]s.

mod comparison;
mod file;
#[cfg(test)]
mod tests;

pub use comparison::Comparison;
pub use file::BaselineError;

use quorate_manifest::units::Percent;
use serde::{Serialize, Serializer};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The `failure` of a finding about input that is not understood.
pub const NOT_UNDERSTOOD: &str = "not-understood";

/// Something that fails a check unless a baseline accepts it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct GateFinding {
    /// The affected object, without the name of a node or of a generated pod: `Deployment shop/web`.
    pub subject: String,
    /// The kind of failure, without the name of a node: `zone`.
    pub failure: String,
    /// How badly the subject is affected.
    #[serde(rename = "recovery")]
    pub recovery: Recovery,
}

/// How a subject recovers from a failure, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recovery {
    /// The recovery is unknown.
    Unknown,
    /// The subject recovers after this many seconds.
    Seconds(u64),
    /// The subject misses an availability objective, and only this share of the requests succeeds.
    Availability(Reverse<Percent>),
    /// The subject does not recover, or fails in a way that has no recovery time.
    Never,
}

/// The content of a baseline file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Baseline {
    /// The comment lines at the top of the file.
    comments: Vec<String>,
    entries: Vec<Entry>,
    /// The stable name of each subject whose name changes between runs.
    stable_subjects: BTreeMap<String, String>,
}

/// An accepted finding. Its `recovery` is the worst that is accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Entry {
    #[serde(flatten)]
    finding: GateFinding,
    /// Why the team accepts the finding. An entry with an empty reason accepts nothing.
    reason: String,
    /// The comment lines above the entry.
    #[serde(skip)]
    comments: Vec<String>,
}

/// What a run has evaluated. An entry outside this scope is neither reported as stale (unmatched) nor removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GateScope {
    /// Whether all failures were evaluated, for all workloads.
    pub is_complete: bool,
    /// Whether the findings include all input that is not understood.
    pub has_unknowns: bool,
}

impl GateScope {
    fn includes(self, entry: &Entry) -> bool {
        self.is_complete && (self.has_unknowns || entry.finding.failure != NOT_UNDERSTOOD)
    }
}

impl Recovery {
    /// Whether `other` is no worse than `self`. An unknown recovery may be better or worse than any time, so neither
    /// covers the other.
    fn covers(self, other: Self) -> bool {
        match (self, other) {
            (Self::Never, _) | (Self::Unknown, Self::Unknown) => true,
            (Self::Seconds(limit), Self::Seconds(seconds)) => seconds <= limit,
            (Self::Availability(_), Self::Availability(_)) => other <= self,
            _ => false,
        }
    }

    /// Adds 10% to the time or to the failed requests and rounds up, because both vary from day to day.
    fn with_margin(self) -> Self {
        match self {
            Self::Seconds(seconds) => {
                let step = if seconds < 300 { 5 } else { 60 };
                Self::Seconds((seconds + seconds.div_ceil(10)).next_multiple_of(step))
            }
            Self::Availability(Reverse(Percent(share))) => {
                const ALL: u64 = 1_000_000;
                let failed = ALL.saturating_sub(share);
                let step = if failed < 1_000 { 10 } else { 100 };
                let limit = (failed + failed.div_ceil(10)).next_multiple_of(step);
                Self::Availability(Reverse(Percent(ALL.saturating_sub(limit))))
            }
            other => other,
        }
    }
}

/// The text is exact to the second, so that a file means the same after it is written again.
impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Unknown => f.write_str("unknown"),
            Self::Never => f.write_str("never"),
            Self::Availability(Reverse(share)) => write!(f, "{share}"),
            Self::Seconds(all) => match (all / 60, all % 60) {
                (0, seconds) => write!(f, "{seconds}s"),
                (minutes, 0) => write!(f, "{minutes}m"),
                (minutes, seconds) => write!(f, "{minutes}m{seconds:02}s"),
            },
        }
    }
}

impl Serialize for Recovery {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl GateFinding {
    fn key(&self) -> (&str, &str) {
        (&self.subject, &self.failure)
    }

    fn covers(&self, other: &Self) -> bool {
        self.key() == other.key() && self.recovery.covers(other.recovery)
    }
}

impl Baseline {
    fn new(comments: Vec<String>, mut entries: Vec<Entry>) -> Self {
        entries.sort_by(|one, other| one.finding.cmp(&other.finding));
        Self {
            comments,
            entries,
            stable_subjects: BTreeMap::new(),
        }
    }

    /// Returns the baseline for a run in which some subjects' names vary. `stable_subjects` maps them to stable names.
    /// An entry under the original name is renamed to the stable name, unless it matches no finding.
    #[must_use]
    pub fn with_stable_subjects(
        mut self,
        stable_subjects: BTreeMap<String, String>,
        findings: &[GateFinding],
    ) -> Self {
        self.stable_subjects = stable_subjects;
        let findings = self.worst_of(findings);
        let keys: BTreeSet<_> = findings.iter().map(GateFinding::key).collect();
        let entries = self.entries.iter().map(|entry| {
            let finding = self.with_stable_subject(&entry.finding);
            if keys.contains(&finding.key()) {
                Entry {
                    finding,
                    ..entry.clone()
                }
            } else {
                entry.clone()
            }
        });
        self.with_entries(entries.collect())
    }

    fn with_entries(&self, entries: Vec<Entry>) -> Self {
        Self {
            stable_subjects: self.stable_subjects.clone(),
            ..Self::new(self.comments.clone(), entries)
        }
    }

    fn with_stable_subject(&self, finding: &GateFinding) -> GateFinding {
        let subject = self.stable_subjects.get(&finding.subject);
        GateFinding {
            subject: subject.unwrap_or(&finding.subject).clone(),
            failure: finding.failure.clone(),
            recovery: finding.recovery,
        }
    }

    /// Returns the findings with stable subjects, sorted by key, without those that a worse finding covers.
    fn worst_of(&self, findings: &[GateFinding]) -> Vec<GateFinding> {
        let mut worst = Vec::from_iter(findings.iter().map(|it| self.with_stable_subject(it)));
        worst.sort_by(|one, other| (one.key(), other.recovery).cmp(&(other.key(), one.recovery)));
        worst.dedup_by(|next, kept| kept.covers(next));
        worst
    }

    /// Returns the entries that have the same subject and failure as `finding`.
    fn entries_of(&self, finding: &GateFinding) -> &[Entry] {
        let (all, key) = (&self.entries, finding.key());
        let start = all.partition_point(|it| it.finding.key() < key);
        &all[start..all.partition_point(|it| it.finding.key() <= key)]
    }

    /// Returns a baseline that lists these findings. Entries keep their reasons; those without one get `reason`.
    #[must_use]
    pub fn updated(&self, findings: &[GateFinding], scope: GateScope, reason: &str) -> Self {
        let findings = self.worst_of(findings);
        let entries = findings.iter().map(|finding| {
            let existing = self.entries_of(finding);
            let covering = existing.iter().find(|it| it.finding.covers(finding));
            let recovery = match covering.map(|it| it.finding.recovery) {
                // Keep a limit that still covers the finding, because it may have been chosen by hand.
                Some(limit) if limit != Recovery::Never || !scope.is_complete => limit,
                _ => finding.recovery.with_margin(),
            };
            let old = covering.or(existing.last());
            let old_reason = old.map(|it| it.reason.as_str()).filter(|it| !it.is_empty());
            Entry {
                finding: GateFinding {
                    recovery,
                    ..finding.clone()
                },
                reason: old_reason.unwrap_or(reason.trim()).to_owned(),
                comments: old.map(|it| it.comments.clone()).unwrap_or_default(),
            }
        });
        let mut entries: Vec<Entry> = entries.collect();
        entries.dedup();
        for old in self.entries.iter().filter(|it| !scope.includes(it)) {
            if !entries.iter().any(|it| it.finding.covers(&old.finding)) {
                entries.push(old.clone());
            }
        }
        self.with_entries(entries)
    }
}
