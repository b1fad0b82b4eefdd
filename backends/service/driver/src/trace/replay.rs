//! Replay: a new engine gets the events of an old run and must produce the same effects.
//!
//! Stops at the first difference and shows both sides. Another release may decide differently, so a differing run of
//! another release is only listed. A replay makes no calls and writes nothing.

use super::{EventForm, effect_lines, initial_checksum, next_checksum};
use quorate_manifest::time::Time;
use quorate_reconcile::engine::Engine;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::{Effect, Event};
use quorate_state::{PROGRAM, RunRecord, StateStore, StoreError, TraceLine};
use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

/// The result of a replay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplayResult {
    /// The number of replayed runs: all that still have a trace, except those in `from_other_releases`.
    pub runs: u32,
    /// How many events were replayed.
    pub events: u64,
    /// The events and effects in order, as human-readable lines.
    pub lines: Vec<String>,
    /// The runs in which another release decided differently, each with that release's version.
    pub from_other_releases: Vec<(u64, String)>,
    /// The runs that made changes after the end of their trace.
    pub incomplete: Vec<u64>,
    /// Whether the effects were the same.
    pub verdict: ReplayVerdict,
}

/// Whether a replay had the same effects as the run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplayVerdict {
    /// The same effects in the same order.
    Same,
    /// The effects differ; this is the first difference.
    Different(Box<ReplayDifference>),
}

/// The first difference between a run and its replay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplayDifference {
    /// The number of the run.
    pub run: u64,
    /// The number of the event, counted from 1. It is 0 for a difference before the first event.
    pub event: u64,
    /// A description of the event.
    pub description: String,
    /// The effect in the run.
    pub recorded: String,
    /// The effect in the replay.
    pub replayed: String,
}

impl fmt::Display for ReplayDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            run,
            event,
            description,
            recorded,
            replayed,
        } = self;
        writeln!(f, "run {run} differs at event {event}: {description}")?;
        writeln!(f, "  recorded: {recorded}")?;
        write!(f, "  replayed: {replayed}")
    }
}

/// Replays every run of a state that still has a trace.
///
/// # Errors
/// If the state cannot be read.
pub fn replay(store: &StateStore) -> Result<ReplayResult, StoreError> {
    let journal = store.journal()?;
    let runs = store.runs()?;
    let mut result = ReplayResult {
        runs: 0,
        events: 0,
        lines: Vec::new(),
        from_other_releases: Vec::new(),
        incomplete: Vec::new(),
        verdict: ReplayVerdict::Same,
    };
    for (at, run) in runs.iter().enumerate() {
        let lines = store.trace(run.id..=run.id)?;
        if lines.is_empty() {
            continue;
        }
        let checkpoint = (result.events, result.lines.len());
        let mut run_replay = RunReplay {
            run,
            journal: &journal,
            journal_end: runs
                .get(at + 1)
                .map_or(journal.len(), |next| next.journal as usize),
            result: &mut result,
        };
        match run_replay.run(&lines) {
            Ok(()) => result.runs += 1,
            Err(_) if run.program != PROGRAM => {
                result.events = checkpoint.0;
                result.lines.truncate(checkpoint.1);
                let run_and_release = (run.id, run.program.clone());
                result.from_other_releases.push(run_and_release);
            }
            Err(difference) => {
                result.runs += 1;
                result.verdict = ReplayVerdict::Different(difference);
                break;
            }
        }
    }
    Ok(result)
}

/// The replay of one run.
struct RunReplay<'a> {
    run: &'a RunRecord,
    journal: &'a [JournalEntry],
    /// The number of journal entries when the next run started.
    journal_end: usize,
    result: &'a mut ReplayResult,
}

