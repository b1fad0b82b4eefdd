//! The contract of [`crate::seam`] as assertions. Every driver puts one [`Contract`] between itself
//! and the engine, so that the simulated and the real run keep the same rules.
//!
//! Sees events and effects only: neither the engine's state nor how a driver carries effects out.

use crate::journal::JournalEntry;
use crate::seam::{Effect, Event, Notice};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, IdempotencyKey, Verb};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Events that an engine may need within [`BUDGET_PERIOD`] without converging. It needs a few for
/// each step, and a plan for 1,000 nodes has about 6,000 steps.
pub const EVENT_BUDGET: u64 = 1_000_000;

/// The budget is renewed after this time: an engine that waits for a repair may do so for weeks.
pub const BUDGET_PERIOD: Span = Span::from_secs(3_600);

/// The engine used up its budget of events: it asks to be woken again and again, and gets nowhere.
/// A driver must tell it nothing more and end the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the engine makes no progress: {events} events within {period} without converging")]
pub struct NoProgress {
    /// The budget that was used up.
    pub events: u64,
    /// The time since it was last renewed.
    pub period: Span,
}

/// What the contract has to remember of one engine, from its start to its end.
#[derive(Debug, Clone)]
pub struct Contract {
    now: Time,
    started: bool,
    done: bool,
    /// The number of the last call; 0 before the first.
    last_call: u64,
    /// Calls without an answer.
    open: BTreeSet<CallId>,
    /// What the journal says last about each resource: an announced call, or none.
    announced: BTreeMap<ResourceId, Option<(Verb, IdempotencyKey)>>,
    budget: u64,
    /// Events since the budget was renewed.
    events: u64,
    renewed_at: Time,
}

impl Default for Contract {
    fn default() -> Self {
        Self::with_budget(EVENT_BUDGET)
    }
}

impl Contract {
    /// A contract for an engine that has not started, with another budget than [`EVENT_BUDGET`].
    #[must_use]
    pub fn with_budget(budget: u64) -> Self {
        Self {
            now: Time::ZERO,
            started: false,
            done: false,
            last_call: 0,
            open: BTreeSet::new(),
            announced: BTreeMap::new(),
            budget,
            events: 0,
            renewed_at: Time::ZERO,
        }
    }

    /// Checks the driver's half, before the engine is told of an event.
    ///
    /// # Errors
    /// When the budget is used up: the engine must not be told, and the run ends.
    ///
    /// # Panics
    /// Where the driver breaks the contract.
    pub fn before(&mut self, now: Time, event: &Event) -> Result<(), NoProgress> {
        assert!(now >= self.now, "time does not go back");
        assert!(!self.done, "an engine that is done is told nothing more");
        if !std::mem::replace(&mut self.started, true) {
            self.renewed_at = now;
        }
        self.now = now;
        if let Event::Answer { call, .. } = event {
            assert!(
                self.open.remove(call),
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

    /// Checks the engine's half: its effects after that event can be carried out.
    ///
    /// # Panics
    /// Where the engine breaks the contract.
    pub fn after(&mut self, effects: &[Effect]) {
        for effect in effects {
            assert!(!self.done, "an engine that is done wants nothing more");
            match effect {
                Effect::Record(entry) => self.record(entry),
                Effect::Call { id, call, deadline } => self.call(*id, call, *deadline),
                Effect::WakeAt(at) => {
                    assert!(*at >= self.now, "a wake-up is never in the past");
                }
                Effect::Notify(Notice::Converged) => self.renew_budget(),
                Effect::Notify(_) => {}
                Effect::Done(_) => {
                    assert!(self.open.is_empty(), "an engine ends with its last answer");
                    self.done = true;
                }
            }
        }
    }

    fn renew_budget(&mut self) {
        self.events = 0;
        self.renewed_at = self.now;
    }

    fn call(&mut self, id: CallId, call: &Call, deadline: Time) {
        let title = || format!("{} {}", call.verb, call.target);
        assert!(deadline > self.now, "a call has time: {}", title());
        assert!(id.0 > self.last_call, "calls are numbered: {}", title());
        assert!(
            self.is_announced(call),
            "{} was called before it was recorded",
            title()
        );
        self.last_call = id.0;
        self.open.insert(id);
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

    /// Rule 1: the journal announces a mutating call before it is made, as its last entry about
    /// that resource. Entries of an earlier engine do not count: a repeated call is announced
    /// again.
    fn is_announced(&self, call: &Call) -> bool {
        let last = self.announced.get(&call.target).copied().flatten();
        !call.verb.mutates() || last == Some((call.verb, call.key))
    }
}

/// Asserts that an engine in [`crate::engine::Mode::Observe`] changes neither journal nor world.
///
/// # Panics
/// Where it does.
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
