//! Calls and their idempotency keys.
//!
//! Keys are derived from the journal state, so a repeated call carries the same key as the previous attempt.

use super::{EntryCheck, JournalState, ensure};
use crate::journal::JournalEntry;
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey, Verb};
use quorate_model::random::{hash_name, mix};
use quorate_model::resource::ResourceId;

impl JournalState {
    pub(super) fn start_call(
        &mut self,
        resource: &ResourceId,
        verb: Verb,
        key: IdempotencyKey,
    ) -> EntryCheck {
        ensure(verb.mutates(), || {
            format!("reading calls are not recorded: {verb} {resource}")
        })?;
        let expected = self.key(resource, verb);
        ensure(key == expected, || {
            format!("the key of {verb} {resource} is {expected}, not {key}")
        })?;
        self.in_flight.insert(resource.clone(), verb);
        if verb == Verb::Create && resource.at_provider() {
            self.attempted.insert(resource.clone());
        }
        if verb == Verb::Delete && self.created.contains(resource) {
            self.deleting.insert(resource.clone());
        }
        if verb == Verb::Init {
            self.first_control_plane = Some(resource.machine());
        }
        Ok(())
    }

    pub(super) fn finish_call(
        &mut self,
        resource: &ResourceId,
        verb: Verb,
        outcome: &Result<(), ApiError>,
    ) -> EntryCheck {
        ensure(self.in_flight.get(resource) == Some(&verb), || {
            format!("only a started call can finish: {verb} {resource}")
        })?;
        match outcome {
            Ok(()) => self.succeed(resource, verb),
            Err(error) if error.class == ErrorClass::Unknown => {}
            Err(_) => {
                self.in_flight.remove(resource);
            }
        }
        Ok(())
    }

    /// Records the success of a call whose result was unknown. For a resource of an adopted cluster, the journal has no
    /// such call, and the success is recorded anyway.
    pub(super) fn confirm(&mut self, resource: &ResourceId, verb: Verb) -> EntryCheck {
        let machine = resource.machine();
        let prepares = verb == Verb::Create && *resource == machine.child("host");
        let has_history =
            self.incarnations.contains_key(resource) && !(prepares && self.is_unprepared(&machine));
        if has_history || self.in_flight.contains_key(resource) {
            return self.finish_call(resource, verb, &Ok(()));
        }
        self.succeed(resource, verb);
        Ok(())
    }

    /// Whether Quorate has created a machine, no call has prepared it, and no call in flight may still prepare it.
    #[must_use]
    pub fn is_unprepared(&self, machine: &ResourceId) -> bool {
        self.created.contains(machine)
            && !self.prepared.contains(machine)
            && !self.in_flight.contains_key(machine)
            && !self.in_flight.contains_key(&machine.child("host"))
    }

    fn succeed(&mut self, resource: &ResourceId, verb: Verb) {
        if verb == Verb::Create {
            self.created.insert(resource.clone());
        } else if verb == Verb::Delete {
            self.created.remove(resource);
        }
        self.in_flight.remove(resource);
        self.deleting.remove(resource);
        let machine = resource.machine();
        match verb {
            Verb::Init => {
                self.first_control_plane = Some(machine);
                self.initialised = true;
            }
            Verb::Create if *resource == machine => {
                self.prepared.remove(&machine);
            }
            Verb::Create if *resource == machine.child("host") => {
                self.prepared.insert(machine);
            }
            Verb::Delete if *resource == machine || *resource == machine.child("host") => {
                self.prepared.remove(&machine);
            }
            _ => {}
        }
        *self.incarnations.entry(resource.clone()).or_default() += 1;
    }

    /// The idempotency key for the next call of `verb` on a resource. It changes whenever a change of the resource is
    /// known to have succeeded. So a call that is repeated after a crash has the same key, and a resource that is
    /// created again after its removal has a different one.
    ///
    /// # Panics
    /// If the journal is empty.
    #[must_use]
    pub fn key(&self, resource: &ResourceId, verb: Verb) -> IdempotencyKey {
        let uid = self
            .uid
            .expect("the cluster has an identity before the first call");
        let incarnation = self.incarnations.get(resource).copied().unwrap_or(0);
        [
            resource.stable_hash(),
            hash_name(verb.name()),
            u64::from(incarnation),
        ]
        .into_iter()
        .chain(self.key_salt)
        .fold(IdempotencyKey(mix(uid)), |key, part| {
            IdempotencyKey(mix(key.0 ^ mix(part)))
        })
    }

    /// Returns entries for resources that exist although the result of their creation is unknown. Without these
    /// entries, a later creation would have the same key, and do nothing.
    #[must_use]
    pub fn confirmations(&self, exists: impl Fn(&ResourceId) -> bool) -> Vec<JournalEntry> {
        self.in_flight
            .iter()
            .filter(|(resource, verb)| **verb == Verb::Create && exists(resource))
            .map(|(resource, verb)| JournalEntry::Confirmed {
                resource: resource.clone(),
                verb: *verb,
            })
            .collect()
    }
}
