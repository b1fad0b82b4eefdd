//! Looks up DNS names at a provider, and their owners.

use super::found::{FoundName, owned_name, owner_txt_name};
use super::{HostedAdapter, HostedRecordSet, HostedZone, HostedZoneApi};
use crate::adapter::{without_last_dot, zone_and_any_name};
use hickory_proto::rr::Name;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId};

impl<A: HostedZoneApi> HostedAdapter<A> {
    pub(super) async fn zone(&self, origin: &Name) -> Result<Option<HostedZone>, ApiError> {
        self.api.zone(&without_last_dot(origin)).await
    }

    async fn sets_at(
        &self,
        zone: &HostedZone,
        name: &Name,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let name = without_last_dot(name);
        let mut sets = self.api.record_sets(zone, Some(&name)).await?;
        sets.retain(|set| set.name == name);
        Ok(sets)
    }

    /// Reads a name's record sets and owner record from an existing zone.
    pub(super) async fn look_up(
        &self,
        zone: HostedZone,
        origin: &Name,
        name: &Name,
    ) -> Result<FoundName, ApiError> {
        let sets = self.sets_at(&zone, name).await?;
        let owner_sets = self.sets_at(&zone, &owner_txt_name(name)?).await?;
        let owner_txt = owner_sets.into_iter().find(|set| set.kind == "TXT");
        Ok(FoundName::new(
            zone,
            origin,
            name,
            sets,
            owner_txt,
            &self.owner,
        ))
    }

    /// Returns all names that any cluster has created.
    pub(super) async fn all_names(&self) -> Result<Vec<FoundName>, ApiError> {
        let mut names = Vec::new();
        for origin in self.zones.all() {
            // Skip a zone that does not exist at the provider.
            let Some(zone) = self.zone(origin).await? else {
                continue;
            };
            let sets = self.api.record_sets(&zone, None).await?;
            for owner_txt in sets.iter().filter(|set| set.kind == "TXT") {
                let name = owned_name(&owner_txt.name);
                let Some(name) = name.filter(|name| origin.zone_of(name)) else {
                    continue;
                };
                let fqdn = without_last_dot(&name);
                let name_sets = sets
                    .iter()
                    .filter(|set| set.name == fqdn)
                    .cloned()
                    .collect();
                let found = FoundName::new(
                    zone.clone(),
                    origin,
                    &name,
                    name_sets,
                    Some(owner_txt.clone()),
                    &self.owner,
                );
                names.push(found);
            }
        }
        Ok(names)
    }

    /// Finds our record set with this ID. `resource` supplies its DNS name; if it is `None`, all zones are searched.
    pub(super) async fn find(
        &self,
        id: &ResourceId,
        resource: Option<&Resource>,
    ) -> Result<Option<FoundName>, ApiError> {
        let is_ours = |found: &FoundName| {
            let ours = found.ours.as_ref();
            ours.is_some_and(|ours| ours.labels.id == *id)
        };
        let Some(resource) = resource else {
            return Ok(self.all_names().await?.into_iter().find(is_ours));
        };
        // An invalid name cannot exist.
        let Ok((origin, name)) = zone_and_any_name(resource) else {
            return Ok(None);
        };
        let Some(zone) = self.zone(&origin).await? else {
            return Ok(None);
        };
        Ok(Some(self.look_up(zone, &origin, &name).await?).filter(is_ours))
    }
}
