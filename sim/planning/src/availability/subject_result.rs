//! The result for one subject: its downtime, simulated outages and causes.

use super::study::{AvailabilityStudy, FEWEST_SAMPLES};
use super::subjects::SubjectFormula;
use super::{AvailabilityClaim, AvailabilitySubject, DowntimeCause, DowntimeRange, NamedCutSet};
use crate::reliability::simulation::simulate_outages;
use crate::reliability::{FailureEventId, FailureSystem, SolverResult, YEAR_MINUTES};
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use std::collections::BTreeMap;

/// Limit of the effort for the simulated outages of one subject, in the size of its formula.
const SIMULATED_VISITS: usize = 20_000_000;

impl AvailabilityStudy<'_> {
    pub(super) fn subject(
        &self,
        at: usize,
        asked: SubjectFormula,
        range: Option<DowntimeRange>,
        unseen: f64,
    ) -> AvailabilitySubject {
        let system = FailureSystem {
            events: &self.events,
            order: &self.order,
        };
        let solved = system.solve_in(&self.forest, at, &asked.down, self.options.limits);
        let work = asked.down.size() + self.events.len();
        let fits = SIMULATED_VISITS / work;
        let count = (self.options.outages as usize).min(fits.max(FEWEST_SAMPLES)) as u32;
        let seed = Seed(self.options.seed);
        // One outage has no distribution; the search for better designs asks for none.
        let simulated = (count > 1)
            .then(|| simulate_outages(&system, &self.forest, at, &asked.down, count, 0.95, seed))
            .and_then(Result::ok);
        let (unavailability, interval, solution) = match solved {
            SolverResult::Exact(solution) => (solution.unavailability, None, Some(solution)),
            SolverResult::Bounded(interval) => (interval.high, Some(interval), None),
        };
        let sets = solution
            .as_ref()
            .and_then(|solution| solution.cut_sets.as_ref());
        let likely = range.map_or(unavailability, |range| range.p95 / YEAR_MINUTES);
        AvailabilitySubject {
            kind: asked.kind,
            name: asked.name,
            unavailability,
            interval,
            minutes_per_year: unavailability * YEAR_MINUTES,
            nines: (unavailability > 0.0).then(|| -libm::log10(unavailability)),
            per_year: solution.as_ref().map(|solution| solution.per_year),
            mean_minutes: solution.as_ref().and_then(|solution| solution.mean_minutes),
            simulated: simulated.flatten(),
            range,
            claim: AvailabilityClaim::from_unavailability(likely.max(unavailability), unseen),
            causes: sets.map_or_else(Vec::new, |sets| self.causes(&sets.listed)),
            rest: sets.and_then(|sets| sets.rest),
            cut_sets: sets.map_or_else(Vec::new, |sets| self.named(&sets.listed)),
            cut_set_count: sets.and_then(|sets| sets.count),
            sensitivity: Vec::new(),
            note: asked.note,
        }
    }

    fn named(&self, sets: &[crate::reliability::CutSet]) -> Vec<NamedCutSet> {
        let name = |event: &FailureEventId| self.events[event.0].name.clone();
        let sets = sets.iter().map(|set| NamedCutSet {
            events: set.events.iter().map(name).collect(),
            probability: set.probability,
            fussell_vesely: set.fussell_vesely,
            share: set.share,
        });
        sets.collect()
    }

    /// Shares of the downtime by the places that are down together.
    fn causes(&self, sets: &[crate::reliability::CutSet]) -> Vec<DowntimeCause> {
        let mut shares: BTreeMap<Vec<String>, f64> = BTreeMap::new();
        for set in sets {
            let mut places: Vec<String> =
                set.events.iter().map(|event| self.place(*event)).collect();
            places.sort_unstable();
            places.dedup();
            *shares.entry(places).or_default() += set.share;
        }
        let mut causes: Vec<DowntimeCause> = shares
            .into_iter()
            .map(|(places, share)| DowntimeCause {
                name: together(&places),
                share,
            })
            .collect();
        causes.sort_by(|a, b| b.share.total_cmp(&a.share));
        causes
    }

    /// The place of an event, for people.
    fn place(&self, event: FailureEventId) -> String {
        let domain = &self.design.domains[event.0];
        let node = domain.nodes.first().map(|at| &self.design.nodes()[*at]);
        match (domain.kind, node) {
            (DomainKind::Group | DomainKind::Dns | DomainKind::Spot, _) | (_, None) => {
                format!("{} {}", domain.kind.word(), domain.name)
            }
            _ if domain.is_shared_place() => format!("{} {}", domain.kind.word(), domain.name),
            (_, Some(node)) => node.provider.clone(),
        }
    }
}

fn together(places: &[String]) -> String {
    match places {
        [] => "a part that never works".to_owned(),
        [one] => format!("{one} alone"),
        [some @ .., last] => format!("{} and {last} at once", some.join(", ")),
    }
}
