//! Code that all DNS adapters share: reading the record set of a call, and reporting an existing record set to the
//! engine.

use crate::OWNER_PREFIX;
use crate::name_error::NameError;
use hickory_proto::rr::Name;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_adapter_contract::observed::running;
use quorate_model::call::{ApiError, Call, ErrorClass, ProviderResource, Verb};
use quorate_model::resource::{Kind, Resource, ResourceSpec};
use quorate_name_server::config::parse_fqdn;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The label that records the addresses with which a record set was written. If the actual addresses differ, the record
/// set was changed outside Quorate.
pub(crate) const ADDRESSES_LABEL: &str = "quorate.dev/addresses";

/// Returns the name of the TXT record that identifies the owner of `name`.
///
/// # Errors
/// If the resulting name would be too long.
pub(crate) fn owner_record_name(name: &Name) -> Result<Name, NameError> {
    name.prepend_label(OWNER_PREFIX).map_err(|_| too_long(name))
}

pub(crate) fn too_long(name: &Name) -> NameError {
    NameError::TooLong(without_last_dot(name))
}

/// Formats a name without its trailing dot, as manifests and most APIs do.
pub(crate) fn without_last_dot(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_owned()
}

/// The desired state of a record set, as a call specifies it.
#[derive(Debug, Clone)]
pub(crate) struct DesiredRecordSet {
    pub(crate) zone: Name,
    pub(crate) name: Name,
    pub(crate) ttl_s: u32,
    pub(crate) addresses: Vec<Ipv4Addr>,
    pub(crate) check: Option<quorate_manifest::manifest::DnsCheck>,
    pub(crate) labels: OwnershipLabels,
}

/// Returns the error for a call that a name server cannot execute.
pub(crate) fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorClass::Invalid, text)
}

/// Returns the zone and name of a record set, for a provider that does not support wildcards.
///
/// # Errors
/// If the resource is not a record set, or its name is invalid.
pub(crate) fn zone_and_name(resource: &Resource) -> Result<(Name, Name), NameError> {
    let (origin, name) = zone_and_any_name(resource)?;
    if name.is_wildcard() {
        return Err(NameError::Wildcard(without_last_dot(&name)));
    }
    Ok((origin, name))
}

/// Returns the zone and name of a record set. The name may be a wildcard.
///
/// # Errors
/// If the resource is not a record set, or its name is invalid.
pub(crate) fn zone_and_any_name(resource: &Resource) -> Result<(Name, Name), NameError> {
    let ResourceSpec::RecordSet { zone, name, .. } = &resource.spec else {
        return Err(NameError::OtherKind(resource.spec.kind()));
    };
    let origin = parse_fqdn(zone).ok_or_else(|| NameError::InvalidZone(zone.clone()))?;
    let fqdn = parse_fqdn(name).filter(|fqdn| origin.zone_of(fqdn));
    let fqdn = fqdn.ok_or_else(|| NameError::InvalidHostname {
        name: name.clone(),
        zone: zone.clone(),
    })?;
    let is_reserved = fqdn
        .iter()
        .next()
        .is_some_and(|label| label.starts_with(OWNER_PREFIX.as_bytes()));
    if is_reserved {
        return Err(NameError::Reserved(name.clone()));
    }
    Ok((origin, fqdn))
}

/// Returns the desired record set of a call, for a provider that does not support wildcards.
///
/// # Errors
/// If the resource is not a record set, its name is invalid, or no machine has an address yet.
pub(crate) fn desired_record_set(call: &Call, owner: &Owner) -> Result<DesiredRecordSet, ApiError> {
    let desired = desired_any_record_set(call, owner)?;
    if let Some(resource) = &call.resource {
        zone_and_name(resource)?;
    }
    Ok(desired)
}

