//! The change from one manifest to another: its risk, its duration, and the cost of running both sets of machines.
//!
//! The plan is the one that `quorate plan` shows for a healthy cluster of the old manifest. `plan_risk` tracks the etcd
//! members through the steps, and `data` tracks the volumes. `simulated` executes the plan in the simulated world with
//! live traffic.

mod cells;
mod data;
mod data_section;
mod egress;
mod kept_volumes;
mod plan_risk;
mod planned;
mod prices;
mod section;
mod simulated;
mod summary;

pub use data::{DataForecast, VolumeTolerance};
pub use egress::MoveEgress;
pub(crate) use kept_volumes::{design_after, kept_volumes_sentence};
pub use prices::price_sentence;
pub use simulated::SimulatedChange;

use crate::availability;
use crate::data::{Currency, MONTH_HOURS, PlanningData};
use crate::design::Design;
use crate::price::{missing_in_either, normal_month};
use crate::progress::ReportProgress;
use planned::{PlannedChange, planned_change};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::topology::MeshFull;
use quorate_reconcile::plan::{Reversibility, critical_path};
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

/// The forecast of a change.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Change")]
pub struct ChangeForecast {
    /// What it does, in sentences: machines that come and go, data, and steps that cannot be undone.
    pub overview: Vec<String>,
    /// What people have to do before it is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prerequisite: Option<String>,
    /// Steps that change something, in the plan's order.
    pub steps: Vec<ForecastStep>,
    /// Blocked changes, with their reasons.
    #[serde(rename = "held")]
    pub blocked: Vec<String>,
    /// Why the change is refused: settings that cannot change in a running cluster, and failed safety checks of
    /// the plan. Empty if it is not refused.
    pub problems: Vec<String>,
    /// How long it takes if every step takes its usual time, in minutes.
    pub expected_minutes: f64,
    /// The lowest failure tolerance of etcd during the change; none without etcd.
    #[serde(rename = "least_slack")]
    pub least_failure_tolerance: Option<i64>,
    /// Minutes in which the loss of one more member would stop etcd.
    #[serde(rename = "bare_minutes")]
    pub zero_tolerance_minutes: f64,
    /// The probability that etcd loses its quorum during the change, by the assumed failure rates.
    pub quorum_risk: f64,
    /// What it does to the data of workloads.
    pub data: DataForecast,
    /// The known extra cost while old and new machines both run.
    pub double_running: f64,
    /// Whether the extra cost is complete, because every additional item has a price.
    pub double_running_known: bool,
    /// The known part of a month's price, before and after.
    pub monthly: (f64, f64),
    /// Items without a price, before and after.
    pub monthly_unpriced: (usize, usize),
    /// Their names, machine types first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_prices: Option<String>,
    /// The currency of the prices.
    pub currency: Currency,
    /// The larger number of items without a price.
    pub unpriced: usize,
    /// The simulation results; null if no simulation was requested.
    #[serde(rename = "played")]
    pub simulated: Option<SimulatedChange>,
}

/// A step of the plan.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Step")]
pub struct ForecastStep {
    /// `create shop/htz-cp/1`.
    pub title: String,
    /// Why it is needed.
    pub reason: String,
    /// When it starts, in minutes from the start of the plan, if all steps take their typical time.
    #[serde(rename = "begins")]
    pub start_minutes: f64,
    /// How long it takes, in minutes.
    #[serde(rename = "lasts")]
    pub duration_minutes: f64,
    /// Whether it can be undone.
    pub reversible: String,
    /// How many etcd members may fail while it runs.
    #[serde(rename = "slack")]
    pub failure_tolerance: Option<i64>,
    /// The failure tolerance of replicated volumes after the step, if its machine has replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_tolerance: Option<VolumeTolerance>,
    /// PersistentVolumeClaims that lose their data in this step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub loses: Vec<String>,
}

impl ChangeForecast {
    /// The steps that cannot be undone.
    pub fn irreversible_steps(&self) -> impl Iterator<Item = &ForecastStep> {
        self.steps.iter().filter(|step| step.is_irreversible())
    }

