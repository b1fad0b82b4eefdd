//! `quorate replay --state`: feeds the inputs of past runs to a new engine, and compares the decisions.

use crate::exit::Exit;
use crate::terminal;
use quorate_driver::{ReplayVerdict, replay};
use quorate_manifest::text::plain;
use quorate_state::StateStore;
use std::path::Path;

/// Replays all runs of a state, and prints the first `max_lines` lines of their decisions.
pub(crate) fn replay_runs(state: &Path, max_lines: usize) -> Exit {
    let replayed = match StateStore::open_read_only(state).and_then(|store| replay(&store)) {
        Ok(replayed) => replayed,
        Err(error) => {
            terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
            return Exit::Failed;
        }
    };
    for line in replayed.lines.iter().take(max_lines) {
        terminal::print(&format!("{}\n", plain(line)));
    }
    for (run, program) in &replayed.from_other_releases {
        terminal::print(&format!(
            "run {run} is skipped: it was recorded by another release ({}), which made different \
             decisions\n",
            plain(program)
        ));
    }
    for run in &replayed.incomplete {
        terminal::print(&format!(
            "run {run} is replayed in part: its trace reached the size limit\n"
        ));
    }
    let (runs, events) = (replayed.runs, replayed.events);
    match replayed.verdict {
        ReplayVerdict::Same if runs == 0 => {
            terminal::print("the state has no run that this release can replay\n");
            Exit::Fine
        }
        ReplayVerdict::Same => {
            terminal::print(&format!(
                "\n{runs} runs, {events} events: the same decisions in the same order\n"
            ));
            Exit::Fine
        }
        ReplayVerdict::Different(difference) => {
            terminal::print(&format!("\n{}\n", plain(&difference.to_string())));
            Exit::Nondeterministic
        }
    }
}
