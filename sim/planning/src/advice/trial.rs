//! Tries a changed manifest against the standard suite, so that no advice mends one failure and breaks another.

use quorate_chaos::run::{PreparedScenario, StartedWorld};
use quorate_chaos::suite::suite;
use quorate_manifest::manifest::Manifest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Runs that are made first: most changes do not help, and one run shows it.
const FIRST_SEEDS: usize = 2;

/// Plays each scenario with its seeds, and says for each whether all runs hold.
pub type FailurePlayer<'a> = dyn Fn(&[(&PreparedScenario, &[u64])]) -> Vec<bool> + 'a;

/// A failure with what is known of it.
struct TriedFailure {
    scenario: PreparedScenario,
    is_required: bool,
    seeds: Vec<u64>,
    holds: Option<bool>,
}

/// The suite of one manifest. Its failures are played when somebody asks for them, and once.
pub struct SuiteTrial(BTreeMap<String, TriedFailure>);

impl SuiteTrial {
    /// Failures that take much longer than the others get only the first of these seeds.
    #[must_use]
    pub fn of(manifest: &Arc<Manifest>, seeds: &[u64]) -> Self {
        let failures = suite(manifest, "").unwrap_or_default();
        let usual = failures.iter().map(|it| it.scenario.seeds).max();
        let manifests = BTreeMap::from([(String::new(), Manifest::clone(manifest))]);
        let failures = failures.into_iter().map(|failure| {
            let own = Some(failure.scenario.seeds).filter(|own| Some(*own) < usual);
            let count = own.map_or(seeds.len(), |own| own as usize);
            let name = failure.scenario.name.clone();
            let tried = TriedFailure {
                scenario: PreparedScenario::new(failure.scenario, &manifests),
                is_required: failure.demand.asked,
                seeds: seeds.iter().copied().take(count).collect(),
                holds: None,
            };
            (name, tried)
        });
        Self(failures.collect())
    }

    /// Takes the result of runs that were made elsewhere.
    pub fn set_known(&mut self, name: &str, holds: bool) {
        if let Some(failure) = self.0.get_mut(name) {
            failure.holds = Some(holds);
        }
    }

    /// Whether a failure holds; none if the suite does not have it. `first`: seeds that are likely to fail.
    pub fn holds(&mut self, name: &str, first: &[u64], play: &FailurePlayer<'_>) -> Option<bool> {
        let failure = self.0.get_mut(name)?;
        if failure.holds.is_none() {
            let others = failure.seeds.iter().filter(|seed| !first.contains(seed));
            let seeds: Vec<u64> = first.iter().chain(others).copied().collect();
            let (first, others) = seeds.split_at(seeds.len().min(FIRST_SEEDS));
            let holds = |seeds| play(&[(&failure.scenario, seeds)])[0];
            failure.holds = Some(holds(first) && holds(others));
        }
        failure.holds
    }

    /// The title of a failure that holds here and not after a change, or that only the changed manifest has
    /// to survive and does not.
    pub fn broken_in(&mut self, changed: &mut Self, play: &FailurePlayer<'_>) -> Option<String> {
        for seeds in [0..FIRST_SEEDS, FIRST_SEEDS..usize::MAX] {
            let is_open = |name: &String, failure: &TriedFailure| {
                let before = self.0.get(name);
                let matters = before.map_or(failure.is_required, |it| it.holds != Some(false));
                matters && failure.holds != Some(true)
            };
            let open: Vec<_> = changed
                .0
                .iter()
                .filter(|(name, it)| is_open(name, it))
                .collect();
            let runs = open.iter().map(|(_, it)| {
                let [from, to] = [seeds.start, seeds.end].map(|at| at.min(it.seeds.len()));
                (&it.scenario, &it.seeds[from..to])
            });
            let held = play(&runs.collect::<Vec<_>>());
            let results: Vec<(String, bool)> = open
                .into_iter()
                .map(|(name, _)| name.clone())
                .zip(held)
                .collect();
            for (name, holds) in results {
                if !holds || seeds.start > 0 {
                    changed.set_known(&name, holds);
                }
                if !holds && self.holds(&name, &[], play) != Some(false) {
                    return Some(changed.0[&name].scenario.scenario().title.clone());
                }
            }
        }
        None
    }
}

/// A player without threads. Scenarios that start alike share the world of a seed.
pub(super) fn one_after_another(failures: &[(&PreparedScenario, &[u64])]) -> Vec<bool> {
    let mut held = vec![true; failures.len()];
    let seeds: BTreeSet<&u64> = failures.iter().flat_map(|(_, seeds)| *seeds).collect();
    for seed in seeds {
        let mut started: Option<(&PreparedScenario, StartedWorld)> = None;
        for ((scenario, seeds), holds) in failures.iter().zip(&mut held) {
            if *holds && seeds.contains(seed) {
                started.take_if(|(first, _)| !first.starts_like(scenario));
                let (_, world) = started.get_or_insert_with(|| (scenario, scenario.start(*seed)));
                *holds = scenario.run_in(world.clone()).holds();
            }
        }
    }
    held
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    /// What a change breaks, if these runs fail: by whether the manifest is the changed one, failure and seed.
    fn broken(fails: fn(bool, &str, u64) -> bool) -> Option<String> {
        let manifest = load(THREE_CLOUDS.as_bytes(), None)
            .manifest
            .expect("a manifest");
        let mut other = manifest.clone();
        "other".clone_into(&mut other.metadata.name);
        let [mut now, mut changed] =
            [manifest, other].map(|it| SuiteTrial::of(&Arc::new(it), &[1, 2, 3]));
        let holds = |(prepared, seeds): &(&PreparedScenario, &[u64])| {
            let is_changed = prepared.manifests()[""].metadata.name == "other";
            !seeds
                .iter()
                .any(|seed| fails(is_changed, &prepared.scenario().name, *seed))
        };
        now.broken_in(&mut changed, &|failures| {
            failures.iter().map(holds).collect()
        })
    }

    #[test]
    fn change_must_not_break_a_failure_that_held_with_any_seed() {
        let late =
            broken(|is_changed, name, seed| is_changed && name == "provider-gcp" && seed == 3);
        assert_eq!(late.as_deref(), Some("provider gcp lost"));
        let unrequired = broken(|is_changed, name, _| is_changed && name == "names-cf");
        assert_eq!(unrequired.as_deref(), Some("DNS provider cf down"));
        assert_eq!(
            broken(|_, name, _| name == "provider-gcp"),
            None,
            "it never held"
        );
        assert_eq!(broken(|_, _, _| false), None);
    }
}
