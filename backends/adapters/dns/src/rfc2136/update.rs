//! Builds dynamic updates, which combine prerequisites and changes in one message.

use crate::OWNER_PREFIX;
use crate::adapter::{DesiredRecordSet, OwnedRecordSet, owner_labels, owner_record_name, too_long};
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use quorate_model::call::ApiError;
use std::collections::BTreeMap;

/// The TTL of the TXT records that identify a name's owner and that list a zone's names. Only Quorate reads them.
const OWNER_TTL_S: u32 = 60;

#[derive(Debug, Clone)]
pub(super) struct ZoneUpdate {
    pub(super) zone: Name,
    /// If any of these is not met, nothing is changed (RFC 2136, section 2.4).
    pub(super) prerequisites: Vec<Record>,
    /// Applied in order (RFC 2136, section 2.5).
    pub(super) changes: Vec<Record>,
}

/// Returns the name of the TXT records that list all names of a zone.
pub(super) fn index_record_name(zone: &Name) -> Result<Name, ApiError> {
    let label = format!("{OWNER_PREFIX}-index");
    zone.prepend_label(label).map_err(|_| too_long(zone).into())
}

/// Parses the labels in an owner record.
pub(super) fn parse_owner_record(data: &RData) -> Option<BTreeMap<String, String>> {
    let RData::TXT(text) = data else { return None };
    let pair = |bytes: &[u8]| {
        let text = std::str::from_utf8(bytes).ok()?;
        let (name, value) = text.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    };
    text.txt_data.iter().map(|bytes| pair(bytes)).collect()
}

/// The maximum length of one string in a TXT record (RFC 1035, section 3.3).
const STRING_MAX: usize = 255;

fn owner_rdata(desired: &DesiredRecordSet) -> Result<RData, ApiError> {
    let texts: Vec<String> = owner_labels(desired)
        .into_iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    if texts.iter().any(|text| text.len() > STRING_MAX) {
        let text = format!("{} has too many addresses for its TXT record", desired.name);
        return Err(crate::adapter::invalid(text));
    }
    Ok(RData::TXT(TXT::new(texts)))
}

fn index_record(zone: &Name, name: &Name) -> Result<Record, ApiError> {
    let text = TXT::new(vec![name.to_ascii()]);
    Ok(Record::from_rdata(
        index_record_name(zone)?,
        OWNER_TTL_S,
        RData::TXT(text),
    ))
}

/// Sets a record's class, which specifies the operation in an update, and zeroes its TTL.
fn with_class(class: DNSClass, mut record: Record) -> Record {
    record.dns_class = class;
    record.ttl = 0;
    record
}

fn must_not_exist(name: &Name, kind: RecordType) -> Record {
    with_class(DNSClass::NONE, Record::update0(name.clone(), 0, kind))
}

fn delete_all(name: &Name, kind: RecordType) -> Record {
    with_class(DNSClass::ANY, Record::update0(name.clone(), 0, kind))
}

fn added_records(desired: &DesiredRecordSet) -> Result<Vec<Record>, ApiError> {
    let address = |address: &std::net::Ipv4Addr| {
        Record::from_rdata(
            desired.name.clone(),
            desired.ttl_s,
            RData::A((*address).into()),
        )
    };
    let mut records: Vec<_> = desired.addresses.iter().map(address).collect();
    let owner_txt = Record::from_rdata(
        owner_record_name(&desired.name)?,
        OWNER_TTL_S,
        owner_rdata(desired)?,
    );
    records.push(owner_txt);
    records.push(index_record(&desired.zone, &desired.name)?);
    Ok(records)
}

/// Creates a record set if the name has no records. The zone apex always has records, so there the prerequisite is only
/// that it has no addresses.
pub(super) fn create(desired: &DesiredRecordSet) -> Result<ZoneUpdate, ApiError> {
    let name = &desired.name;
    let mut prerequisites = vec![must_not_exist(&owner_record_name(name)?, RecordType::TXT)];
    if *name == desired.zone {
        prerequisites.push(must_not_exist(name, RecordType::A));
        prerequisites.push(must_not_exist(name, RecordType::AAAA));
    } else {
        prerequisites.push(must_not_exist(name, RecordType::ANY));
    }
    Ok(ZoneUpdate {
        zone: desired.zone.clone(),
        prerequisites,
        changes: added_records(desired)?,
    })
}

/// Replaces a record set if its owner record has not changed since it was read.
pub(super) fn replace(
    desired: &DesiredRecordSet,
    owner_txt: &Record,
) -> Result<ZoneUpdate, ApiError> {
    let mut changes = vec![
        delete_all(&desired.name, RecordType::A),
        delete_all(&desired.name, RecordType::AAAA),
        delete_all(&owner_txt.name, RecordType::TXT),
    ];
    changes.extend(added_records(desired)?);
    Ok(ZoneUpdate {
        zone: desired.zone.clone(),
        prerequisites: vec![with_class(DNSClass::IN, owner_txt.clone())],
        changes,
    })
}

/// Removes a record set if its owner record has not changed since it was read.
pub(super) fn delete(found: &OwnedRecordSet, owner_txt: &Record) -> Result<ZoneUpdate, ApiError> {
    Ok(ZoneUpdate {
        zone: found.zone.clone(),
        prerequisites: vec![with_class(DNSClass::IN, owner_txt.clone())],
        changes: vec![
            delete_all(&found.name, RecordType::A),
            delete_all(&found.name, RecordType::AAAA),
            delete_all(&owner_txt.name, RecordType::TXT),
            with_class(DNSClass::NONE, index_record(&found.zone, &found.name)?),
        ],
    })
}
