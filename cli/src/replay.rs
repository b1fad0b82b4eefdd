//! `quorate replay`: repeats one seed of a scenario, or the decisions of real runs, and prints the
//! events.

use crate::args::ReplayArgs;
use crate::campaign::{self, compare_runs};
use crate::exit::Exit;
use crate::input::CheckedInput;
use crate::prepare::{ChaosFiles, measured_data, prepare, refuse};
use crate::swarm::read_manifest;
use crate::terminal;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::timeline;
use quorate_chaos::swarm::SwarmSeed;
use std::path::Path;

pub(crate) fn run(args: &ReplayArgs) -> Exit {
    let max_lines = args.lines.unwrap_or(usize::MAX);
    if let (Some(file), Some(seed)) = (&args.file, &args.swarm) {
        return match replay_search_run(args, file, seed) {
            Ok(run) => print_timeline(&run, max_lines),
            Err(checked) => refuse(&checked),
        };
    }
    match (&args.journal, &args.file, args.seed) {
        #[cfg(feature = "live")]
        (Some(state), ..) => crate::live::replay_runs(state, max_lines),
        #[cfg(not(feature = "live"))]
        (Some(_), ..) => {
            terminal::error("this build cannot read the state of a real cluster");
            Exit::Failed
        }
        (None, Some(file), Some(seed)) => replay_scenario(args, file, seed, max_lines),
        (None, ..) => unreachable!("the command line requires one of the two"),
    }
}

fn replay_scenario(args: &ReplayArgs, file: &Path, seed: u64, max_lines: usize) -> Exit {
    let files = ChaosFiles {
        files: &[file.to_owned()],
        data_dir: args.data.as_deref(),
        world: args.world,
        cluster: args.cluster.as_deref(),
        failures: args.failure.as_slice(),
    };
    let prepared = match prepare(&files) {
        Ok((prepared, _)) => prepared,
        Err(checked) => return refuse(&checked),
    };
    let [prepared] = prepared.as_slice() else {
        let names = prepared.iter().map(|one| one.name.as_str());
        let names = names.collect::<Vec<_>>().join(", ");
        terminal::error(&format!(
            "choose one failure with `--failure NAME`: {names}"
        ));
        return Exit::Invalid;
    };
    let runs = &mut [campaign::run_twice(prepared, seed)];
    #[cfg(feature = "reports")]
    crate::suite::compare_with_tables([(prepared, &mut *runs)]);
    print_timeline(&runs[0], max_lines)
}

/// Repeats a run of a search.
fn replay_search_run(
    args: &ReplayArgs,
    file: &Path,
    seed: &SwarmSeed,
) -> Result<RunOutcome, Vec<CheckedInput>> {
    let data = measured_data(args.data.as_deref())?;
    let (searched, _) = read_manifest(file, args.cluster.as_deref(), &data)?;
    let first = searched.run(seed);
    Ok(compare_runs(&mut [first], searched.run(seed)))
}

fn print_timeline(run: &RunOutcome, max_lines: usize) -> Exit {
    terminal::print(&timeline(run, max_lines));
    Exit::of(run.verdict)
}
