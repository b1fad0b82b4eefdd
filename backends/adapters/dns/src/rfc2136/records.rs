//! Finds record sets in a name server, and their owners.

use super::Rfc2136;
use super::connection::UpdateConnection;
use super::update::{index_record_name, parse_owner_record};
use crate::adapter::{OwnedRecordSet, owner_record_name, zone_and_name};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId};
use quorate_name_server::config::parse_fqdn;
use std::collections::BTreeSet;

/// The owner of a name.
pub(super) enum NameOwnership {
    /// No record names an owner.
    Unmarked,
    /// Another owner.
    Theirs,
    /// We own it; with its TXT record as read.
    Ours(Box<OwnedRecordSet>, Box<Record>),
}

impl Rfc2136 {
    /// The owner of a name, and its records if we own it.
    pub(super) async fn ownership(
        &self,
        line: &mut UpdateConnection,
        zone: &Name,
        name: &Name,
    ) -> Result<NameOwnership, ApiError> {
        let marks = line
            .read(&owner_record_name(name)?, RecordType::TXT)
            .await?;
        let read =
            |record: &Record| parse_owner_record(&record.data).map(|pairs| (record.clone(), pairs));
        let Some((mark, pairs)) = marks.iter().find_map(read) else {
            return Ok(NameOwnership::Unmarked);
        };
        let labels = OwnershipLabels::from_map(&pairs).filter(|labels| labels.owner == self.owner);
        let Some(labels) = labels else {
            return Ok(NameOwnership::Theirs);
        };
        let records = line.read(name, RecordType::A).await?;
        let address = |record: &Record| match record.data {
            RData::A(address) => Some(address.0),
            _ => None,
        };
        let found = OwnedRecordSet {
            zone: zone.clone(),
            name: name.clone(),
            ttl_s: records.first().map(|record| record.ttl),
            addresses: records.iter().filter_map(address).collect(),
            pairs,
            labels,
        };
        Ok(NameOwnership::Ours(Box::new(found), Box::new(mark)))
    }

    /// All names in a zone that any cluster has created.
    pub(super) async fn index(
        line: &mut UpdateConnection,
        zone: &Name,
    ) -> Result<BTreeSet<Name>, ApiError> {
        let records = line
            .read(&index_record_name(zone)?, RecordType::TXT)
            .await?;
        let name = |record: &Record| match &record.data {
            RData::TXT(text) => {
                let bytes = text.txt_data.first()?;
                parse_fqdn(std::str::from_utf8(bytes).ok()?).filter(|name| zone.zone_of(name))
            }
            _ => None,
        };
        Ok(records.iter().filter_map(name).collect())
    }

    pub(super) async fn all(&self) -> Result<Vec<(OwnedRecordSet, Record)>, ApiError> {
        let mut line = self.connect().await?;
        let mut zones = self.zones.clone();
        for zone in &self.former_zones {
            if line.serves(zone).await? {
                zones.push(zone.clone());
            }
        }
        let mut all = Vec::new();
        for zone in &zones {
            for name in Self::index(&mut line, zone).await? {
                match self.ownership(&mut line, zone, &name).await? {
                    NameOwnership::Ours(found, mark) => all.push((*found, *mark)),
                    NameOwnership::Theirs | NameOwnership::Unmarked => {}
                }
            }
        }
        Ok(all)
    }

    /// Our record set with this id. If the call does not say where it is, all are read.
    pub(super) async fn find(
        &self,
        id: &ResourceId,
        resource: Option<&Resource>,
    ) -> Result<Option<(OwnedRecordSet, Record)>, ApiError> {
        let ours = |found: &OwnedRecordSet| found.labels.id == *id;
        let Some(resource) = resource else {
            let all = self.all().await?;
            return Ok(all.into_iter().find(|(found, _)| ours(found)));
        };
        // An invalid name cannot exist.
        let Ok((zone, name)) = zone_and_name(resource) else {
            return Ok(None);
        };
        let mut line = self.connect().await?;
        Ok(match self.ownership(&mut line, &zone, &name).await? {
            NameOwnership::Ours(found, mark) if ours(&found) => Some((*found, *mark)),
            NameOwnership::Ours(..) | NameOwnership::Theirs | NameOwnership::Unmarked => None,
        })
    }
}
