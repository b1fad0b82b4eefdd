//! Looks up record sets on a name server. A name's owner record is the TXT record that identifies its owner.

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

pub(super) enum NameOwnership {
    /// The name has no owner record.
    Unowned,
    /// The name belongs to another owner.
    Theirs,
    /// We own the name. Contains its record set, and its owner record as it was read.
    Ours(Box<OwnedRecordSet>, Box<Record>),
}

impl Rfc2136 {
    /// Returns the owner of a name, and its records if we own it.
    pub(super) async fn ownership(
        &self,
        conn: &mut UpdateConnection,
        zone: &Name,
        name: &Name,
    ) -> Result<NameOwnership, ApiError> {
        let txt_records = conn
            .read(&owner_record_name(name)?, RecordType::TXT)
            .await?;
        let parse = |record: &Record| {
            parse_owner_record(&record.data).map(|raw_labels| (record.clone(), raw_labels))
        };
        let Some((owner_txt, raw_labels)) = txt_records.iter().find_map(parse) else {
            return Ok(NameOwnership::Unowned);
        };
        let labels =
            OwnershipLabels::from_map(&raw_labels).filter(|labels| labels.owner == self.owner);
        let Some(labels) = labels else {
            return Ok(NameOwnership::Theirs);
        };
        let records = conn.read(name, RecordType::A).await?;
        let address = |record: &Record| match record.data {
            RData::A(address) => Some(address.0),
            _ => None,
        };
        let found = OwnedRecordSet {
            zone: zone.clone(),
            name: name.clone(),
            ttl_s: records.first().map(|record| record.ttl),
            addresses: records.iter().filter_map(address).collect(),
            raw_labels,
            labels,
        };
        Ok(NameOwnership::Ours(Box::new(found), Box::new(owner_txt)))
    }

    /// Returns all names that any cluster has created in a zone.
    pub(super) async fn index(
        conn: &mut UpdateConnection,
        zone: &Name,
    ) -> Result<BTreeSet<Name>, ApiError> {
        let records = conn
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

    pub(super) async fn all_owned(&self) -> Result<Vec<(OwnedRecordSet, Record)>, ApiError> {
        let mut conn = self.connect().await?;
        let mut zones = self.zones.clone();
        for zone in &self.former_zones {
            if conn.serves(zone).await? {
                zones.push(zone.clone());
            }
        }
        let mut owned = Vec::new();
        for zone in &zones {
            for name in Self::index(&mut conn, zone).await? {
                match self.ownership(&mut conn, zone, &name).await? {
                    NameOwnership::Ours(found, owner_txt) => owned.push((*found, *owner_txt)),
                    NameOwnership::Theirs | NameOwnership::Unowned => {}
                }
            }
        }
        Ok(owned)
    }

    /// Finds our record set with this ID. `resource` supplies its DNS name; if it is `None`, all zones are searched.
    pub(super) async fn find(
        &self,
        id: &ResourceId,
        resource: Option<&Resource>,
    ) -> Result<Option<(OwnedRecordSet, Record)>, ApiError> {
        let has_id = |found: &OwnedRecordSet| found.labels.id == *id;
        let Some(resource) = resource else {
            let all = self.all_owned().await?;
            return Ok(all.into_iter().find(|(found, _)| has_id(found)));
        };
        // An invalid name cannot exist.
        let Ok((zone, name)) = zone_and_name(resource) else {
            return Ok(None);
        };
        let mut conn = self.connect().await?;
        Ok(match self.ownership(&mut conn, &zone, &name).await? {
            NameOwnership::Ours(found, owner_txt) if has_id(&found) => Some((*found, *owner_txt)),
            NameOwnership::Ours(..) | NameOwnership::Theirs | NameOwnership::Unowned => None,
        })
    }
}
