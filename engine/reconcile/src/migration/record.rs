//! What a migration keeps in the state. These types are a stored format.

use quorate_manifest::manifest::SwitchoverCommands;
use quorate_model::traffic::{ClusterSide, TrafficShare};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Everything that is stored about a migration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationRecord {
    /// The identity of the cluster. A later cluster with the same name does not inherit the record.
    pub uid: Option<u64>,
    /// The traffic share that the load balancers should have.
    pub share: TrafficShare,
    /// The phases of all switchovers, oldest first.
    pub journal: Vec<SwitchoverEntry>,
    /// The goal of the last shift (change of the traffic share), until that shift succeeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftGoal>,
}

/// The share, above 0, that a shift should reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftGoal {
    /// The epoch, a number that grows with each shift or rollback. A share with a later epoch supersedes the goal.
    pub epoch: u64,
    /// The final share.
    pub percent: u8,
}

/// A phase of a switchover from a source to a target. Each phase is stored durably before its commands run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SwitchoverPhase {
    /// The source stops accepting writes.
    Stopping,
    /// The target catches up.
    Comparing,
    /// The target becomes writable. Once this phase has started, Quorate never makes the source writable again in this
    /// switchover.
    Promoting,
    /// The source becomes a replica.
    Following,
    /// The target is the writer.
    Done,
    /// The switchover is being abandoned, and the source becomes writable again.
    Reopening,
    /// The switchover has finished without success.
    Abandoned,
}

/// The start of a phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SwitchoverEntry {
    /// The time, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The name of the data set.
    pub data_set: String,
    /// The side that is to become writable.
    pub to: ClusterSide,
    /// The phase that starts.
    pub phase: SwitchoverPhase,
    /// The commands in use.
    pub commands: SwitchoverCommands,
    /// Whether a command of this switchover had an unknown outcome, and so can still take effect.
    pub unsettled: bool,
}

impl SwitchoverEntry {
    /// The side that accepts writes in this phase, or `None` while writes may be paused.
    #[must_use]
    pub fn writer(&self) -> Option<ClusterSide> {
        match self.phase {
            SwitchoverPhase::Following | SwitchoverPhase::Done => Some(self.to),
            SwitchoverPhase::Abandoned => Some(self.to.other()),
            SwitchoverPhase::Stopping
            | SwitchoverPhase::Comparing
            | SwitchoverPhase::Promoting
            | SwitchoverPhase::Reopening => None,
        }
    }

    /// Describes the data set and its phase, for a message.
    #[must_use]
    pub fn text(&self) -> String {
        let (from, to) = (self.to.other().name(), self.to.name());
        let phase = match self.phase {
            SwitchoverPhase::Stopping => format!("stopping writes in the {from} cluster"),
            SwitchoverPhase::Comparing => "comparing positions".to_owned(),
            SwitchoverPhase::Promoting => format!("promoting the {to} cluster"),
            SwitchoverPhase::Following => format!("making the {from} cluster a replica"),
            SwitchoverPhase::Done => format!("switched over to the {to} cluster"),
            SwitchoverPhase::Reopening => format!("resuming writes in the {from} cluster"),
            SwitchoverPhase::Abandoned => format!("abandoned the switchover to the {to} cluster"),
        };
        format!("{}: {phase}", self.data_set)
    }
}

/// The last entry of each switchover that has not finished.
#[must_use]
pub fn unfinished(journal: &[SwitchoverEntry]) -> Vec<SwitchoverEntry> {
    let mut last = BTreeMap::new();
    for entry in journal {
        last.insert(&entry.data_set, entry);
    }
    last.retain(|_, it| !matches!(it.phase, SwitchoverPhase::Done | SwitchoverPhase::Abandoned));
    last.into_values().cloned().collect()
}
