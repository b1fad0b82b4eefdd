//! Record sets that replace others, and when clients switch to them.
//!
//! A record set is replaced when clients are given another host name, or when the registrar is given other name
//! servers. Both changes take effect when the resolvers' caches expire: one TTL after the new record set exists.

use super::SimDns;
use crate::ids::RecordId;
use crate::traffic::env::TrafficEnv;
use quorate_manifest::time::Time;

impl SimDns {
    /// Makes the clients of `old` switch to `new`, if both lead to the same load balancer.
    pub(crate) fn replace(&mut self, env: &impl TrafficEnv, old: RecordId, new: RecordId) {
        let settings = |record: RecordId| self.records[usize::from(record)].settings;
        let (old_settings, new_settings) = (settings(old), settings(new));
        if old_settings.probe == new_settings.probe {
            // If `new` was itself replaced earlier, that replacement ends, so there is never a cycle.
            self.successors.remove(&new);
            let switch_at = env.now() + old_settings.ttl;
            self.successors.entry(old).or_insert((new, switch_at));
        }
    }

    /// The record set that resolvers query in place of `record`.
    pub(crate) fn current_record(&self, record: RecordId, now: Time) -> RecordId {
        match self.successors.get(&record) {
            Some((next, from)) if *from <= now => self.current_record(*next, now),
            Some(_) | None => record,
        }
    }
}
