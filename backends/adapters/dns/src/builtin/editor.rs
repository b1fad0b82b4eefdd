//! Finds, writes and removes our record sets in a name server's parsed file. This module does no IO.

use super::apex::ApexRecords;
use crate::adapter::{DesiredRecordSet, OwnedRecordSet, owner_labels, zone_and_name};
use hickory_proto::rr::Name;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_adapter_contract::{Owner, PreflightProblem};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::call::{ApiError, ErrorClass, ProviderResource};
use quorate_model::resource::{Resource, ResourceId};
use quorate_name_server::check::{CheckProtocol, HealthCheck, RANK_PORT_LABEL};
use quorate_name_server::config::{
    DnsConfig, RecordKind, RecordSetConfig, ZoneConfig, name_in_zone, parse_fqdn,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The port of a health check if the manifest does not specify one.
const DEFAULT_CHECK_PORT: u16 = 443;

/// Edits the record sets of one owner.
#[derive(Debug)]
pub(super) struct RecordEditor {
    pub(super) owner: Owner,
    /// The health check of each host name.
    pub(super) checks: BTreeMap<String, HealthCheck>,
    pub(super) apex: ApexRecords,
}

/// One of our record sets, in one file.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ObservedRecordSet {
    pub(super) observed: ProviderResource,
    /// The whole record set without its labels, including the fields that `observed` omits.
    record: RecordSetConfig,
}

impl RecordEditor {
    /// Returns our record sets in a file, by ID.
    pub(super) fn owned(&self, file: &DnsConfig) -> BTreeMap<ResourceId, ObservedRecordSet> {
        let zones = file.zones.iter().filter_map(|zone| parse_fqdn(&zone.zone));
        let outdated: Vec<_> = zones
            .filter(|zone| !self.apex.is_written(file, zone))
            .collect();
        let observe = |(zone, record): (Name, &RecordSetConfig)| {
            let mut observed = self.owned_record_set(&zone, record)?.observed();
            let has_rank_port =
                record.labels.get(RANK_PORT_LABEL) == self.rank_port(&record.name).as_ref();
            if outdated.contains(&zone) || !has_rank_port {
                observed.fingerprint = 0;
            }
            let record = RecordSetConfig {
                labels: BTreeMap::new(),
                ..record.clone()
            };
            Some((observed.id.clone(), ObservedRecordSet { observed, record }))
        };
        all_record_sets(file).filter_map(observe).collect()
    }

    /// Writes a record set into its zone. `template` is the zone from another name server's file, which is copied if
    /// this file does not have the zone.
    ///
    /// # Errors
    /// If the name belongs to another owner.
    pub(super) fn put(
        &self,
        file: &mut DnsConfig,
        desired: &DesiredRecordSet,
        template: Option<&ZoneConfig>,
    ) -> Result<ProviderResource, ApiError> {
        let id = &desired.labels.id;
        self.remove(file, id, Some(&desired.zone));
        let index = zone_index(file, &desired.zone, template);
        let records = &mut file.zones[index].records;
        let record = self.to_config(desired);
        let written = self.owned_record_set(&desired.zone, &record);
        let written = written.expect("a new record set has our labels").observed();
        let is_ours = |record: &RecordSetConfig| self.is_owned_as(&desired.zone, record, id);
        match records.iter().position(is_ours) {
            Some(position) => records[position] = record,
            None if records.iter().any(|other| conflicts_with(other, desired)) => {
                let text = format!(
                    "{} already exists and belongs to another owner",
                    desired.name
                );
                return Err(ApiError::new(ErrorClass::Exists, text));
            }
            None => records.push(record),
        }
        self.apex.write(file, &desired.zone);
        Ok(written)
    }

    /// Removes a record set from all zones other than `except`.
    pub(super) fn remove(&self, file: &mut DnsConfig, id: &ResourceId, except: Option<&Name>) {
        for zone in &mut file.zones {
            let Some(origin) = parse_fqdn(&zone.zone).filter(|origin| Some(origin) != except)
            else {
                continue;
            };
            zone.records
                .retain(|record| !self.is_owned_as(&origin, record, id));
        }
    }

    /// Reports the desired names that are invalid, regardless of a file's contents.
    pub(super) fn invalid_names(&self, desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let ours = desired.iter().filter(|r| r.provider == self.owner.provider);
        let errors = ours.filter_map(|resource| zone_and_name(resource).err());
        errors.map(PreflightProblem::from).collect()
    }

