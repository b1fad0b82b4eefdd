//! What the XML of a domain says about its machine.

use super::MachineSize;
use crate::libvirt::metadata::{LibvirtMetadata, note};
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::xml::XmlElement;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The names of a domain's networks.
pub(in crate::libvirt) fn networks(domain: &XmlElement) -> impl Iterator<Item = &str> {
    let devices = domain.at("devices").into_iter();
    devices
        .flat_map(|devices| devices.all("interface"))
        .filter_map(|interface| interface.at("source")?.get("network"))
}

pub(in crate::libvirt) fn filtered_by(domain: &XmlElement, filter: &str) -> bool {
    let devices = domain.at("devices").into_iter();
    let mut interfaces = devices.flat_map(|devices| devices.all("interface"));
    interfaces.any(|interface| {
        let by = interface.at("filterref").and_then(|by| by.get("filter"));
        by == Some(filter)
    })
}

/// All addresses that a domain uses.
pub(in crate::libvirt) fn addresses(domain: &XmlElement) -> Vec<Ipv4Addr> {
    let record = LibvirtMetadata::from_element(domain);
    let noted = record.as_ref().and_then(|record| record.get(note::ADDRESS));
    let interfaces = domain.at("devices").into_iter();
    let interfaces = interfaces.flat_map(|devices| devices.all("interface"));
    let written = interfaces
        .flat_map(|interface| interface.all("ip"))
        .filter_map(|ip| ip.get("address"));
    let all = noted.into_iter().chain(written);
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

/// A machine as the engine expects it.
pub(in crate::libvirt) fn machine_resource(
    domain: &XmlElement,
    record: &LibvirtMetadata,
    state: MachineState,
) -> ProviderResource {
    let address = record.get(note::ADDRESS).and_then(|at| at.parse().ok());
    let mut fields = BTreeMap::new();
    let mut show = |name: &str, value: Option<String>| {
        if let Some(value) = value {
            fields.insert(name.to_owned(), value);
        }
    };
    show("region", record.get(note::REGION).map(str::to_owned));
    show("image", record.get(note::IMAGE).map(str::to_owned));
    // Two machine types may mean the same size; only a different size is a difference.
    let meant = record.get(note::MACHINE_TYPE);
    let has = size_of(domain);
    let same = has.is_some() && meant.and_then(MachineSize::parse) == has;
    let shown = if same {
        meant.map(str::to_owned)
    } else {
        has.map(MachineSize::text)
    };
    show("machine_type", shown);
    let external = domain.at("uuid").map(|uuid| uuid.text.clone());
    ProviderResource {
        id: record.labels.id.clone(),
        kind: Kind::Machine,
        provider_id: external.unwrap_or_default(),
        fingerprint: record.labels.fingerprint,
        state,
        address,
        private: address,
        powered_off: false,
        host_key: record.get(note::HOST_KEY).map(str::to_owned),
        fields,
    }
}

/// A machine whose domain is gone and whose files are left: shown as failed, so that it is deleted.
pub(in crate::libvirt) fn leftover_machine(id: ResourceId, place: &str) -> ProviderResource {
    ProviderResource {
        id,
        kind: Kind::Machine,
        provider_id: place.to_owned(),
        fingerprint: 0,
        state: MachineState::Error,
        address: None,
        private: None,
        powered_off: false,
        host_key: None,
        fields: BTreeMap::new(),
    }
}
