//! Reads the properties of a machine from its domain's XML.

use super::MachineSize;
use crate::libvirt::metadata::{LibvirtMetadata, note};
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::resource::Kind;
use quorate_vendor_http::xml::XmlElement;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The names of a domain's networks.
pub(in crate::libvirt) fn networks(domain: &XmlElement) -> impl Iterator<Item = &str> {
    let devices = domain.at("devices").into_iter();
    devices
        .flat_map(|devices| devices.children_named("interface"))
        .filter_map(|interface| interface.at("source")?.get("network"))
}

pub(in crate::libvirt) fn is_filtered_by(domain: &XmlElement, filter: &str) -> bool {
    let devices = domain.at("devices").into_iter();
    let mut interfaces = devices.flat_map(|devices| devices.children_named("interface"));
    interfaces.any(|interface| {
        let filter_name = interface
            .at("filterref")
            .and_then(|filter_name| filter_name.get("filter"));
        filter_name == Some(filter)
    })
}

/// All addresses that a domain uses.
pub(in crate::libvirt) fn addresses(domain: &XmlElement) -> Vec<Ipv4Addr> {
    let metadata = LibvirtMetadata::from_element(domain);
    let recorded = metadata
        .as_ref()
        .and_then(|metadata| metadata.get(note::ADDRESS));
    let interfaces = domain.at("devices").into_iter();
    let interfaces = interfaces.flat_map(|devices| devices.children_named("interface"));
    let configured = interfaces
        .flat_map(|interface| interface.children_named("ip"))
        .filter_map(|ip| ip.get("address"));
    let all = recorded.into_iter().chain(configured);
    all.filter_map(|address| address.parse().ok()).collect()
}

/// CPUs and memory of a domain.
pub(super) fn size_of(domain: &XmlElement) -> Option<MachineSize> {
    let memory = domain.at("memory")?;
    let count: u64 = memory.text.parse().ok()?;
    let memory_kib = match memory.get("unit").unwrap_or("KiB") {
        "KiB" | "k" => count,
        "b" | "bytes" => count / 1024,
        "MiB" | "M" => count << 10,
        "GiB" | "G" => count << 20,
        _ => return None,
    };
    Some(MachineSize {
        vcpus: domain.at("vcpu")?.text.parse().ok()?,
        memory_kib,
    })
}

/// Converts a domain to the resource that the engine observes.
pub(in crate::libvirt) fn machine_resource(
    domain: &XmlElement,
    metadata: &LibvirtMetadata,
    state: MachineState,
) -> ProviderResource {
    let address = metadata.get(note::ADDRESS).and_then(|at| at.parse().ok());
    let mut fields = BTreeMap::new();
    let mut set_field = |name: &str, value: Option<String>| {
        if let Some(value) = value {
            fields.insert(name.to_owned(), value);
        }
    };
    set_field("region", metadata.get(note::REGION).map(str::to_owned));
    set_field("image", metadata.get(note::IMAGE).map(str::to_owned));
    // Two machine types may mean the same size, so only a different size counts as drift.
    let recorded_type = metadata.get(note::MACHINE_TYPE);
    let actual_size = size_of(domain);
    let is_same_size =
        actual_size.is_some() && recorded_type.and_then(MachineSize::parse) == actual_size;
    let machine_type = if is_same_size {
        recorded_type.map(str::to_owned)
    } else {
        actual_size.map(MachineSize::text)
    };
    set_field("machine_type", machine_type);
    let provider_id = domain.at("uuid").map(|uuid| uuid.text.clone());
    ProviderResource {
        id: metadata.labels.id.clone(),
        kind: Kind::Machine,
        provider_id: provider_id.unwrap_or_default(),
        fingerprint: metadata.labels.fingerprint,
        state,
        address,
        private: address,
        powered_off: false,
        partly_deleted: false,
        host_key: metadata.get(note::HOST_KEY).map(str::to_owned),
        fields,
    }
}
