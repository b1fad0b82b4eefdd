//! Turns the news of a run into metrics and a short log.

use super::{ServiceMetrics, unix};
use crate::live::apply::is_read_step;
use crate::live::run::requests::TIME_TO_TAKE;
use crate::terminal;
use quorate_driver::{RunNews, RunObserver, RunningCall};
use quorate_manifest::text::plain;
use quorate_manifest::time::Time;
use quorate_model::call::{CertificateReport, Reply};
use quorate_reconcile::seam::{Notice, WithheldFor};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

/// Turns the news of a run into metrics and a short log.
pub(in crate::live::run) struct NewsWatcher {
    metrics: Arc<ServiceMetrics>,
    /// Held resources that are in the log already, because each plan repeats them.
    logged_held: BTreeSet<String>,
    has_planned: bool,
    /// Why the last round has changed nothing. It is in the log already.
    withheld: Option<String>,
    /// Notes about machines that are in the log already.
    noted: BTreeSet<String>,
    /// The certificates of the control planes that have answered since the last plan.
    certificates: Option<CertificateReport>,
}

impl NewsWatcher {
    pub(in crate::live::run) fn new(metrics: Arc<ServiceMetrics>) -> Self {
        Self {
            metrics,
            logged_held: BTreeSet::new(),
            has_planned: false,
            withheld: None,
            noted: BTreeSet::new(),
            certificates: None,
        }
    }

    /// Whether a plan of this run has passed the safeguards.
    pub(in crate::live::run) fn has_planned(&self) -> bool {
        self.has_planned
    }

    /// Logs each note once, with the first machine that it is about.
    fn noted(&mut self, flight: &RunningCall, reply: &Reply) {
        for note in reply.notes() {
            if self.noted.insert(note.clone()) {
                log(&format!("note: {note} ({})", flight.call.target.machine()));
            }
        }
    }

    /// An observation is complete: the certificates of all control planes have been seen.
    fn observed(&mut self) {
        if let Some(certificates) = self.certificates.take() {
            self.metrics
                .certificates_end
                .set(certificates.expires_s as i64);
        }
    }

    fn planned(&mut self, steps: u32, held: &[String]) {
        self.observed();
        let metrics = &self.metrics;
        metrics.planned.set(i64::from(steps));
        metrics.held.set(held.len() as i64);
        metrics.withheld.set(None);
        (self.has_planned, self.withheld) = (true, None);
        if steps > 0 || !held.is_empty() {
            metrics.converged.set(0);
        }
        if steps > 0 {
            log(&format!("the plan has {steps} steps"));
        }
        let now: BTreeSet<String> = held.iter().cloned().collect();
        for held in now.difference(&self.logged_held) {
            log(&format!("blocked: {held}"));
        }
        self.logged_held = now;
    }

    fn withheld(&mut self, cause: WithheldFor, why: &str) {
        self.observed();
        self.metrics.converged.set(0);
        self.metrics.withheld.set(Some(cause));
        if self.withheld.replace(why.to_owned()).as_deref() == Some(why) {
            return;
        }
        match cause {
            WithheldFor::Notice(left) => log(&format!("in {} {why}", left - TIME_TO_TAKE)),
            WithheldFor::OtherState => log(&format!("changes are blocked: {why}")),
            WithheldFor::Pause | WithheldFor::Confirmation => log(why),
        }
    }

    fn notice(&mut self, notice: &Notice) {
        let metrics = &self.metrics;
        match notice {
            Notice::Planned { steps, held } => self.planned(*steps, held),
            Notice::Withheld { cause, why } => self.withheld(*cause, why),
            Notice::Converged => {
                if metrics.converged.get() == 0 {
                    log("the cluster matches the manifest");
                }
                metrics.converged.set(1);
                metrics.converged_at.set(unix(SystemTime::now()));
            }
            Notice::Started { .. } => {}
            Notice::Finished { step, took, .. } => {
                metrics.step("ok");
                if !is_read_step(step) {
                    log(&format!("{step}  {took}"));
                }
            }
            Notice::Retrying {
                step, error, after, ..
            } => {
                log(&format!("{step} is retried in {after}: {error}"));
            }
            Notice::Failed { step, error, .. } => {
                metrics.step("failed");
                log(&format!("{step} FAILED: {error}"));
            }
            Notice::Waiting { step, reason, .. } => log(&format!("{step} waits: {reason}")),
            Notice::Postponed { step, .. } => {
                log(&format!(
                    "{step} continues after the cluster is observed again"
                ));
            }
            Notice::Forced { step, refusal } => log(&format!(
                "{step} is FORCED although it was refused: {refusal}"
            )),
            Notice::Scaled { pool, size, reason } => {
                log(&format!("{pool} is scaled to {size} nodes: {reason}"));
            }
            Notice::NotScaled { why } => log(why),
            Notice::Refused { problems } => {
                metrics.step("refused");
                log(&format!("the plan is refused: {}", problems.join("; ")));
            }
        }
    }
}

fn log(text: &str) {
    terminal::eprint(&format!("{}\n", plain(text)));
}

impl RunObserver for NewsWatcher {
    fn notify(&mut self, now: Time, news: RunNews<'_>) {
        self.metrics.count_news(false);
        match news {
            RunNews::Notice(notice) => self.notice(notice),
            RunNews::Answered(flight, outcome) => {
                self.metrics.answered(now, flight, outcome);
                if let Ok(reply) = outcome {
                    self.noted(flight, reply);
                }
                if let Ok(Reply::Machine(report)) = outcome
                    && let Some(certificates) = report.certificates
                {
                    let all = self.certificates.map(|known| known.and(certificates));
                    self.certificates = Some(all.unwrap_or(certificates));
                }
            }
            RunNews::InFlight(calls) => {
                self.metrics.in_flight.set(calls.len() as i64);
            }
            RunNews::Signal { first, .. } => log(if first {
                "no new steps start, and running steps finish"
            } else {
                "stopping at once"
            }),
            RunNews::Plan(_) | RunNews::Recorded(_) | RunNews::Called(_) => {}
        }
    }
}