/// Returns the desired record set of a call. Its name may be a wildcard.
///
/// # Errors
/// If the resource is not a record set, its name is invalid, or no machine has an address yet.
pub(crate) fn desired_any_record_set(
    call: &Call,
    owner: &Owner,
) -> Result<DesiredRecordSet, ApiError> {
    let resource = call.resource.as_ref();
    let resource = resource.ok_or_else(|| invalid(format!("{} without a spec", call.verb)))?;
    let (zone, name) = zone_and_any_name(resource)?;
    let ResourceSpec::RecordSet {
        ttl_s,
        machines,
        check,
        ..
    } = &resource.spec
    else {
        panic!("zone_and_any_name refuses other kinds");
    };
    let address_of = |id| call.addresses.iter().find(|(machine, _)| machine == id);
    let mut addresses: Vec<_> = machines
        .iter()
        .filter_map(address_of)
        .map(|(_, ip)| *ip)
        .collect();
    // A record set must not contain duplicate values (RFC 2181, section 5).
    addresses.sort_unstable();
    addresses.dedup();
    if addresses.is_empty() {
        let text = format!("{}: no machine has an address yet", resource.id);
        return Err(ApiError::new(ErrorClass::Busy, text));
    }
    let labels = OwnershipLabels {
        owner: owner.clone(),
        id: resource.id.clone(),
        kind: Kind::RecordSet,
        fingerprint: resource.spec.fingerprint_with(&call.addresses),
        key: call.key,
    };
    Ok(DesiredRecordSet {
        zone,
        name,
        ttl_s: *ttl_s,
        addresses,
        check: *check,
        labels,
    })
}

/// Returns the labels to store with a record set: its ownership labels and [`ADDRESSES_LABEL`].
pub(crate) fn owner_labels(desired: &DesiredRecordSet) -> BTreeMap<String, String> {
    let mut pairs = desired.labels.to_map();
    pairs.insert(
        ADDRESSES_LABEL.to_owned(),
        join_addresses(&desired.addresses),
    );
    pairs
}

/// Returns the addresses with which a record set was written, according to its labels.
pub(crate) fn recorded_addresses(labels: &BTreeMap<String, String>) -> BTreeSet<Ipv4Addr> {
    let joined = labels.get(ADDRESSES_LABEL).map_or("", String::as_str);
    joined
        .split(',')
        .filter_map(|text| text.parse().ok())
        .collect()
}

fn join_addresses(addresses: &[Ipv4Addr]) -> String {
    let mut sorted = addresses.to_vec();
    sorted.sort_unstable();
    let texts: Vec<_> = sorted.iter().map(Ipv4Addr::to_string).collect();
    texts.join(",")
}

/// An existing record set that belongs to this cluster.
#[derive(Debug, Clone)]
pub(crate) struct OwnedRecordSet {
    pub(crate) zone: Name,
    pub(crate) name: Name,
    /// `None` if the address records were removed outside Quorate.
    pub(crate) ttl_s: Option<u32>,
    pub(crate) addresses: Vec<Ipv4Addr>,
    pub(crate) raw_labels: BTreeMap<String, String>,
    pub(crate) labels: OwnershipLabels,
}

impl OwnedRecordSet {
    /// Converts the record set to the resource that the engine observes.
    pub(crate) fn observed(&self) -> ProviderResource {
        let mut fields = BTreeMap::new();
        fields.insert("zone".to_owned(), without_last_dot(&self.zone));
        fields.insert("name".to_owned(), without_last_dot(&self.name));
        if let Some(ttl_s) = self.ttl_s {
            fields.insert("ttl_s".to_owned(), ttl_s.to_string());
        }
        let recorded = self.raw_labels.get(ADDRESSES_LABEL);
        let is_unchanged =
            recorded.is_some_and(|recorded| *recorded == join_addresses(&self.addresses));
        ProviderResource {
            // If the addresses were changed, report 0, which matches no spec, so that the next plan repairs them.
            fingerprint: if is_unchanged {
                self.labels.fingerprint
            } else {
                0
            },
            fields,
            ..running(&self.labels, Kind::RecordSet, without_last_dot(&self.name))
        }
    }
}

pub(crate) fn unsupported_verb(verb: Verb) -> ApiError {
    invalid(format!(
        "a DNS provider does not support the operation {verb}"
    ))
}
