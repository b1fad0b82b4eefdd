//! VPCs, the private networks of a region. A region's first VPC is its default until another VPC is made the default.

use super::catalog::region;
use super::refusal::{self, DigitalOceanFields};
use super::store::{Vpc, id_from_uuid, uuid};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
    !name.is_empty() && name.bytes().all(is_allowed)
}

fn parse_description(fields: &DigitalOceanFields) -> VendorResult<Option<String>> {
    let text = fields.maybe_text("description")?;
    if text.is_some_and(|text| text.chars().count() > 255) {
        return fields.reject("description", "must not be longer than 255 characters");
    }
    Ok(text.map(str::to_owned))
}

impl FakeDigitalOcean {
    fn vpc(&self, id: &str) -> VendorResult<&Vpc> {
        let found = id_from_uuid(id).and_then(|id| self.store.vpcs.get(&id));
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn list_vpcs(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let all = self.store.vpcs.values();
        let all = all.map(|it| (it.listed_from, self.vpc_json(it)));
        let all = self.account.listed(context, "vpcs", all);
        listing::respond(context.request, "vpcs", all)
    }

    pub(super) fn get_vpc(&self, id: &str) -> VendorResult<VendorResponse> {
        let body = self.vpc_json(self.vpc(id)?);
        Ok(VendorResponse::new(200, json!({ "vpc": body })))
    }

    pub(super) fn create_vpc(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = self.parse_name(&fields, None)?;
        let Some(region) = region(fields.text("region")?) else {
            return fields.reject("region", "is invalid");
        };
        let ip_range = match fields.maybe_cidr("ip_range")? {
            Some(ip_range) => self.check_range(&fields, ip_range)?,
            None => self.free_block(),
        };
        let description = parse_description(&fields)?.unwrap_or_default();
        let listed_from = self.account.register(context, "vpc", &name);
        let vpc = Vpc {
            id: self.store.next_id(),
            created_at: context.now,
            listed_from,
            is_default: self.store.vpcs.values().all(|vpc| vpc.region != region),
            description,
            region,
            ip_range,
            name,
        };
        let body = self.vpc_json(&vpc);
        self.store.vpcs.insert(vpc.id, vpc);
        Ok(VendorResponse::new(201, json!({ "vpc": body })))
    }

    fn parse_name(&self, fields: &DigitalOceanFields, own_id: Option<u64>) -> VendorResult<String> {
        let name = fields.text("name")?.to_owned();
        if !is_valid_name(&name) {
            return fields.reject("name", "may only have letters, digits, dashes and periods");
        }
        let mut others = self.store.vpcs.values();
        if others.any(|vpc| vpc.name == name && Some(vpc.id) != own_id) {
            Err(VendorRefusal::new(
                409,
                "A VPC with this name already exists.",
            ))
        } else {
            Ok(name)
        }
    }

    /// Refuses invalid and overlapping ranges.
    fn check_range(&self, fields: &DigitalOceanFields, block: Ipv4Net) -> VendorResult<Ipv4Net> {
        let is_private = block.network().is_private() && block.broadcast().is_private();
        if !is_private || !(16..=28).contains(&block.prefix_len()) {
            return fields.reject("ip_range", "must be private and between a /16 and a /28");
        }
        let overlaps = |vpc: &Vpc| vpc.ip_range.contains(&block) || block.contains(&vpc.ip_range);
        if self.store.vpcs.values().any(overlaps) {
            fields.reject(
                "ip_range",
                "overlaps with another VPC network in your account",
            )
        } else {
            Ok(block)
        }
    }

    /// Returns the first free /20, starting at 10.100.0.0.
    fn free_block(&self) -> Ipv4Net {
        let first = u32::from(Ipv4Addr::new(10, 100, 0, 0));
        let blocks = (0..).map(|nth| Ipv4Net::new((first + (nth << 12)).into(), 20));
        let mut blocks = blocks.map(|block| block.expect("a prefix of 20 bits"));
        let is_free = |block: &Ipv4Net| {
            let mut all = self.store.vpcs.values();
            all.all(|vpc| !vpc.ip_range.contains(block) && !block.contains(&vpc.ip_range))
        };
        blocks.find(is_free).expect("an account has few VPCs")
    }

    /// Updates the name, the description and the default flag. With `is_put`, the name is required.
    pub(super) fn update_vpc(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
        is_put: bool,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let vpc = self.vpc(id)?;
        let (vpc_id, region) = (vpc.id, vpc.region);
        let name = if is_put || fields.get("name").is_some() {
            self.parse_name(&fields, Some(vpc_id))?
        } else {
            vpc.name.clone()
        };
        let new_description = parse_description(&fields)?;
        let is_default = fields.flag("default", vpc.is_default)?;
        if vpc.is_default && !is_default {
            return fields.reject("default", "cannot be set to false");
        }
        for vpc in self
            .store
            .vpcs
            .values_mut()
            .filter(|vpc| vpc.region == region)
        {
            vpc.is_default = if is_default {
                vpc.id == vpc_id
            } else {
                vpc.is_default
            };
        }
        let vpc = self.store.vpcs.get_mut(&vpc_id).expect("it was found");
        vpc.name = name;
        vpc.description = new_description.unwrap_or_else(|| vpc.description.clone());
        self.get_vpc(id)
    }

    pub(super) fn delete_vpc(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let vpc = self.vpc(id)?;
        if vpc.is_default {
            return Err(VendorRefusal::new(403, "Can not delete default VPCs"));
        }
        let (id, name, body) = (vpc.id, vpc.name.clone(), self.vpc_json(vpc));
        if self
            .store
            .droplets
            .values()
            .any(|droplet| droplet.vpc == id)
        {
            return Err(VendorRefusal::new(409, "Can not delete VPC with members"));
        }
        self.store.vpcs.remove(&id);
        self.account
            .keep_listed(context, "vpc", "vpcs", &name, body);
        Ok(VendorResponse::no_content())
    }

    pub(super) fn list_members(
        &self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let id = self.vpc(id)?.id;
        let kind = context.request.parameter("resource_type");
        let droplets = self.store.droplets.values();
        let members = droplets.filter(|it| it.vpc == id && kind.is_none_or(|it| it == "droplet"));
        let entries = members.map(|it| {
            let created_at = self.account.calendar.timestamp(it.created_at);
            json!({"name": it.name, "urn": format!("do:droplet:{}", it.id), "created_at": created_at})
        });
        listing::respond(context.request, "members", entries.collect())
    }

    fn vpc_json(&self, vpc: &Vpc) -> Value {
        let id = uuid(vpc.id);
        json!({
            "id": id,
            "urn": format!("do:vpc:{id}"),
            "name": vpc.name,
            "description": vpc.description,
            "region": vpc.region,
            "ip_range": vpc.ip_range,
            "default": vpc.is_default,
            "created_at": self.account.calendar.timestamp(vpc.created_at),
        })
    }
}
