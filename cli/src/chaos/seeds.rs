//! Selects the seeds of each scenario that this process runs.

use crate::args::ChaosArgs;
use crate::campaign::SeedPlan;
use crate::scenario_world::RunnableScenario;

/// Returns the seeds of each scenario. Each of N shards gets every Nth seed. All failures of a manifest get the same
/// seeds, because their runs share worlds; other files start at another offset, so that no shard is idle. If a
/// failure's next seeds depend on its earlier runs, one shard runs all of that failure's seeds.
pub(super) fn seeds(args: &ChaosArgs, scenarios: &[RunnableScenario]) -> Vec<SeedPlan> {
    let is_in_shard = |position: usize| {
        args.shards
            .shard
            .is_none_or(|it| it.contains(position as u64))
    };
    let mut files: Vec<&str> = Vec::new();
    let mut plans = Vec::new();
    for (at, scenario) in scenarios.iter().enumerate() {
        let known = files.iter().position(|file| *file == scenario.file);
        let file = known.unwrap_or_else(|| {
            files.push(&scenario.file);
            files.len() - 1
        });
        let is_adaptive = scenario.demand.is_some() && args.seed.or(args.seeds).is_none();
        plans.push(if !is_adaptive {
            let seeds = requested_seeds(args, scenario).into_iter().zip(file..);
            SeedPlan::Exactly(
                seeds
                    .filter(|it| is_in_shard(it.1))
                    .map(|it| it.0)
                    .collect(),
            )
        } else if is_in_shard(at) {
            SeedPlan::AsNeeded
        } else {
            SeedPlan::Exactly(Vec::new())
        });
    }
    plans
}

fn requested_seeds(args: &ChaosArgs, scenario: &RunnableScenario) -> Vec<u64> {
    let first = scenario.first_seed;
    match (args.seed, args.seeds) {
        (Some(seed), _) => vec![seed],
        (None, count) => (first..)
            .take(count.unwrap_or(scenario.seeds) as usize)
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::tests::{prepared, run};
    use crate::chaos::tests::args;
    use quorate_chaos::suite::FailureDemand;
    use quorate_manifest::time::Span;

    fn exact(line: &str, scenarios: &[RunnableScenario]) -> Vec<Vec<u64>> {
        let plans = seeds(&args(line), scenarios).into_iter();
        let lists = plans.map(|plan| match plan {
            SeedPlan::Exactly(seeds) => seeds,
            SeedPlan::AsNeeded => panic!("{line}"),
        });
        lists.collect()
    }

    fn scenario(file: &str, first_seed: u64) -> RunnableScenario {
        RunnableScenario {
            file: file.to_owned(),
            first_seed,
            seeds: 3,
            ..prepared(run)
        }
    }

    #[test]
    fn seeds_come_from_the_command_line_or_the_scenario() {
        let seeds = |line: &str| exact(line, &[scenario("a", 1), scenario("a", 7)]);
        assert_eq!(seeds("quorate chaos a"), [[1, 2, 3], [7, 8, 9]]);
        assert_eq!(seeds("quorate chaos a --seeds 1"), [[1], [7]]);
        assert_eq!(seeds("quorate chaos a --seed 9"), [[9], [9]]);
    }

    #[test]
    fn shards_share_the_runs_and_keep_seeds_of_a_manifest_together() {
        let scenarios = [scenario("a", 1), scenario("a", 1), scenario("b", 1)];
        let shard = |number: u64| {
            let line = format!("quorate chaos a --json - --seeds 5 --shard {number}/3");
            exact(&line, &scenarios)
        };
        assert_eq!(shard(1), [vec![1, 4], vec![1, 4], vec![3]]);
        assert_eq!(shard(2), [vec![2, 5], vec![2, 5], vec![1, 4]]);
        assert_eq!(shard(0), shard(3));
        assert_eq!(shard(3), [vec![3], vec![3], vec![2, 5]]);
    }

    #[test]
    fn failures_get_seeds_as_needed_in_one_shard_unless_the_user_gives_a_number() {
        let failures = [1, 1].map(|first_seed| RunnableScenario {
            demand: Some(FailureDemand {
                must_survive: true,
                within: Span::ZERO,
            }),
            ..scenario("a", first_seed)
        });
        assert_eq!(exact("quorate chaos a --seeds 2", &failures), [[1, 2]; 2]);
        assert_eq!(exact("quorate chaos a --seed 9", &failures), [[9]; 2]);
        let shard = seeds(&args("quorate chaos a --json - --shard 2/2"), &failures);
        assert_eq!(shard, [SeedPlan::Exactly(Vec::new()), SeedPlan::AsNeeded]);
    }
}
