//! Networks, subnets and routes.

use super::catalog::is_network_zone;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerEffect, HetznerKind, HetznerNetwork, HetznerObject, HetznerSubnet};
use super::{FakeHetzner, VendorContext, labels};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// The private ranges (RFC 1918).
const PRIVATE: [Ipv4Net; 3] = [
    Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8),
    Ipv4Net::new_assert(Ipv4Addr::new(172, 16, 0, 0), 12),
    Ipv4Net::new_assert(Ipv4Addr::new(192, 168, 0, 0), 16),
];

/// The gateway of the servers' public interfaces.
const PUBLIC_GATEWAY: Ipv4Addr = Ipv4Addr::new(172, 31, 1, 1);

fn overlap(a: &Ipv4Net, b: &Ipv4Net) -> bool {
    a.contains(b) || b.contains(a)
}

impl HetznerNetwork {
    /// The first address of the network's range.
    pub(super) fn gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.block.network()) + 1)
    }

    /// Parses a subnet, which must fit into the network.
    fn parse_subnet(&self, fields: &HetznerFields) -> VendorResult<HetznerSubnet> {
        let kind = fields.text("type")?.to_owned();
        if !["cloud", "server", "vswitch"].contains(&kind.as_str()) {
            return fields.reject("type", "must be cloud, server or vswitch");
        }
        let zone = fields.text("network_zone")?.to_owned();
        if !is_network_zone(&zone) {
            return fields.reject("network_zone", "is not known");
        }
        let vswitch = fields.maybe_number("vswitch_id")?;
        if vswitch.is_some() != (kind == "vswitch") {
            return fields.reject("vswitch_id", "belongs to subnets of type vswitch");
        }
        let in_use = |block: &Ipv4Net| {
            let in_subnet = self.subnets.iter().any(|it| overlap(&it.block, block));
            in_subnet
                || self
                    .routes
                    .iter()
                    .any(|(destination, _)| overlap(destination, block))
        };
        let block = match fields.maybe_cidr("ip_range")? {
            Some(block) => block,
            None => {
                let mut all = self.block.subnets(24).into_iter().flatten();
                let Some(free) = all.find(|block| !in_use(block)) else {
                    return fields.reject("ip_range", "no /24 is left");
                };
                free
            }
        };
        if !self.block.contains(&block) || block.prefix_len() > 30 {
            return fields.reject("ip_range", "must be within the network and at least a /30");
        }
        if in_use(&block) {
            return fields.reject("ip_range", "overlaps a subnet or a route");
        }
        Ok(HetznerSubnet {
            block,
            kind,
            zone,
            vswitch,
        })
    }

    fn parse_route(&self, fields: &HetznerFields) -> VendorResult<(Ipv4Net, Ipv4Addr)> {
        let destination = fields.cidr("destination")?;
        let is_default_route = destination.prefix_len() == 0;
        if !is_default_route && !PRIVATE.iter().any(|block| block.contains(&destination)) {
            return fields.reject("destination", "must be private or 0.0.0.0/0");
        }
        let overlaps = self
            .subnets
            .iter()
            .any(|it| overlap(&it.block, &destination))
            || self
                .routes
                .iter()
                .any(|(other, _)| overlap(other, &destination))
            || destination.contains(&PUBLIC_GATEWAY);
        if overlaps && !is_default_route {
            return fields.reject("destination", "overlaps a subnet or a route");
        }
        let Some(gateway) = fields.maybe_address("gateway")? else {
            return fields.reject("gateway", "is missing");
        };
        if gateway == self.gateway() || gateway == PUBLIC_GATEWAY || !self.block.contains(&gateway)
        {
            return fields.reject("gateway", "must be an address of a server in the network");
        }
        Ok((destination, gateway))
    }
}

impl FakeHetzner {
    pub(super) fn network(&self, id: u64) -> VendorResult<&HetznerNetwork> {
        let found = self.store.networks.get(&id);
        found.ok_or_else(|| refusal::not_found("network", id))
    }

    pub(super) fn create_network(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(64)?;
        let block = parse_ip_range(&fields)?;
        let exposes_routes = fields.flag("expose_routes_to_vswitch", false)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        let (subnets, routes) = (fields.objects("subnets")?, fields.objects("routes")?);
        self.check_name_unused(HetznerKind::Network, &name, None)?;
        let mut network = HetznerNetwork {
            base: HetznerObject::default(),
            block,
            subnets: Vec::new(),
            routes: Vec::new(),
            exposes_routes,
        };
        for subnet in &subnets {
            let subnet = network.parse_subnet(subnet)?;
            network.subnets.push(subnet);
        }
        for route in &routes {
            let route = network.parse_route(route)?;
            network.routes.push(route);
        }
        // This counts as a creation, so it follows all checks.
        network.base = self.new_object(context, "network", name, labels);
        let id = network.base.id;
        let body = self.network_json(&network);
        self.store.networks.insert(id, network);
        Ok(VendorResponse::new(201, json!({"network": body})))
    }

    pub(super) fn update_network(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = self.name_and_labels(&fields, HetznerKind::Network, id)?;
        let exposes = fields.flag("expose_routes_to_vswitch", self.network(id)?.exposes_routes)?;
        self.rename(HetznerKind::Network, id, name, labels)?;
        self.network_mut(id).exposes_routes = exposes;
        self.get_object(HetznerKind::Network, id)
    }

