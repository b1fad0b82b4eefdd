//! Firewalls: their rules, and the droplets and tags to which they apply.

use super::refusal::{self, DigitalOceanFields};
use super::store::{DigitalOceanFirewall, of_uuid, uuid};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::fields::is_port_range;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use ipnet::IpNet;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of droplets and tags of one firewall (vendor's documentation, "Firewalls:
/// limits").
const DROPLETS: usize = 10;
const TAGS: usize = 5;

/// The body of a request, which always describes the whole firewall.
struct FirewallRequest {
    name: String,
    inbound: Vec<Value>,
    outbound: Vec<Value>,
    droplets: Vec<u64>,
    tags: BTreeSet<String>,
}

impl FakeDigitalOcean {
    fn firewall(&self, id: &str) -> VendorResult<&DigitalOceanFirewall> {
        let found = of_uuid(id).and_then(|id| self.store.firewalls.get(&id));
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn list_firewalls(
        &self,
        context: &VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let all = self.store.firewalls.values();
        let all = all.map(|it| (it.listed, self.show_firewall(it)));
        let all = self.account.listed(context, "firewalls", all);
        listing::answer(context.request, "firewalls", all)
    }

    pub(super) fn get_firewall(&self, id: &str) -> VendorResult<VendorResponse> {
        let shown = self.show_firewall(self.firewall(id)?);
        Ok(VendorResponse::new(200, json!({ "firewall": shown })))
    }

    pub(super) fn create_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let wanted = self.wanted_firewall(context, None)?;
        let listed = self.account.register(context, "firewall", &wanted.name);
        let firewall = DigitalOceanFirewall {
            id: self.store.next_id(),
            made: context.now,
            listed,
            name: wanted.name,
            inbound: wanted.inbound,
            outbound: wanted.outbound,
            droplets: wanted.droplets,
            tags: wanted.tags,
        };
        let shown = self.show_firewall(&firewall);
        self.store.firewalls.insert(firewall.id, firewall);
        Ok(VendorResponse::new(202, json!({ "firewall": shown })))
    }

    pub(super) fn update_firewall(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let own = self.firewall(id)?.id;
        let wanted = self.wanted_firewall(context, Some(own))?;
        let firewall = self.store.firewalls.get_mut(&own).expect("it was found");
        firewall.name = wanted.name;
        (firewall.inbound, firewall.outbound) = (wanted.inbound, wanted.outbound);
        (firewall.droplets, firewall.tags) = (wanted.droplets, wanted.tags);
        self.get_firewall(id)
    }

    pub(super) fn delete_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let firewall = self.firewall(id)?;
        let (id, name) = (firewall.id, firewall.name.clone());
        let shown = self.show_firewall(firewall);
        self.store.firewalls.remove(&id);
        self.account
            .keep_listed(context, "firewall", "firewalls", &name, shown);
        Ok(VendorResponse::nothing())
    }

    fn wanted_firewall(
        &self,
        context: &VendorContext<'_>,
        except: Option<u64>,
    ) -> VendorResult<FirewallRequest> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.name(255)?;
        let inner = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
        if !name.bytes().all(inner) || name.starts_with(['.', '-']) {
            return fields.wrong("name", "may only have letters, digits, dashes and periods");
        }
        let mut others = self.store.firewalls.values();
        if others.any(|it| it.name == name && Some(it.id) != except) {
            return Err(VendorRefusal::new(409, "duplicate name"));
        }
        let (inbound, outbound) = (
            rules(&fields, "inbound_rules", "sources")?,
            rules(&fields, "outbound_rules", "destinations")?,
        );
        if inbound.is_empty() && outbound.is_empty() {
            return fields.wrong("inbound_rules", "must have a rule, or outbound_rules must");
        }
        let droplets = fields.numbers("droplet_ids")?;
        let missing = |id: &u64| !self.store.droplets.contains_key(id);
        if droplets.len() > DROPLETS || droplets.iter().any(missing) {
            return fields.wrong("droplet_ids", "must name up to 10 droplets that are there");
        }
        let tags = fields.texts("tags")?;
        let known: Option<BTreeSet<_>> = tags.iter().map(|t| self.store.canonical(t)).collect();
        match known.filter(|tags| tags.len() <= TAGS) {
            Some(tags) => Ok(FirewallRequest {
                name,
                inbound,
                outbound,
                droplets,
                tags,
            }),
            None => fields.wrong("tags", "must name up to 5 tags that are there"),
        }
    }

    fn show_firewall(&self, firewall: &DigitalOceanFirewall) -> Value {
        json!({
            "id": uuid(firewall.id),
            "status": "succeeded",
            "created_at": self.account.calendar.timestamp(firewall.made),
            "pending_changes": [],
            "name": firewall.name,
            "droplet_ids": firewall.droplets,
            "tags": firewall.tags,
            "inbound_rules": firewall.inbound,
            "outbound_rules": firewall.outbound,
        })
    }
}

/// Reads rules into the form in which answers show them.
fn rules(fields: &DigitalOceanFields, name: &str, peers: &str) -> VendorResult<Vec<Value>> {
    let each = fields.objects(name)?.into_iter().map(|rule| {
        let protocol = rule.text("protocol")?;
        if !["tcp", "udp", "icmp"].contains(&protocol) {
            return rule.wrong("protocol", "must be tcp, udp or icmp");
        }
        // The vendor shows `0` for all ports, and for icmp, which has no ports.
        let ports = match (protocol, rule.maybe_text("ports")?) {
            ("icmp", _) | (_, Some("all" | "0")) => "0",
            (_, Some(ports)) if is_port_range(ports) => ports,
            _ => return rule.wrong("ports", "must be a port, a range, or all"),
        };
        let Some(others) = rule.object(peers)? else {
            return rule.wrong(peers, "is missing");
        };
        let addresses = others.texts("addresses")?;
        let is_address = |it: &String| it.parse::<IpNet>().is_ok() || it.parse::<IpAddr>().is_ok();
        if !addresses.iter().all(is_address) {
            return others.wrong("addresses", "must hold addresses or blocks");
        }
        let others = json!({ "addresses": addresses });
        Ok(json!({"protocol": protocol, "ports": ports, peers: others}))
    });
    each.collect()
}