impl RunReplay<'_> {
    fn run(&mut self, lines: &[TraceLine]) -> Result<(), Box<ReplayDifference>> {
        let id = self.run.id;
        self.result
            .lines
            .push(format!("run {id}: {}", self.run.command));
        let mut engine = self.engine()?;
        let (mut chain, mut cursor) = (initial_checksum(id), self.run.journal as usize);
        let mut last_time = 0;
        for (nth, line) in lines.iter().enumerate() {
            let differs = |recorded: &str, replayed: &str| {
                Err(Box::new(ReplayDifference {
                    run: id,
                    event: line.seq,
                    description: format!("{} at {}", line.event, line.at),
                    recorded: recorded.to_owned(),
                    replayed: replayed.to_owned(),
                }))
            };
            if line.seq != nth as u64 + 1 {
                return differs(
                    &format!("event {}", line.seq),
                    &format!("event {}", nth + 1),
                );
            }
            if line.at < last_time {
                return differs("an earlier time", "time never goes back");
            }
            last_time = line.at;
            let event = match serde_json::from_str::<EventForm>(&line.event) {
                Ok(form) => Event::from(form),
                Err(error) => return differs(&line.event, &format!("an invalid event: {error}")),
            };
            let effects = match handle(&mut engine, Time(line.at), event) {
                Ok(effects) => effects,
                Err(panic) => {
                    let panic = panic_message(&*panic);
                    return differs(&line.effects, &format!("a panic: {panic}"));
                }
            };
            let rendered = effect_lines(&effects);
            if let Some((recorded, replayed)) = first_difference(&line.effects, &rendered) {
                return differs(&recorded, &replayed);
            }
            chain = next_checksum(chain, Time(line.at), &line.event, &effects);
            if line.chain != format!("{chain:016x}") {
                let cause = "the line was changed, or a call has other data";
                let replayed = format!("checksum {chain:016x}: {cause}");
                return differs(&format!("checksum {}", line.chain), &replayed);
            }
            for entry in journal_entries(&effects) {
                if self.journal.get(cursor) != Some(entry) {
                    let stored = format!("{:?}", self.journal.get(cursor));
                    return differs(&stored, &format!("{entry:?} as entry {}", cursor + 1));
                }
                cursor += 1;
            }
            self.result.events += 1;
            self.append_lines(line, &rendered);
        }
        let untraced_entries = self
            .journal
            .get(cursor..self.journal_end)
            .unwrap_or_default();
        if untraced_entries
            .iter()
            .any(|entry| matches!(entry, JournalEntry::Started { .. }))
        {
            self.result.incomplete.push(id);
        }
        Ok(())
    }

    fn engine(&self) -> Result<Engine, Box<ReplayDifference>> {
        let differs = |recorded: String, replayed: String| {
            Box::new(ReplayDifference {
                run: self.run.id,
                event: 0,
                description: "the start".to_owned(),
                recorded,
                replayed,
            })
        };
        let task = self
            .run
            .read_task()
            .map_err(|error| differs(self.run.task.clone(), format!("an invalid task: {error}")))?;
        let length = self.run.journal as usize;
        let prefix = self.journal.get(..length).ok_or_else(|| {
            let stored = format!("{} entries", self.journal.len());
            differs(format!("{length} entries in the journal"), stored)
        })?;
        Ok(Engine::new(task, prefix))
    }

    fn append_lines(&mut self, line: &TraceLine, effects: &[String]) {
        let lines = &mut self.result.lines;
        lines.push(format!("{} {} {}", line.run, line.seq, line.event));
        lines.extend(effects.iter().map(|effect| format!("  {effect}")));
    }
}

fn journal_entries(effects: &[Effect]) -> impl Iterator<Item = &JournalEntry> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Record(entry) => Some(entry),
        Effect::Call { .. } | Effect::WakeAt(_) | Effect::Notify(_) | Effect::Done(_) => None,
    })
}

/// Passes an event to the engine. A panic of the engine counts as a difference.
fn handle(engine: &mut Engine, now: Time, event: Event) -> thread::Result<Vec<Effect>> {
    let work = || {
        let mut effects = Vec::new();
        engine.handle(now, event, &mut effects);
        effects
    };
    catch_unwind(AssertUnwindSafe(work))
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("without a message")
}

/// The first pair of effects that differ.
fn first_difference(recorded: &str, replayed: &[String]) -> Option<(String, String)> {
    let mut recorded = recorded.lines().map(str::to_owned);
    let mut replayed = replayed.iter().cloned();
    let nothing = || "nothing more".to_owned();
    loop {
        match (recorded.next(), replayed.next()) {
            (None, None) => return None,
            (Some(expected), Some(replayed)) if expected == replayed => {}
            (expected, replayed) => {
                return Some((
                    expected.unwrap_or_else(nothing),
                    replayed.unwrap_or_else(nothing),
                ));
            }
        }
    }
}
