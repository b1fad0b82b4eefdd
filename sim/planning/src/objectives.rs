//! The objectives of a manifest, compared with what its design achieves.
//!
//! An objective that cannot be evaluated is not met, and its result says why.

mod recovery;
mod two_losses;

pub(crate) use recovery::{NoRecoveryTime, longest_recovery};

use crate::availability::{Availability, AvailabilitySubject, SubjectKind};
use crate::design::Design;
use crate::failures::impact::ImpactLevel;
use crate::failures::{ClusterImpact, FailureTable, LossRow, parts_down};
use crate::recovery::LostEtcdData;
use crate::reliability::YEAR_MINUTES;
use quorate_manifest::manifest::Domain;
use quorate_model::domains::DomainKind;
use schemars::JsonSchema;
use serde::Serialize;

/// The shortfall (by how much an objective is missed) to use if no figure can be calculated.
const UNQUANTIFIED_SHORTFALL: f64 = 10.0;

/// An objective, and whether the design meets it.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Objective")]
pub struct ObjectiveResult {
    /// `survive the loss of any provider`.
    #[serde(rename = "asked")]
    pub objective: String,
    /// Whether it is met.
    pub met: bool,
    /// What the design achieves instead, and which loss is the worst.
    #[serde(rename = "given")]
    pub achieved: String,
    /// How far it is missed, for the search: 0 if it is met.
    #[serde(skip)]
    pub shortfall: f64,
}

/// Evaluates the loss objectives of `spec.resilience`. Only losses of the kind of domain in `survive`, and of smaller
/// kinds, count. The default is a node. For `rpo`, the loss of all spot machines also counts, because they never come
/// back.
#[must_use]
pub fn loss_objectives(design: &Design, failures: &FailureTable) -> Vec<ObjectiveResult> {
    let resilience = &design.manifest.spec.resilience;
    let largest = resilience.survive.unwrap_or(Domain::Node);
    let must_survive = |kind| kind >= DomainKind::from(largest);
    let rows = failures.rows_of(must_survive);
    let mut objectives = Vec::new();
    if resilience.survive.is_some() {
        objectives.push(survival_result(largest, &failures.intact, &rows));
    }
    objectives.extend(failures.any_two.as_ref().map(two_losses::two_losses_result));
    if let Some(rto) = resilience.rto {
        let limit = rto.0.0 as f64 / 1e9;
        objectives.push(recovery::recovery_result(&rto.to_string(), limit, &rows));
    }
    if let Some(rpo) = resilience.rpo {
        let limit = rpo.0.0 as f64 / 1e9;
        let rows = failures.rows_of(|kind| must_survive(kind) || kind == DomainKind::Spot);
        objectives.push(data_loss_result(&rpo.to_string(), limit, &rows));
    }
    objectives
}

/// The entry point or workload with the lowest availability.
pub(crate) fn least_available(availability: &Availability) -> Option<&AvailabilitySubject> {
    let is_user_facing = |subject: &&AvailabilitySubject| match subject.kind {
        SubjectKind::Ingress | SubjectKind::Workload | SubjectKind::Api => true,
        SubjectKind::Quorum | SubjectKind::Volume => false,
    };
    let subjects = availability.subjects.iter().filter(is_user_facing);
    subjects.max_by(|a, b| a.unavailability.total_cmp(&b.unavailability))
}

/// Evaluates the availability objective for the worst entry point or workload.
#[must_use]
pub fn availability_objective(
    design: &Design,
    availability: &Availability,
) -> Option<ObjectiveResult> {
    let target = design.manifest.spec.resilience.availability?;
    let Some(worst) = least_available(availability) else {
        return Some(ObjectiveResult {
            objective: format!("be available {target} of the time"),
            met: false,
            achieved: "the verdict is unknown: the manifest has no API, ingress or workload"
                .to_owned(),
            shortfall: UNQUANTIFIED_SHORTFALL,
        });
    };
    let allowed_unavailability = 1.0 - target.fraction();
    let met = worst.unavailability <= allowed_unavailability;
    Some(ObjectiveResult {
        objective: format!("be available {target} of the time"),
        met,
        shortfall: if met {
            0.0
        } else {
            libm::log10(worst.unavailability / allowed_unavailability.max(1e-9))
        },
        achieved: format!(
            "{}: the mean downtime is {:.0} min per year, and {:.0} min are allowed",
            worst.title(),
            worst.minutes_per_year,
            allowed_unavailability * YEAR_MINUTES
        ),
    })
}

