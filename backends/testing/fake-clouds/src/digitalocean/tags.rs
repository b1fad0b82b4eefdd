//! Tags of droplets. A tag outlives its droplets, and a deleted tag is removed from all objects.

use super::refusal::{self, DigitalOceanFields};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Returns whether a tag is valid: 1 to 255 letters, digits, colons, dashes and underscores.
pub(super) fn is_valid_tag(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b":-_".contains(&byte);
    !text.is_empty() && text.len() <= 255 && text.bytes().all(is_allowed)
}

impl FakeDigitalOcean {
    /// Creates the tag if it does not exist, and returns its original spelling.
    pub(super) fn ensure_tag(&mut self, name: &str) -> String {
        if let Some(existing) = self.store.canonical_tag(name) {
            return existing;
        }
        let id = self.store.next_id();
        self.store.tags.insert(name.to_owned(), id);
        self.account.count_creation("tag", name);
        name.to_owned()
    }

    fn require_tag(&self, name: &str) -> VendorResult<String> {
        let exists = self.store.tags.contains_key(name);
        exists
            .then(|| name.to_owned())
            .ok_or_else(refusal::not_found)
    }

    pub(super) fn list_tags(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let all = self.store.tags.keys().map(|name| self.tag_json(name));
        listing::respond(context.request, "tags", all.collect())
    }

    pub(super) fn get_tag(&self, name: &str) -> VendorResult<VendorResponse> {
        let body = self.tag_json(&self.require_tag(name)?);
        Ok(VendorResponse::new(200, json!({ "tag": body })))
    }

    pub(super) fn create_tag(
        &mut self,
        context: &VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.text("name")?.to_owned();
        if !is_valid_tag(&name) {
            return fields.reject(
                "name",
                "may only have letters, digits, colons, dashes and _",
            );
        }
        let name = self.ensure_tag(&name);
        Ok(VendorResponse::new(
            201,
            json!({"tag": self.tag_json(&name)}),
        ))
    }

    pub(super) fn delete_tag(&mut self, name: &str) -> VendorResult<VendorResponse> {
        let name = self.require_tag(name)?;
        self.store.tags.remove(&name);
        for droplet in self.store.droplets.values_mut() {
            droplet.tags.remove(&name);
        }
        for firewall in self.store.firewalls.values_mut() {
            firewall.tags.remove(&name);
        }
        Ok(VendorResponse::no_content())
    }

    /// Adds a tag to droplets, or removes it from them.
    pub(super) fn retag(
        &mut self,
        context: &VendorContext<'_>,
        name: &str,
        should_add: bool,
    ) -> VendorResult<VendorResponse> {
        let name = self.require_tag(name)?;
        let fields = DigitalOceanFields::read(&context.request.body)?;
        fields.required_list("resources")?;
        for resource in fields.objects("resources")? {
            let id = resource.text("resource_id")?.parse().unwrap_or_default();
            let droplet = self.store.droplets.get_mut(&id);
            let (Some(droplet), "droplet") = (droplet, resource.text("resource_type")?) else {
                return Err(refusal::not_found());
            };
            if should_add {
                droplet.tags.insert(name.clone())
            } else {
                droplet.tags.remove(&name)
            };
        }
        Ok(VendorResponse::no_content())
    }

    fn tag_json(&self, name: &str) -> Value {
        let droplets = self.store.droplets.values();
        let count = droplets.filter(|it| it.tags.contains(name)).count();
        json!({"name": name, "resources": {"count": count, "droplets": {"count": count}}})
    }
}
