//! libvirt's XML for containers and networks of a simulated cloud.

use super::{ContainerHost, ContainerOrder};
use crate::libvirt::domain::{container_devices, container_system, gateway, mac};
use ipnet::Ipv4Net;
use quorate_model::random::hash_name;
use quorate_vendor_http::xml::{XmlElement, element};
use std::net::Ipv4Addr;
use std::path::Path;

/// A container's memory limit, which reserves nothing. It is more than any node of a small cluster needs.
const MEMORY_MIB: u32 = 4096;

/// Returns the name of a network's bridge, which Linux limits to 15 characters.
pub(super) fn bridge(network: &str) -> String {
    format!("qs{:012x}", hash_name(network) & 0xffff_ffff_ffff)
}

/// A network with a range is routed, and the host has its first address. A network without a range is only a switch.
pub(super) fn network_document(name: &str, routed: Option<Ipv4Net>) -> XmlElement {
    let switch = element("bridge")
        .with_attribute("name", bridge(name))
        .with_attribute("stp", "off")
        .with_attribute("delay", 0);
    let network = element("network").with_children([element("name").with_text(name), switch]);
    let Some(range) = routed else {
        return network;
    };
    network.with_children([
        element("forward").with_attribute("mode", "route"),
        element("ip")
            .with_attribute("address", gateway(range))
            .with_attribute("netmask", range.netmask()),
    ])
}

pub(super) fn domain_document(
    host: &ContainerHost,
    order: &ContainerOrder,
    root: &Path,
    init: &str,
) -> XmlElement {
    let mut devices = container_devices(&root.display().to_string());
    // The first interface has the default route.
    let mut is_default_route = true;
    if let Some(public) = order.public.filter(|_| !order.nat) {
        devices.push(interface(
            &host.prefix,
            host.range,
            public,
            is_default_route,
        ));
        is_default_route = false;
    }
    for net in &order.private {
        let name = host.private_network_name(net);
        devices.push(if order.uses_dhcp() {
            unconfigured_interface(&name, net.address)
        } else {
            interface(&name, net.range, net.address, is_default_route)
        });
        is_default_route = false;
    }
    element("domain")
        .with_attribute("type", "lxc")
        .with_children([
            element("name").with_text(host.prefixed(&order.id)),
            element("memory")
                .with_attribute("unit", "MiB")
                .with_text(MEMORY_MIB),
            element("vcpu").with_text(2),
        ])
        .with_children(container_system(init))
        .with_children([element("devices").with_children(devices)])
}

fn unconfigured_interface(network: &str, address: Ipv4Addr) -> XmlElement {
    element("interface")
        .with_attribute("type", "network")
        .with_children([
            element("mac").with_attribute("address", mac(address)),
            element("source").with_attribute("network", network),
        ])
}

fn interface(
    network: &str,
    range: Ipv4Net,
    address: Ipv4Addr,
    is_default_route: bool,
) -> XmlElement {
    let route = element("route")
        .with_attribute("family", "ipv4")
        .with_attribute("address", "0.0.0.0")
        .with_attribute("prefix", 0)
        .with_attribute("gateway", gateway(range));
    unconfigured_interface(network, address)
        .with_children([element("ip")
            .with_attribute("family", "ipv4")
            .with_attribute("address", address)
            .with_attribute("prefix", range.prefix_len())])
        .with_children(is_default_route.then_some(route))
}
