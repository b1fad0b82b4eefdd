//! Notices of the engine: how far it is, and lines of the timeline.

use super::SimDriver;
use crate::timeline::{TimelineEvent, TimelineTrack};
use crate::world::shared::SharedState;
use quorate_model::call::{ErrorClass, Verb};
use quorate_reconcile::seam::Notice;
use std::collections::BTreeMap;

impl SimDriver {
    /// It counts only if the running process has the manifest that the operator means.
    fn on_converged(&mut self, shared: &mut SharedState) {
        self.waits.planned(shared.now(), 0, Vec::new());
        let is_right = self.operator.as_mut().is_none_or(|operator| {
            operator.converged();
            operator.is_right()
        });
        if is_right && self.converged_at.is_none() {
            self.converged_at = Some(shared.now());
            shared.note_event(TimelineEvent::Converged, "converged: nothing to do");
        }
    }

    /// Notes how far the engine is, and tells it in the timeline.
    pub(in crate::world) fn on_notice(&mut self, shared: &mut SharedState, notice: &Notice) {
        let now = shared.now();
        match notice {
            Notice::Converged => self.on_converged(shared),
            Notice::Planned { steps: 0, held } if held.is_empty() => {}
            Notice::Planned { steps, held } => {
                self.converged_at = None;
                self.holds_some = !held.is_empty();
                let held = note_plan(shared, *steps, held);
                self.waits.planned(now, *steps, held);
            }
            Notice::Started { .. } => {}
            Notice::Finished { step, took, .. } => {
                self.waits.step_succeeded(now, step);
                if is_noted(step) {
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
            // A failed read is visible in the steps that are held because of it. Those of the storage wait.
            Notice::Failed { step, .. } if is_read(step) && !waits_for_data(step) => {}
            Notice::Failed { step, error, .. } => {
                let text = format!("{}: {error}", short_text(step));
                self.waits
                    .step_waits(now, step, format!("Quorate fails to {text}"));
                shared.note_event(TimelineEvent::StepFailed, format!("FAILED {text}"));
            }
            Notice::Waiting { step, reason, .. } => {
                // The amount that is left follows the semicolon, and changes with every answer.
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
            Notice::Withheld { why, .. } => {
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

/// Whether the timeline shows a step.
fn is_noted(step: &str) -> bool {
    let verb = step.split(' ').next().unwrap_or_default();
    let is_machine = || step.matches('/').count() == 2;
    let noted = [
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
    let plain = [Verb::Create, Verb::Delete];
    let is = |verbs: &[Verb]| verbs.iter().any(|v| v.name() == verb);
    is(&noted)
        || step.ends_with("/certificates")
        || step.ends_with("-authorities")
        || (is(&plain) && is_machine() && !step.contains("network.") && !step.contains("firewall."))
}

/// A step without the cluster's name: `create control-htz/1`.
fn short_text(text: &str) -> String {
    let Some((before, after)) = text.split_once('/') else {
        return text.to_owned();
    };
    match before.rsplit_once(' ') {
        Some((verb, _)) => format!("{verb} {after}"),
        None => after.to_owned(),
    }
}

/// Returns a sentence for each reason for which the plan leaves resources alone. Networks and firewalls stay for
/// their machines, so they count only if nothing else is left alone.
fn note_plan(shared: &mut SharedState, steps: u32, held: &[String]) -> Vec<String> {
    if steps > 0 {
        shared.note(TimelineTrack::Engine, format!("plan of {steps} steps"));
    }
    // One line for all resources that are held for the same reason.
    let mut reasons: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for text in held {
        let (resource, reason) = text.split_once(": ").unwrap_or(("", text));
        reasons
            .entry(reason)
            .or_default()
            .push(short_text(resource));
    }
    let (mut causes, mut consequences) = (Vec::new(), Vec::new());
    for (reason, resources) in reasons {
        let who = match resources.as_slice() {
            [one] => one.clone(),
            many => format!("{} and {} more", many[0], many.len() - 1),
        };
        shared.note_event_once(TimelineEvent::Blocked, format!("BLOCKED {who}: {reason}"));
        let is_shared = who.starts_with("network.") || who.starts_with("firewall.");
        let sentences = if is_shared {
            &mut consequences
        } else {
            &mut causes
        };
        sentences.push(format!("Quorate blocks changes to {who}: {reason}"));
    }
    if causes.is_empty() {
        consequences
    } else {
        causes
    }
}

/// What is said of a plan that the check refuses.
pub(in crate::world) fn unsound_text(problems: &[String]) -> String {
    format!("the plan is unsound: {}", problems.join("; "))
}
