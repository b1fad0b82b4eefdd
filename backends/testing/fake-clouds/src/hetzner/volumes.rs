//! Volumes, which are attached when a server is created and outlive the server.

use super::catalog::{HetznerLocation, LOCATIONS};
use super::reference::resolve;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerEffect, HetznerKind, HetznerVolume};
use super::{FakeHetzner, VendorContext, labels};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    fn volume(&self, id: u64) -> VendorResult<&HetznerVolume> {
        let found = self.store.volumes.get(&id);
        found.ok_or_else(|| refusal::not_found("volume", id))
    }

    /// Returns a volume, or refuses the request if the volume is being created or is attached.
    fn free_volume(&self, id: u64) -> VendorResult<&HetznerVolume> {
        if self.is_locked(("volume", id)) {
            return Err(refusal::locked("volume"));
        }
        if self.server_of(id).is_some() {
            let why = "the volume is attached to a server";
            return Err(VendorRefusal::coded(422, "service_error", why));
        }
        self.volume(id)
    }

    fn server_of(&self, volume: u64) -> Option<u64> {
        let mut all = self.store.servers.values();
        Some(all.find(|it| it.volumes.contains(&volume))?.base.id)
    }

    /// Creates a volume. The limits on its name and size are from the API reference, "Create a Volume".
    pub(super) fn create_volume(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, gib) = (fields.name(64)?, fields.number("size")?);
        if !(10..=10_240).contains(&gib) {
            return fields.reject("size", "must be between 10 and 10240");
        }
        let location = resolve(&fields, "location", LOCATIONS.iter(), |it| (it.id, it.name))?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        self.check_name_unused(HetznerKind::Volume, &name, None)?;
        let base = self.new_object(context, "volume", name, labels);
        let subjects = [("volume", base.id)];
        let action =
            self.start_short_action(context, "create_volume", &subjects, HetznerEffect::Nothing);
        let volume = HetznerVolume {
            base,
            gib,
            location,
        };
        let body = json!({
            "volume": self.volume_json(&volume),
            "action": self.action_json(context.now, action),
            "next_actions": [],
        });
        self.store.volumes.insert(volume.base.id, volume);
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn delete_volume(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        self.free_volume(id)?;
        self.delete_object(context, HetznerKind::Volume, id)
    }

    /// Returns the volumes that a new server requests.
    pub(super) fn requested_volumes(
        &self,
        fields: &HetznerFields,
        location: &HetznerLocation,
    ) -> VendorResult<Vec<u64>> {
        let ids = fields.numbers("volumes")?;
        for id in &ids {
            if self.free_volume(*id)?.location.id != location.id {
                return fields.reject("volumes", "must be in the location of the server");
            }
        }
        Ok(ids)
    }

    pub(super) fn volume_json(&self, volume: &HetznerVolume) -> Value {
        let (base, id) = (&volume.base, volume.base.id);
        let status = if self.is_locked(("volume", id)) {
            "creating"
        } else {
            "available"
        };
        json!({
            "id": id,
            "name": base.name,
            "labels": base.labels,
            "created": self.account.calendar.timestamp(base.created_at),
            "status": status,
            "size": volume.gib,
            "format": null,
            "location": volume.location.to_json(),
            "server": self.server_of(id),
            "assignee": self.server_of(id).map(|id| json!({"id": id, "type": "server"})),
            "linux_device": format!("/dev/disk/by-id/scsi-0HC_Volume_{id}"),
            "protection": {"delete": base.protected},
        })
    }
}
