//! Prints the progress of a run: a line for each finished step, retry and error. A terminal also
//! shows the running steps below, updated every second. A log gets a line after each minute of
//! silence.

use super::change_counts::ChangeCounts;
use super::{progress_text, summary};
use crate::terminal;
use indicatif::{ProgressBar, ProgressStyle};
use quorate_driver::{PlanProgress, RunNews, RunObserver, is_read_step};
use quorate_manifest::text::plain;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_reconcile::seam::Notice;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;

/// After this time of silence a log gets a line, because some CI services end jobs without output.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Shows a run, and counts what it does.
pub(super) struct ProgressDisplay {
    /// None if progress is not shown.
    shown: Option<(Arc<Mutex<ProgressBoard>>, AbortHandle)>,
    pub(super) counts: ChangeCounts,
}

impl ProgressDisplay {
    /// # Panics
    /// Outside a tokio runtime.
    pub(super) fn new(visible: bool) -> Self {
        let shown = visible.then(|| {
            let shown = Arc::new(Mutex::new(ProgressBoard::new()));
            let ticking = Arc::clone(&shown);
            let ticks = tokio::spawn(async move {
                loop {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    lock(&ticking).tick();
                }
            });
            (shown, ticks.abort_handle())
        });
        Self {
            shown,
            counts: ChangeCounts::default(),
        }
    }

    /// Removes the running steps from the terminal.
    pub(super) fn end(&mut self) {
        if let Some((shown, ticks)) = self.shown.take() {
            ticks.abort();
            if let Some(bar) = lock(&shown).bar.take() {
                bar.finish_and_clear();
            }
        }
    }
}

fn lock(shown: &Mutex<ProgressBoard>) -> std::sync::MutexGuard<'_, ProgressBoard> {
    shown.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RunObserver for ProgressDisplay {
    fn notify(&mut self, now: Time, news: RunNews<'_>) {
        self.counts.count_news(news);
        if let Some((shown, _)) = &self.shown {
            lock(shown).notify(now, news);
        }
    }
}

struct ProgressBoard {
    /// None if the output is a log.
    bar: Option<ProgressBar>,
    board: PlanProgress,
    /// When the run began, and when its last news came: by the engine's clock and by ours.
    last_news: Option<(Time, Time, Instant)>,
    /// When the last line was printed.
    printed: Instant,
    /// The advice that was printed.
    advised: BTreeSet<&'static str>,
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
            board: PlanProgress::default(),
            last_news: None,
            printed: Instant::now(),
            advised: BTreeSet::new(),
        }
    }

    fn tick(&mut self) {
        let Some((began, at, here)) = self.last_news else {
            return;
        };
        let now = at + Span(here.elapsed().as_nanos() as u64);
        if let Some(bar) = &self.bar {
            let seconds = now.since(began).as_secs();
            // Aligned with the lines above.
            let lines = progress_text::progress_lines(&self.board, now, 11);
            bar.set_message(format!("{seconds:>7} s  {lines}"));
        } else if self.printed.elapsed() >= LOG_INTERVAL {
            self.print_line(now, &progress_text::progress_line(&self.board, now));
        }
    }

    fn print_line(&mut self, now: Time, text: &str) {
        let since = self
            .last_news
            .map_or(Span::ZERO, |(began, ..)| now.since(began));
        let seconds = since.as_ms() as f64 / 1e3;
        let line = format!("{seconds:>7.1} s  {}", plain(text));
        match &self.bar {
            Some(bar) => bar.println(line),
            None => terminal::eprint(&format!("{line}\n")),
        }
        self.printed = Instant::now();
    }

    fn notify(&mut self, now: Time, news: RunNews<'_>) {
        let began = self.last_news.map_or(now, |(began, ..)| began);
        self.last_news = Some((began, now, Instant::now()));
        self.board.notify(now, news);
        match news {
            RunNews::Notice(notice) => self.notice(now, notice),
            RunNews::Signal { signal, first } => {
                let what = if signal == quorate_driver::StopRequest::Hangup {
                    "no new steps start, and running steps finish"
                } else if first {
                    "no new steps start, and running steps finish; repeat the signal to stop at \
                     once"
                } else {
                    "stopping at once"
                };
                self.print_line(now, &format!("{signal}: {what}"));
            }
            RunNews::Plan(plan) => {
                for warning in &plan.warnings {
                    self.print_line(now, &format!("warning: {warning}"));
                }
            }
            RunNews::Recorded(_)
            | RunNews::Called(_)
            | RunNews::Answered(..)
            | RunNews::InFlight(_) => {}
        }
    }

    /// Prints each piece of advice once, because the summary may be more than an hour away.
    fn advise(&mut self, now: Time, error: &ApiError) {
        let advice = summary::advice(error);
        if self.advised.insert(advice) {
            self.print_line(now, &format!("fix: {advice}"));
        }
    }

    fn notice(&mut self, now: Time, notice: &Notice) {
        match notice {
            Notice::Planned { held, .. } => {
                for held in held {
                    self.print_line(now, &format!("blocked: {held}"));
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
                // Other retries are routine.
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
            Notice::NotScaled { why } | Notice::Withheld { why, .. } => self.print_line(now, why),
            Notice::Refused { problems } => {
                let list = problems.join("; ");
                self.print_line(now, &format!("the plan is refused: {list}"));
            }
        }
    }
}
