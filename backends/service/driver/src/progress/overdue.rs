//! Finds steps that take so much longer than normal that their estimated duration no longer applies.

use super::{PlanProgress, TrackedStep};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError};
use quorate_reconcile::plan::WaitCondition;

/// A step is overdue after twice its typical duration, but only if it is also late by at least this much.
const DELAY_MIN: Span = Span::from_secs(60);

/// A step that is long overdue.
#[derive(Debug, Clone, PartialEq)]
pub struct OverdueStep {
    /// The step's title, such as `create shop/cp/1`.
    pub title: String,
    /// The time since the step started.
    pub spent: Span,
    /// The step's typical duration.
    pub expected: Span,
    /// What the step waits for, such as `a response from the machine`.
    pub waits_for: String,
    /// The error of its last failed attempt.
    pub last_error: Option<ApiError>,
}

impl PlanProgress {
    /// The steps that are long overdue, in plan order.
    pub fn overdue(&self, now: Time) -> impl Iterator<Item = OverdueStep> {
        let unfinished = self.steps.iter().filter(|tracked| tracked.result.is_none());
        unfinished.filter_map(move |tracked| {
            let (spent, expected) = (now.since(tracked.started?), tracked.step.expected);
            (spent > expected + expected.max(DELAY_MIN)).then_some(())?;
            Some(OverdueStep {
                title: tracked.step.title(),
                spent,
                expected,
                waits_for: self.waits_for(tracked)?,
                last_error: tracked.last_error.clone(),
            })
        })
    }

    /// Describes what a step waits for. Returns `None` for a step that waits on purpose.
    fn waits_for(&self, tracked: &TrackedStep) -> Option<String> {
        if let Some(reason) = &tracked.data_wait {
            if tracked.step.resource.is_of_databases() {
                return Some(format!("the database ({reason})"));
            }
            return Some(format!("the storage system ({reason})"));
        }
        let step = &tracked.step;
        let adapter = match &step.adapter {
            AdapterId::Provider(name) => &**name,
            AdapterId::Machines => "the machine",
            AdapterId::Cluster => "the cluster",
        };
        let mut calls = self.calls.iter().map(|running| &running.call);
        let has_call = calls.any(|call| call.verb == step.verb && call.target == step.resource);
        Some(match step.until {
            Some(WaitCondition::Elapsed(_)) => return None,
            Some(WaitCondition::Running) => {
                format!("{adapter} to report that the machine is running")
            }
            Some(WaitCondition::Off) => format!("{adapter} to confirm that it is off"),
            Some(WaitCondition::Absent) => format!("{adapter} to report that it is deleted"),
            Some(WaitCondition::Evacuated | WaitCondition::StorageUsable) => {
                "the storage system".to_owned()
            }
            Some(WaitCondition::Replicated) => "the new replica".to_owned(),
            Some(WaitCondition::MeshChanged) | None if has_call => {
                format!("a response from {adapter}")
            }
            Some(WaitCondition::MeshChanged) | None if tracked.last_error.is_some() => {
                "its next attempt".to_owned()
            }
            Some(WaitCondition::MeshChanged) => return None,
            None => format!("its turn at {adapter}"),
        })
    }
}
