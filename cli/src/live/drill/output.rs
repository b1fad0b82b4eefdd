//! The reports of a drill. They match those of `quorate chaos`, and show measured times next to predicted times.

use super::error::DrillError;
use crate::args::DrillArgs as Args;
use crate::exit::Exit;
use crate::input::ScenarioInput;
use crate::{scenario_world, terminal};
use quorate_chaos::outcome::{RunOutcome, RunSeries};
use quorate_chaos::results::predicted_times::{PredictedTime, predicted_times};
use quorate_chaos::results::{
    ChaosCampaign, ScenarioRuns, json, junit, page, seeds_to_show, summary,
};
use quorate_chaos::run::PreparedScenario;
use quorate_drill::series::{self, MeasuredRoundTrips};
use quorate_model::etcd_version::etcd_version;
use quorate_model::topology::{Topology, TopologyInputs};
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

/// The files for the requested reports. They are opened before the drill, so that an unwritable path wastes no run.
pub(super) struct DrillReportFiles {
    json: Option<(PathBuf, File)>,
    junit: Option<(PathBuf, File)>,
    html: Option<(PathBuf, File)>,
}

impl DrillReportFiles {
    pub(super) fn open(args: &Args) -> Result<Self, DrillError> {
        let open = |path: &Option<PathBuf>| match path {
            None => Ok(None),
            Some(path) => match File::create(path) {
                Ok(file) => Ok(Some((path.clone(), file))),
                Err(error) => Err(DrillError::Unwritable(path.clone(), error)),
            },
        };
        Ok(Self {
            json: open(&args.json)?,
            junit: open(&args.junit)?,
            html: open(&args.html)?,
        })
    }

    /// Prints a summary and writes the requested reports.
    pub(super) fn write(
        self,
        input: &ScenarioInput,
        runs: Vec<RunOutcome>,
        predicted: &[RunOutcome],
    ) -> Result<Exit, DrillError> {
        let scenario = &input.document.value;
        let times = predicted_times(scenario, predicted, &runs);
        let campaign = campaign(input, runs, times);
        terminal::print(&summary(&campaign, terminal::width()));
        let texts = [
            (self.json, json::json(&campaign)),
            (self.junit, junit::junit(&campaign)),
            (self.html, quorate_pages::html(&page(&campaign, "Drill"))),
        ];
        for (file, text) in texts {
            if let Some((path, mut file)) = file {
                let written = file.write_all(text.as_bytes());
                written.map_err(|error| DrillError::Unwritable(path, error))?;
            }
        }
        Ok(Exit::of(campaign.verdict()))
    }
}

fn campaign(
    input: &ScenarioInput,
    runs: Vec<RunOutcome>,
    times: Vec<PredictedTime>,
) -> ChaosCampaign {
    let prepared = scenario_world::prepare(input);
    let seeds = seeds_to_show(&runs);
    let detailed_runs = seeds
        .iter()
        .filter_map(|seed| runs.iter().find(|run| run.seed == *seed));
    let detailed_runs = detailed_runs.cloned().collect();
    ChaosCampaign {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        shard: None,
        suites: vec![ScenarioRuns {
            file: prepared.file,
            scenario: prepared.name,
            title: prepared.title,
            fingerprint: prepared.manifest_hash,
            data_dir: prepared.data_dir,
            demand: prepared.demand,
            runs,
            times,
            detailed_runs,
            ..ScenarioRuns::default()
        }],
    }
}

/// Runs the scenario in the simulator, using the measured etcd version and round-trip times, with no orchestrator and
/// with additional clients at each entry point.
pub(super) fn predict(
    input: &ScenarioInput,
    version: Option<&str>,
    round_trips: &MeasuredRoundTrips,
    args: &Args,
) -> Vec<RunOutcome> {
    let scenario = &input.document.value;
    let mut manifests = input.manifests.clone();
    let manifest = manifests.get_mut(&scenario.manifest).expect("it was read");
    if let (Some(version), Some(kubernetes)) = (version, &mut manifest.spec.kubernetes) {
        kubernetes.etcd.version = Some(version.to_owned());
        terminal::eprint(&format!(
            "predicting with etcd {}, {} seeds\n",
            etcd_version(manifest),
            args.predict
        ));
    }
    let manifest = Arc::new(manifest.clone());
    let Ok(topology) = Topology::resolve(&manifest, &TopologyInputs::default()) else {
        return Vec::new();
    };
    let label = |node: &quorate_model::topology::Node| {
        let (_, rest) = node.id.as_str().split_once('/')?;
        Some(rest.to_owned())
    };
    let labels: Vec<String> = topology.nodes.iter().filter_map(label).collect();
    let sim_scenario = series::scenario_for_simulator(scenario, &manifest, &labels, round_trips);
    let prepared = PreparedScenario::new(sim_scenario, &manifests);
    simulate(&prepared, args.predict)
}

/// Runs seeds 1 to `seeds`. Drops each run's notes and time series, except for the costs of its faults.
fn simulate(prepared: &PreparedScenario, seeds: u64) -> Vec<RunOutcome> {
    let next_seed = AtomicU64::new(1);
    let outcomes: Mutex<Vec<RunOutcome>> = Mutex::new(Vec::new());
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                loop {
                    let seed = next_seed.fetch_add(1, Ordering::Relaxed);
                    if seed > seeds {
                        break;
                    }
                    let run = prepared.run(seed);
                    let series = RunSeries {
                        costs: run.series.costs,
                        ..RunSeries::default()
                    };
                    let run = RunOutcome {
                        notes: Vec::new(),
                        series,
                        ..run
                    };
                    outcomes.lock().expect("no run panicked").push(run);
                }
            });
        }
    });
    let mut runs = outcomes.into_inner().expect("no run panicked");
    runs.sort_by_key(|run| run.seed);
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{Command, CommandLine, LiveCommand};
    use clap::Parser as _;
    use std::path::Path;

    #[test]
    fn prediction_covers_each_load_balancer() {
        let file = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../scenarios/one-way-partition.yaml"
        );
        let input = crate::input::scenario(
            Path::new(file),
            &crate::input::measured_data::MeasuredData::default(),
        )
        .unwrap_or_else(|_| panic!("it is sound"));
        let line = ["quorate", "drill", file, "--predict", "1"];
        let Command::Live(live) = CommandLine::parse_from(line).command else {
            panic!("drill is a live command");
        };
        let LiveCommand::Drill(args) = *live else {
            panic!("it is drill");
        };
        let runs = predict(&input, None, &MeasuredRoundTrips::default(), &args);
        assert_eq!(runs.len(), 1);
        let costs = &runs[0].series.costs;
        assert!(!costs.is_empty(), "faults were injected");
        let scenario = &input.document.value;
        let first = &scenario.clients[0].name;
        let alone = format!("{first}@");
        for cost in costs {
            let felt: Vec<&str> = cost
                .clients
                .iter()
                .map(|felt| felt.population.as_str())
                .collect();
            assert!(felt.contains(&first.as_str()), "{felt:?}");
            assert!(felt.iter().any(|of| of.starts_with(&alone)), "{felt:?}");
        }
        let rows = predicted_times(scenario, &runs, &[]);
        let text = json::json(&campaign(&input, runs, rows));
        let value: serde_json::Value = serde_json::from_str(&text).unwrap();
        let times = &value["summary"]["scenarios"][0]["times"];
        assert!(times[0]["predicted"]["p50"].is_u64(), "{times}");
    }
}
