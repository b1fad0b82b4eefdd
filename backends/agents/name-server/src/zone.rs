//! Zones: names, their record sets, and the addresses to watch.
//!
//! Plain data that never changes. Knows neither packets nor health.

use crate::health::CheckTarget;
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{LowerName, Name, RData, RecordType};
use std::collections::BTreeMap;

/// The number of a watched address, from 0 over all zones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchId(pub usize);

/// One value of a record set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordValue {
    /// The record's data.
    pub data: RData,
    /// The health check that decides whether the address is in answers.
    pub watch: Option<WatchId>,
}

/// All values of one type at one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneRecordSet {
    /// Seconds for which resolvers may cache it.
    pub ttl_s: u32,
    /// In the order of the configuration; answers shuffle them.
    pub members: Vec<RecordValue>,
}

/// All record sets of one name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NameRecords {
    /// By type. Empty if only names below this one have records (RFC 4592, section 2.2.2).
    pub sets: BTreeMap<RecordType, ZoneRecordSet>,
}

/// A zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsZone {
    /// Its name.
    pub apex: LowerName,
    /// Its name as hickory encodes it.
    pub origin: Name,
    /// Start of authority. Its `minimum` limits the caching of negative answers (RFC 2308).
    pub soa: SOA,
    /// Seconds for which resolvers may cache the SOA record itself.
    pub soa_ttl_s: u32,
    /// All names in it, including the zone itself.
    pub nodes: BTreeMap<LowerName, NameRecords>,
}

/// All zones of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DnsZones {
    /// By name.
    pub zones: BTreeMap<LowerName, DnsZone>,
    /// The watched addresses, by [`WatchId`].
    pub watches: Vec<CheckTarget>,
}

impl DnsZones {
    /// The innermost zone that contains a name.
    #[must_use]
    pub fn innermost(&self, name: &LowerName) -> Option<&DnsZone> {
        let mut at = name.clone();
        loop {
            if let Some(zone) = self.zones.get(&at) {
                return Some(zone);
            }
            if at.is_root() {
                return None;
            }
            at = at.base_name();
        }
    }

    /// The number of a target, which is added if it is new.
    pub fn watch(&mut self, target: CheckTarget) -> WatchId {
        let known = self.watches.iter().position(|known| *known == target);
        WatchId(known.unwrap_or_else(|| {
            self.watches.push(target);
            self.watches.len() - 1
        }))
    }
}

impl DnsZone {
    /// Adds a record set, and the names between it and the zone's own.
    ///
    /// # Panics
    /// If the name is not in the zone.
    pub fn insert(&mut self, name: &LowerName, kind: RecordType, set: ZoneRecordSet) {
        assert!(self.apex.zone_of(name), "{name} is not in {}", self.apex);
        let mut above = name.clone();
        while above != self.apex {
            above = above.base_name();
            self.nodes.entry(above.clone()).or_default();
        }
        let node = self.nodes.entry(name.clone()).or_default();
        node.sets.insert(kind, set);
    }

    /// Seconds for which a negative answer may be cached: the lower of the SOA record's TTL and its
    /// `minimum` (RFC 2308, section 5).
    #[must_use]
    pub fn negative_ttl_s(&self) -> u32 {
        self.soa.minimum.min(self.soa_ttl_s)
    }
}
