//! Writes libvirt's domain XML from a spec. The `read` module parses it again.
//!
//! Does not know the connection, and neither chooses addresses nor creates files.

mod read;
mod size;

pub(super) use read::{addresses, is_filtered_by, machine_resource, networks};
pub(super) use size::{MachineSize, TYPE_FORMAT_FIX};

use super::metadata::{LibvirtMetadata, interface_name, uuid, uuid_text};
use super::uri::HypervisorDriver;
use super::xml::{XmlElement, element};
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels;
use std::net::Ipv4Addr;

/// Everything that a domain's XML contains.
#[derive(Debug, Clone)]
pub(super) struct DomainSpec {
    pub(super) driver: HypervisorDriver,
    pub(super) metadata: LibvirtMetadata,
    pub(super) size: MachineSize,
    /// libvirt's name of the network.
    pub(super) network: String,
    /// The network's address range.
    pub(super) cidr: Ipv4Net,
    pub(super) address: Ipv4Addr,
    /// The nwfilter in front of the domain, if the driver supports one.
    pub(super) filter: Option<String>,
    pub(super) storage: DomainStorage,
}

/// The storage that a domain boots from.
#[derive(Debug, Clone)]
pub(super) enum DomainStorage {
    /// A root file system, and the program that runs as PID 1.
    Root { dir: String, init: String },
    /// Two volumes of a storage pool: the boot disk, and the seed image with cloud-init's configuration.
    Volumes {
        pool: String,
        disk: String,
        seed: String,
        /// The hypervisor: `kvm`, or `qemu` for software emulation.
        accelerator: String,
        arch: String,
    },
    /// No storage, because the domain is only simulated.
    Mock,
}

/// Returns the first address of a network, which belongs to its bridge and is the machines' gateway.
pub(super) fn gateway(cidr: Ipv4Net) -> Ipv4Addr {
    cidr.hosts().next().unwrap_or(cidr.addr())
}

/// Derives a MAC address from an IP address. A new MAC address for every definition would leave stale neighbour entries
/// on the host for about 15 seconds. `52:54:00` is QEMU's prefix.
pub(super) fn mac(address: Ipv4Addr) -> String {
    let [_, b, c, d] = address.octets();
    format!("52:54:00:{b:02x}:{c:02x}:{d:02x}")
}

impl DomainSpec {
    pub(super) fn write(&self) -> String {
        let labels = &self.metadata.labels;
        let kind = match &self.storage {
            DomainStorage::Root { .. } => "lxc",
            DomainStorage::Volumes { accelerator, .. } => accelerator,
            DomainStorage::Mock => "test",
        };
        let domain = element("domain")
            .with_attribute("type", kind)
            .with_children([
                element("name").with_text(labels::object_name(&labels.id)),
                element("uuid").with_text(uuid_text(uuid(&labels.owner, &labels.id))),
                self.metadata.to_element(),
                element("memory")
                    .with_attribute("unit", "KiB")
                    .with_text(self.size.memory_kib),
                element("vcpu").with_text(self.size.vcpus),
            ]);
        let domain = domain.with_children(self.system());
        let lifecycle = [
            ("on_poweroff", "destroy"),
            ("on_reboot", "restart"),
            ("on_crash", "destroy"),
        ];
        let lifecycle = lifecycle.map(|(name, action)| element(name).with_text(action));
        domain
            .with_children(lifecycle)
            .with_children([element("devices").with_children(self.devices())])
            .write()
    }

    fn system(&self) -> Vec<XmlElement> {
        match &self.storage {
            DomainStorage::Root { init, .. } => container_system(init),
            DomainStorage::Volumes {
                accelerator, arch, ..
            } => {
                let kind = element("type")
                    .with_attribute("arch", arch)
                    .with_text("hvm");
                let cpu = match (accelerator.as_str(), arch.as_str()) {
                    // QEMU cannot set this feature inside a virtual machine.
                    ("kvm", "x86_64") => element("cpu")
                        .with_attribute("mode", "host-passthrough")
                        .with_children([element("feature")
                            .with_attribute("policy", "disable")
                            .with_attribute("name", "arch-capabilities")]),
                    ("kvm", _) => element("cpu").with_attribute("mode", "host-passthrough"),
                    (_, _) => element("cpu").with_attribute("mode", "maximum"),
                };
                vec![
                    element("os")
                        .with_children([kind, element("boot").with_attribute("dev", "hd")]),
                    element("features").with_children([element("acpi")]),
                    cpu,
                ]
            }
            DomainStorage::Mock => {
                vec![element("os").with_children([element("type").with_text("hvm")])]
            }
        }
    }

