//! Tags: words on droplets. They outlive their droplets, and a deleted tag is removed from all
//! objects.

use super::refusal::{self, DigitalOceanFields};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Letters, digits, colons, dashes and underscores, 255 at most.
pub(super) fn is_tag(text: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_alphanumeric() || b":-_".contains(&byte);
    !text.is_empty() && text.len() <= 255 && text.bytes().all(inner)
}

impl FakeDigitalOcean {
    /// Returns the tag as it was first written, and creates it if it is missing.
    pub(super) fn tag(&mut self, name: &str) -> String {
        if let Some(known) = self.store.canonical(name) {
            return known;
        }
        let id = self.store.next_id();
        self.store.tags.insert(name.to_owned(), id);
        self.account.count("tag", name);
        name.to_owned()
    }

    fn known_tag(&self, name: &str) -> VendorResult<String> {
        let known = self.store.tags.contains_key(name);
        known
            .then(|| name.to_owned())
            .ok_or_else(refusal::not_found)
    }

    pub(super) fn list_tags(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let all = self.store.tags.keys().map(|name| self.show_tag(name));
        listing::answer(context.request, "tags", all.collect())
    }

    pub(super) fn get_tag(&self, name: &str) -> VendorResult<VendorResponse> {
        let shown = self.show_tag(&self.known_tag(name)?);
        Ok(VendorResponse::new(200, json!({ "tag": shown })))
    }

    pub(super) fn create_tag(
        &mut self,
        context: &VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.text("name")?.to_owned();
        if !is_tag(&name) {
            return fields.wrong(
                "name",
                "may only have letters, digits, colons, dashes and _",
            );
        }
        let name = self.tag(&name);
        Ok(VendorResponse::new(
            201,
            json!({"tag": self.show_tag(&name)}),
        ))
    }

    pub(super) fn delete_tag(&mut self, name: &str) -> VendorResult<VendorResponse> {
        let name = self.known_tag(name)?;
        self.store.tags.remove(&name);
        for droplet in self.store.droplets.values_mut() {
            droplet.tags.remove(&name);
        }
        for firewall in self.store.firewalls.values_mut() {
            firewall.tags.remove(&name);
        }
        Ok(VendorResponse::nothing())
    }

    /// Adds a tag to droplets, or removes it.
    pub(super) fn retag(
        &mut self,
        context: &VendorContext<'_>,
        name: &str,
        on: bool,
    ) -> VendorResult<VendorResponse> {
        let name = self.known_tag(name)?;
        let fields = DigitalOceanFields::read(&context.request.body)?;
        fields.given_list("resources")?;
        for one in fields.objects("resources")? {
            let id = one.text("resource_id")?.parse().unwrap_or_default();
            let droplet = self.store.droplets.get_mut(&id);
            let (Some(droplet), "droplet") = (droplet, one.text("resource_type")?) else {
                return Err(refusal::not_found());
            };
            if on {
                droplet.tags.insert(name.clone())
            } else {
                droplet.tags.remove(&name)
            };
        }
        Ok(VendorResponse::nothing())
    }

    fn show_tag(&self, name: &str) -> Value {
        let droplets = self.store.droplets.values();
        let count = droplets.filter(|it| it.tags.contains(name)).count();
        json!({"name": name, "resources": {"count": count, "droplets": {"count": count}}})
    }
}