fn survival_result(domain: Domain, intact: &ClusterImpact, rows: &[&LossRow]) -> ObjectiveResult {
    let word = DomainKind::from(domain).word();
    let fatal = rows
        .iter()
        .filter(|row| row.impact.level() == ImpactLevel::Down);
    let shortfall = fatal
        .clone()
        .map(|row| 1.0 + missing_parts(&row.impact))
        .sum();
    let fatal: Vec<String> = fatal
        .map(|row| crate::failures::loss_name(&row.domains))
        .collect();
    ObjectiveResult {
        objective: format!("survive the loss of any one {word}"),
        met: fatal.is_empty(),
        shortfall,
        achieved: if fatal.is_empty() {
            format!("none of {} losses causes an outage", rows.len())
        } else if intact.level() == ImpactLevel::Down {
            format!(
                "down even without a loss: {}",
                parts_down(intact).join(", ")
            )
        } else {
            format!("these losses cause an outage: {}", fatal.join(", "))
        },
    }
}

/// Scores the missing entry points and pods after a loss, so that the design search notices every improvement.
fn missing_parts(impact: &ClusterImpact) -> f64 {
    let entries = impact.api.iter().chain(&impact.ingress);
    let entries = entries
        .filter(|entry| entry.level == ImpactLevel::Down)
        .count();
    let pods = impact.workloads.iter().map(|workload| {
        f64::from(workload.needs.saturating_sub(workload.placed)) / f64::from(workload.needs.max(1))
    });
    entries as f64 + pods.sum::<f64>()
}

/// Evaluates `rpo`, with `limit` in seconds. etcd snapshots count; volume backups do not, because no simulation checks
/// those backups.
fn data_loss_result(objective: &str, limit: f64, rows: &[&LossRow]) -> ObjectiveResult {
    let objective = format!("lose no more than {objective} of data");
    let mut volumes = rows.iter().flat_map(|row| &row.impact.volumes);
    if let Some(volume) = volumes.find(|volume| volume.without_capacity > 0) {
        return ObjectiveResult {
            objective,
            met: false,
            achieved: format!(
                "the verdict is unknown: volumes of {} do not fit on any disk",
                volume.workload
            ),
            shortfall: UNQUANTIFIED_SHORTFALL,
        };
    }
    let lossy_failures = rows.iter().filter(|row| {
        let loses_volumes = row.impact.volumes.iter().any(|volume| volume.data_lost);
        let etcd = row.recovery.etcd_data;
        let exceeds_limit =
            |data: LostEtcdData| data.writes.is_none_or(|writes| writes.p99 > limit);
        let mut failovers = row.impact.failovers();
        let lags = failovers.any(|(_, replication)| replication.lag.0.0 as f64 / 1e9 > limit);
        loses_volumes || lags || etcd.is_some_and(exceeds_limit)
    });
    let lossy_failures: Vec<String> = lossy_failures
        .map(|row| crate::failures::loss_name(&row.domains))
        .collect();
    ObjectiveResult {
        objective,
        met: lossy_failures.is_empty(),
        shortfall: lossy_failures.len() as f64,
        achieved: if !lossy_failures.is_empty() {
            format!(
                "more data is lost if one of these fails permanently: {}",
                lossy_failures.join(", ")
            )
        } else if limit == 0.0 {
            "no acknowledged write is lost".to_owned()
        } else {
            "only writes within that window are lost".to_owned()
        },
    }
}
