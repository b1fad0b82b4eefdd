//! The impact of a change on data: failure tolerance, lost and unmoved volumes, and the time to move replicas.

use super::minutes;
use quorate_reconcile::data_guard::DataTolerance;
use quorate_reconcile::plan::{BlockCause, DataEffect, Plan, WaitCondition};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;

/// The data during a change. Each pod of a workload with `data` is assumed to have a full volume.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct DataForecast {
    /// The failure tolerance of replicated volumes before the change; none without any.
    pub tolerance: Option<VolumeTolerance>,
    /// The lowest during the change.
    pub least_tolerance: Option<VolumeTolerance>,
    /// PersistentVolumeClaims that lose their data, as `spec.volumes.mayLose` allows.
    pub lost: Vec<String>,
    /// PersistentVolumeClaims that temporarily accept no writes, as the manifest allows.
    pub interrupted: Vec<String>,
    /// Machines that the data guard blocks. The change's `held` has the reasons.
    #[serde(rename = "held_machines")]
    pub blocked_machines: Vec<String>,
    /// The typical time to move volume replicas off the machines, one after the other, in minutes.
    pub copy_minutes: f64,
    /// Local volumes that stay where they are although the change adds other places, in sentences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept: Option<String>,
}

/// How many more machines with volume replicas can fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VolumeTolerance {
    /// Machines that can fail while all volumes stay writable. Negative if a volume is not writable.
    pub writable: i32,
    /// Machines that can fail without data loss. Negative if a volume has no healthy replica.
    pub durable: i32,
    /// The volume with the lowest tolerance.
    pub weakest: String,
}

impl From<&DataTolerance> for VolumeTolerance {
    fn from(tolerance: &DataTolerance) -> Self {
        Self {
            writable: tolerance.writable,
            durable: tolerance.durable,
            weakest: tolerance.weakest.clone(),
        }
    }
}

impl DataForecast {
    pub(super) fn of(plan: &Plan, kept_note: Option<String>) -> Self {
        let effects = || plan.steps.iter().filter_map(|step| step.data.as_deref());
        let claims = |field: fn(&DataEffect) -> &Vec<String>| {
            let claims: BTreeSet<&String> = effects().flat_map(field).collect();
            claims.into_iter().cloned().collect()
        };
        let after_steps = effects().filter_map(|effect| effect.tolerance.as_ref());
        let tolerances = || plan.data_tolerance.iter().chain(after_steps.clone());
        let least = tolerances().min_by_key(|tolerance| tolerance.writable);
        let durable = tolerances().map(|tolerance| tolerance.durable).min();
        let blocked = plan.blocked.iter();
        let blocked = blocked.filter(|it| it.cause == BlockCause::MissingVolumePermission);
        let blocked: BTreeSet<String> = blocked
            .map(|it| it.resource.machine().to_string())
            .collect();
        let steps = plan.steps.iter();
        let replica_waits = steps.filter(|step| {
            step.until
                .and_then(WaitCondition::completed_disruption)
                .is_some()
        });
        Self {
            tolerance: plan.data_tolerance.as_ref().map(VolumeTolerance::from),
            least_tolerance: least.zip(durable).map(|(least, durable)| VolumeTolerance {
                durable,
                ..least.into()
            }),
            lost: claims(|effect| &effect.lost),
            interrupted: claims(|effect| &effect.interrupted),
            blocked_machines: blocked.into_iter().collect(),
            copy_minutes: replica_waits.fold(0.0, |sum, step| sum + minutes(step.expected)),
            kept: kept_note,
        }
    }
}
