//! Placement groups.

use super::refusal::{HetznerFields, HetznerRefusal, HetznerResult};
use super::store::{HetznerEffect, HetznerStatus, PlacementGroup};
use super::{FakeHetzner, VendorContext, labels, listing};
use crate::wire::VendorResponse;
use serde_json::{Value, json};

impl FakeHetzner {
    pub(super) fn list_groups(&self, context: &VendorContext<'_>) -> HetznerResult<VendorResponse> {
        let all = self.store.groups.values();
        let all = all.map(|it| (it.base.listed, self.show_group(it.base.id)));
        let all = self.account.listed(context, "placement_groups", all);
        listing::answer(context.request, "placement_groups", &["name", "type"], all)
    }

    fn group(&self, id: u64) -> HetznerResult<&PlacementGroup> {
        let found = self.store.groups.get(&id);
        found.ok_or_else(|| HetznerRefusal::not_found("placement_group", id))
    }

    pub(super) fn get_group(&self, id: u64) -> HetznerResult<VendorResponse> {
        self.group(id)?;
        let body = json!({"placement_group": self.show_group(id)});
        Ok(VendorResponse::new(200, body))
    }

    pub(super) fn create_group(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        if fields.text("type")? != "spread" {
            return fields.wrong("type", "must be spread");
        }
        let labels = labels::read(&fields)?.unwrap_or_default();
        let all = self.store.groups.values().map(|it| &it.base);
        self.unused(all, &name, "placement_group", None)?;
        let base = self.base(context, "placement_group", name, labels);
        let id = base.id;
        self.store.groups.insert(id, PlacementGroup { base });
        let body = json!({"placement_group": self.show_group(id), "action": null});
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn update_group(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = Self::renamed(&fields, &self.group(id)?.base)?;
        let all = self.store.groups.values().map(|it| &it.base);
        self.unused(all, &name, "placement_group", Some(id))?;
        let base = &mut self.store.groups.get_mut(&id).expect("it was found").base;
        (base.name, base.labels) = (name, labels);
        self.get_group(id)
    }

    pub(super) fn delete_group(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let name = self.group(id)?.base.name.clone();
        let shown = self.show_group(id);
        for server in self.store.servers.values_mut() {
            server.group = server.group.filter(|group| *group != id);
        }
        self.store.groups.remove(&id);
        self.account
            .keep_listed(context, "placement_group", "placement_groups", &name, shown);
        Ok(VendorResponse::nothing())
    }

    pub(super) fn join_group(
        &mut self,
        context: &mut VendorContext<'_>,
        server: u64,
        fields: &HetznerFields,
    ) -> HetznerResult<u64> {
        let group = fields.number("placement_group")?;
        self.group(group)?;
        let member = self.store.servers.get_mut(&server).expect("it was found");
        if member.group.is_some() {
            let why = "the server is already in a placement group";
            return Err(HetznerRefusal::new(422, "already_in_placement_group", why));
        }
        if member.status != HetznerStatus::Off {
            let why = "the server must be stopped";
            return Err(HetznerRefusal::new(422, "server_not_stopped", why));
        }
        member.group = Some(group);
        let on = [("server", server), ("placement_group", group)];
        Ok(self.begin_short(
            context,
            "add_to_placement_group",
            &on,
            HetznerEffect::Nothing,
        ))
    }

    pub(super) fn leave_group(&mut self, context: &mut VendorContext<'_>, server: u64) -> u64 {
        let member = self.store.servers.get_mut(&server).expect("it was found");
        member.group = None;
        let on = [("server", server)];
        self.begin_short(
            context,
            "remove_from_placement_group",
            &on,
            HetznerEffect::Nothing,
        )
    }

    pub(super) fn show_group(&self, id: u64) -> Value {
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
            "created": self.account.calendar.timestamp(base.made),
        })
    }
}
