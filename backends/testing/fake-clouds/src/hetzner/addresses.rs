//! The addresses of servers in private networks.

use super::catalog::HetznerLocation;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerAttachment, HetznerEffect, HetznerNetwork};
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use std::net::Ipv4Addr;

/// The maximum number of networks per server (Hetzner docs, "Networks: limits").
const NETWORKS: usize = 3;

impl FakeHetzner {
    /// Attaches a server to one more network, with the requested address or the first free one.
    /// `nets` are the networks that it has already.
    pub(super) fn place_in(
        &self,
        network: u64,
        location: &HetznerLocation,
        address: Option<Ipv4Addr>,
        within: Option<Ipv4Net>,
        nets: &[HetznerAttachment],
    ) -> VendorResult<HetznerAttachment> {
        let refused = |code, why| Err(VendorRefusal::coded(422, code, why));
        let into = self.network(network)?;
        if nets.iter().any(|net| net.network == network) {
            let why = "the server is already attached to the network";
            return refused("server_already_attached", why);
        }
        if nets.len() >= NETWORKS {
            return Err(refusal::too_many("network_attachment"));
        }
        for net in nets {
            let other = self.network(net.network)?.block;
            if other.contains(&into.block) || into.block.contains(&other) {
                let why = "the networks overlap";
                return refused("networks_overlap", why);
            }
        }
        let subnets = into.subnets.iter().filter(|subnet| {
            subnet.zone == location.zone && within.is_none_or(|block| block == subnet.block)
        });
        let subnets: Vec<Ipv4Net> = subnets.map(|subnet| subnet.block).collect();
        let address = match address {
            Some(address) => {
                let here = subnets.iter().any(|block| block.contains(&address));
                if !here || !self.is_free(into, address) {
                    return refused("ip_not_available", "the IP is not available");
                }
                address
            }
            None => {
                let mut all = subnets.iter().flat_map(Ipv4Net::hosts);
                let Some(free) = all.find(|address| self.is_free(into, *address)) else {
                    let why = "no subnet or IP is available";
                    return refused("no_subnet_available", why);
                };
                free
            }
        };
        Ok(HetznerAttachment {
            network,
            address,
            aliases: Vec::new(),
            done: false,
        })
    }

    fn is_free(&self, network: &HetznerNetwork, address: Ipv4Addr) -> bool {
        let nets = self.store.servers.values().flat_map(|server| &server.nets);
        let mut here = nets.filter(|net| net.network == network.base.id);
        address != network.gateway()
            && !here.any(|net| net.address == address || net.aliases.contains(&address))
    }

    pub(super) fn attach(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        fields: &HetznerFields,
    ) -> VendorResult<u64> {
        let network = fields.number("network")?;
        let server = &self.store.servers[&id];
        let (address, within) = (fields.maybe_address("ip")?, fields.maybe_block("ip_range")?);
        let mut place = self.place_in(network, server.location, address, within, &server.nets)?;
        for alias in fields.texts("alias_ips")? {
            let Ok(alias) = alias.parse::<Ipv4Addr>() else {
                return fields.wrong("alias_ips", "must hold IPv4 addresses");
            };
            if !self.is_free(self.network(network)?, alias) || alias == place.address {
                let why = "the IP is not available";
                return Err(VendorRefusal::coded(422, "ip_not_available", why));
            }
            place.aliases.push(alias);
        }
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.nets.push(place);
        let on = [("server", id), ("network", network)];
        let effect = HetznerEffect::Attached {
            server: id,
            network,
        };
        Ok(self.begin_short(context, "attach_to_network", &on, effect))
    }

    pub(super) fn detach(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        fields: &HetznerFields,
    ) -> VendorResult<u64> {
        let network = fields.number("network")?;
        let nets = &self.store.servers[&id].nets;
        if !nets.iter().any(|net| net.network == network) {
            return Err(refusal::not_found("network", network));
        }
        let on = [("server", id), ("network", network)];
        let effect = HetznerEffect::Detached {
            server: id,
            network,
        };
        Ok(self.begin_short(context, "detach_from_network", &on, effect))
    }
}
