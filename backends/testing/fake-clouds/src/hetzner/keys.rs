//! SSH keys.

use super::refusal::{self, HetznerFields};
use super::store::{HetznerKey, HetznerKind};
use super::{FakeHetzner, VendorContext, labels};
use crate::key_fingerprint::fingerprint;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    pub(super) fn create_key(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        let public_key = fields.text("public_key")?.trim().to_owned();
        let Some(fingerprint) = fingerprint(&public_key) else {
            return fields.reject("public_key", "is not an SSH public key");
        };
        let labels = labels::read(&fields)?.unwrap_or_default();
        self.check_name_unused(HetznerKind::SshKey, &name, None)?;
        if self
            .store
            .keys
            .values()
            .any(|it| it.fingerprint == fingerprint)
        {
            return Err(refusal::duplicate("SSH key", "public_key"));
        }
        let base = self.new_object(context, "ssh_key", name, labels);
        let key = HetznerKey {
            base,
            public_key,
            fingerprint,
        };
        let body = self.key_json(&key);
        self.store.keys.insert(key.base.id, key);
        Ok(VendorResponse::new(201, json!({"ssh_key": body})))
    }

    pub(super) fn key_json(&self, key: &HetznerKey) -> Value {
        json!({
            "id": key.base.id,
            "name": key.base.name,
            "labels": key.base.labels,
            "created": self.account.calendar.timestamp(key.base.created_at),
            "public_key": key.public_key,
            "fingerprint": key.fingerprint,
        })
    }
}
