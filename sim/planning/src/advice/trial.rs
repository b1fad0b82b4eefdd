//! Tests a changed manifest with the standard suite, so that no advice fixes one failure and breaks another.

use quorate_chaos::run::{PreparedScenario, StartedWorld};
use quorate_chaos::suite::suite;
use quorate_manifest::manifest::Manifest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of seeds that run first. Most changes do not help, and one run is enough to show that.
const FIRST_SEEDS: usize = 2;

/// Runs each scenario with its seeds, and returns for each whether all runs pass.
pub type FailureRunner<'a> = dyn Fn(&[(&PreparedScenario, &[u64])]) -> Vec<bool> + 'a;

/// A failure of the standard suite, with its result if that is known.
struct TriedFailure {
    scenario: PreparedScenario,
    /// Whether the manifest requires the cluster to survive this failure.
    is_required: bool,
    seeds: Vec<u64>,
    survives: Option<bool>,
}

/// The standard suite of one manifest. Each failure is simulated on demand, and only once.
pub struct SuiteTrial(BTreeMap<String, TriedFailure>);

impl SuiteTrial {
    /// Prepares the suite. Failures that take much longer than the others use only the first few of `seeds`.
    #[must_use]
    pub fn new(manifest: &Arc<Manifest>, seeds: &[u64]) -> Self {
        let failures = suite(manifest, "").unwrap_or_default();
        let default_seeds = failures.iter().map(|it| it.scenario.seeds).max();
        let manifests = BTreeMap::from([(String::new(), Manifest::clone(manifest))]);
        let failures = failures.into_iter().map(|failure| {
            let seed_limit =
                Some(failure.scenario.seeds).filter(|limit| Some(*limit) < default_seeds);
            let count = seed_limit.map_or(seeds.len(), |limit| limit as usize);
            let name = failure.scenario.name.clone();
            let tried = TriedFailure {
                scenario: PreparedScenario::new(failure.scenario, &manifests),
                is_required: failure.demand.must_survive,
                seeds: seeds.iter().copied().take(count).collect(),
                survives: None,
            };
            (name, tried)
        });
        Self(failures.collect())
    }

    /// Records the result of a failure that was simulated elsewhere.
    pub fn set_known(&mut self, name: &str, survives: bool) {
        if let Some(failure) = self.0.get_mut(name) {
            failure.survives = Some(survives);
        }
    }

    /// Whether the cluster survives a failure; `None` if the suite does not have it. The seeds in `first` run before
    /// the others, because they are likely to fail.
    pub fn survives(
        &mut self,
        name: &str,
        first: &[u64],
        runner: &FailureRunner<'_>,
    ) -> Option<bool> {
        let failure = self.0.get_mut(name)?;
        if failure.survives.is_none() {
            let others = failure.seeds.iter().filter(|seed| !first.contains(seed));
            let seeds: Vec<u64> = first.iter().chain(others).copied().collect();
            let (first, others) = seeds.split_at(seeds.len().min(FIRST_SEEDS));
            let survives = |seeds| runner(&[(&failure.scenario, seeds)])[0];
            failure.survives = Some(survives(first) && survives(others));
        }
        failure.survives
    }

    /// Returns the title of a failure that `changed` does not survive, although this manifest survives it or only
    /// `changed` is required to survive it.
    pub fn find_regression(
        &mut self,
        changed: &mut Self,
        runner: &FailureRunner<'_>,
    ) -> Option<String> {
        for seeds in [0..FIRST_SEEDS, FIRST_SEEDS..usize::MAX] {
            let is_pending = |name: &String, failure: &TriedFailure| {
                let before = self.0.get(name);
                let matters = before.map_or(failure.is_required, |it| it.survives != Some(false));
                matters && failure.survives != Some(true)
            };
            let pending: Vec<_> = changed
                .0
                .iter()
                .filter(|(name, it)| is_pending(name, it))
                .collect();
            let runs = pending.iter().map(|(_, it)| {
                let [from, to] = [seeds.start, seeds.end].map(|at| at.min(it.seeds.len()));
                (&it.scenario, &it.seeds[from..to])
            });
            let survived = runner(&runs.collect::<Vec<_>>());
            let results: Vec<(String, bool)> = pending
                .into_iter()
                .map(|(name, _)| name.clone())
                .zip(survived)
                .collect();
            for (name, survives) in results {
                if !survives || seeds.start > 0 {
                    changed.set_known(&name, survives);
                }
                if !survives && self.survives(&name, &[], runner) != Some(false) {
                    return Some(changed.0[&name].scenario.scenario().title.clone());
                }
            }
        }
        None
    }
}

/// A single-threaded runner. Scenarios that start in the same way share the started world of each seed.
pub(super) fn run_sequentially(failures: &[(&PreparedScenario, &[u64])]) -> Vec<bool> {
    let mut survived = vec![true; failures.len()];
    let seeds: BTreeSet<&u64> = failures.iter().flat_map(|(_, seeds)| *seeds).collect();
    for seed in seeds {
        let mut started: Option<(&PreparedScenario, StartedWorld)> = None;
        for ((scenario, seeds), survives) in failures.iter().zip(&mut survived) {
            if *survives && seeds.contains(seed) {
                started.take_if(|(first, _)| !first.starts_like(scenario));
                let (_, world) = started.get_or_insert_with(|| (scenario, scenario.start(*seed)));
                *survives = scenario.run_in(world.clone()).passes();
            }
        }
    }
    survived
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    /// Returns the failure that a change breaks. `fails` takes whether the manifest is changed, a failure and a seed.
    fn regression(fails: fn(bool, &str, u64) -> bool) -> Option<String> {
        let manifest = load(THREE_CLOUDS.as_bytes(), None)
            .manifest
            .expect("a manifest");
        let mut other = manifest.clone();
        "other".clone_into(&mut other.metadata.name);
        let [mut now, mut changed] =
            [manifest, other].map(|it| SuiteTrial::new(&Arc::new(it), &[1, 2, 3]));
        let survives = |(prepared, seeds): &(&PreparedScenario, &[u64])| {
            let is_changed = prepared.manifests()[""].metadata.name == "other";
            !seeds
                .iter()
                .any(|seed| fails(is_changed, &prepared.scenario().name, *seed))
        };
        now.find_regression(&mut changed, &|failures| {
            failures.iter().map(survives).collect()
        })
    }

    #[test]
    fn change_must_not_break_a_survived_failure_with_any_seed() {
        let late =
            regression(|is_changed, name, seed| is_changed && name == "provider-gcp" && seed == 3);
        assert_eq!(late.as_deref(), Some("provider gcp lost"));
        let unrequired = regression(|is_changed, name, _| is_changed && name == "names-cf");
        assert_eq!(unrequired.as_deref(), Some("DNS provider cf down"));
        assert_eq!(
            regression(|_, name, _| name == "provider-gcp"),
            None,
            "it never held"
        );
        assert_eq!(regression(|_, _, _| false), None);
    }
}
