//! Volumes. They are attached when a server is created, and outlive it.

use super::catalog::{HetznerLocation, LOCATIONS};
use super::reference::chosen;
use super::refusal::{HetznerFields, HetznerRefusal, HetznerResult};
use super::store::{HetznerEffect, HetznerVolume};
use super::{FakeHetzner, VendorContext, labels, listing};
use crate::wire::VendorResponse;
use serde_json::{Value, json};

impl FakeHetzner {
    pub(super) fn list_volumes(
        &self,
        context: &VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let all = self.store.volumes.values();
        let all = all.map(|it| (it.base.listed, self.show_volume(it)));
        let all = self.account.listed(context, "volumes", all);
        listing::answer(context.request, "volumes", &["name", "status"], all)
    }

    fn volume(&self, id: u64) -> HetznerResult<&HetznerVolume> {
        let found = self.store.volumes.get(&id);
        found.ok_or_else(|| HetznerRefusal::not_found("volume", id))
    }

    /// Returns a volume that is neither being created nor attached.
    fn free_volume(&self, id: u64) -> HetznerResult<&HetznerVolume> {
        if self.locked(("volume", id)) {
            return Err(HetznerRefusal::locked("volume"));
        }
        if self.server_of(id).is_some() {
            let why = "the volume is attached to a server";
            return Err(HetznerRefusal::new(422, "service_error", why));
        }
        self.volume(id)
    }

    fn server_of(&self, volume: u64) -> Option<u64> {
        let mut all = self.store.servers.values();
        Some(all.find(|it| it.volumes.contains(&volume))?.base.id)
    }

    pub(super) fn get_volume(&self, id: u64) -> HetznerResult<VendorResponse> {
        let shown = self.show_volume(self.volume(id)?);
        Ok(VendorResponse::new(200, json!({"volume": shown})))
    }

    /// The limits of name and size are from the API reference, "Create a Volume".
    pub(super) fn create_volume(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, gib) = (fields.name(64)?, fields.number("size")?);
        if !(10..=10_240).contains(&gib) {
            return fields.wrong("size", "must be between 10 and 10240");
        }
        let location = chosen(&fields, "location", LOCATIONS.iter(), |it| (it.id, it.name))?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        let all = self.store.volumes.values().map(|it| &it.base);
        self.unused(all, &name, "volume", None)?;
        let base = self.base(context, "volume", name, labels);
        let on = [("volume", base.id)];
        let action = self.begin_short(context, "create_volume", &on, HetznerEffect::Nothing);
        let volume = HetznerVolume {
            base,
            gib,
            location,
        };
        let body = json!({
            "volume": self.show_volume(&volume),
            "action": self.show_action(context.now, action),
            "next_actions": [],
        });
        self.store.volumes.insert(volume.base.id, volume);
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn update_volume(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = Self::renamed(&fields, &self.volume(id)?.base)?;
        let all = self.store.volumes.values().map(|it| &it.base);
        self.unused(all, &name, "volume", Some(id))?;
        let base = &mut self.store.volumes.get_mut(&id).expect("it was found").base;
        (base.name, base.labels) = (name, labels);
        self.get_volume(id)
    }

    pub(super) fn delete_volume(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let shown = self.show_volume(self.free_volume(id)?);
        let volume = self.store.volumes.remove(&id).expect("it was found");
        self.account
            .keep_listed(context, "volume", "volumes", &volume.base.name, shown);
        Ok(VendorResponse::nothing())
    }

    /// Returns the volumes that a new server names.
    pub(super) fn wanted_volumes(
        &self,
        fields: &HetznerFields,
        location: &HetznerLocation,
    ) -> HetznerResult<Vec<u64>> {
        let ids = fields.numbers("volumes")?;
        for id in &ids {
            if self.free_volume(*id)?.location.id != location.id {
                return fields.wrong("volumes", "must be in the location of the server");
            }
        }
        Ok(ids)
    }

    fn show_volume(&self, volume: &HetznerVolume) -> Value {
        let (base, id) = (&volume.base, volume.base.id);
        let status = if self.locked(("volume", id)) {
            "creating"
        } else {
            "available"
        };
        json!({
            "id": id,
            "name": base.name,
            "labels": base.labels,
            "created": self.account.calendar.timestamp(base.made),
            "status": status,
            "size": volume.gib,
            "format": null,
            "location": volume.location.shown(),
            "server": self.server_of(id),
            "assignee": self.server_of(id).map(|id| json!({"id": id, "type": "server"})),
            "linux_device": format!("/dev/disk/by-id/scsi-0HC_Volume_{id}"),
            "protection": {"delete": base.protected},
        })
    }
}