    fn devices(&self) -> Vec<XmlElement> {
        let mut devices = match &self.storage {
            DomainStorage::Root { dir, .. } => container_devices(dir),
            DomainStorage::Volumes {
                pool, disk, seed, ..
            } => vec![
                volume_disk(pool, disk, "qcow2", "vda"),
                volume_disk(pool, seed, "raw", "vdb").with_children([element("readonly")]),
                element("serial").with_attribute("type", "pty"),
                element("console").with_attribute("type", "pty"),
                element("rng")
                    .with_attribute("model", "virtio")
                    .with_children([element("backend")
                        .with_attribute("model", "random")
                        .with_text("/dev/urandom")]),
            ],
            DomainStorage::Mock => Vec::new(),
        };
        devices.push(self.interface());
        devices
    }

    fn interface(&self) -> XmlElement {
        let labels = &self.metadata.labels;
        let mut parts = vec![
            element("mac").with_attribute("address", mac(self.address)),
            element("source").with_attribute("network", &self.network),
        ];
        // For containers, libvirt's filters do not work with ports that libvirt has named itself (9.0: "filter binding
        // has no port dev name").
        if self.driver != HypervisorDriver::Test {
            let port = interface_name(&labels.owner, &labels.id, 'm');
            parts.push(element("target").with_attribute("dev", port));
        }
        match self.driver {
            HypervisorDriver::Qemu => parts.push(element("model").with_attribute("type", "virtio")),
            HypervisorDriver::Lxc | HypervisorDriver::Test => parts.extend([
                element("ip")
                    .with_attribute("family", "ipv4")
                    .with_attribute("address", self.address)
                    .with_attribute("prefix", self.cidr.prefix_len()),
                element("route")
                    .with_attribute("family", "ipv4")
                    .with_attribute("address", "0.0.0.0")
                    .with_attribute("prefix", 0)
                    .with_attribute("gateway", gateway(self.cidr)),
            ]),
        }
        if let Some(filter) = &self.filter {
            parts.push(element("filterref").with_attribute("filter", filter));
        }
        element("interface")
            .with_attribute("type", "network")
            .with_children(parts)
    }
}

/// Returns the elements that define a container's PID 1 and its private network namespace.
pub(super) fn container_system(init: &str) -> Vec<XmlElement> {
    vec![
        element("os").with_children([
            element("type").with_text("exe"),
            element("init").with_text(init),
        ]),
        element("features").with_children([
            element("privnet"),
            element("capabilities").with_attribute("policy", "allow"),
        ]),
    ]
}

/// The devices of a container, except for its interfaces.
pub(super) fn container_devices(dir: &str) -> Vec<XmlElement> {
    vec![
        element("filesystem")
            .with_attribute("type", "mount")
            .with_attribute("accessmode", "passthrough")
            .with_children([
                element("source").with_attribute("dir", dir),
                element("target").with_attribute("dir", "/"),
            ]),
        // Creates the TUN device, which the mesh needs, and allows it in the domain's device cgroup.
        element("hostdev")
            .with_attribute("mode", "capabilities")
            .with_attribute("type", "misc")
            .with_children([
                element("source").with_children([element("char").with_text("/dev/net/tun")])
            ]),
        element("console").with_attribute("type", "pty"),
    ]
}

fn volume_disk(pool: &str, volume: &str, format: &str, target: &str) -> XmlElement {
    element("disk")
        .with_attribute("type", "volume")
        .with_attribute("device", "disk")
        .with_children([
            element("driver")
                .with_attribute("name", "qemu")
                .with_attribute("type", format),
            element("source")
                .with_attribute("pool", pool)
                .with_attribute("volume", volume),
            element("target")
                .with_attribute("dev", target)
                .with_attribute("bus", "virtio"),
        ])
}

#[cfg(test)]
mod tests;
