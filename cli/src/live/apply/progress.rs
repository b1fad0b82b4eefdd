//! Prints the progress of a run: a line for each finished step, retry and error. A terminal also shows the running
//! steps below these lines, updated every second. A log gets a progress line after each minute without output.

use super::change_counts::ChangeCounts;
use super::{progress_text, summary};
use crate::terminal;
use indicatif::{ProgressBar, ProgressStyle};
use quorate_driver::{PlanProgress, RunEvent, RunObserver, is_read_step};
use quorate_manifest::text::plain;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_reconcile::seam::Notice;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;

/// After this long without output, a log gets a progress line, because some CI services kill jobs that print nothing.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Displays a run's progress and counts its changes.
pub(super) struct ProgressDisplay {
    /// The shared display state, and the handle of the task that refreshes it. `None` if progress is not shown.
    board: Option<(Arc<Mutex<ProgressBoard>>, AbortHandle)>,
    pub(super) counts: ChangeCounts,
}

impl ProgressDisplay {
    /// # Panics
    /// Outside a tokio runtime.
    pub(super) fn new(is_visible: bool) -> Self {
        let board = is_visible.then(|| {
            let board = Arc::new(Mutex::new(ProgressBoard::new()));
            let task_board = Arc::clone(&board);
            let ticker = tokio::spawn(async move {
                loop {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    lock(&task_board).tick();
                }
            });
            (board, ticker.abort_handle())
        });
        Self {
            board,
            counts: ChangeCounts::default(),
        }
    }

    /// Removes the running steps from the terminal.
    pub(super) fn end(&mut self) {
        if let Some((board, ticker)) = self.board.take() {
            ticker.abort();
            if let Some(bar) = lock(&board).bar.take() {
                bar.finish_and_clear();
            }
        }
    }
}

fn lock(board: &Mutex<ProgressBoard>) -> std::sync::MutexGuard<'_, ProgressBoard> {
    board.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RunObserver for ProgressDisplay {
    fn notify(&mut self, now: Time, event: RunEvent<'_>) {
        self.counts.count_event(event);
        if let Some((board, _)) = &self.board {
            lock(board).notify(now, event);
        }
    }
}

struct ProgressBoard {
    /// `None` if the output is a log.
    bar: Option<ProgressBar>,
    progress: PlanProgress,
    /// The times of the run's first and last events on the engine's clock, and of its last event on the system clock.
    last_event: Option<(Time, Time, Instant)>,
    last_printed_at: Instant,
    printed_advice: BTreeSet<&'static str>,
}

impl ProgressBoard {
    fn new() -> Self {
        let bar = terminal::is_interactive().then(|| {
            let bar = ProgressBar::new_spinner();
            let style = ProgressStyle::with_template("{msg}");
            bar.set_style(style.expect("the template is ours"));
            bar
        });
        Self {
            bar,
            progress: PlanProgress::default(),
            last_event: None,
            last_printed_at: Instant::now(),
            printed_advice: BTreeSet::new(),
        }
    }

    fn tick(&mut self) {
        let Some((started_at, event_time, event_instant)) = self.last_event else {
            return;
        };
        let now = event_time + Span(event_instant.elapsed().as_nanos() as u64);
        if let Some(bar) = &self.bar {
            let seconds = now.since(started_at).as_secs();
            // The indent matches the time column of `print_line`.
            let lines = progress_text::progress_lines(&self.progress, now, 11);
            bar.set_message(format!("{seconds:>7} s  {lines}"));
        } else if self.last_printed_at.elapsed() >= LOG_INTERVAL {
            self.print_line(now, &progress_text::progress_line(&self.progress, now));
        }
    }

    fn print_line(&mut self, now: Time, text: &str) {
        let elapsed = self
            .last_event
            .map_or(Span::ZERO, |(started_at, ..)| now.since(started_at));
        let seconds = elapsed.as_ms() as f64 / 1e3;
        let line = format!("{seconds:>7.1} s  {}", plain(text));
        match &self.bar {
            Some(bar) => bar.println(line),
            None => terminal::eprint(&format!("{line}\n")),
        }
        self.last_printed_at = Instant::now();
    }

    fn notify(&mut self, now: Time, event: RunEvent<'_>) {
        let started_at = self.last_event.map_or(now, |(started_at, ..)| started_at);
        self.last_event = Some((started_at, now, Instant::now()));
        self.progress.notify(now, event);
        match event {
            RunEvent::Notice(notice) => self.print_notice(now, notice),
            RunEvent::Signal { signal, first }
                if signal != quorate_driver::StopRequest::Restart =>
            {
                let effect = if signal == quorate_driver::StopRequest::Hangup {
                    "no new steps start, and running steps finish"
                } else if first {
                    "no new steps start, and running steps finish; repeat the signal to stop at \
                     once"
                } else {
                    "stopping at once"
                };
                self.print_line(now, &format!("{signal}: {effect}"));
            }
            RunEvent::Plan(plan) => {
                for warning in &plan.warnings {
                    self.print_line(now, &format!("warning: {warning}"));
                }
            }
            RunEvent::Signal { .. }
            | RunEvent::Recorded(_)
            | RunEvent::Called(_)
            | RunEvent::Responded(..)
            | RunEvent::InFlight(_) => {}
        }
    }

    /// Prints the fix for an error immediately, because the run may take over an hour more. Each fix is printed once.
    fn advise(&mut self, now: Time, error: &ApiError) {
        let advice = summary::advice(error);
        if self.printed_advice.insert(advice) {
            self.print_line(now, &format!("fix: {advice}"));
        }
    }

    fn print_notice(&mut self, now: Time, notice: &Notice) {
        match notice {
            Notice::Planned { blocked, .. } => {
                for blocked in blocked {
                    self.print_line(now, &format!("blocked: {blocked}"));
                }
            }
            Notice::Started { .. } | Notice::Converged => {}
            Notice::Finished { step, took, .. } => {
                if !is_read_step(step) {
                    self.print_line(now, &format!("{step}  {took}"));
                }
            }
            Notice::Retrying {
                step, error, after, ..
            } => {
                self.print_line(now, &format!("{step} is retried in {after}: {error}"));
                // Only a lack of capacity gets a fix, because other retries are routine.
                if error.class == ErrorClass::Capacity {
                    self.advise(now, error);
                }
            }
            Notice::Waiting { step, reason, .. } => {
                self.print_line(now, &format!("{step} waits: {reason}"));
            }
            Notice::Postponed { step, .. } => {
                self.print_line(
                    now,
                    &format!("{step} continues after the cluster is observed again"),
                );
            }
            Notice::Forced { step, refusal } => {
                self.print_line(
                    now,
                    &format!("{step} is FORCED although a guard refused it: {refusal}"),
                );
            }
            Notice::Failed { step, error, .. } => {
                self.print_line(now, &format!("{step} FAILED: {error}"));
                self.advise(now, error);
            }
            Notice::Scaled { pool, size, reason } => {
                self.print_line(now, &format!("{pool} is scaled to {size} nodes: {reason}"));
            }
            Notice::NotScaled { why } | Notice::AwaitingApproval { why, .. } => {
                self.print_line(now, why)
            }
            Notice::Refused { problems } => {
                let list = problems.join("; ");
                self.print_line(now, &format!("the plan is refused: {list}"));
            }
        }
    }
}