    /// Reports the valid desired names that belong to another owner. `location` names the file in messages.
    pub(super) fn conflicts(
        &self,
        file: &DnsConfig,
        desired: &[Arc<Resource>],
        location: &str,
    ) -> Vec<PreflightProblem> {
        let mut problems = Vec::new();
        for resource in desired.iter().filter(|r| r.provider == self.owner.provider) {
            let Ok((_, name)) = zone_and_name(resource) else {
                continue;
            };
            let mut existing = all_record_sets(file).filter(|(zone, record)| {
                name_in_zone(&record.name, zone).as_ref() == Some(&name) && *zone != name
            });
            if existing.any(|(zone, record)| !self.is_owned_as(&zone, record, &resource.id)) {
                problems.push(PreflightProblem {
                    what: format!(
                        "{name} already exists in {location} and belongs to another owner"
                    ),
                    fix: "choose another hostname, or remove the existing records".to_owned(),
                });
            }
        }
        problems
    }

    /// Returns whether `record` is our record set with this ID.
    fn is_owned_as(&self, zone: &Name, record: &RecordSetConfig, id: &ResourceId) -> bool {
        let found = self.owned_record_set(zone, record);
        found.is_some_and(|found| found.labels.id == *id)
    }

    /// Returns the record set if we own it.
    fn owned_record_set(&self, zone: &Name, record: &RecordSetConfig) -> Option<OwnedRecordSet> {
        let labels = OwnershipLabels::from_map(&record.labels)?;
        if labels.owner != self.owner || record.kind != RecordKind::A {
            return None;
        }
        Some(OwnedRecordSet {
            zone: zone.clone(),
            name: name_in_zone(&record.name, zone)?,
            ttl_s: record.ttl.map(|ttl| ttl.0.as_secs() as u32),
            addresses: record
                .values
                .iter()
                .filter_map(|value| value.parse().ok())
                .collect(),
            raw_labels: record.labels.clone(),
            labels,
        })
    }

    /// Returns the port at which the load balancers of `name` publish their rank (DNS preference), as a label value.
    fn rank_port(&self, name: &str) -> Option<String> {
        let check = self.checks.get(name.trim_end_matches('.'))?;
        Some(check.rank_port?.to_string())
    }

    fn to_config(&self, desired: &DesiredRecordSet) -> RecordSetConfig {
        let name = desired.name.to_ascii();
        let check = desired.check.map(|check| {
            let fqdn = name.trim_end_matches('.');
            let probe = self.checks.get(fqdn).cloned();
            HealthCheck {
                interval: check.interval,
                timeout: check.timeout,
                threshold: check.threshold,
                // The file stores the rank port as a label.
                rank_port: None,
                ..probe.unwrap_or_else(|| HealthCheck::new(CheckProtocol::Tcp, DEFAULT_CHECK_PORT))
            }
        });
        let mut labels = owner_labels(desired);
        labels.extend(
            self.rank_port(&name)
                .map(|port| (RANK_PORT_LABEL.to_owned(), port)),
        );
        RecordSetConfig {
            name,
            kind: RecordKind::A,
            ttl: Some(Duration(Span::from_secs(u64::from(desired.ttl_s)))),
            values: desired.addresses.iter().map(ToString::to_string).collect(),
            check,
            labels,
        }
    }
}

/// The owners of all record sets in a file.
pub(super) fn owners(file: &DnsConfig) -> Vec<Owner> {
    let labels =
        all_record_sets(file).filter_map(|(_, record)| OwnershipLabels::from_map(&record.labels));
    labels.map(|labels| labels.owner).collect()
}

pub(super) fn find_zone<'a>(file: &'a DnsConfig, name: &Name) -> Option<&'a ZoneConfig> {
    let mut zones = file.zones.iter();
    zones.find(|zone| parse_fqdn(&zone.zone).as_ref() == Some(name))
}

/// Returns whether a record conflicts with our addresses. At the zone apex, records of other types may coexist with
/// them.
fn conflicts_with(record: &RecordSetConfig, desired: &DesiredRecordSet) -> bool {
    let is_address = matches!(
        record.kind,
        RecordKind::A | RecordKind::Aaaa | RecordKind::Cname
    );
    let has_same_name = name_in_zone(&record.name, &desired.zone).as_ref() == Some(&desired.name);
    has_same_name && (is_address || desired.name != desired.zone)
}

fn all_record_sets(file: &DnsConfig) -> impl Iterator<Item = (Name, &RecordSetConfig)> {
    file.zones.iter().flat_map(|zone| {
        let origin = parse_fqdn(&zone.zone);
        let records = zone.records.iter();
        records.filter_map(move |record| Some((origin.clone()?, record)))
    })
}

/// Returns the index of a zone in a file, adding the zone if it is missing.
fn zone_index(file: &mut DnsConfig, name: &Name, template: Option<&ZoneConfig>) -> usize {
    let mut zones = file.zones.iter();
    let index = zones.position(|zone| parse_fqdn(&zone.zone).as_ref() == Some(name));
    index.unwrap_or_else(|| {
        file.zones
            .push(template.cloned().unwrap_or_else(|| ZoneConfig {
                zone: name.to_ascii().trim_end_matches('.').to_owned(),
                ..ZoneConfig::default()
            }));
        file.zones.len() - 1
    })
}
