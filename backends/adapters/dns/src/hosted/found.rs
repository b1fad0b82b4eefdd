//! A DNS name at a provider: its record sets, and its owner record, a TXT record that identifies the owning cluster.

use super::{HostedRecordSet, HostedZone};
use crate::OWNER_PREFIX;
use crate::adapter::{
    DesiredRecordSet, OwnedRecordSet, invalid, owner_labels, owner_record_name, too_long,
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

/// The TTL of owner records, which only Quorate reads.
const OWNER_TTL_S: u32 = 60;

/// Replaces `*` in the name of an owner record, because most providers allow `*` only as the first label.
const WILDCARD: &str = "_any";

/// Returns the name of the TXT record that identifies the owner of `name`, which may be a wildcard.
pub(super) fn owner_txt_name(name: &Name) -> Result<Name, NameError> {
    if !name.is_wildcard() {
        return owner_record_name(name);
    }
    let escaped = name.base_name().prepend_label(WILDCARD);
    owner_record_name(&escaped.map_err(|_| too_long(name))?)
}

/// The inverse of [`owner_txt_name`]. Returns `None` if `txt_name` is not the name of an owner record.
pub(super) fn owned_name(txt_name: &str) -> Option<Name> {
    let name = txt_name.strip_prefix(OWNER_PREFIX)?.strip_prefix('.')?;
    let parent = name.strip_prefix(WILDCARD);
    match parent.and_then(|parent| parent.strip_prefix('.')) {
        Some(parent) => parse_fqdn(&format!("*.{parent}")),
        None => parse_fqdn(name),
    }
}

/// A DNS name with all its record sets.
pub(super) struct FoundName {
    pub(super) zone: HostedZone,
    pub(super) sets: Vec<HostedRecordSet>,
    /// The TXT record that identifies the name's owner.
    pub(super) owner_txt: Option<HostedRecordSet>,
    /// The labels in the owner record.
    pub(super) labels: Option<OwnershipLabels>,
    /// The name's addresses and labels, if this cluster owns the name.
    pub(super) ours: Option<OwnedRecordSet>,
}

impl FoundName {
    /// `origin` is the zone's name, `sets` are the record sets at `name`, and `owner` identifies this cluster.
    pub(super) fn new(
        zone: HostedZone,
        origin: &Name,
        name: &Name,
        sets: Vec<HostedRecordSet>,
        owner_txt: Option<HostedRecordSet>,
        owner: &Owner,
    ) -> Self {
        let parsed = owner_txt.as_ref().and_then(parse_owner_txt);
        let labels = parsed.as_ref().map(|(_, labels)| labels.clone());
        let ours = parsed.filter(|(_, labels)| labels.owner == *owner);
        let ours = ours.map(|(raw_labels, labels)| {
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
                raw_labels,
                labels,
            }
        });
        Self {
            zone,
            sets,
            owner_txt,
            labels,
            ours,
        }
    }

    pub(super) fn set(&self, kind: &str) -> Option<&HostedRecordSet> {
        self.sets.iter().find(|set| set.kind == kind)
    }

    /// Returns whether the name has records that a new record set must not replace. The zone apex always has records,
    /// so only A, AAAA and CNAME records count there.
    pub(super) fn has_conflicts(&self) -> bool {
        let conflicts = |set: &HostedRecordSet| {
            set.name != self.zone.name || matches!(set.kind.as_str(), "A" | "AAAA" | "CNAME")
        };
        self.sets.iter().any(conflicts)
    }
}

/// Returns the A record set with the desired addresses, except the unhealthy ones. If all are unhealthy, keeps all.
pub(super) fn address_set(
    desired: &DesiredRecordSet,
    unhealthy: &BTreeSet<Ipv4Addr>,
) -> HostedRecordSet {
    let all = desired.addresses.iter();
    let healthy: Vec<_> = all
        .filter(|address| !unhealthy.contains(*address))
        .collect();
    let addresses = if healthy.is_empty() {
        desired.addresses.iter().collect()
    } else {
        healthy
    };
    HostedRecordSet {
        name: without_last_dot(&desired.name),
        kind: "A".to_owned(),
        ttl_s: desired.ttl_s,
        values: addresses.into_iter().map(Ipv4Addr::to_string).collect(),
        ids: Vec::new(),
    }
}

/// Builds the TXT record that identifies the owner. All labels are in one text, so that they are written atomically.
/// The provider accepts texts of up to `max_len` characters.
pub(super) fn owner_txt_set(
    desired: &DesiredRecordSet,
    max_len: usize,
) -> Result<HostedRecordSet, ApiError> {
    let pairs = owner_labels(desired).into_iter();
    let pairs = pairs.map(|(name, value)| format!("{name}={value}"));
    let text = pairs.collect::<Vec<_>>().join(" ");
    if text.len() > max_len {
        let name = &desired.name;
        return Err(invalid(format!(
            "{name} has too many addresses for its TXT record"
        )));
    }
    Ok(HostedRecordSet {
        name: without_last_dot(&owner_txt_name(&desired.name)?),
        kind: "TXT".to_owned(),
        ttl_s: OWNER_TTL_S,
        values: vec![text],
        ids: Vec::new(),
    })
}

/// Parses an owner record's labels. If two clusters wrote an owner record concurrently, sorting makes both pick the
/// same owner.
fn parse_owner_txt(set: &HostedRecordSet) -> Option<(BTreeMap<String, String>, OwnershipLabels)> {
    let mut texts: Vec<_> = set.values.iter().collect();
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

/// Returns whether two record sets have the same TTL and values.
pub(super) fn have_same_content(one: &HostedRecordSet, other: &HostedRecordSet) -> bool {
    let sorted = |set: &HostedRecordSet| {
        let mut values = set.values.clone();
        values.sort_unstable();
        values
    };
    one.ttl_s == other.ttl_s && sorted(one) == sorted(other)
}
