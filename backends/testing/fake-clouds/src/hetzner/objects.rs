//! The operations that all kinds of objects share: list, get, rename and delete.

use super::labels::{self, HetznerLabels};
use super::refusal::{self, HetznerFields};
use super::store::{HetznerKind, HetznerObject};
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    /// Registers a new object, and returns the fields that all kinds have.
    pub(super) fn new_object(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static str,
        name: String,
        labels: HetznerLabels,
    ) -> HetznerObject {
        HetznerObject {
            id: self.store.next_id(),
            listed_from: self.account.register(context, kind, &name),
            created_at: context.now,
            protected: false,
            name,
            labels,
        }
    }

    /// Refuses a name that another object of the same kind has.
    pub(super) fn check_name_unused(
        &self,
        kind: HetznerKind,
        name: &str,
        own_id: Option<u64>,
    ) -> VendorResult<()> {
        let mut all = self.store.objects(kind).into_iter();
        if !all.any(|base| base.name == name && Some(base.id) != own_id) {
            return Ok(());
        }
        let noun = if kind == HetznerKind::SshKey {
            "SSH key"
        } else {
            kind.singular()
        };
        Err(refusal::duplicate(noun, "name"))
    }

    pub(super) fn object(&self, kind: HetznerKind, id: u64) -> VendorResult<&HetznerObject> {
        let found = self.store.objects(kind).into_iter().find(|it| it.id == id);
        found.ok_or_else(|| refusal::not_found(kind.singular(), id))
    }

    fn object_json(&self, kind: HetznerKind, id: u64) -> Value {
        match kind {
            HetznerKind::Server => self.server_json(id),
            HetznerKind::Volume => self.volume_json(&self.store.volumes[&id]),
            HetznerKind::Network => self.network_json(&self.store.networks[&id]),
            HetznerKind::Firewall => self.firewall_json(&self.store.firewalls[&id]),
            HetznerKind::SshKey => self.key_json(&self.store.keys[&id]),
            HetznerKind::PlacementGroup => self.group_json(id),
            HetznerKind::PrimaryIp => self.primary_json(&self.store.primary_ips[&id]),
        }
    }

    pub(super) fn list_objects(
        &self,
        context: &VendorContext<'_>,
        kind: HetznerKind,
    ) -> VendorResult<VendorResponse> {
        let filters: &[&str] = match kind {
            HetznerKind::Server | HetznerKind::Volume => &["name", "status"],
            HetznerKind::Network | HetznerKind::Firewall => &["name"],
            HetznerKind::SshKey => &["name", "fingerprint"],
            HetznerKind::PlacementGroup => &["name", "type"],
            HetznerKind::PrimaryIp => &["name", "ip"],
        };
        let all = self.store.objects(kind).into_iter();
        let all = all.map(|it| (it.listed_from, self.object_json(kind, it.id)));
        let all = self.account.listed(context, kind.plural(), all);
        listing::respond(context.request, kind.plural(), filters, all)
    }

    pub(super) fn get_object(&self, kind: HetznerKind, id: u64) -> VendorResult<VendorResponse> {
        self.object(kind, id)?;
        let (key, body) = (kind.singular(), self.object_json(kind, id));
        Ok(VendorResponse::new(200, json!({ key: body })))
    }

    /// Returns the name and the labels that an object has after an update.
    pub(super) fn name_and_labels(
        &self,
        fields: &HetznerFields,
        kind: HetznerKind,
        id: u64,
    ) -> VendorResult<(String, HetznerLabels)> {
        let base = self.object(kind, id)?;
        let name = match fields.get("name") {
            Some(_) => fields.name(128)?,
            None => base.name.clone(),
        };
        let labels = labels::read(fields)?;
        Ok((name, labels.unwrap_or_else(|| base.labels.clone())))
    }

    /// Sets the name and the labels, unless another object has the name.
    pub(super) fn rename(
        &mut self,
        kind: HetznerKind,
        id: u64,
        name: String,
        labels: HetznerLabels,
    ) -> VendorResult<()> {
        self.check_name_unused(kind, &name, Some(id))?;
        let base = self.store.object_mut(kind, id).expect("it was found");
        (base.name, base.labels) = (name, labels);
        Ok(())
    }

    /// Updates an object whose only mutable fields are the name and the labels.
    pub(super) fn update_object(
        &mut self,
        context: &VendorContext<'_>,
        kind: HetznerKind,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = self.name_and_labels(&fields, kind, id)?;
        self.rename(kind, id, name, labels)?;
        self.get_object(kind, id)
    }

    /// Deletes an object immediately. Lists may still show it for a while.
    pub(super) fn delete_object(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: HetznerKind,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let name = self.object(kind, id)?.name.clone();
        let body = self.object_json(kind, id);
        self.store.remove(kind, id);
        self.account
            .keep_listed(context, kind.singular(), kind.plural(), &name, body);
        Ok(VendorResponse::no_content())
    }
}
