//! Turns the events of a run into metrics and a short log.

use super::{ServiceMetrics, unix_seconds};
use crate::requests::RELOAD_DELAY_MAX;
use quorate_driver::{RunEvent, RunObserver, RunningCall, is_read_step};
use quorate_manifest::time::Time;
use quorate_model::call::{CertificateReport, Reply};
use quorate_operations::Messages;
use quorate_reconcile::seam::{Notice, WaitReason};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

pub(crate) struct MetricsObserver {
    metrics: Arc<ServiceMetrics>,
    messages: Messages,
    /// The blocked resources that were already logged. Each plan repeats them.
    logged_blocked: BTreeSet<String>,
    has_planned: bool,
    /// The last reason that was logged for a plan that waits.
    logged_wait_reason: Option<String>,
    /// The notes about machines that were already logged.
    logged_notes: BTreeSet<String>,
    /// The certificates of the control plane nodes that have responded since the last plan.
    certificates: Option<CertificateReport>,
}

impl MetricsObserver {
    pub(crate) fn new(metrics: Arc<ServiceMetrics>, messages: Messages) -> Self {
        Self {
            metrics,
            messages,
            logged_blocked: BTreeSet::new(),
            has_planned: false,
            logged_wait_reason: None,
            logged_notes: BTreeSet::new(),
            certificates: None,
        }
    }

    /// Whether a plan of this run has passed the safeguards.
    pub(crate) fn has_planned(&self) -> bool {
        self.has_planned
    }

    /// Logs each note once, with the first machine that it is about.
    fn log_notes(&mut self, running: &RunningCall, reply: &Reply) {
        for note in reply.notes() {
            if self.logged_notes.insert(note.clone()) {
                self.messages
                    .line(&format!("note: {note} ({})", running.call.target.machine()));
            }
        }
    }

    /// Publishes the certificate expiry once an observation has covered all control plane nodes.
    fn on_observed(&mut self) {
        if let Some(certificates) = self.certificates.take() {
            self.metrics
                .certificates_expiry
                .set(certificates.expires_s as i64);
        }
    }

    fn on_planned(&mut self, steps: u32, blocked: &[String]) {
        self.on_observed();
        let metrics = &self.metrics;
        metrics.planned_steps.set(i64::from(steps));
        metrics.blocked_resources.set(blocked.len() as i64);
        metrics.waiting.set(None);
        (self.has_planned, self.logged_wait_reason) = (true, None);
        if steps > 0 || !blocked.is_empty() {
            metrics.converged.set(0);
        }
        if steps > 0 {
            self.messages.line(&format!("the plan has {steps} steps"));
        }
        let current: BTreeSet<String> = blocked.iter().cloned().collect();
        for blocked in current.difference(&self.logged_blocked) {
            self.messages.line(&format!("blocked: {blocked}"));
        }
        self.logged_blocked = current;
    }

    fn on_waiting(&mut self, cause: WaitReason, why: &str) {
        self.on_observed();
        self.metrics.converged.set(0);
        self.metrics.waiting.set(Some(cause));
        if self.logged_wait_reason.replace(why.to_owned()).as_deref() == Some(why) {
            return;
        }
        match cause {
            WaitReason::Notice(remaining) => self
                .messages
                .line(&format!("in {} {why}", remaining - RELOAD_DELAY_MAX)),
            WaitReason::OtherState => self.messages.line(&format!("changes are blocked: {why}")),
            WaitReason::Pause | WaitReason::Confirmation => self.messages.line(why),
        }
    }

    fn on_notice(&mut self, notice: &Notice) {
        let metrics = &self.metrics;
        match notice {
            Notice::Planned { steps, blocked } => self.on_planned(*steps, blocked),
            Notice::AwaitingApproval { cause, why } => self.on_waiting(*cause, why),
            Notice::Converged => {
                if metrics.converged.get() == 0 {
                    self.messages.line("the cluster matches the manifest");
                }
                metrics.converged.set(1);
                metrics.converged_at.set(unix_seconds(SystemTime::now()));
            }
            Notice::Started { .. } => {}
            Notice::Finished { step, took, .. } => {
                metrics.record_step("ok");
                if !is_read_step(step) {
                    self.messages.line(&format!("{step}  {took}"));
                }
            }
            Notice::Retrying {
                step, error, after, ..
            } => {
                self.messages
                    .line(&format!("{step} is retried in {after}: {error}"));
            }
            Notice::Failed { step, error, .. } => {
                metrics.record_step("failed");
                self.messages.line(&format!("{step} FAILED: {error}"));
            }
            Notice::Waiting { step, reason, .. } => {
                self.messages.line(&format!("{step} waits: {reason}"))
            }
            Notice::Postponed { step, .. } => {
                self.messages.line(&format!(
                    "{step} continues after the cluster is observed again"
                ));
            }
            Notice::Forced { step, refusal } => self.messages.line(&format!(
                "{step} is FORCED although it was refused: {refusal}"
            )),
            Notice::Scaled { pool, size, reason } => {
                self.messages
                    .line(&format!("{pool} is scaled to {size} nodes: {reason}"));
            }
            Notice::NotScaled { why } => self.messages.line(why),
            Notice::Refused { problems } => {
                metrics.record_step("refused");
                self.messages
                    .line(&format!("the plan is refused: {}", problems.join("; ")));
            }
        }
    }
}

impl RunObserver for MetricsObserver {
    fn notify(&mut self, now: Time, event: RunEvent<'_>) {
        self.metrics.record_activity(false);
        match event {
            RunEvent::Notice(notice) => self.on_notice(notice),
            RunEvent::Responded(running, outcome) => {
                self.metrics.record_response(now, running, outcome);
                if let Ok(reply) = outcome {
                    self.log_notes(running, reply);
                }
                if let Ok(Reply::Machine(report)) = outcome
                    && let Some(certificates) = report.certificates
                {
                    let merged = self.certificates.map(|known| known.merge(certificates));
                    self.certificates = Some(merged.unwrap_or(certificates));
                }
            }
            RunEvent::InFlight(calls) => {
                self.metrics.in_flight.set(calls.len() as i64);
            }
            RunEvent::Signal { first, .. } => self.messages.line(if first {
                "no new steps start, and running steps finish"
            } else {
                "stopping at once"
            }),
            RunEvent::Plan(plan) => {
                for warning in &plan.warnings {
                    self.messages.line(&format!("warning: {warning}"));
                }
            }
            RunEvent::Recorded(_) | RunEvent::Called(_) => {}
        }
    }
}
