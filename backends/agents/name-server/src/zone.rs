//! Zones: names, their record sets, and the *watched* addresses, which are those with a health check.
//!
//! Plain, immutable data. Knows neither packets nor health.

use crate::health::CheckTarget;
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{LowerName, Name, RData, RecordType};
use std::collections::BTreeMap;

/// The zero-based index of a watched address, across all zones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchId(pub usize);

/// One value of a record set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordValue {
    /// The record's data.
    pub data: RData,
    /// The health check that decides whether the address is included in responses.
    pub watch: Option<WatchId>,
}

/// All values of one type at one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneRecordSet {
    /// Seconds for which resolvers may cache the set.
    pub ttl_s: u32,
    /// The values in configuration order. Responses shuffle them.
    pub members: Vec<RecordValue>,
}

/// All record sets of one name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NameRecords {
    /// The record sets by type. Empty if only subdomains have records (RFC 4592, section 2.2.2).
    pub sets: BTreeMap<RecordType, ZoneRecordSet>,
}

/// A zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsZone {
    /// The zone's name.
    pub apex: LowerName,
    /// The zone's name as hickory encodes it.
    pub origin: Name,
    /// Start of authority. Its `minimum` limits the caching of negative answers (RFC 2308).
    pub soa: SOA,
    /// Seconds for which resolvers may cache the SOA record itself.
    pub soa_ttl_s: u32,
    /// All names in the zone, including the apex.
    pub nodes: BTreeMap<LowerName, NameRecords>,
}

/// All zones of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DnsZones {
    /// The zones by name.
    pub zones: BTreeMap<LowerName, DnsZone>,
    /// The watched addresses, by [`WatchId`].
    pub watches: Vec<CheckTarget>,
}

impl DnsZones {
    /// The innermost zone that contains a name.
    #[must_use]
    pub fn innermost(&self, name: &LowerName) -> Option<&DnsZone> {
        let mut suffix = name.clone();
        loop {
            if let Some(zone) = self.zones.get(&suffix) {
                return Some(zone);
            }
            if suffix.is_root() {
                return None;
            }
            suffix = suffix.base_name();
        }
    }

    /// Returns the ID of `target`, adding the target if it is new.
    pub fn watch(&mut self, target: CheckTarget) -> WatchId {
        let existing = self.watches.iter().position(|existing| *existing == target);
        WatchId(existing.unwrap_or_else(|| {
            self.watches.push(target);
            self.watches.len() - 1
        }))
    }
}

impl DnsZone {
    /// Adds a record set, and any missing names between `name` and the apex.
    ///
    /// # Panics
    /// If the name is not in the zone.
    pub fn insert(&mut self, name: &LowerName, kind: RecordType, set: ZoneRecordSet) {
        assert!(self.apex.zone_of(name), "{name} is not in {}", self.apex);
        let mut ancestor = name.clone();
        while ancestor != self.apex {
            ancestor = ancestor.base_name();
            self.nodes.entry(ancestor.clone()).or_default();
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
