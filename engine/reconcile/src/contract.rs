//! The contract of [`crate::seam`] as assertions. Every driver puts a [`Contract`] between itself and the engine, so
//! that simulated and real runs follow the same rules.
//!
//! The contract sees only events and effects, and depends neither on the engine's state nor on how a driver executes
//! effects.

use crate::journal::JournalEntry;
use crate::seam::{Effect, Event, Notice};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, IdempotencyKey, Verb};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of events that an engine may handle within [`BUDGET_PERIOD`] without converging. Each step takes
/// a few events, and a plan for 1,000 nodes has about 6,000 steps.
pub const EVENT_BUDGET: u64 = 1_000_000;

/// The budget is renewed after this time, because an engine may wait weeks for a repair.
pub const BUDGET_PERIOD: Span = Span::from_secs(3_600);

/// The engine has used up its event budget: it keeps requesting wake-ups without making progress. The driver must send
/// it no more events, and end the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the engine makes no progress: {events} events within {period} without converging")]
pub struct NoProgress {
    /// The budget that was used up.
    pub events: u64,
    /// The time since the budget was last renewed.
    pub period: Span,
}

/// The state needed to check the contract over the lifetime of one engine.
#[derive(Debug, Clone)]
pub struct Contract {
    now: Time,
    started: bool,
    done: bool,
    /// The ID of the last call; 0 before the first.
    last_call: u64,
    pending_calls: BTreeSet<CallId>,
    /// For each resource, the call that its latest journal entry announces, or `None` if that call has finished.
    announced: BTreeMap<ResourceId, Option<(Verb, IdempotencyKey)>>,
    /// The maximum number of events between two renewals.
    budget: u64,
    /// The number of events since the budget was renewed.
    events: u64,
    renewed_at: Time,
}

impl Default for Contract {
    fn default() -> Self {
        Self::with_budget(EVENT_BUDGET)
    }
}

impl Contract {
    /// Creates a contract for an engine that has not started, with a budget other than [`EVENT_BUDGET`].
    #[must_use]
    pub fn with_budget(budget: u64) -> Self {
        Self {
            now: Time::ZERO,
            started: false,
            done: false,
            last_call: 0,
            pending_calls: BTreeSet::new(),
            announced: BTreeMap::new(),
            budget,
            events: 0,
            renewed_at: Time::ZERO,
        }
    }

    /// Checks the driver's side of the contract, before an event is passed to the engine.
    ///
    /// # Errors
    /// If the budget is used up. The event must then not be passed to the engine, and the run ends.
    ///
    /// # Panics
    /// If the driver breaks the contract.
    pub fn check_event(&mut self, now: Time, event: &Event) -> Result<(), NoProgress> {
        assert!(now >= self.now, "time does not go back");
        assert!(!self.done, "an engine that is done is told nothing more");
        if !std::mem::replace(&mut self.started, true) {
            self.renewed_at = now;
        }
        self.now = now;
        if let Event::Response { call, .. } = event {
            assert!(
                self.pending_calls.remove(call),
                "call {} is answered exactly once",
                call.0
            );
        }
        if now.since(self.renewed_at) >= BUDGET_PERIOD {
            self.renew_budget();
        }
        if self.events >= self.budget {
            return Err(NoProgress {
                events: self.events,
                period: now.since(self.renewed_at),
            });
        }
        self.events += 1;
        Ok(())
    }

    /// Checks the engine's side of the contract: the effects that it returned for the event can be executed.
    ///
    /// # Panics
    /// If the engine breaks the contract.
    pub fn check_effects(&mut self, effects: &[Effect]) {
        for effect in effects {
            assert!(!self.done, "an engine that is done wants nothing more");
            match effect {
                Effect::Record(entry) => self.record(entry),
                Effect::Call { id, call, deadline } => self.check_call(*id, call, *deadline),
                Effect::WakeAt(at) => {
                    assert!(*at >= self.now, "a wake-up is never in the past");
                }
                Effect::Notify(Notice::Converged) => self.renew_budget(),
                Effect::Notify(_) => {}
                Effect::Done(_) => {
                    assert!(
                        self.pending_calls.is_empty(),
                        "an engine ends with its last answer"
                    );
                    self.done = true;
                }
            }
        }
    }

    fn renew_budget(&mut self) {
        self.events = 0;
        self.renewed_at = self.now;
    }

    fn check_call(&mut self, id: CallId, call: &Call, deadline: Time) {
        let title = || format!("{} {}", call.verb, call.target);
        assert!(deadline > self.now, "a call has time: {}", title());
        assert!(id.0 > self.last_call, "calls are numbered: {}", title());
        assert!(
            self.is_announced(call),
            "{} was called before it was recorded",
            title()
        );
        self.last_call = id.0;
        self.pending_calls.insert(id);
    }

    fn record(&mut self, entry: &JournalEntry) {
        let (resource, announced) = match entry {
            JournalEntry::Started {
                resource,
                verb,
                key,
                ..
            } => (resource, Some((*verb, *key))),
            JournalEntry::Finished { resource, .. } | JournalEntry::Confirmed { resource, .. } => {
                (resource, None)
            }
            JournalEntry::Initialised { .. }
            | JournalEntry::RunStarted { .. }
            | JournalEntry::Allocated { .. }
            | JournalEntry::PeerUpdated { .. }
            | JournalEntry::PeerRemoved { .. }
            | JournalEntry::Forgotten { .. }
            | JournalEntry::Destroyed
            | JournalEntry::CaPinned { .. }
            | JournalEntry::CaAnnounced { .. }
            | JournalEntry::CaForgotten
            | JournalEntry::RunsAdopted { .. }
            | JournalEntry::Vanished { .. }
            | JournalEntry::ProtectionChanged { .. }
            | JournalEntry::RemovalsAllowed { .. }
            | JournalEntry::RunEnded { .. } => return,
        };
        self.announced.insert(resource.clone(), announced);
    }

    /// Rule 1 of [`crate::seam`]: a mutating call is made only if the journal's latest entry about its resource
    /// announces it. Entries of an earlier engine do not count, so a repeated call is announced again.
    fn is_announced(&self, call: &Call) -> bool {
        let last = self.announced.get(&call.target).copied().flatten();
        !call.verb.mutates() || last == Some((call.verb, call.key))
    }
}

/// Asserts that an engine in [`crate::engine::Mode::Observe`] changes neither the journal nor the world.
///
/// # Panics
/// If an effect records a journal entry or makes a mutating call.
pub fn assert_changes_nothing(effects: &[Effect]) {
    for effect in effects {
        let changes = match effect {
            Effect::Record(_) => true,
            Effect::Call { call, .. } => call.verb.mutates(),
            Effect::WakeAt(_) | Effect::Notify(_) | Effect::Done(_) => false,
        };
        assert!(!changes, "observing changes nothing: {effect:?}");
    }
}

#[cfg(test)]
mod tests;
