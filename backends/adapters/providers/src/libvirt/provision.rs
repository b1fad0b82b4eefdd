//! Creates the parts of a machine: its definition with an address, and its files.
//!
//! The caller decides the order, and what to do with an incomplete machine.

use super::domain::{DomainSpec, DomainStorage, addresses, gateway, mac, networks};
use super::machine::DesiredMachine;
use super::metadata::{LibvirtMetadata, note, uuid, uuid_text};
use super::network::{LibvirtNetwork, cidr, not_found};
use super::rootfs::{self, RootfsFiles};
use super::seed::CloudInitSeed;
use super::session::{HypervisorSession, LibvirtObject};
use super::uri::{HypervisorDriver, LibvirtHost};
use super::xml::XmlElement;
use super::{LibvirtAdapter, address, error_while, volumes};
use crate::first_boot::user_data;
use crate::host_key::HostKey;
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;

/// Why containers need a local libvirt.
pub(super) const REMOTE_LXC: &str =
    "Quorate creates the root file systems of containers locally: run it on the libvirt host";

impl LibvirtAdapter {
    pub(super) async fn network_of(
        &self,
        session: &HypervisorSession,
        desired: &DesiredMachine<'_>,
    ) -> Result<LibvirtNetwork, ApiError> {
        let id = desired.regional_id("network", &self.instance.provider.name);
        let found = self.find_network(session, &id).await?;
        found.ok_or_else(|| not_found(&id))
    }

    /// Defines the domain, which reserves its address.
    pub(super) async fn define_machine(
        &self,
        session: &HypervisorSession,
        desired: &DesiredMachine<'_>,
        net: &LibvirtNetwork,
        metadata: LibvirtMetadata,
        previous_xml: Option<&XmlElement>,
        host_key: &HostKey,
    ) -> Result<DomainSpec, ApiError> {
        let id = desired.id;
        let Some(cidr) = cidr(&net.xml) else {
            let message = format!("the network of {id} has no address range");
            return Err(ApiError::new(ErrorClass::Invalid, message));
        };
        let storage = self.storage(session, desired).await?;
        let filter = self.filter_of(session, desired).await?;
        let _guard = self.address_lock.lock().await;
        let network = &net.handle.name;
        let address = self
            .allocate_address(session, id, network, cidr, previous_xml)
            .await?;
        let metadata = metadata
            .with_note(note::UNFINISHED, true)
            .with_note(note::ADDRESS, address)
            .with_note(note::HOST_KEY, &host_key.public);
        let domain_spec = DomainSpec {
            driver: self.target()?.driver,
            metadata: with_machine_notes(metadata, desired),
            size: desired.size,
            network: network.clone(),
            cidr,
            address,
            filter,
            storage,
        };
        let defined = session.define_domain(&domain_spec.write()).await;
        defined.map_err(error_while(&format!("defining {id}")))?;
        Ok(domain_spec)
    }

    /// Returns the name of a machine's filter, or `None` without packet filters.
    async fn filter_of(
        &self,
        session: &HypervisorSession,
        desired: &DesiredMachine<'_>,
    ) -> Result<Option<String>, ApiError> {
        if !self.uses_filters(session).await? {
            return Ok(None);
        }
        let id = desired.regional_id("firewall", &self.instance.provider.name);
        match self.find_firewall(session, &id).await? {
            Some(firewall) => Ok(firewall.filter_name()),
            None => Err(not_found(&id)),
        }
    }

    /// Returns the machine's previous address in this network, or else a free one.
    async fn allocate_address(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
        network: &str,
        cidr: Ipv4Net,
        previous: Option<&XmlElement>,
    ) -> Result<Ipv4Addr, ApiError> {
        let name = labels::object_name(id);
        let mut taken = BTreeSet::new();
        for (other, xml) in self.domain_documents(session).await? {
            if other != name && networks(&xml).any(|it| it == network) {
                taken.extend(addresses(&xml));
            }
        }
        let previous = previous.into_iter().flat_map(addresses).find(|address| {
            cidr.contains(address) && *address != gateway(cidr) && !taken.contains(address)
        });
        let free = previous.or_else(|| address::choose_address(cidr, id, &taken));
        free.ok_or_else(|| {
            let message = format!(
                "no address is left for {id} in {cidr}: {} of {} are taken; {}",
                taken.len(),
                address::capacity(cidr),
                address::FULL_FIX
            );
            ApiError::new(ErrorClass::Quota, message)
        })
    }

