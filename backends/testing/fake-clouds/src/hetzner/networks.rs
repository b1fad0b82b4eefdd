//! Networks, subnets and routes.

use super::catalog::is_zone;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerEffect, HetznerKind, HetznerNetwork, HetznerSubnet};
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

    /// Reads a subnet, which must fit into the network.
    fn subnet(&self, fields: &HetznerFields) -> VendorResult<HetznerSubnet> {
        let kind = fields.text("type")?.to_owned();
        if !["cloud", "server", "vswitch"].contains(&kind.as_str()) {
            return fields.wrong("type", "must be cloud, server or vswitch");
        }
        let zone = fields.text("network_zone")?.to_owned();
        if !is_zone(&zone) {
            return fields.wrong("network_zone", "is not known");
        }
        let vswitch = fields.maybe_number("vswitch_id")?;
        if vswitch.is_some() != (kind == "vswitch") {
            return fields.wrong("vswitch_id", "belongs to subnets of type vswitch");
        }
        let taken = |block: &Ipv4Net| {
            let subnets = self.subnets.iter().any(|it| overlap(&it.block, block));
            subnets || self.routes.iter().any(|(to, _)| overlap(to, block))
        };
        let block = match fields.maybe_block("ip_range")? {
            Some(block) => block,
            None => {
                let mut all = self.block.subnets(24).into_iter().flatten();
                let Some(free) = all.find(|block| !taken(block)) else {
                    return fields.wrong("ip_range", "no /24 is left");
                };
                free
            }
        };
        if !self.block.contains(&block) || block.prefix_len() > 30 {
            return fields.wrong("ip_range", "must be within the network and at least a /30");
        }
        if taken(&block) {
            return fields.wrong("ip_range", "overlaps a subnet or a route");
        }
        Ok(HetznerSubnet {
            block,
            kind,
            zone,
            vswitch,
        })
    }

    fn route(&self, fields: &HetznerFields) -> VendorResult<(Ipv4Net, Ipv4Addr)> {
        let to = fields.block("destination")?;
        let everywhere = to.prefix_len() == 0;
        if !everywhere && !PRIVATE.iter().any(|block| block.contains(&to)) {
            return fields.wrong("destination", "must be private or 0.0.0.0/0");
        }
        let taken = self.subnets.iter().any(|it| overlap(&it.block, &to))
            || self.routes.iter().any(|(other, _)| overlap(other, &to))
            || to.contains(&PUBLIC_GATEWAY);
        if taken && !everywhere {
            return fields.wrong("destination", "overlaps a subnet or a route");
        }
        let Some(by) = fields.maybe_address("gateway")? else {
            return fields.wrong("gateway", "is missing");
        };
        if by == self.gateway() || by == PUBLIC_GATEWAY || !self.block.contains(&by) {
            return fields.wrong("gateway", "must be an address of a server in the network");
        }
        Ok((to, by))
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
        let block = network_block(&fields)?;
        let exposed = fields.flag("expose_routes_to_vswitch", false)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        let (subnets, routes) = (fields.objects("subnets")?, fields.objects("routes")?);
        self.unused(HetznerKind::Network, &name, None)?;
        let mut network = HetznerNetwork {
            base: self.base(context, "network", name, labels),
            block,
            subnets: Vec::new(),
            routes: Vec::new(),
            exposed,
        };
        for subnet in &subnets {
            let subnet = network.subnet(subnet)?;
            network.subnets.push(subnet);
        }
        for route in &routes {
            let route = network.route(route)?;
            network.routes.push(route);
        }
        let id = network.base.id;
        let shown = self.show_network(&network);
        self.store.networks.insert(id, network);
        Ok(VendorResponse::new(201, json!({"network": shown})))
    }

    pub(super) fn update_network(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = self.name_and_labels(&fields, HetznerKind::Network, id)?;
        let exposed = fields.flag("expose_routes_to_vswitch", self.network(id)?.exposed)?;
        self.rename(HetznerKind::Network, id, name, labels)?;
        self.network_mut(id).exposed = exposed;
        self.get_object(HetznerKind::Network, id)
    }

    /// Detaches all servers (API reference: "Attached resources will be detached automatically").
    pub(super) fn delete_network(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let network = self.network(id)?;
        if network.base.protected {
            return Err(refusal::protected("network"));
        }
        if self.locked(("network", id)) {
            return Err(changing());
        }
        // Lists that are out of date still show the attached servers.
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
        if self.locked(("network", id)) {
            return Err(changing());
        }
        let fields = HetznerFields::read(&context.request.body)?;
        let command = match command {
            "add_subnet" => {
                let subnet = self.network(id)?.subnet(&fields)?;
                self.network_mut(id).subnets.push(subnet);
                "add_subnet"
            }
            "delete_subnet" => self.delete_subnet(id, &fields)?,
            "add_route" => {
                let route = self.network(id)?.route(&fields)?;
                self.network_mut(id).routes.push(route);
                "add_route"
            }
            "delete_route" => {
                let to = fields.block("destination")?;
                let before = self.network(id)?.routes.len();
                let network = self.network_mut(id);
                network.routes.retain(|(other, _)| *other != to);
                if network.routes.len() == before {
                    return fields.wrong("destination", "there is no such route");
                }
                "delete_route"
            }
            "change_ip_range" => {
                let (is, wanted) = (self.network(id)?.block, network_block(&fields)?);
                if wanted.network() != is.network() || wanted.prefix_len() > is.prefix_len() {
                    return fields.wrong("ip_range", "can only be extended at its end");
                }
                self.network_mut(id).block = wanted;
                "change_ip_range"
            }
            "change_protection" => {
                let protected = fields.flag("delete", self.network(id)?.base.protected)?;
                self.network_mut(id).base.protected = protected;
                "change_protection"
            }
            _ => return Err(refusal::no_such_method()),
        };
        let on = [("network", id)];
        let action = self.begin_short(context, command, &on, HetznerEffect::Nothing);
        Ok(self.one_action(context, action))
    }

    fn network_mut(&mut self, id: u64) -> &mut HetznerNetwork {
        let found = self.store.networks.get_mut(&id);
        found.expect("it was found before")
    }

    fn delete_subnet(&mut self, id: u64, fields: &HetznerFields) -> VendorResult<&'static str> {
        let block = fields.block("ip_range")?;
        if self.network(id)?.subnets.iter().all(|it| it.block != block) {
            return fields.wrong("ip_range", "there is no such subnet");
        }
        let mut nets = self.store.servers.values().flat_map(|server| &server.nets);
        if nets.any(|net| net.network == id && block.contains(&net.address)) {
            let why = "subnet is still in use";
            return Err(VendorRefusal::coded(422, "resource_in_use", why));
        }
        self.network_mut(id).subnets.retain(|it| it.block != block);
        Ok("delete_subnet")
    }

    pub(super) fn show_network(&self, network: &HetznerNetwork) -> Value {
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
        let routes = routes.map(|(to, by)| json!({"destination": to.to_string(), "gateway": by}));
        let id = network.base.id;
        let servers = self.store.servers.values().filter(|server| {
            let mut nets = server.nets.iter();
            nets.any(|net| net.network == id && net.done)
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
            "created": self.account.calendar.timestamp(network.base.made),
            "expose_routes_to_vswitch": network.exposed,
        })
    }
}

fn network_block(fields: &HetznerFields) -> VendorResult<Ipv4Net> {
    let block = fields.block("ip_range")?;
    let private = PRIVATE.iter().any(|range| range.contains(&block));
    if !private || block.prefix_len() > 24 {
        return fields.wrong(
            "ip_range",
            "must be a private range of RFC 1918, at least a /24",
        );
    }
    Ok(block)
}

fn changing() -> VendorRefusal {
    VendorRefusal::coded(409, "conflict", "a change is currently being performed")
}
