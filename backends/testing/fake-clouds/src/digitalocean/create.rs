//! The creation of a droplet: validating the request, checking capacity, and starting the build.

use super::FakeDigitalOcean;
use super::catalog::{DropletImage, DropletSize, find_image, find_size, region};
use super::refusal::{self, DigitalOceanFields};
use super::store::{Droplet, DropletActionEnd, DropletStatus, id_from_uuid};
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The maximum size of user data (OpenAPI document, `user_data`).
const USER_DATA_BYTES: usize = 64 * 1024;

/// A validated request, with all names resolved.
struct DropletOrder {
    name: String,
    size: &'static DropletSize,
    image: &'static DropletImage,
    region: &'static str,
    vpc: u64,
    tags: BTreeSet<String>,
    user_data: Option<String>,
}

/// Returns whether a name has only letters, digits, dots and hyphens, and ends with a letter or a digit.
fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
    let end = name.bytes().last();
    name.len() <= 255
        && name.bytes().all(is_allowed)
        && end.is_some_and(|byte| byte.is_ascii_alphanumeric())
}

impl FakeDigitalOcean {
    pub(super) fn create_droplet(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let order = self.parse_order(&fields)?;
        self.check_availability(context, &order)?;
        let private_ip = self.free_address(order.vpc)?;
        let listed_from = self.account.register(context, "droplet", &order.name);
        let id = self.store.next_id();
        let tags = order.tags.iter().map(|tag| self.ensure_tag(tag)).collect();
        let droplet = Droplet {
            id,
            created_at: context.now,
            listed_from,
            status: DropletStatus::New,
            size: order.size,
            image: order.image,
            region: order.region,
            vpc: order.vpc,
            private_ip,
            public_ip: self.account.public_address(id),
            tags,
            user_data: order.user_data.clone(),
            name: order.name.clone(),
        };
        self.store.droplets.insert(id, droplet);
        let action = self.start_build(context, id, &order);
        let href = format!("https://api.digitalocean.com/v2/actions/{action}");
        let body = json!({
            "droplet": self.droplet_json(&self.store.droplets[&id]),
            "links": {"actions": [{"id": action, "rel": "create", "href": href}]},
        });
        Ok(VendorResponse::new(202, body))
    }

    fn parse_order(&self, fields: &DigitalOceanFields) -> VendorResult<DropletOrder> {
        let name = fields.text("name")?.to_owned();
        if !is_valid_name(&name) {
            return fields.reject("name", "must be a valid hostname");
        }
        let Some(size) = find_size(fields.text("size")?) else {
            return fields.reject("size", "is invalid");
        };
        let Some(image) = fields.get("image").and_then(find_image) else {
            return fields.reject("image", "is invalid");
        };
        let Some(region) = region(fields.text("region")?) else {
            return fields.reject("region", "is invalid");
        };
        let user_data = fields.maybe_text("user_data")?.map(str::to_owned);
        if user_data
            .as_ref()
            .is_some_and(|text| text.len() > USER_DATA_BYTES)
        {
            return fields.reject("user_data", "must not be longer than 64 KiB");
        }
        for key in fields.list("ssh_keys")? {
            if self.find_key(key).is_none() {
                let why = format!("{key} are invalid key identifiers for Droplet creation.");
                return Err(refusal::unprocessable(why));
            }
        }
        let tags = fields.texts("tags")?;
        if let Some(invalid) = tags.iter().find(|tag| !super::tags::is_valid_tag(tag)) {
            return fields.reject("tags", &format!("has {invalid}, which is no tag"));
        }
        Ok(DropletOrder {
            vpc: self.requested_vpc(fields, region)?,
            tags: tags.into_iter().collect(),
            name,
            size,
            image,
            region,
            user_data,
        })
    }

    /// Returns the VPC that the request names, or else the region's default VPC.
    fn requested_vpc(&self, fields: &DigitalOceanFields, region: &str) -> VendorResult<u64> {
        let mut in_region = self.store.vpcs.values().filter(|vpc| vpc.region == region);
        let found = match fields.maybe_text("vpc_uuid")? {
            Some(uuid) => in_region.find(|vpc| Some(vpc.id) == id_from_uuid(uuid)),
            None => in_region.find(|vpc| vpc.is_default),
        };
        let id = found.map(|vpc| vpc.id);
        id.ok_or_else(|| refusal::unprocessable("The VPC is not there, or is in another region."))
    }

    /// Returns the first free address of a VPC after the gateway's.
    fn free_address(&self, vpc: u64) -> VendorResult<Ipv4Addr> {
        let droplets = self.store.droplets.values();
        let in_vpc = droplets.filter(|droplet| droplet.vpc == vpc);
        let taken: BTreeSet<Ipv4Addr> = in_vpc.map(|droplet| droplet.private_ip).collect();
        let mut all = self.store.vpcs[&vpc].ip_range.hosts().skip(1);
        let free = all.find(|address| !taken.contains(address));
        free.ok_or_else(|| refusal::unprocessable("The VPC has no address left."))
    }

    /// Refuses a valid request if the account's quota is reached or the region has no capacity.
    fn check_availability(
        &self,
        context: &mut VendorContext<'_>,
        order: &DropletOrder,
    ) -> VendorResult<()> {
        let droplet_count = self.store.droplets.len() as u32;
        let target = VendorFaultTarget {
            region: order.region,
            machine_type: order.size.slug,
            ..context.target()
        };
        match self.account.shortage(context, target, droplet_count) {
            None => Ok(()),
            Some(MachineShortage::Quota) => {
                let why = "creating this/these droplet(s) will exceed your droplet limit";
                Err(refusal::unprocessable(why))
            }
            Some(MachineShortage::SoldOut(_)) => Err(refusal::unprocessable(
                "Size is not available in this region.",
            )),
        }
    }

    fn start_build(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        order: &DropletOrder,
    ) -> u64 {
        let target = VendorFaultTarget {
            region: order.region,
            machine_type: order.size.slug,
            ..context.target()
        };
        let (duration, succeeds) = self
            .account
            .build_time(context, target, "droplet", &order.name);
        let outcome = if succeeds {
            DropletActionEnd::Status(DropletStatus::Active)
        } else {
            DropletActionEnd::Failed
        };
        self.start_action(context.now, "create", id, duration, outcome)
    }

    /// Finds an SSH key by its ID or its fingerprint.
    fn find_key(&self, reference: &Value) -> Option<u64> {
        let mut all = self.store.keys.values();
        let found = all.find(|key| *reference == key.id || *reference == key.fingerprint)?;
        Some(found.id)
    }
}
