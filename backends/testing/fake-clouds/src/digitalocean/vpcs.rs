//! VPCs: private networks of a region. The first VPC of a region is its default until another one
//! becomes it.

use super::catalog::region;
use super::refusal::{self, DigitalOceanFields};
use super::store::{Vpc, of_uuid, uuid};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

fn is_name(name: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
    !name.is_empty() && name.bytes().all(inner)
}

fn description(fields: &DigitalOceanFields) -> VendorResult<Option<String>> {
    let text = fields.maybe_text("description")?;
    if text.is_some_and(|text| text.chars().count() > 255) {
        return fields.wrong("description", "must not be longer than 255 characters");
    }
    Ok(text.map(str::to_owned))
}

impl FakeDigitalOcean {
    fn vpc(&self, id: &str) -> VendorResult<&Vpc> {
        let found = of_uuid(id).and_then(|id| self.store.vpcs.get(&id));
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn list_vpcs(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let all = self.store.vpcs.values();
        let all = all.map(|it| (it.listed, self.show_vpc(it)));
        let all = self.account.listed(context, "vpcs", all);
        listing::answer(context.request, "vpcs", all)
    }

    pub(super) fn get_vpc(&self, id: &str) -> VendorResult<VendorResponse> {
        let shown = self.show_vpc(self.vpc(id)?);
        Ok(VendorResponse::new(200, json!({ "vpc": shown })))
    }

    pub(super) fn create_vpc(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = self.vpc_name(&fields, None)?;
        let Some(region) = region(fields.text("region")?) else {
            return fields.wrong("region", "is invalid");
        };
        let block = match fields.maybe_block("ip_range")? {
            Some(block) => self.fitting(&fields, block)?,
            None => self.free_block(),
        };
        let description = description(&fields)?.unwrap_or_default();
        let listed = self.account.register(context, "vpc", &name);
        let vpc = Vpc {
            id: self.store.next_id(),
            made: context.now,
            listed,
            default: self.store.vpcs.values().all(|vpc| vpc.region != region),
            description,
            region,
            block,
            name,
        };
        let shown = self.show_vpc(&vpc);
        self.store.vpcs.insert(vpc.id, vpc);
        Ok(VendorResponse::new(201, json!({ "vpc": shown })))
    }

    fn vpc_name(&self, fields: &DigitalOceanFields, except: Option<u64>) -> VendorResult<String> {
        let name = fields.text("name")?.to_owned();
        if !is_name(&name) {
            return fields.wrong("name", "may only have letters, digits, dashes and periods");
        }
        let mut others = self.store.vpcs.values();
        if others.any(|vpc| vpc.name == name && Some(vpc.id) != except) {
            Err(VendorRefusal::new(
                409,
                "A VPC with this name already exists.",
            ))
        } else {
            Ok(name)
        }
    }

    /// Refuses invalid and overlapping ranges.
    fn fitting(&self, fields: &DigitalOceanFields, block: Ipv4Net) -> VendorResult<Ipv4Net> {
        let private = block.network().is_private() && block.broadcast().is_private();
        if !private || !(16..=28).contains(&block.prefix_len()) {
            return fields.wrong("ip_range", "must be private and between a /16 and a /28");
        }
        let meets = |vpc: &Vpc| vpc.block.contains(&block) || block.contains(&vpc.block);
        if self.store.vpcs.values().any(meets) {
            fields.wrong(
                "ip_range",
                "overlaps with another VPC network in your account",
            )
        } else {
            Ok(block)
        }
    }

    /// The first free /20 from 10.100.0.0 on.
    fn free_block(&self) -> Ipv4Net {
        let first = u32::from(Ipv4Addr::new(10, 100, 0, 0));
        let blocks = (0..).map(|nth| Ipv4Net::new((first + (nth << 12)).into(), 20));
        let mut blocks = blocks.map(|block| block.expect("a prefix of 20 bits"));
        let free = |block: &Ipv4Net| {
            let mut all = self.store.vpcs.values();
            all.all(|vpc| !vpc.block.contains(block) && !block.contains(&vpc.block))
        };
        blocks.find(free).expect("an account has few VPCs")
    }

    /// Changes the name, the description and the default. `whole`: the name is required.
    pub(super) fn update_vpc(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
        whole: bool,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let vpc = self.vpc(id)?;
        let (own, region) = (vpc.id, vpc.region);
        let name = if whole || fields.get("name").is_some() {
            self.vpc_name(&fields, Some(own))?
        } else {
            vpc.name.clone()
        };
        let text = description(&fields)?;
        let default = fields.flag("default", vpc.default)?;
        if vpc.default && !default {
            return fields.wrong("default", "cannot be set to false");
        }
        for vpc in self
            .store
            .vpcs
            .values_mut()
            .filter(|vpc| vpc.region == region)
        {
            vpc.default = if default { vpc.id == own } else { vpc.default };
        }
        let vpc = self.store.vpcs.get_mut(&own).expect("it was found");
        vpc.name = name;
        vpc.description = text.unwrap_or_else(|| vpc.description.clone());
        self.get_vpc(id)
    }

    pub(super) fn delete_vpc(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let vpc = self.vpc(id)?;
        if vpc.default {
            return Err(VendorRefusal::new(403, "Can not delete default VPCs"));
        }
        let (id, name, shown) = (vpc.id, vpc.name.clone(), self.show_vpc(vpc));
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
            .keep_listed(context, "vpc", "vpcs", &name, shown);
        Ok(VendorResponse::nothing())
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
        let shown = members.map(|it| {
            let made = self.account.calendar.timestamp(it.made);
            json!({"name": it.name, "urn": format!("do:droplet:{}", it.id), "created_at": made})
        });
        listing::answer(context.request, "members", shown.collect())
    }

    fn show_vpc(&self, vpc: &Vpc) -> Value {
        let id = uuid(vpc.id);
        json!({
            "id": id,
            "urn": format!("do:vpc:{id}"),
            "name": vpc.name,
            "description": vpc.description,
            "region": vpc.region,
            "ip_range": vpc.block,
            "default": vpc.default,
            "created_at": self.account.calendar.timestamp(vpc.made),
        })
    }
}
