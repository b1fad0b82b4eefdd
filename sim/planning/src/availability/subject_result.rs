//! The result for one subject (a part that can be down, such as the API): its downtime, simulated outages and causes.

use super::study::{AvailabilityStudy, MIN_SAMPLES};
use super::subjects::SubjectFormula;
use super::{AvailabilityClaim, AvailabilitySubject, DowntimeCause, DowntimeRange, NamedCutSet};
use crate::reliability::simulation::simulate_outages;
use crate::reliability::{FailureEventId, FailureSystem, SolverResult, YEAR_MINUTES};
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use std::collections::BTreeMap;

/// The work budget for simulating one subject's outages, measured in formula size.
const SIMULATED_VISITS: usize = 20_000_000;

impl AvailabilityStudy<'_> {
    /// Solves and simulates the formula at `index`. The caller fills in `sensitivity`.
    pub(super) fn subject(
        &self,
        index: usize,
        formula: SubjectFormula,
        range: Option<DowntimeRange>,
        unobserved_share: f64,
    ) -> AvailabilitySubject {
        let system = FailureSystem {
            events: &self.events,
            order: &self.order,
        };
        let solved = system.solve_in(&self.forest, index, &formula.down, self.options.limits);
        let work = formula.down.size() + self.events.len();
        let max_outages = SIMULATED_VISITS / work;
        let count = (self.options.outages as usize).min(max_outages.max(MIN_SAMPLES)) as u32;
        let seed = Seed(self.options.seed);
        // A single outage gives no distribution, and the design search requests no outages.
        let simulated = (count > 1)
            .then(|| {
                simulate_outages(
                    &system,
                    &self.forest,
                    index,
                    &formula.down,
                    count,
                    0.95,
                    seed,
                )
            })
            .and_then(Result::ok);
        let (unavailability, interval, solution) = match solved {
            SolverResult::Exact(solution) => (solution.unavailability, None, Some(solution)),
            SolverResult::Bounded(interval) => (interval.high, Some(interval), None),
        };
        let sets = solution
            .as_ref()
            .and_then(|solution| solution.cut_sets.as_ref());
        let p95 = range.map_or(unavailability, |range| range.p95 / YEAR_MINUTES);
        AvailabilitySubject {
            kind: formula.kind,
            name: formula.name,
            unavailability,
            interval,
            minutes_per_year: unavailability * YEAR_MINUTES,
            nines: (unavailability > 0.0).then(|| -libm::log10(unavailability)),
            per_year: solution.as_ref().map(|solution| solution.per_year),
            mean_minutes: solution.as_ref().and_then(|solution| solution.mean_minutes),
            simulated: simulated.flatten(),
            range,
            claim: AvailabilityClaim::from_unavailability(
                p95.max(unavailability),
                unobserved_share,
            ),
            causes: sets.map_or_else(Vec::new, |sets| self.causes(&sets.listed)),
            rest: sets.and_then(|sets| sets.rest),
            cut_sets: sets.map_or_else(Vec::new, |sets| self.named_cut_sets(&sets.listed)),
            cut_set_count: sets.and_then(|sets| sets.count),
            sensitivity: Vec::new(),
            note: formula.note,
        }
    }

    fn named_cut_sets(&self, sets: &[crate::reliability::CutSet]) -> Vec<NamedCutSet> {
        let name = |event: &FailureEventId| self.events[event.0].name.clone();
        let sets = sets.iter().map(|set| NamedCutSet {
            events: set.events.iter().map(name).collect(),
            probability: set.probability,
            fussell_vesely: set.fussell_vesely,
            share: set.share,
        });
        sets.collect()
    }

    /// Sums the shares of the downtime by the locations that are down together.
    fn causes(&self, sets: &[crate::reliability::CutSet]) -> Vec<DowntimeCause> {
        let mut shares: BTreeMap<Vec<String>, f64> = BTreeMap::new();
        for set in sets {
            let mut locations: Vec<String> = set
                .events
                .iter()
                .map(|event| self.location(*event))
                .collect();
            locations.sort_unstable();
            locations.dedup();
            *shares.entry(locations).or_default() += set.share;
        }
        let mut causes: Vec<DowntimeCause> = shares
            .into_iter()
            .map(|(locations, share)| DowntimeCause {
                name: cause_name(&locations),
                share,
            })
            .collect();
        causes.sort_by(|a, b| b.share.total_cmp(&a.share));
        causes
    }

    /// Returns the location of an event, for display.
    fn location(&self, event: FailureEventId) -> String {
        let domain = &self.design.domains[event.0];
        let node = domain.nodes.first().map(|at| &self.design.nodes()[*at]);
        match (domain.kind, node) {
            (DomainKind::Group | DomainKind::Dns | DomainKind::Spot, _) | (_, None) => {
                format!("{} {}", domain.kind.word(), domain.name)
            }
            _ if domain.is_shared_location() => format!("{} {}", domain.kind.word(), domain.name),
            (_, Some(node)) => node.provider.clone(),
        }
    }
}

fn cause_name(locations: &[String]) -> String {
    match locations {
        [] => "a part that never works".to_owned(),
        [one] => format!("{one} alone"),
        [some @ .., last] => format!("{} and {last} at once", some.join(", ")),
    }
}
