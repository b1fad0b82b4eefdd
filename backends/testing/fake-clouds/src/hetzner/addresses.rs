//! The addresses of servers in private networks.

use super::catalog::HetznerLocation;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerAttachment, HetznerEffect, HetznerNetwork};
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use std::net::Ipv4Addr;

/// The maximum number of networks per server (Hetzner docs, "Networks: limits").
const MAX_NETWORKS: usize = 3;

impl FakeHetzner {
    /// Prepares a server's attachment to another network, with the requested address or the first free one. `existing`
    /// has the server's current attachments.
    pub(super) fn new_attachment(
        &self,
        network: u64,
        location: &HetznerLocation,
        address: Option<Ipv4Addr>,
        ip_range: Option<Ipv4Net>,
        existing: &[HetznerAttachment],
    ) -> VendorResult<HetznerAttachment> {
        let refuse = |code, why| Err(VendorRefusal::coded(422, code, why));
        let target = self.network(network)?;
        if existing.iter().any(|net| net.network == network) {
            let why = "the server is already attached to the network";
            return refuse("server_already_attached", why);
        }
        if existing.len() >= MAX_NETWORKS {
            return Err(refusal::limit_exceeded("network_attachment"));
        }
        for net in existing {
            let other = self.network(net.network)?.block;
            if other.contains(&target.block) || target.block.contains(&other) {
                let why = "the networks overlap";
                return refuse("networks_overlap", why);
            }
        }
        let subnets = target.subnets.iter().filter(|subnet| {
            subnet.zone == location.zone && ip_range.is_none_or(|block| block == subnet.block)
        });
        let subnets: Vec<Ipv4Net> = subnets.map(|subnet| subnet.block).collect();
        let address = match address {
            Some(address) => {
                let is_in_subnet = subnets.iter().any(|block| block.contains(&address));
                if !is_in_subnet || !self.is_free(target, address) {
                    return refuse("ip_not_available", "the IP is not available");
                }
                address
            }
            None => {
                let mut all = subnets.iter().flat_map(Ipv4Net::hosts);
                let Some(free) = all.find(|address| self.is_free(target, *address)) else {
                    let why = "no subnet or IP is available";
                    return refuse("no_subnet_available", why);
                };
                free
            }
        };
        Ok(HetznerAttachment {
            network,
            address,
            aliases: Vec::new(),
            is_complete: false,
        })
    }

    fn is_free(&self, network: &HetznerNetwork, address: Ipv4Addr) -> bool {
        let nets = self.store.servers.values().flat_map(|server| &server.nets);
        let mut attachments = nets.filter(|net| net.network == network.base.id);
        address != network.gateway()
            && !attachments.any(|net| net.address == address || net.aliases.contains(&address))
    }

    pub(super) fn attach(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        fields: &HetznerFields,
    ) -> VendorResult<u64> {
        let network = fields.number("network")?;
        let server = &self.store.servers[&id];
        let (address, ip_range) = (fields.maybe_address("ip")?, fields.maybe_cidr("ip_range")?);
        let mut attachment =
            self.new_attachment(network, server.location, address, ip_range, &server.nets)?;
        for alias in fields.texts("alias_ips")? {
            let Ok(alias) = alias.parse::<Ipv4Addr>() else {
                return fields.reject("alias_ips", "must hold IPv4 addresses");
            };
            if !self.is_free(self.network(network)?, alias) || alias == attachment.address {
                let why = "the IP is not available";
                return Err(VendorRefusal::coded(422, "ip_not_available", why));
            }
            attachment.aliases.push(alias);
        }
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.nets.push(attachment);
        let subjects = [("server", id), ("network", network)];
        let effect = HetznerEffect::Attached {
            server: id,
            network,
        };
        Ok(self.start_short_action(context, "attach_to_network", &subjects, effect))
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
        let subjects = [("server", id), ("network", network)];
        let effect = HetznerEffect::Detached {
            server: id,
            network,
        };
        Ok(self.start_short_action(context, "detach_from_network", &subjects, effect))
    }
}
