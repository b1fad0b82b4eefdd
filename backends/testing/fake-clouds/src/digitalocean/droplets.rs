//! Lists, reads and deletes droplets.

use super::catalog::region_json;
use super::refusal;
use super::store::{Droplet, DropletActionEnd, DropletStatus, uuid};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

impl FakeDigitalOcean {
    /// Lists droplets. The filters for name and tag are case-insensitive.
    pub(super) fn list_droplets(
        &self,
        context: &VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let (name, tag) = (
            context.request.parameter("name"),
            context.request.parameter("tag_name"),
        );
        if name.is_some() && tag.is_some() {
            return Err(VendorRefusal::new(
                400,
                "name and tag_name cannot be combined",
            ));
        }
        let equals = |value: &Value, expected: &str| {
            let text = value.as_str();
            text.is_some_and(|text| text.eq_ignore_ascii_case(expected))
        };
        let all = self.store.droplets.values();
        let all = all.map(|it| (it.listed_from, self.droplet_json(it)));
        let mut all = self.account.listed(context, "droplets", all);
        all.retain(|droplet| {
            let mut tags = droplet["tags"].as_array().into_iter().flatten();
            name.is_none_or(|name| equals(&droplet["name"], name))
                && tag.is_none_or(|tag| tags.any(|known| equals(known, tag)))
        });
        listing::respond(context.request, "droplets", all)
    }

    pub(super) fn droplet(&self, id: &str) -> VendorResult<&Droplet> {
        let found = id.parse().ok();
        let found = found.and_then(|id: u64| self.store.droplets.get(&id));
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn get_droplet(&self, id: &str) -> VendorResult<VendorResponse> {
        let body = self.droplet_json(self.droplet(id)?);
        Ok(VendorResponse::new(200, json!({ "droplet": body })))
    }

    pub(super) fn delete_droplet(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let droplet = self.droplet(id)?;
        let (id, name) = (droplet.id, droplet.name.clone());
        self.check_unlocked(id)?;
        let duration = self.account.deletion_time(context, "droplet", &name);
        self.start_action(
            context.now,
            "destroy",
            id,
            duration,
            DropletActionEnd::Deleted,
        );
        Ok(VendorResponse::no_content())
    }

    /// Removes a droplet at the end of its deletion. Its tags stay in the account.
    pub(super) fn remove_droplet(&mut self, at: Time, id: u64) {
        let body = self.droplet_json(&self.store.droplets[&id]);
        let droplet = self.store.droplets.remove(&id).expect("it is removed once");
        let mut rng = self.account.rng("droplet", &droplet.name, "linger");
        let linger = rng.between(Span::ZERO, self.account.profile.lag);
        self.account.list_until(at + linger, "droplets", body);
        for firewall in self.store.firewalls.values_mut() {
            firewall.droplets.retain(|other| *other != id);
        }
    }

    pub(super) fn droplet_json(&self, droplet: &Droplet) -> Value {
        // A new droplet has no addresses yet.
        let addresses = match droplet.status {
            DropletStatus::New => json!([]),
            DropletStatus::Active | DropletStatus::Off => json!([
                {"ip_address": droplet.private_ip, "netmask": "255.255.0.0", "type": "private"},
                {
                    "ip_address": droplet.public_ip,
                    "netmask": self.account.public_range.netmask(),
                    "gateway": self.account.public_gateway(),
                    "type": "public",
                },
            ]),
        };
        json!({
            "id": droplet.id,
            "name": droplet.name,
            "memory": droplet.size.memory_mb,
            "vcpus": droplet.size.cores,
            "disk": droplet.size.disk_gb,
            "locked": self.is_locked(droplet.id),
            "status": droplet.status.as_str(),
            "kernel": null,
            "created_at": self.account.calendar.timestamp(droplet.created_at),
            "features": ["private_networking"],
            "backup_ids": [],
            "next_backup_window": null,
            "snapshot_ids": [],
            "image": droplet.image.to_json(),
            "volume_ids": [],
            "size": droplet.size.to_json(|_| true),
            "size_slug": droplet.size.slug,
            "networks": {"v4": addresses, "v6": []},
            "region": region_json(droplet.region),
            "tags": droplet.tags,
            "vpc_uuid": uuid(droplet.vpc),
        })
    }
}