    async fn storage(
        &self,
        session: &HypervisorSession,
        desired: &DesiredMachine<'_>,
    ) -> Result<DomainStorage, ApiError> {
        let target = self.target()?;
        match target.driver {
            HypervisorDriver::Test => Ok(DomainStorage::Mock),
            HypervisorDriver::Lxc => {
                let problem = match target.host {
                    LibvirtHost::Local => {
                        rootfs::image_problem(Path::new(desired.image), &self.instance.ssh_user)
                    }
                    LibvirtHost::Ssh { .. } => Some(REMOTE_LXC.to_owned()),
                };
                let image = Path::new(desired.image);
                match (problem, rootfs::init_program(image)) {
                    (None, Some(init)) => Ok(DomainStorage::Root {
                        dir: self.root_dir(desired.id)?.display().to_string(),
                        init,
                    }),
                    (problem, _) => {
                        let problem = problem.unwrap_or_else(|| "the image has no init".to_owned());
                        Err(ApiError::new(ErrorClass::Invalid, problem))
                    }
                }
            }
            HypervisorDriver::Qemu => {
                let pool = self.pool(session).await?;
                volumes::find_image(session, &pool, desired.image, &target.host).await?;
                let capabilities = session.capabilities().await;
                let capabilities =
                    capabilities.map_err(error_while("reading the host's capabilities"))?;
                let (accelerator, arch) = hypervisor(&capabilities, target.emulated);
                let (disk, seed) = volumes::names(&self.instance.owner, desired.id);
                Ok(DomainStorage::Volumes {
                    pool: target.pool.clone(),
                    disk,
                    seed,
                    accelerator,
                    arch,
                })
            }
        }
    }

    pub(super) async fn create_files(
        &self,
        session: &HypervisorSession,
        desired: &DesiredMachine<'_>,
        domain_spec: &DomainSpec,
        host_key: HostKey,
    ) -> Result<(), ApiError> {
        let (id, instance) = (desired.id, &self.instance);
        match &domain_spec.storage {
            DomainStorage::Mock => {}
            DomainStorage::Root { dir, .. } => {
                let files = RootfsFiles {
                    hostname: labels::object_name(id),
                    user: instance.ssh_user.clone(),
                    keys: instance.ssh_keys.clone(),
                    host_key,
                    nameserver: gateway(domain_spec.cidr),
                };
                rootfs::create(Path::new(dir), Path::new(desired.image), &files).await?;
            }
            DomainStorage::Volumes { disk, seed, .. } => {
                let target = self.target()?;
                let pool = self.pool(session).await?;
                let image =
                    volumes::find_image(session, &pool, desired.image, &target.host).await?;
                let image = image.grown_to(desired.system_disk_gib);
                let content = CloudInitSeed {
                    instance_id: uuid_text(uuid(&instance.owner, id)),
                    hostname: labels::object_name(id),
                    user_data: user_data(&instance.ssh_user, &instance.ssh_keys, &host_key, &[]),
                    mac: mac(domain_spec.address),
                    address: domain_spec.address,
                    cidr: domain_spec.cidr,
                    gateway: gateway(domain_spec.cidr),
                };
                let content = content.volume().map_err(|error| {
                    let message = format!("writing the cloud-init seed image of {id}: {error}");
                    ApiError::new(ErrorClass::Invalid, message)
                })?;
                volumes::create(session, &pool, disk, seed, &image, &content).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn pool(
        &self,
        session: &HypervisorSession,
    ) -> Result<LibvirtObject, ApiError> {
        let name = &self.target()?.pool;
        let found = session.pool(name).await;
        let found = found.map_err(error_while(&format!("looking for the pool {name}")))?;
        found.ok_or_else(|| {
            let message = format!("there is no storage pool {name}");
            ApiError::new(ErrorClass::Invalid, message)
        })
    }
}

fn with_machine_notes(metadata: LibvirtMetadata, desired: &DesiredMachine<'_>) -> LibvirtMetadata {
    metadata
        .with_note(note::REGION, desired.region)
        .with_note(note::IMAGE, desired.image)
        .with_note(note::MACHINE_TYPE, desired.machine_type)
}

/// Returns the hypervisor and the architecture. Uses KVM if the host supports it for its own architecture, and software
/// emulation otherwise.
fn hypervisor(capabilities: &str, emulated: bool) -> (String, String) {
    let host = XmlElement::parse(capabilities);
    let arch = host.as_ref().and_then(|host| host.at("host/cpu/arch"));
    let arch = arch.map_or("x86_64", |arch| arch.text.as_str());
    let guests = host.iter().flat_map(|host| host.children_named("guest"));
    let kvm = guests.filter_map(|guest| guest.at("arch")).any(|guest| {
        let kvm = |domain: &XmlElement| domain.get("type") == Some("kvm");
        guest.get("name") == Some(arch) && guest.children_named("domain").any(kvm)
    });
    let accelerator = if kvm && !emulated { "kvm" } else { "qemu" };
    (accelerator.to_owned(), arch.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hypervisor_prefers_kvm() {
        let host = |domains: &str| {
            format!(
                "<capabilities><host><cpu><arch>aarch64</arch></cpu></host>\
                 <guest><arch name='x86_64'><domain type='kvm'/></arch></guest>\
                 <guest><arch name='aarch64'>{domains}</arch></guest></capabilities>"
            )
        };
        let of = |domains: &str| hypervisor(&host(domains), false);
        let arch = "aarch64".to_owned();
        let emulated = of("<domain type='qemu'/>");
        assert_eq!(emulated, ("qemu".to_owned(), arch.clone()));
        let real = of("<domain type='qemu'/><domain type='kvm'/>");
        assert_eq!(real, ("kvm".to_owned(), arch.clone()));
        let unwanted = hypervisor(&host("<domain type='kvm'/>"), true);
        assert_eq!(unwanted, ("qemu".to_owned(), arch));
    }
}
