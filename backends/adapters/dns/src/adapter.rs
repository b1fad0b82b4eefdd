//! What all adapters share: reading a call's record set, and reporting an existing one to the engine.

use crate::OWNER_PREFIX;
use crate::name_error::NameError;
use hickory_proto::rr::Name;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, Call, ErrorClass, MachineState, ProviderResource, Verb};
use quorate_model::resource::{Kind, Resource, ResourceSpec};
use quorate_name_server::config::parse_fqdn;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The label with the addresses that a record set was made with: another value means that it was
/// changed outside of quorate.
pub(crate) const ADDRESSES: &str = "quorate.dev/addresses";

/// The name of the TXT record that names the owner of `name`.
///
/// # Errors
/// It would be too long.
pub(crate) fn owner_record_name(name: &Name) -> Result<Name, NameError> {
    name.prepend_label(OWNER_PREFIX).map_err(|_| too_long(name))
}

pub(crate) fn too_long(name: &Name) -> NameError {
    NameError::TooLong(without_last_dot(name))
}

/// As manifests and most APIs write it.
pub(crate) fn without_last_dot(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_owned()
}

/// The record set that a call asks for.
#[derive(Debug, Clone)]
pub(crate) struct WantedRecordSet {
    pub(crate) zone: Name,
    pub(crate) name: Name,
    pub(crate) ttl_s: u32,
    pub(crate) addresses: Vec<Ipv4Addr>,
    pub(crate) check: Option<quorate_manifest::manifest::DnsCheck>,
    pub(crate) labels: OwnershipLabels,
}

/// An error for a call that a name server cannot carry out.
pub(crate) fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorClass::Invalid, text)
}

/// Zone and name of a record set, at a provider without wildcards.
///
/// # Errors
/// Another kind of resource, or an invalid name.
pub(crate) fn zone_and_name(resource: &Resource) -> Result<(Name, Name), NameError> {
    let (origin, name) = zone_and_any_name(resource)?;
    if name.is_wildcard() {
        return Err(NameError::Wildcard(without_last_dot(&name)));
    }
    Ok((origin, name))
}

/// Zone and name of a record set. The name may be a wildcard.
///
/// # Errors
/// Another kind of resource, or an invalid name.
pub(crate) fn zone_and_any_name(resource: &Resource) -> Result<(Name, Name), NameError> {
    let ResourceSpec::RecordSet { zone, name, .. } = &resource.spec else {
        return Err(NameError::OtherKind(resource.spec.kind()));
    };
    let origin = parse_fqdn(zone).ok_or_else(|| NameError::InvalidZone(zone.clone()))?;
    let owner = parse_fqdn(name).filter(|owner| origin.zone_of(owner));
    let owner = owner.ok_or_else(|| NameError::InvalidHostname {
        name: name.clone(),
        zone: zone.clone(),
    })?;
    let marked = owner
        .iter()
        .next()
        .is_some_and(|label| label.starts_with(OWNER_PREFIX.as_bytes()));
    if marked {
        return Err(NameError::Reserved(name.clone()));
    }
    Ok((origin, owner))
}

/// The record set that a call asks for, at a provider without wildcards.
///
/// # Errors
/// Another kind of resource, an invalid name, or no machine with an address yet.
pub(crate) fn wanted_record_set(call: &Call, owner: &Owner) -> Result<WantedRecordSet, ApiError> {
    let wanted = wanted_any_record_set(call, owner)?;
    if let Some(resource) = &call.resource {
        zone_and_name(resource)?;
    }
    Ok(wanted)
}

/// The record set that a call asks for. Its name may be a wildcard.
///
/// # Errors
/// Another kind of resource, an invalid name, or no machine with an address yet.
pub(crate) fn wanted_any_record_set(
    call: &Call,
    owner: &Owner,
) -> Result<WantedRecordSet, ApiError> {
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
    let known = |id| call.addresses.iter().find(|(of, _)| of == id);
    let mut addresses: Vec<_> = machines
        .iter()
        .filter_map(known)
        .map(|(_, at)| *at)
        .collect();
    // A record set has each value once (RFC 2181, section 5).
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
    Ok(WantedRecordSet {
        zone,
        name,
        ttl_s: *ttl_s,
        addresses,
        check: *check,
        labels,
    })
}

pub(crate) fn owner_labels(wanted: &WantedRecordSet) -> BTreeMap<String, String> {
    let mut pairs = wanted.labels.to_map();
    pairs.insert(ADDRESSES.to_owned(), joined(&wanted.addresses));
    pairs
}

/// The addresses that a record set was made with, from its labels.
pub(crate) fn made_with(labels: &BTreeMap<String, String>) -> BTreeSet<Ipv4Addr> {
    let all = labels.get(ADDRESSES).map_or("", String::as_str);
    all.split(',')
        .filter_map(|text| text.parse().ok())
        .collect()
}

fn joined(addresses: &[Ipv4Addr]) -> String {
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
    /// None if its addresses were removed outside of quorate.
    pub(crate) ttl_s: Option<u32>,
    pub(crate) addresses: Vec<Ipv4Addr>,
    pub(crate) pairs: BTreeMap<String, String>,
    pub(crate) labels: OwnershipLabels,
}

impl OwnedRecordSet {
    /// As the engine observes it.
    pub(crate) fn observed(&self) -> ProviderResource {
        let mut fields = BTreeMap::new();
        fields.insert("zone".to_owned(), without_last_dot(&self.zone));
        fields.insert("name".to_owned(), without_last_dot(&self.name));
        if let Some(ttl_s) = self.ttl_s {
            fields.insert("ttl_s".to_owned(), ttl_s.to_string());
        }
        let as_created = self.pairs.get(ADDRESSES);
        let as_made = as_created.is_some_and(|as_created| *as_created == joined(&self.addresses));
        ProviderResource {
            id: self.labels.id.clone(),
            kind: Kind::RecordSet,
            provider_id: without_last_dot(&self.name),
            // Other addresses than it was made with: 0 matches no spec, so the next plan repairs
            // it.
            fingerprint: if as_made { self.labels.fingerprint } else { 0 },
            state: MachineState::Running,
            address: None,
            private: None,
            powered_off: false,
            host_key: None,
            fields,
        }
    }
}

pub(crate) fn unsupported_verb(verb: Verb) -> ApiError {
    invalid(format!(
        "a DNS provider does not support the operation {verb}"
    ))
}
