//! Record sets that take the place of others, and when clients follow.
//!
//! Clients are told another name, or the registrar other name servers. Both take effect when
//! resolvers forget what they knew: one TTL after the new record set exists.

use super::SimDns;
use crate::ids::RecordId;
use crate::traffic::env::TrafficEnv;
use quorate_manifest::time::Time;

impl SimDns {
    /// Clients of `old` will use `new`, if both lead to the same load balancer.
    pub(crate) fn replace(&mut self, env: &impl TrafficEnv, old: RecordId, new: RecordId) {
        let settings = |record: RecordId| self.records[usize::from(record)].settings;
        let (old_settings, new_settings) = (settings(old), settings(new));
        if old_settings.probe == new_settings.probe {
            // A name that returns is no longer replaced itself, so there is never a circle.
            self.successors.remove(&new);
            let from = env.now() + old_settings.ttl;
            self.successors.entry(old).or_insert((new, from));
        }
    }

    /// The record set that resolvers ask for when clients want this one.
    pub(crate) fn current_record(&self, record: RecordId, now: Time) -> RecordId {
        match self.successors.get(&record) {
            Some((next, from)) if *from <= now => self.current_record(*next, now),
            Some(_) | None => record,
        }
    }
}
