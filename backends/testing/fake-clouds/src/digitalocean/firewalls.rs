//! Firewalls: their rules, and the droplets and tags to which they apply.

use super::refusal::{self, DigitalOceanFields};
use super::store::{DigitalOceanFirewall, id_from_uuid, uuid};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::fields::is_port_range;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use ipnet::IpNet;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of droplets and tags per firewall (vendor's documentation, "Firewalls: limits").
const MAX_DROPLETS: usize = 10;
const MAX_TAGS: usize = 5;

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
        let found = id_from_uuid(id).and_then(|id| self.store.firewalls.get(&id));
        found.ok_or_else(refusal::not_found)
    }

    pub(super) fn list_firewalls(
        &self,
        context: &VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let all = self.store.firewalls.values();
        let all = all.map(|it| (it.listed_from, self.firewall_json(it)));
        let all = self.account.listed(context, "firewalls", all);
        listing::respond(context.request, "firewalls", all)
    }

    pub(super) fn get_firewall(&self, id: &str) -> VendorResult<VendorResponse> {
        let body = self.firewall_json(self.firewall(id)?);
        Ok(VendorResponse::new(200, json!({ "firewall": body })))
    }

    pub(super) fn create_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = self.parse_firewall(context, None)?;
        let listed_from = self.account.register(context, "firewall", &request.name);
        let firewall = DigitalOceanFirewall {
            id: self.store.next_id(),
            created_at: context.now,
            listed_from,
            name: request.name,
            inbound: request.inbound,
            outbound: request.outbound,
            droplets: request.droplets,
            tags: request.tags,
        };
        let body = self.firewall_json(&firewall);
        self.store.firewalls.insert(firewall.id, firewall);
        Ok(VendorResponse::new(202, json!({ "firewall": body })))
    }

    pub(super) fn update_firewall(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let firewall_id = self.firewall(id)?.id;
        let request = self.parse_firewall(context, Some(firewall_id))?;
        let firewall = self
            .store
            .firewalls
            .get_mut(&firewall_id)
            .expect("it was found");
        firewall.name = request.name;
        (firewall.inbound, firewall.outbound) = (request.inbound, request.outbound);
        (firewall.droplets, firewall.tags) = (request.droplets, request.tags);
        self.get_firewall(id)
    }

    pub(super) fn delete_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let firewall = self.firewall(id)?;
        let (id, name) = (firewall.id, firewall.name.clone());
        let body = self.firewall_json(firewall);
        self.store.firewalls.remove(&id);
        self.account
            .keep_listed(context, "firewall", "firewalls", &name, body);
        Ok(VendorResponse::no_content())
    }

    fn parse_firewall(
        &self,
        context: &VendorContext<'_>,
        own_id: Option<u64>,
    ) -> VendorResult<FirewallRequest> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let name = fields.name(255)?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
        if !name.bytes().all(is_allowed) || name.starts_with(['.', '-']) {
            return fields.reject("name", "may only have letters, digits, dashes and periods");
        }
        let mut others = self.store.firewalls.values();
        if others.any(|it| it.name == name && Some(it.id) != own_id) {
            return Err(VendorRefusal::new(409, "duplicate name"));
        }
        let (inbound, outbound) = (
            parse_rules(&fields, "inbound_rules", "sources")?,
            parse_rules(&fields, "outbound_rules", "destinations")?,
        );
        if inbound.is_empty() && outbound.is_empty() {
            return fields.reject("inbound_rules", "must have a rule, or outbound_rules must");
        }
        let droplets = fields.numbers("droplet_ids")?;
        let missing = |id: &u64| !self.store.droplets.contains_key(id);
        if droplets.len() > MAX_DROPLETS || droplets.iter().any(missing) {
            return fields.reject("droplet_ids", "must name up to 10 droplets that are there");
        }
        let tags = fields.texts("tags")?;
        let canonical_tags: Option<BTreeSet<_>> =
            tags.iter().map(|t| self.store.canonical_tag(t)).collect();
        match canonical_tags.filter(|tags| tags.len() <= MAX_TAGS) {
            Some(tags) => Ok(FirewallRequest {
                name,
                inbound,
                outbound,
                droplets,
                tags,
            }),
            None => fields.reject("tags", "must name up to 5 tags that are there"),
        }
    }

    fn firewall_json(&self, firewall: &DigitalOceanFirewall) -> Value {
        json!({
            "id": uuid(firewall.id),
            "status": "succeeded",
            "created_at": self.account.calendar.timestamp(firewall.created_at),
            "pending_changes": [],
            "name": firewall.name,
            "droplet_ids": firewall.droplets,
            "tags": firewall.tags,
            "inbound_rules": firewall.inbound,
            "outbound_rules": firewall.outbound,
        })
    }
}

/// Parses rules into the form in which responses show them.
fn parse_rules(
    fields: &DigitalOceanFields,
    rules_field: &str,
    peers_field: &str,
) -> VendorResult<Vec<Value>> {
    let rules = fields.objects(rules_field)?.into_iter().map(|rule| {
        let protocol = rule.text("protocol")?;
        if !["tcp", "udp", "icmp"].contains(&protocol) {
            return rule.reject("protocol", "must be tcp, udp or icmp");
        }
        // The vendor shows `0` for all ports, and for icmp, which has no ports.
        let ports = match (protocol, rule.maybe_text("ports")?) {
            ("icmp", _) | (_, Some("all" | "0")) => "0",
            (_, Some(ports)) if is_port_range(ports) => ports,
            _ => return rule.reject("ports", "must be a port, a range, or all"),
        };
        let Some(peers) = rule.object(peers_field)? else {
            return rule.reject(peers_field, "is missing");
        };
        let addresses = peers.texts("addresses")?;
        let is_address = |it: &String| it.parse::<IpNet>().is_ok() || it.parse::<IpAddr>().is_ok();
        if !addresses.iter().all(is_address) {
            return peers.reject("addresses", "must hold addresses or blocks");
        }
        let peers = json!({ "addresses": addresses });
        Ok(json!({"protocol": protocol, "ports": ports, peers_field: peers}))
    });
    rules.collect()
}
