//! A name as a provider shows it: its record sets, and its owner by the TXT record below it.

use super::{HostedRecordSet, HostedZone};
use crate::OWNER_PREFIX;
use crate::adapter::{
    OwnedRecordSet, WantedRecordSet, invalid, owner_labels, owner_record_name, too_long,
    without_last_dot,
};
use crate::name_error::NameError;
use hickory_proto::rr::Name;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::ApiError;
use quorate_name_server::config::parse_fqdn;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The TTL of records that only quorate reads.
const OWNER_TTL_S: u32 = 60;

/// Stands for `*` in the name of an owner's record: most providers allow a `*` only at the beginning.
const WILDCARD: &str = "_any";

/// The name of the TXT record that names the owner of `name`.
pub(super) fn mark_name(name: &Name) -> Result<Name, NameError> {
    if !name.is_wildcard() {
        return owner_record_name(name);
    }
    let any = name.base_name().prepend_label(WILDCARD);
    owner_record_name(&any.map_err(|_| too_long(name))?)
}

/// The name whose owner a TXT record names, if it is such a record.
pub(super) fn marked_name(mark: &str) -> Option<Name> {
    let name = mark.strip_prefix(OWNER_PREFIX)?.strip_prefix('.')?;
    let above = name.strip_prefix(WILDCARD);
    match above.and_then(|above| above.strip_prefix('.')) {
        Some(above) => parse_fqdn(&format!("*.{above}")),
        None => parse_fqdn(name),
    }
}

/// A name with all its record sets.
pub(super) struct FoundName {
    pub(super) zone: HostedZone,
    pub(super) sets: Vec<HostedRecordSet>,
    /// The TXT record that names its owner.
    pub(super) mark: Option<HostedRecordSet>,
    /// What the mark says.
    pub(super) labels: Option<OwnershipLabels>,
    /// The record set, if it is ours.
    pub(super) ours: Option<OwnedRecordSet>,
}

impl FoundName {
    /// `sets` are those of the name itself, `origin` is its zone, and `us` are we.
    pub(super) fn new(
        zone: HostedZone,
        origin: &Name,
        name: &Name,
        sets: Vec<HostedRecordSet>,
        mark: Option<HostedRecordSet>,
        us: &Owner,
    ) -> Self {
        let read = mark.as_ref().and_then(parse_mark);
        let labels = read.as_ref().map(|(_, labels)| labels.clone());
        let ours = read.filter(|(_, labels)| labels.owner == *us);
        let ours = ours.map(|(pairs, labels)| {
            let set = sets.iter().find(|set| set.kind == "A");
            let values = set.map_or(&[][..], |set| set.values.as_slice());
            OwnedRecordSet {
                zone: origin.clone(),
                name: name.clone(),
                ttl_s: set.map(|set| set.ttl_s),
                addresses: values
                    .iter()
                    .filter_map(|value| value.parse().ok())
                    .collect(),
                pairs,
                labels,
            }
        });
        Self {
            zone,
            sets,
            mark,
            labels,
            ours,
        }
    }

    pub(super) fn set(&self, kind: &str) -> Option<&HostedRecordSet> {
        self.sets.iter().find(|set| set.kind == kind)
    }

    /// Records that no new record set may replace. The zone's own name always has some, so there only
    /// addresses count.
    pub(super) fn has_others(&self) -> bool {
        let counts = |set: &HostedRecordSet| {
            set.name != self.zone.name || matches!(set.kind.as_str(), "A" | "AAAA" | "CNAME")
        };
        self.sets.iter().any(counts)
    }
}

/// The addresses that a name is to have, without those that do not answer. If none is left, all.
pub(super) fn address_set(wanted: &WantedRecordSet, dead: &BTreeSet<Ipv4Addr>) -> HostedRecordSet {
    let all = wanted.addresses.iter();
    let alive: Vec<_> = all.filter(|address| !dead.contains(*address)).collect();
    let addresses = if alive.is_empty() {
        wanted.addresses.iter().collect()
    } else {
        alive
    };
    HostedRecordSet {
        name: without_last_dot(&wanted.name),
        kind: "A".to_owned(),
        ttl_s: wanted.ttl_s,
        values: addresses.into_iter().map(Ipv4Addr::to_string).collect(),
        ids: Vec::new(),
    }
}

/// The TXT record that names the owner: all labels in one text, so that it is there or not. The provider
/// takes texts of up to `longest` characters.
pub(super) fn mark(wanted: &WantedRecordSet, longest: usize) -> Result<HostedRecordSet, ApiError> {
    let pairs = owner_labels(wanted).into_iter();
    let pairs = pairs.map(|(name, value)| format!("{name}={value}"));
    let text = pairs.collect::<Vec<_>>().join(" ");
    if text.len() > longest {
        let name = &wanted.name;
        return Err(invalid(format!(
            "{name} has too many addresses for its TXT record"
        )));
    }
    Ok(HostedRecordSet {
        name: without_last_dot(&mark_name(&wanted.name)?),
        kind: "TXT".to_owned(),
        ttl_s: OWNER_TTL_S,
        values: vec![text],
        ids: Vec::new(),
    })
}

/// If two clusters made one at the same time, the provider may show both: all take the same one as valid.
fn parse_mark(mark: &HostedRecordSet) -> Option<(BTreeMap<String, String>, OwnershipLabels)> {
    let mut texts: Vec<_> = mark.values.iter().collect();
    texts.sort_unstable();
    texts.into_iter().find_map(|text| {
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=')?;
            Some((name.to_owned(), value.to_owned()))
        };
        let pairs: BTreeMap<_, _> = text.split(' ').map(pair).collect::<Option<_>>()?;
        let labels = OwnershipLabels::from_map(&pairs)?;
        Some((pairs, labels))
    })
}

/// Whether two record sets say the same.
pub(super) fn same(one: &HostedRecordSet, other: &HostedRecordSet) -> bool {
    let sorted = |set: &HostedRecordSet| {
        let mut values = set.values.clone();
        values.sort_unstable();
        values
    };
    one.ttl_s == other.ttl_s && sorted(one) == sorted(other)
}
