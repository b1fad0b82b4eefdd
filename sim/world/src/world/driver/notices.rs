//! Turns the engine's notices into progress records and timeline entries.

use super::SimDriver;
use crate::timeline::{TimelineEvent, TimelineTrack};
use crate::world::shared::SharedState;
use quorate_model::call::{ErrorClass, Verb};
use quorate_reconcile::seam::Notice;
use std::collections::BTreeMap;

impl SimDriver {
    /// Convergence counts only if the running process has the manifest that the operator intends.
    fn on_converged(&mut self, shared: &mut SharedState) {
        self.waits.on_plan(shared.now(), 0, Vec::new());
        let is_intended = self.operator.as_mut().is_none_or(|operator| {
            operator.on_converged();
            operator.runs_as_intended()
        });
        if is_intended && self.converged_at.is_none() {
            self.converged_at = Some(shared.now());
            shared.note_event(TimelineEvent::Converged, "converged: nothing to do");
        }
    }

    /// Records the engine's progress, and reports it in the timeline.
    pub(in crate::world) fn on_notice(&mut self, shared: &mut SharedState, notice: &Notice) {
        let now = shared.now();
        match notice {
            Notice::Converged => self.on_converged(shared),
            Notice::Planned { steps: 0, blocked } if blocked.is_empty() => {}
            Notice::Planned { steps, blocked } => {
                self.converged_at = None;
                self.is_plan_partial = !blocked.is_empty();
                let blocked = note_plan(shared, *steps, blocked);
                self.waits.on_plan(now, *steps, blocked);
            }
            Notice::Started { .. } => {}
            Notice::Finished { step, took, .. } => {
                self.waits.step_succeeded(now, step);
                if is_in_timeline(step) {
                    shared.note(
                        TimelineTrack::Engine,
                        format!("{} ({took})", short_text(step)),
                    );
                }
            }
            Notice::Retrying {
                step, error, after, ..
            } => {
                if error.class == ErrorClass::Refused {
                    let text = format!("{} waits {after}: {}", short_text(step), error.detail);
                    self.waits
                        .step_waits(now, step, format!("Quorate's step {text}"));
                    shared.note_once(TimelineTrack::Engine, text);
                }
            }
            // A failed read is not reported, because it shows up in the steps that it blocks. The exception is a read
            // step that waits for storage or replicas.
            Notice::Failed { step, .. } if is_read(step) && !waits_for_data(step) => {}
            Notice::Failed { step, error, .. } => {
                let text = format!("{}: {error}", short_text(step));
                self.waits
                    .step_waits(now, step, format!("Quorate fails to {text}"));
                shared.note_event(TimelineEvent::StepFailed, format!("FAILED {text}"));
            }
            Notice::Waiting { step, reason, .. } => {
                // The text after the semicolon describes the remaining work. It is cut off, because it changes with
                // every response.
                let cause = reason.split(';').next().unwrap_or(reason);
                let text = format!("{} waits: {cause}", short_text(step));
                self.waits
                    .step_waits(now, step, format!("Quorate's step {text}"));
                shared.note_once(TimelineTrack::Engine, text);
            }
            Notice::Postponed { .. } => {}
            Notice::Forced { step, refusal } => {
                let text = format!("FORCED {}: {refusal}", short_text(step));
                shared.note(TimelineTrack::Engine, text);
            }
            Notice::Scaled { pool, size, reason } => {
                shared.note(
                    TimelineTrack::Engine,
                    format!("scaling {pool} to {size} nodes: {reason}"),
                );
            }
            Notice::NotScaled { why } => shared.note(TimelineTrack::Engine, why.clone()),
            Notice::AwaitingApproval { why, .. } => {
                self.converged_at = None;
                shared.note_once(TimelineTrack::Engine, why.clone());
            }
            Notice::Refused { problems } => {
                shared.note(TimelineTrack::Check, unsound_text(problems));
            }
        }
    }
}

fn waits_for_data(step: &str) -> bool {
    step.ends_with("/storage") || step.ends_with("/replicas")
}

fn is_read(step: &str) -> bool {
    let verb = step.split(' ').next().unwrap_or_default();
    let reads = [Verb::List, Verb::Await, Verb::Probe, Verb::Read];
    reads.iter().any(|read| read.name() == verb)
}

fn is_in_timeline(step: &str) -> bool {
    let verb = step.split(' ').next().unwrap_or_default();
    let is_machine = || step.matches('/').count() == 2;
    let notable = [
        Verb::Init,
        Verb::Promote,
        Verb::MoveLeader,
        Verb::RemoveMember,
        Verb::Drain,
        Verb::Start,
        Verb::Restart,
        Verb::Evacuate,
        Verb::Detach,
        Verb::Retire,
    ];
    let machine_verbs = [Verb::Create, Verb::Delete];
    let has_verb = |verbs: &[Verb]| verbs.iter().any(|v| v.name() == verb);
    has_verb(&notable)
        || step.ends_with("/certificates")
        || step.ends_with("-authorities")
        || (has_verb(&machine_verbs)
            && is_machine()
            && !step.contains("network.")
            && !step.contains("firewall."))
}

/// Removes the cluster's name from a step's title: `create control-htz/1`.
fn short_text(text: &str) -> String {
    let Some((before, after)) = text.split_once('/') else {
        return text.to_owned();
    };
    match before.rsplit_once(' ') {
        Some((verb, _)) => format!("{verb} {after}"),
        None => after.to_owned(),
    }
}

/// Adds a plan to the timeline, and returns one sentence for each reason that blocks resources. Networks and firewalls
/// are blocked because of their machines, so they count only if nothing else is blocked.
fn note_plan(shared: &mut SharedState, steps: u32, blocked: &[String]) -> Vec<String> {
    if steps > 0 {
        shared.note(TimelineTrack::Engine, format!("plan of {steps} steps"));
    }
    // One line for all resources that are blocked for the same reason.
    let mut reasons: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for text in blocked {
        let (resource, reason) = text.split_once(": ").unwrap_or(("", text));
        reasons
            .entry(reason)
            .or_default()
            .push(short_text(resource));
    }
    let (mut causes, mut consequences) = (Vec::new(), Vec::new());
    for (reason, resources) in reasons {
        let subject = match resources.as_slice() {
            [one] => one.clone(),
            many => format!("{} and {} more", many[0], many.len() - 1),
        };
        shared.note_event_once(
            TimelineEvent::Blocked,
            format!("BLOCKED {subject}: {reason}"),
        );
        let is_shared = subject.starts_with("network.") || subject.starts_with("firewall.");
        let sentences = if is_shared {
            &mut consequences
        } else {
            &mut causes
        };
        sentences.push(format!("Quorate blocks changes to {subject}: {reason}"));
    }
    if causes.is_empty() {
        consequences
    } else {
        causes
    }
}

/// The message for a plan that the plan check rejects.
pub(in crate::world) fn unsound_text(problems: &[String]) -> String {
    format!("the plan is unsound: {}", problems.join("; "))
}
