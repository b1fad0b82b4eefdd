//! SSH keys of the account.

use super::refusal::{self, DigitalOceanFields};
use super::store::DigitalOceanKey;
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::key_fingerprint::fingerprint;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeDigitalOcean {
    /// Finds a key by its ID or fingerprint.
    fn key(&self, reference: &str) -> VendorResult<&DigitalOceanKey> {
        let mut all = self.store.keys.values();
        let found = all.find(|key| key.fingerprint == reference || key.id.to_string() == reference);
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn list_keys(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let all = self.store.keys.values();
        let all = all.map(|it| (it.listed_from, key_json(it)));
        let all = self.account.listed(context, "ssh_keys", all);
        listing::respond(context.request, "ssh_keys", all)
    }

    pub(super) fn get_key(&self, reference: &str) -> VendorResult<VendorResponse> {
        let body = key_json(self.key(reference)?);
        Ok(VendorResponse::new(200, json!({ "ssh_key": body })))
    }

    pub(super) fn create_key(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.text("name")?.to_owned();
        let public_key = fields.text("public_key")?.trim().to_owned();
        let Some(fingerprint) = fingerprint(&public_key) else {
            return fields.reject("public_key", "is not an SSH public key");
        };
        let mut all = self.store.keys.values();
        if all.any(|key| key.fingerprint == fingerprint) {
            let why = "SSH Key is already in use on your account";
            return Err(refusal::unprocessable(why));
        }
        let listed_from = self.account.register(context, "ssh_key", &name);
        let key = DigitalOceanKey {
            id: self.store.next_id(),
            listed_from,
            name,
            public_key,
            fingerprint,
        };
        let body = key_json(&key);
        self.store.keys.insert(key.id, key);
        Ok(VendorResponse::new(201, json!({ "ssh_key": body })))
    }

    pub(super) fn update_key(
        &mut self,
        context: &VendorContext<'_>,
        reference: &str,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.text("name")?.to_owned();
        let id = self.key(reference)?.id;
        self.store.keys.get_mut(&id).expect("it was found").name = name;
        self.get_key(reference)
    }

    pub(super) fn delete_key(
        &mut self,
        context: &mut VendorContext<'_>,
        reference: &str,
    ) -> VendorResult<VendorResponse> {
        let key = self.key(reference)?;
        let (id, name, body) = (key.id, key.name.clone(), key_json(key));
        self.store.keys.remove(&id);
        self.account
            .keep_listed(context, "ssh_key", "ssh_keys", &name, body);
        Ok(VendorResponse::no_content())
    }
}

fn key_json(key: &DigitalOceanKey) -> Value {
    json!({
        "id": key.id,
        "fingerprint": key.fingerprint,
        "public_key": key.public_key,
        "name": key.name,
    })
}
