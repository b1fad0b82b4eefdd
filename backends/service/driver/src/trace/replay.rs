//! Replay: a new engine gets the events of an old run and must produce the same effects.
//!
//! Stops at the first difference and shows both sides. Another release may decide otherwise, so its runs
//! are only named then. Makes no call and writes nothing.

use super::{EventForm, chain_start, effect_lines, next_chain};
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
    /// How many runs were replayed: all that still have a trace, but for those in `of_other_releases`.
    pub runs: u32,
    /// How many events were replayed.
    pub events: u64,
    /// Events and effects in order, for people.
    pub lines: Vec<String>,
    /// Runs in which another release has decided otherwise, with its version.
    pub of_other_releases: Vec<(u64, String)>,
    /// Runs that have changed something after the end of their trace.
    pub incomplete: Vec<u64>,
    /// Whether the effects were the same.
    pub verdict: ReplayVerdict,
}

/// Whether a replay had the same effects as the run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplayVerdict {
    /// The same effects in the same order.
    Same,
    /// Other effects; this is the first difference.
    Different(Box<ReplayDifference>),
}

/// The first difference between a run and its replay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplayDifference {
    /// The number of the run.
    pub run: u64,
    /// The number of the event, from 1; 0: before the first one.
    pub event: u64,
    /// The event.
    pub told: String,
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
            told,
            recorded,
            replayed,
        } = self;
        writeln!(f, "run {run} differs at event {event}: {told}")?;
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
    let mut replayed = ReplayResult {
        runs: 0,
        events: 0,
        lines: Vec::new(),
        of_other_releases: Vec::new(),
        incomplete: Vec::new(),
        verdict: ReplayVerdict::Same,
    };
    for (at, run) in runs.iter().enumerate() {
        let lines = store.trace(run.id..=run.id)?;
        if lines.is_empty() {
            continue;
        }
        let before = (replayed.events, replayed.lines.len());
        let mut again = RunReplay {
            run,
            journal: &journal,
            end: runs
                .get(at + 1)
                .map_or(journal.len(), |next| next.journal as usize),
            replayed: &mut replayed,
        };
        match again.run(&lines) {
            Ok(()) => replayed.runs += 1,
            Err(_) if run.program != PROGRAM => {
                replayed.events = before.0;
                replayed.lines.truncate(before.1);
                let other = (run.id, run.program.clone());
                replayed.of_other_releases.push(other);
            }
            Err(difference) => {
                replayed.runs += 1;
                replayed.verdict = ReplayVerdict::Different(difference);
                break;
            }
        }
    }
    Ok(replayed)
}

/// The replay of one run.
struct RunReplay<'a> {
    run: &'a RunRecord,
    journal: &'a [JournalEntry],
    /// The number of journal entries when the next run began.
    end: usize,
    replayed: &'a mut ReplayResult,
}

impl RunReplay<'_> {
    fn run(&mut self, lines: &[TraceLine]) -> Result<(), Box<ReplayDifference>> {
        let id = self.run.id;
        self.replayed
            .lines
            .push(format!("run {id}: {}", self.run.command));
        let mut engine = self.engine()?;
        let (mut chain, mut entries) = (chain_start(id), self.run.journal as usize);
        let mut before = 0;
        for (nth, line) in lines.iter().enumerate() {
            let differs = |recorded: &str, replayed: &str| {
                Err(Box::new(ReplayDifference {
                    run: id,
                    event: line.seq,
                    told: format!("{} at {}", line.event, line.at),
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
            if line.at < before {
                return differs("an earlier time", "time never goes back");
            }
            before = line.at;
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
            let now = effect_lines(&effects);
            if let Some((recorded, replayed)) = first_difference(&line.effects, &now) {
                return differs(&recorded, &replayed);
            }
            chain = next_chain(chain, Time(line.at), &line.event, &effects);
            if line.chain != format!("{chain:016x}") {
                return differs(
                    &format!("checksum {}", line.chain),
                    &format!(
                        "checksum {chain:016x}: the line was changed, or a call has other data"
                    ),
                );
            }
            for entry in recorded(&effects) {
                if self.journal.get(entries) != Some(entry) {
                    let there = format!("{:?}", self.journal.get(entries));
                    return differs(&there, &format!("{entry:?} as entry {}", entries + 1));
                }
                entries += 1;
            }
            self.replayed.events += 1;
            self.tell(line, &now);
        }
        let later = self.journal.get(entries..self.end).unwrap_or_default();
        if later
            .iter()
            .any(|entry| matches!(entry, JournalEntry::Started { .. }))
        {
            self.replayed.incomplete.push(id);
        }
        Ok(())
    }

    fn engine(&self) -> Result<Engine, Box<ReplayDifference>> {
        let differs = |recorded: String, replayed: String| {
            Box::new(ReplayDifference {
                run: self.run.id,
                event: 0,
                told: "the start".to_owned(),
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
            let there = format!("{} entries", self.journal.len());
            differs(format!("{length} entries in the journal"), there)
        })?;
        Ok(Engine::new(task, prefix))
    }

    fn tell(&mut self, line: &TraceLine, effects: &[String]) {
        let lines = &mut self.replayed.lines;
        lines.push(format!("{} {} {}", line.run, line.seq, line.event));
        lines.extend(effects.iter().map(|effect| format!("  {effect}")));
    }
}

fn recorded(effects: &[Effect]) -> impl Iterator<Item = &JournalEntry> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Record(entry) => Some(entry),
        Effect::Call { .. } | Effect::WakeAt(_) | Effect::Notify(_) | Effect::Done(_) => None,
    })
}

/// Hands an event to the engine. A panic of the engine counts as a difference.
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
fn first_difference(recorded: &str, now: &[String]) -> Option<(String, String)> {
    let mut recorded = recorded.lines().map(str::to_owned);
    let mut now = now.iter().cloned();
    let nothing = || "nothing more".to_owned();
    loop {
        match (recorded.next(), now.next()) {
            (None, None) => return None,
            (Some(then), Some(now)) if then == now => {}
            (then, now) => {
                return Some((then.unwrap_or_else(nothing), now.unwrap_or_else(nothing)));
            }
        }
    }
}
