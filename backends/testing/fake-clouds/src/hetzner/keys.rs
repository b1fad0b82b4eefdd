//! SSH keys.

use super::refusal::{HetznerFields, HetznerRefusal, HetznerResult};
use super::store::HetznerKey;
use super::{FakeHetzner, VendorContext, labels, listing};
use crate::key_fingerprint::fingerprint;
use crate::wire::VendorResponse;
use serde_json::{Value, json};

impl FakeHetzner {
    pub(super) fn list_keys(&self, context: &VendorContext<'_>) -> HetznerResult<VendorResponse> {
        let all = self.store.keys.values();
        let all = all.map(|it| (it.base.listed, self.show_key(it)));
        let all = self.account.listed(context, "ssh_keys", all);
        listing::answer(context.request, "ssh_keys", &["name", "fingerprint"], all)
    }

    fn key(&self, id: u64) -> HetznerResult<&HetznerKey> {
        let found = self.store.keys.get(&id);
        found.ok_or_else(|| HetznerRefusal::not_found("ssh_key", id))
    }

    pub(super) fn get_key(&self, id: u64) -> HetznerResult<VendorResponse> {
        let shown = self.show_key(self.key(id)?);
        Ok(VendorResponse::new(200, json!({"ssh_key": shown})))
    }

    pub(super) fn create_key(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        let line = fields.text("public_key")?.trim().to_owned();
        let Some(fingerprint) = fingerprint(&line) else {
            return fields.wrong("public_key", "is not an SSH public key");
        };
        let labels = labels::read(&fields)?.unwrap_or_default();
        let all = self.store.keys.values().map(|it| &it.base);
        self.unused(all, &name, "SSH key", None)?;
        if self
            .store
            .keys
            .values()
            .any(|it| it.fingerprint == fingerprint)
        {
            return Err(HetznerRefusal::taken("SSH key", "public_key"));
        }
        let base = self.base(context, "ssh_key", name, labels);
        let key = HetznerKey {
            base,
            line,
            fingerprint,
        };
        let shown = self.show_key(&key);
        self.store.keys.insert(key.base.id, key);
        Ok(VendorResponse::new(201, json!({"ssh_key": shown})))
    }

    pub(super) fn update_key(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = Self::renamed(&fields, &self.key(id)?.base)?;
        let all = self.store.keys.values().map(|it| &it.base);
        self.unused(all, &name, "SSH key", Some(id))?;
        let base = &mut self.store.keys.get_mut(&id).expect("it was found").base;
        (base.name, base.labels) = (name, labels);
        self.get_key(id)
    }

    pub(super) fn delete_key(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let key = self.key(id)?;
        let (name, shown) = (key.base.name.clone(), self.show_key(key));
        self.store.keys.remove(&id);
        self.account
            .keep_listed(context, "ssh_key", "ssh_keys", &name, shown);
        Ok(VendorResponse::nothing())
    }

    fn show_key(&self, key: &HetznerKey) -> Value {
        json!({
            "id": key.base.id,
            "name": key.base.name,
            "labels": key.base.labels,
            "created": self.account.calendar.timestamp(key.base.made),
            "public_key": key.line,
            "fingerprint": key.fingerprint,
        })
    }
}
