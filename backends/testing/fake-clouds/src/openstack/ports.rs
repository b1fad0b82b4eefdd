//! Ports and floating addresses.

use super::FakeOpenStack;
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

impl FakeOpenStack {
    /// Returns the next free address of a network, with the ID of its subnet.
    fn free_address(&self, network: &Value) -> VendorResult<(Value, Ipv4Addr)> {
        let ports = self.store.all("port");
        let ports = ports.filter(|port| port["network_id"] == *network);
        let fixed = ports.map(|port| &port["fixed_ips"][0]["ip_address"]);
        let floating = self.store.all("floatingip");
        let floating = floating.map(|it| &it["floating_ip_address"]);
        let taken: BTreeSet<Ipv4Addr> = fixed
            .chain(floating)
            .filter_map(|address| address.as_str()?.parse().ok())
            .collect();
        let subnets = self.store.all("subnet");
        let mut subnets = subnets.filter(|subnet| subnet["network_id"] == *network);
        let free = subnets.find_map(|subnet| {
            let block: Ipv4Net = subnet["cidr"].as_str()?.parse().ok()?;
            // The first address is the gateway's.
            let mut hosts = block.hosts().skip(1);
            let address = hosts.find(|address| !taken.contains(address))?;
            Some((subnet["id"].clone(), address))
        });
        free.ok_or_else(|| {
            let why = format!("No more IP addresses available on network {network}.");
            VendorRefusal::coded(409, "IpAddressGenerationFailure", why)
        })
    }

    pub(super) fn complete_port(&self, port: &mut Value) -> VendorResult<()> {
        self.object("network", &port["network_id"])?;
        self.check_groups(port)?;
        let (subnet, address) = self.free_address(&port["network_id"])?;
        port["fixed_ips"] = json!([{"subnet_id": subnet, "ip_address": address}]);
        // A port is down until a server uses it.
        port["status"] = json!("DOWN");
        Ok(())
    }

    pub(super) fn complete_floating_address(&self, floating: &mut Value) -> VendorResult<()> {
        let network = floating["floating_network_id"].clone();
        if self.object("network", &network)?["router:external"] != true {
            let why = format!("Bad floatingip request: Network {network} is not external.");
            return Err(VendorRefusal::coded(400, "BadRequest", why));
        }
        let (_, address) = self.free_address(&network)?;
        floating["floating_ip_address"] = json!(address);
        if floating["port_id"].is_null() {
            return Ok(());
        }
        let port = self.object("port", &floating["port_id"])?;
        if !self.has_external_gateway(&port["network_id"]) {
            let why = "External network is not reachable from the subnet of the port.";
            let code = "ExternalGatewayForFloatingIPNotFound";
            return Err(VendorRefusal::coded(404, code, why));
        }
        floating["fixed_ip_address"] = port["fixed_ips"][0]["ip_address"].clone();
        Ok(())
    }

    /// Detaches any floating address from a port that is being deleted. The address itself remains.
    pub(super) fn release_floating_address(&mut self, port: &Value) {
        for floating in self.store.all_mut("floatingip") {
            if floating["port_id"] == *port {
                floating["port_id"] = Value::Null;
                floating["fixed_ip_address"] = Value::Null;
            }
        }
    }
}
