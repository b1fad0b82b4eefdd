//! Notices of the engine: lines of the timeline, measurements, and checks of a converged world.

use crate::outcome::TimelineTrack;
use crate::sometimes::Sometimes;
use crate::world::SimWorld;
use crate::world::monitor::Invariant;
use quorate_engine::seam::{ErrorClass, Notice, Verb};
use std::collections::BTreeMap;

impl SimWorld {
    pub(super) fn on_notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Converged => self.on_converged(),
            Notice::Planned { steps: 0, held } if held.is_empty() => {}
            Notice::Planned { steps, held } => {
                self.driver.converged_at = None;
                self.driver.holds_some = !held.is_empty();
                self.count_workers();
                self.note_wanted_hosts();
                self.on_plan(*steps, held);
            }
            Notice::Started { .. } => {}
            Notice::Finished { step, took, .. } => {
                if is_noted(step) {
                    self.shared.note(
                        TimelineTrack::Engine,
                        format!("{} ({took})", short_text(step)),
                    );
                }
            }
            Notice::Retrying {
                step, error, after, ..
            } => {
                if error.class == ErrorClass::Refused {
                    if !step.ends_with("/worker") && !step.ends_with("/storage") {
                        self.monitor.reach(Sometimes::MembershipChangeRefused);
                    }
                    let text = format!("{} waits {after}: {}", short_text(step), error.detail);
                    self.monitor
                        .note_once(&mut self.shared, TimelineTrack::Engine, text);
                }
            }
            // A failed read is visible in the steps that are held because of it. Those of the storage wait.
            Notice::Failed { step, .. } if is_read(step) && !step.ends_with("/storage") => {}
            Notice::Failed { step, error, .. } => {
                self.shared.note(
                    TimelineTrack::Engine,
                    format!("FAILED {}: {error}", short_text(step)),
                );
            }
            Notice::Waiting { step, reason, .. } => {
                // The amount that is left follows the semicolon, and changes with every answer.
                let cause = reason.split(';').next().unwrap_or(reason);
                let text = format!("{} waits: {cause}", short_text(step));
                self.monitor
                    .note_once(&mut self.shared, TimelineTrack::Engine, text);
            }
            Notice::Postponed { .. } => {}
            Notice::Forced { step, refusal } => {
                let text = format!("FORCED {}: {refusal}", short_text(step));
                self.shared.note(TimelineTrack::Engine, text);
            }
            Notice::Scaled { pool, size, reason } => {
                self.shared.note(
                    TimelineTrack::Engine,
                    format!("{pool} to {size} nodes: {reason}"),
                );
            }
            Notice::NotScaled { why } => self.shared.note(TimelineTrack::Engine, why.clone()),
            Notice::Withheld { why, .. } => {
                self.driver.converged_at = None;
                self.monitor
                    .note_once(&mut self.shared, TimelineTrack::Engine, why.clone());
            }
            Notice::Refused { problems } => {
                let text = format!("the plan is unsound: {}", problems.join("; "));
                self.monitor
                    .add_violation(Invariant::Plan, self.shared.now(), text.clone());
                self.shared.note(TimelineTrack::Check, text);
            }
        }
    }

    fn on_converged(&mut self) {
        self.monitor.note_converged(self.shared.now());
        if self.driver.converged_at.is_none() {
            self.driver.converged_at = Some(self.shared.now());
            self.shared
                .note(TimelineTrack::Engine, "converged: nothing to do");
        }
        self.check_owned();
        self.check_pool_sizes();
        self.check_former_hosts();
        self.check_storage_nodes();
        self.check_journal();
        self.check_mesh();
    }

    fn on_plan(&mut self, steps: u32, held: &[String]) {
        if steps > 0 {
            self.shared
                .note(TimelineTrack::Engine, format!("plan of {steps} steps"));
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
        for (reason, resources) in reasons {
            let who = match resources.as_slice() {
                [one] => one.clone(),
                many => format!("{} and {} more", many[0], many.len() - 1),
            };
            self.monitor.note_once(
                &mut self.shared,
                TimelineTrack::Engine,
                format!("holds {who}: {reason}"),
            );
        }
    }

    /// Checks that everything that exists at providers is desired, and exists once, whenever the
    /// orchestrator finds nothing left to do.
    fn check_owned(&mut self) {
        let Some(engine) = &self.driver.engine else {
            return;
        };
        let orphans: Vec<String> = self
            .cloud
            .orphans(engine.expected())
            .into_iter()
            .map(|owned| format!("{} at {} is an orphan", owned.seen.id, owned.provider))
            .collect();
        for orphan in orphans {
            self.monitor
                .add_violation(Invariant::Owned, self.shared.now(), orphan);
        }
    }
}

fn is_read(step: &str) -> bool {
    let verb = step.split(' ').next().unwrap_or_default();
    let reads = [Verb::List, Verb::Await, Verb::Probe, Verb::Read];
    reads.iter().any(|read| read.to_string() == verb)
}

/// Whether the timeline shows a step.
fn is_noted(step: &str) -> bool {
    let verb = step.split(' ').next().unwrap_or_default();
    let machine = step.matches('/').count() == 2;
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
    ];
    let plain = [Verb::Create, Verb::Delete];
    let is = |verbs: &[Verb]| verbs.iter().any(|v| v.to_string() == verb);
    is(&noted)
        || step.ends_with("/certificates")
        || step.ends_with("-authorities")
        || (is(&plain) && machine && !step.contains("network.") && !step.contains("firewall."))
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