    /// Deletes a network and detaches its servers (API reference: "Attached resources will be detached automatically").
    pub(super) fn delete_network(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let network = self.network(id)?;
        if network.base.protected {
            return Err(refusal::protected("network"));
        }
        if self.is_locked(("network", id)) {
            return Err(change_in_progress());
        }
        // Delete the network before detaching its servers, so that stale lists still show them.
        let response = self.delete_object(context, HetznerKind::Network, id)?;
        for server in self.store.servers.values_mut() {
            server.nets.retain(|net| net.network != id);
        }
        Ok(response)
    }

    pub(super) fn act_on_network(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &str,
    ) -> VendorResult<VendorResponse> {
        self.network(id)?;
        if self.is_locked(("network", id)) {
            return Err(change_in_progress());
        }
        let fields = HetznerFields::read(&context.request.body)?;
        let command = match command {
            "add_subnet" => {
                let subnet = self.network(id)?.parse_subnet(&fields)?;
                self.network_mut(id).subnets.push(subnet);
                "add_subnet"
            }
            "delete_subnet" => self.delete_subnet(id, &fields)?,
            "add_route" => {
                let route = self.network(id)?.parse_route(&fields)?;
                self.network_mut(id).routes.push(route);
                "add_route"
            }
            "delete_route" => {
                let destination = fields.cidr("destination")?;
                let old_count = self.network(id)?.routes.len();
                let network = self.network_mut(id);
                network.routes.retain(|(other, _)| *other != destination);
                if network.routes.len() == old_count {
                    return fields.reject("destination", "there is no such route");
                }
                "delete_route"
            }
            "change_ip_range" => {
                let (current, requested) = (self.network(id)?.block, parse_ip_range(&fields)?);
                if requested.network() != current.network()
                    || requested.prefix_len() > current.prefix_len()
                {
                    return fields.reject("ip_range", "can only be extended at its end");
                }
                self.network_mut(id).block = requested;
                "change_ip_range"
            }
            "change_protection" => {
                let protected = fields.flag("delete", self.network(id)?.base.protected)?;
                self.network_mut(id).base.protected = protected;
                "change_protection"
            }
            _ => return Err(refusal::method_not_allowed()),
        };
        let subjects = [("network", id)];
        let action = self.start_short_action(context, command, &subjects, HetznerEffect::Nothing);
        Ok(self.action_response(context, action))
    }

    fn network_mut(&mut self, id: u64) -> &mut HetznerNetwork {
        let found = self.store.networks.get_mut(&id);
        found.expect("it was found before")
    }

    fn delete_subnet(&mut self, id: u64, fields: &HetznerFields) -> VendorResult<&'static str> {
        let block = fields.cidr("ip_range")?;
        if self.network(id)?.subnets.iter().all(|it| it.block != block) {
            return fields.reject("ip_range", "there is no such subnet");
        }
        let mut nets = self.store.servers.values().flat_map(|server| &server.nets);
        if nets.any(|net| net.network == id && block.contains(&net.address)) {
            let why = "subnet is still in use";
            return Err(VendorRefusal::coded(422, "resource_in_use", why));
        }
        self.network_mut(id).subnets.retain(|it| it.block != block);
        Ok("delete_subnet")
    }

    pub(super) fn network_json(&self, network: &HetznerNetwork) -> Value {
        let subnets = network.subnets.iter().map(|subnet| {
            json!({
                "type": subnet.kind,
                "ip_range": subnet.block.to_string(),
                "network_zone": subnet.zone,
                "gateway": network.gateway(),
                "vswitch_id": subnet.vswitch,
            })
        });
        let routes = network.routes.iter();
        let routes = routes.map(|(destination, gateway)| json!({"destination": destination.to_string(), "gateway": gateway}));
        let id = network.base.id;
        let servers = self.store.servers.values().filter(|server| {
            let mut nets = server.nets.iter();
            nets.any(|net| net.network == id && net.is_complete)
        });
        json!({
            "id": id,
            "name": network.base.name,
            "ip_range": network.block.to_string(),
            "subnets": subnets.collect::<Vec<_>>(),
            "routes": routes.collect::<Vec<_>>(),
            "servers": servers.map(|server| server.base.id).collect::<Vec<_>>(),
            "load_balancers": [],
            "protection": {"delete": network.base.protected},
            "labels": network.base.labels,
            "created": self.account.calendar.timestamp(network.base.created_at),
            "expose_routes_to_vswitch": network.exposes_routes,
        })
    }
}

fn parse_ip_range(fields: &HetznerFields) -> VendorResult<Ipv4Net> {
    let block = fields.cidr("ip_range")?;
    let is_private = PRIVATE.iter().any(|range| range.contains(&block));
    if !is_private || block.prefix_len() > 24 {
        return fields.reject(
            "ip_range",
            "must be a private range of RFC 1918, at least a /24",
        );
    }
    Ok(block)
}

fn change_in_progress() -> VendorRefusal {
    VendorRefusal::coded(409, "conflict", "a change is currently being performed")
}
