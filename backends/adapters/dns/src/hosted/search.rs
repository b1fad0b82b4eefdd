//! Finds names at a provider, and who owns them.

use super::found::{FoundName, mark_name, marked_name};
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

    /// A name in a zone that the provider has.
    pub(super) async fn look(
        &self,
        zone: HostedZone,
        origin: &Name,
        name: &Name,
    ) -> Result<FoundName, ApiError> {
        let sets = self.sets_at(&zone, name).await?;
        let marks = self.sets_at(&zone, &mark_name(name)?).await?;
        let mark = marks.into_iter().find(|set| set.kind == "TXT");
        Ok(FoundName::new(zone, origin, name, sets, mark, &self.owner))
    }

    /// All names that any cluster has created.
    pub(super) async fn all(&self) -> Result<Vec<FoundName>, ApiError> {
        let mut all = Vec::new();
        for origin in self.zones.all() {
            // A zone that the provider does not have has no names.
            let Some(zone) = self.zone(origin).await? else {
                continue;
            };
            let sets = self.api.record_sets(&zone, None).await?;
            for mark in sets.iter().filter(|set| set.kind == "TXT") {
                let name = marked_name(&mark.name);
                let Some(name) = name.filter(|name| origin.zone_of(name)) else {
                    continue;
                };
                let text = without_last_dot(&name);
                let at_name = sets
                    .iter()
                    .filter(|set| set.name == text)
                    .cloned()
                    .collect();
                let found = FoundName::new(
                    zone.clone(),
                    origin,
                    &name,
                    at_name,
                    Some(mark.clone()),
                    &self.owner,
                );
                all.push(found);
            }
        }
        Ok(all)
    }

    /// Our record set with this id. If the call does not say where it is, all are read.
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
            return Ok(self.all().await?.into_iter().find(is_ours));
        };
        // An invalid name cannot exist.
        let Ok((origin, name)) = zone_and_any_name(resource) else {
            return Ok(None);
        };
        let Some(zone) = self.zone(&origin).await? else {
            return Ok(None);
        };
        Ok(Some(self.look(zone, &origin, &name).await?).filter(is_ours))
    }
}
