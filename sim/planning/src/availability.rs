//! The availability of a design, its uncertainty, and the assumptions that affect it most.
//!
//! Every failure domain is an event with a failure rate and a distribution of outage lengths (the module `rates`
//! derives them from assumptions and from the published outages in `incidents`). A *subject* is what can be down, such
//! as the API or a workload. Each is a formula over these events (`subjects`, and `workload_losses` from the failure
//! table), which `reliability` solves. This module varies the assumptions over their ranges, one at a time and all
//! together. Domains fail independently, so a shared cause has to be a domain of its own.

mod assumed_values;
mod claim;
mod gamma;
mod incidents;
mod rates;
mod result;
mod section;
mod study;
mod subject_result;
mod subjects;
mod volumes;
mod workload_losses;

pub use claim::AvailabilityClaim;
pub use rates::FailureRate;
pub use result::{
    AssumptionEffect, Availability, AvailabilitySubject, DowntimeCause, DowntimeRange, NamedCutSet,
};
pub(crate) use section::minutes as minutes_text;
pub use subjects::SubjectKind;
pub use workload_losses::workload_losses;

use crate::data::PlanningData;
use crate::design::Design;
use crate::reliability::{
    DiagramForest, FailureEvent, FailureEventId, FailureFormula, SolverLimits,
};
use assumed_values::AssumedValues;
use quorate_model::domains::DomainKind;
use rates::FailureClasses;
use study::AvailabilityStudy;
use subjects::DesignFormulas;

/// How much to calculate.
#[derive(Debug, Clone)]
pub struct AvailabilityOptions {
    /// The seed for all random sampling.
    pub seed: u64,
    /// The number of random samples of all assumptions; fewer are drawn if the decision diagrams are large.
    pub samples: u32,
    /// Outages to simulate for each subject; fewer if its formula is large.
    pub outages: u32,
    /// Whether to also evaluate both ends of every assumption's range.
    pub sensitivity: bool,
    /// The limits within which formulas are solved exactly.
    pub limits: SolverLimits,
    /// For each workload, in manifest order, the domains whose loss alone takes it down, as returned by
    /// [`workload_losses()`]. `None` marks a workload that has too few pods even without a loss. For a workload without
    /// an entry, only the capacity of the nodes is counted.
    pub workload_losses: Vec<Option<Vec<FailureEventId>>>,
    /// Formulas that replace the default for when a workload is down, by workload name. Event n is the n-th domain of
    /// the design.
    pub workloads: Vec<(String, FailureFormula)>,
    /// Like `workloads`, for the loss of volumes, by the name of their workload.
    pub volumes: Vec<(String, FailureFormula)>,
}

impl Default for AvailabilityOptions {
    fn default() -> Self {
        Self {
            seed: 1,
            samples: 1_000,
            outages: 2_000,
            sensitivity: true,
            limits: SolverLimits::default(),
            workload_losses: Vec::new(),
            workloads: Vec::new(),
            volumes: Vec::new(),
        }
    }
}

/// Calculates the availability of a design.
///
/// # Panics
/// If an assumption of the built-in tables is missing from `data`.
#[must_use]
pub fn availability(
    design: &Design,
    data: &PlanningData,
    options: &AvailabilityOptions,
) -> Availability {
    let assumed = AssumedValues::of(data);
    let classes = FailureClasses::of(design, data);
    let rates: Vec<f64> = classes.all.iter().map(|c| c.per_year(&assumed)).collect();
    let events = rates::events(design, &classes, &rates, &assumed);
    let order = event_order(design);
    let can_fail = |domain: usize| classes.by_domain[domain].is_some();
    let model = DesignFormulas::new(design, can_fail, &options.workload_losses);
    let subject_formulas = subjects::subjects(&model, &options.workloads, &options.volumes);
    let formulas: Vec<&FailureFormula> = subject_formulas
        .iter()
        .map(|formula| &formula.down)
        .collect();
    let study = AvailabilityStudy {
        design,
        assumed,
        classes,
        forest: DiagramForest::of(&formulas, &order, options.limits.nodes),
        events,
        order,
        options,
    };
    let (samples, mut ranges) = study.ranges(subject_formulas.len());
    let mut effects = if options.sensitivity {
        study.assumption_effects(subject_formulas.len())
    } else {
        vec![Vec::new(); subject_formulas.len()]
    };
    let window_years = incidents::window_years(data);
    let unobserved_share =
        claim::unobserved_outage_share(window_years, study.assumed.value("unseen.outage"));
    let subjects = subject_formulas
        .into_iter()
        .enumerate()
        .map(|(at, formula)| {
            let range = ranges[at].take();
            let sensitivity = std::mem::take(&mut effects[at]);
            let mut subject = study.subject(at, formula, range, unobserved_share);
            subject.sensitivity = sensitivity;
            subject
        });
    Availability {
        subjects: subjects.collect(),
        rates: study
            .classes
            .all
            .iter()
            .map(|c| c.to_rate(&study.assumed))
            .collect(),
        window_years,
        samples,
        rule: claim::rule_text(window_years, unobserved_share),
    }
}

/// The failure domains of a design as events, in the same order.
#[must_use]
pub fn failure_events(design: &Design, data: &PlanningData) -> Vec<FailureEvent> {
    let assumed = AssumedValues::of(data);
    let classes = FailureClasses::of(design, data);
    let rates: Vec<f64> = classes.all.iter().map(|c| c.per_year(&assumed)).collect();
    rates::events(design, &classes, &rates, &assumed)
}

/// All domains, each before the domains inside it: shared causes first, then region by region.
fn event_order(design: &Design) -> Vec<FailureEventId> {
    let sort_key = |at: usize| {
        let domain = &design.domains[at];
        let node = domain.nodes.first().map(|node| &design.nodes()[*node]);
        let parts = node.filter(|_| domain.kind.is_location()).map(|node| {
            let depth = domain.kind as usize - DomainKind::Provider as usize;
            let parts = [&node.provider, &node.region, &node.zone].map(String::as_str);
            let within = parts.into_iter().take(depth + 1).map(str::to_owned);
            within.collect::<Vec<_>>()
        });
        (parts, domain.kind, at)
    };
    let mut order: Vec<usize> = (0..design.domains.len()).collect();
    order.sort_by_cached_key(|at| sort_key(*at));
    order.into_iter().map(FailureEventId).collect()
}
