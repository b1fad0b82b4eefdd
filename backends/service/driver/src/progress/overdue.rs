//! Steps that take so much longer than usual that no estimate holds.

use super::{PlanProgress, TrackedStep};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError};
use quorate_reconcile::plan::WaitCondition;

/// A step is overdue after twice its usual time, and at least this much more than that time.
const DELAY_MIN: Span = Span::from_secs(60);

/// A step that is long overdue.
#[derive(Debug, Clone, PartialEq)]
pub struct OverdueStep {
    /// Such as `create shop/cp/1`.
    pub title: String,
    /// The time since it began.
    pub spent: Span,
    /// How long it usually takes.
    pub expected: Span,
    /// What it waits for, such as `an answer of the machine`.
    pub waits_for: String,
    /// The error of its last failed attempt.
    pub last_error: Option<ApiError>,
}

impl PlanProgress {
    /// The steps that are long overdue, in the order of the plan.
    pub fn overdue(&self, now: Time) -> impl Iterator<Item = OverdueStep> {
        let open = self.steps.iter().filter(|part| part.end.is_none());
        open.filter_map(move |part| {
            let (spent, expected) = (now.since(part.begun?), part.step.expected);
            (spent > expected + expected.max(DELAY_MIN)).then_some(())?;
            Some(OverdueStep {
                title: part.step.title(),
                spent,
                expected,
                waits_for: self.waits_for(part)?,
                last_error: part.last_error.clone(),
            })
        })
    }

    /// None for a step that waits on purpose.
    fn waits_for(&self, part: &TrackedStep) -> Option<String> {
        if let Some(reason) = &part.data_wait {
            if part.step.resource.is_of_databases() {
                return Some(format!("the database ({reason})"));
            }
            return Some(format!("the storage system ({reason})"));
        }
        let step = &part.step;
        let who = match &step.adapter {
            AdapterId::Provider(name) => &**name,
            AdapterId::Machines => "the machine",
            AdapterId::Cluster => "the cluster",
        };
        let mut calls = self.calls.iter().map(|running| &running.call);
        let is_asking = calls.any(|call| call.verb == step.verb && call.target == step.resource);
        Some(match step.until {
            Some(WaitCondition::Elapsed(_)) => return None,
            Some(WaitCondition::Running) => format!("{who} to report that the machine is running"),
            Some(WaitCondition::Off) => format!("{who} to confirm that it is off"),
            Some(WaitCondition::Absent) => format!("{who} to report that it is deleted"),
            Some(WaitCondition::Evacuated | WaitCondition::StorageUsable) => {
                "the storage system".to_owned()
            }
            Some(WaitCondition::Replicated) => "the new replica".to_owned(),
            Some(WaitCondition::MeshChanged) | None if is_asking => {
                format!("a response from {who}")
            }
            Some(WaitCondition::MeshChanged) | None if part.last_error.is_some() => {
                "its next attempt".to_owned()
            }
            Some(WaitCondition::MeshChanged) => return None,
            None => format!("its turn at {who}"),
        })
    }
}
