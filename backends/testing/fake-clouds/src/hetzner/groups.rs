//! Placement groups.

use super::refusal::HetznerFields;
use super::store::{HetznerEffect, HetznerKind, HetznerStatus, PlacementGroup};
use super::{FakeHetzner, VendorContext, labels};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    pub(super) fn create_group(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        if fields.text("type")? != "spread" {
            return fields.reject("type", "must be spread");
        }
        let labels = labels::read(&fields)?.unwrap_or_default();
        self.check_name_unused(HetznerKind::PlacementGroup, &name, None)?;
        let base = self.new_object(context, "placement_group", name, labels);
        let id = base.id;
        self.store.groups.insert(id, PlacementGroup { base });
        let body = json!({"placement_group": self.group_json(id), "action": null});
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn delete_group(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        // Delete the group before removing its servers from it, so that stale lists still show the group's members.
        let response = self.delete_object(context, HetznerKind::PlacementGroup, id)?;
        for server in self.store.servers.values_mut() {
            server.group = server.group.filter(|group| *group != id);
        }
        Ok(response)
    }

    pub(super) fn join_group(
        &mut self,
        context: &mut VendorContext<'_>,
        server: u64,
        fields: &HetznerFields,
    ) -> VendorResult<u64> {
        let group = fields.number("placement_group")?;
        self.object(HetznerKind::PlacementGroup, group)?;
        let member = self.store.servers.get_mut(&server).expect("it was found");
        if member.group.is_some() {
            let why = "the server is already in a placement group";
            return Err(VendorRefusal::coded(422, "already_in_placement_group", why));
        }
        if member.status != HetznerStatus::Off {
            let why = "the server must be stopped";
            return Err(VendorRefusal::coded(422, "server_not_stopped", why));
        }
        member.group = Some(group);
        let subjects = [("server", server), ("placement_group", group)];
        Ok(self.start_short_action(
            context,
            "add_to_placement_group",
            &subjects,
            HetznerEffect::Nothing,
        ))
    }

    pub(super) fn leave_group(&mut self, context: &mut VendorContext<'_>, server: u64) -> u64 {
        let member = self.store.servers.get_mut(&server).expect("it was found");
        member.group = None;
        let subjects = [("server", server)];
        self.start_short_action(
            context,
            "remove_from_placement_group",
            &subjects,
            HetznerEffect::Nothing,
        )
    }

    pub(super) fn group_json(&self, id: u64) -> Value {
        let base = &self.store.groups[&id].base;
        let members = self
            .store
            .servers
            .values()
            .filter(|it| it.group == Some(id));
        json!({
            "id": id,
            "name": base.name,
            "labels": base.labels,
            "type": "spread",
            "servers": members.map(|it| it.base.id).collect::<Vec<_>>(),
            "created": self.account.calendar.timestamp(base.created_at),
        })
    }
}