    /// Describes in a sentence what went wrong in the simulated runs, if anything.
    #[must_use]
    pub fn simulation_problem(&self) -> Option<String> {
        let SimulatedChange {
            runs,
            done,
            unsafe_runs,
            ref cause,
            ..
        } = *self.simulated.as_ref()?;
        if unsafe_runs > 0 {
            return Some(format!(
                "This change breaks a safety rule in {unsafe_runs} of {runs} simulated runs."
            ));
        }
        let unfinished = runs - done;
        (unfinished > 0).then(|| {
            let cause = cause.as_ref().map_or(String::new(), |it| format!(": {it}"));
            format!("This change does not finish in {unfinished} of {runs} simulated runs{cause}.")
        })
    }
}

impl ForecastStep {
    fn is_irreversible(&self) -> bool {
        self.reversible == Reversibility::Irreversible.to_string()
    }
}

/// Forecasts a change, and simulates `seeds` runs of it.
///
/// # Errors
/// If a mesh has fewer addresses than there are nodes.
pub fn forecast_change(
    old: &Arc<Manifest>,
    new: &Arc<Manifest>,
    data: &PlanningData,
    seeds: u64,
    progress: &mut ReportProgress<'_>,
) -> Result<ChangeForecast, MeshFull> {
    let before = Design::of(old)?;
    let PlannedChange {
        plan,
        overview,
        problems,
        design: planned,
    } = planned_change(&before, new)?;
    let designs = [&before, &planned];
    let risk = plan_risk::plan_risk(&plan, &designs, &rates(&designs, data));
    let after = design_after(&before, new)?;
    let currency = data.terms.currency;
    let month = |design: &Design| normal_month(design, data, currency);
    let (old_month, new_month) = (month(&before), month(&after));
    let both_designs = old_month.combined_with(&new_month, data, currency);
    let extra_cost = both_designs.max_extra_cost(&old_month);
    let unpriced = (old_month.unknown.len(), new_month.unknown.len());
    // Do not simulate a refused change, because the simulated world does not know the refusal rules.
    let seeds = if problems.is_empty() { seeds } else { 0 };
    let expected_duration = critical_path(&plan.steps);
    let hours = expected_duration.0 as f64 / 3.6e12;
    let volumes = DataForecast::of(&plan, kept_volumes_sentence(&after));
    let egress = MoveEgress::of(&plan.volume_moves, &designs.map(|it| &it.topology), data);
    let mut overview = overview.sentences();
    overview.extend(egress.as_ref().map(MoveEgress::sentence));
    Ok(ChangeForecast {
        overview,
        prerequisite: prerequisite(&before, new),
        steps: risk.steps,
        blocked: plan
            .blocked
            .iter()
            .map(|blocked| format!("{}: {}", blocked.resource, blocked.reason))
            .collect(),
        problems,
        expected_minutes: hours * 60.0,
        least_failure_tolerance: risk.least_failure_tolerance,
        zero_tolerance_minutes: risk.zero_tolerance_minutes,
        quorum_risk: risk.quorum_risk,
        double_running: (both_designs.total - old_month.total).max(0.0) * hours / MONTH_HOURS,
        double_running_known: plan.steps.is_empty() || extra_cost.is_some(),
        monthly: (old_month.total, new_month.total),
        monthly_unpriced: unpriced,
        missing_prices: missing_in_either([&old_month, &new_month]),
        currency,
        unpriced: unpriced.0.max(unpriced.1),
        simulated: simulated::simulate_change(old, new, volumes.copy_minutes, seeds, progress),
        data: volumes,
    })
}

/// Describes what the user has to do by hand before the change, if anything.
fn prerequisite(before: &Design, new: &Manifest) -> Option<String> {
    let port = new.spec.ssh.port;
    // `spec.ssh.port` applies only to machines that Quorate creates: existing hosts have their own `sshPort`.
    let has_machines = before.nodes().iter().any(|node| node.existing.is_none());
    (has_machines && port != before.manifest.spec.ssh.port).then(|| {
        format!(
            "Quorate does not change the port of sshd. Before this change, open port {port} with \
             `firewall.ports`, and make sshd listen on it. Otherwise Quorate cannot log in."
        )
    })
}

/// The failures per year of each failure domain of each design.
fn rates(designs: &[&Design], data: &PlanningData) -> Vec<Vec<f64>> {
    let rates_of = |design: &&Design| {
        let events = availability::failure_events(design, data);
        events.iter().map(|event| event.rate.per_year).collect()
    };
    designs.iter().map(rates_of).collect()
}

fn minutes(span: Span) -> f64 {
    span.0 as f64 / 60e9
}
