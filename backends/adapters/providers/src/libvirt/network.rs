//! Networks. Each is a bridge with the first address of its range, and libvirt forwards its traffic.

use super::domain::{gateway, networks as networks_of};
use super::metadata::{LibvirtMetadata, interface_name, note, uuid, uuid_text};
use super::session::{HypervisorSession, LibvirtObject};
use super::xml::{XmlElement, element};
use super::{LibvirtAdapter, error_while, ignore_foreign, name_taken};
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_adapter_contract::observed::running;
use quorate_model::call::{
    ApiError, CallResult, ErrorClass, IdempotencyKey, MachineState, ProviderResource, Reply,
};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A network that belongs to this cluster.
pub(super) struct LibvirtNetwork {
    pub(super) handle: LibvirtObject,
    pub(super) metadata: LibvirtMetadata,
    pub(super) xml: XmlElement,
    pub(super) is_active: bool,
}

/// The address range of a network.
pub(super) fn cidr(network: &XmlElement) -> Option<Ipv4Net> {
    let ip = network.at("ip")?;
    let address: Ipv4Addr = ip.get("address")?.parse().ok()?;
    let net = match (ip.get("prefix"), ip.get("netmask")) {
        (Some(prefix), _) => Ipv4Net::new(address, prefix.parse().ok()?).ok()?,
        (None, Some(mask)) => Ipv4Net::with_netmask(address, mask.parse().ok()?).ok()?,
        (None, None) => return None,
    };
    Some(net.trunc())
}

fn network_document(metadata: &LibvirtMetadata, cidr: Ipv4Net, forward: &str) -> String {
    let labels = &metadata.labels;
    let forward =
        (forward != "isolated").then(|| element("forward").with_attribute("mode", forward));
    element("network")
        .with_children([
            element("name").with_text(labels::object_name(&labels.id)),
            element("uuid").with_text(uuid_text(uuid(&labels.owner, &labels.id))),
            metadata.to_element(),
        ])
        .with_children(forward)
        .with_children([
            element("bridge")
                .with_attribute("name", interface_name(&labels.owner, &labels.id, 'b'))
                .with_attribute("stp", "off")
                .with_attribute("delay", 0),
            element("ip")
                .with_attribute("address", gateway(cidr))
                .with_attribute("netmask", cidr.netmask()),
        ])
        .write()
}

impl LibvirtNetwork {
    pub(super) fn to_resource(&self) -> ProviderResource {
        let labels = &self.metadata.labels;
        let mut fields = BTreeMap::new();
        if let Some(region) = self.metadata.get(note::REGION) {
            fields.insert("region".to_owned(), region.to_owned());
        }
        if let Some(cidr) = cidr(&self.xml) {
            fields.insert("cidr".to_owned(), cidr.to_string());
        }
        ProviderResource {
            state: if self.is_active {
                MachineState::Running
            } else {
                MachineState::Stopped
            },
            fields,
            ..running(labels, Kind::Network, uuid_text(self.handle.uuid))
        }
    }
}

impl LibvirtAdapter {
    pub(super) fn metadata_of(&self, resource: &Resource, key: IdempotencyKey) -> LibvirtMetadata {
        LibvirtMetadata::new(OwnershipLabels {
            owner: self.instance.owner.clone(),
            id: resource.id.clone(),
            kind: resource.spec.kind(),
            fingerprint: resource.spec.fingerprint(),
            key,
        })
    }

    /// Returns `None` if the network does not exist, and [`ErrorClass::Exists`] if another owner's network has its
    /// name.
    pub(super) async fn find_network(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtNetwork>, ApiError> {
        let action = format!("looking for {id}");
        let found = session.network(&labels::object_name(id)).await;
        let Some(handle) = found.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let xml = session.network_xml(&handle).await;
        let Some(xml) = xml.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let metadata = LibvirtMetadata::from_element(&xml)
            .filter(|metadata| metadata.belongs_to(&self.instance.owner, id));
        let Some(metadata) = metadata else {
            return Err(name_taken(&handle.name, "network"));
        };
        let active = session.is_network_active(&handle).await;
        Ok(Some(LibvirtNetwork {
            is_active: active.map_err(error_while(&action))?,
            handle,
            metadata,
            xml,
        }))
    }

    pub(super) async fn create_network(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
    ) -> CallResult {
        let ResourceSpec::Network { region, cidr } = &resource.spec else {
            panic!("{} is a network", resource.id);
        };
        let id = &resource.id;
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let metadata = self
            .metadata_of(resource, key)
            .with_note(note::REGION, region);
        match self.find_network(&session, id).await? {
            Some(net) if net.metadata.labels.fingerprint != metadata.labels.fingerprint => {
                let message = format!("{id} exists with another spec");
                return Err(ApiError::new(ErrorClass::Exists, message));
            }
            Some(_) => {}
            None => {
                let xml = network_document(&metadata, *cidr, &self.target()?.forward_mode);
                let defined = session.define_network(&xml).await;
                defined.map_err(error_while(&format!("defining {id}")))?;
            }
        }
        let net = self.find_network(&session, id).await?;
        let mut net = net.ok_or_else(|| not_found(id))?;
        start_network(&session, &mut net).await?;
        Ok(Reply::Exists(net.to_resource()))
    }

    /// Changes the labels. The address range of a network never changes.
    pub(super) async fn update_network(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
    ) -> CallResult {
        let ResourceSpec::Network {
            region,
            cidr: desired,
        } = &resource.spec
        else {
            panic!("{} is a network", resource.id);
        };
        let id = &resource.id;
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let Some(mut net) = ignore_foreign(self.find_network(&session, id).await)? else {
            return Err(not_found(id));
        };
        if cidr(&net.xml) != Some(desired.trunc()) {
            let message = format!("the addresses of {id} cannot be changed in place");
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
        let metadata = self
            .metadata_of(resource, key)
            .with_note(note::REGION, region);
        let xml = network_document(&metadata, *desired, &self.target()?.forward_mode);
        let defined = session.define_network(&xml).await;
        defined.map_err(error_while(&format!("updating {id}")))?;
        start_network(&session, &mut net).await?;
        Ok(Reply::Done)
    }

    pub(super) async fn read_network(&self, id: &ResourceId) -> CallResult {
        let session = self.session().await?;
        let found = ignore_foreign(self.find_network(&session, id).await)?;
        // A stopped network counts as absent, so that the engine repeats its creation, which starts it.
        Ok(match found.filter(|net| net.is_active) {
            Some(net) => Reply::Exists(net.to_resource()),
            None => Reply::Absent,
        })
    }

    pub(super) async fn delete_network(&self, id: &ResourceId) -> CallResult {
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let Some(net) = ignore_foreign(self.find_network(&session, id).await)? else {
            return Ok(Reply::Done);
        };
        let users = self.domains_where(&session, |xml| {
            networks_of(xml).any(|network| network == net.handle.name)
        });
        if let Some(user) = users.await?.first() {
            let message = format!("{id} is in use by the domain {user}");
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        let action = format!("deleting {id}");
        let stopped = session.destroy_network(&net.handle).await;
        stopped.map_err(error_while(&action))?;
        let result = session.undefine_network(&net.handle).await;
        result.map_err(error_while(&action))?;
        Ok(Reply::Done)
    }
}

pub(super) fn not_found(id: &ResourceId) -> ApiError {
    ApiError::new(ErrorClass::NotFound, format!("{id} does not exist"))
}

/// Starts the network unless it is running, and enables autostart.
pub(super) async fn start_network(
    session: &HypervisorSession,
    net: &mut LibvirtNetwork,
) -> Result<(), ApiError> {
    let action = format!("starting {}", net.metadata.labels.id);
    if !net.is_active {
        let started = session.start_network(&net.handle).await;
        started.map_err(error_while(&action))?;
        net.is_active = true;
    }
    let result = session.autostart_network(&net.handle).await;
    result.map_err(error_while(&action))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::libvirt::tests::sample_metadata;

    #[test]
    fn network_document_survives_a_round_trip() {
        let metadata = sample_metadata("shop/network.a/r1", Kind::Network);
        let desired: Ipv4Net = "10.5.0.0/24".parse().unwrap();
        let xml = XmlElement::parse(&network_document(&metadata, desired, "nat")).unwrap();
        assert_eq!(xml.at("name").unwrap().text, "shop-network-a-r1");
        assert_eq!(xml.at("forward").unwrap().get("mode"), Some("nat"));
        assert_eq!(xml.at("ip").unwrap().get("address"), Some("10.5.0.1"));
        assert!(xml.at("bridge").unwrap().get("name").unwrap().len() <= 15);
        assert_eq!(cidr(&xml), Some(desired));
        assert_eq!(LibvirtMetadata::from_element(&xml), Some(metadata.clone()));
        let alone = XmlElement::parse(&network_document(&metadata, desired, "isolated")).unwrap();
        assert!(alone.at("forward").is_none());
        let by_prefix = "<network><ip address='10.5.0.1' prefix='24'/></network>";
        assert_eq!(cidr(&XmlElement::parse(by_prefix).unwrap()), Some(desired));
        let none = "<network><ip family='ipv6' address='fd00::1' prefix='64'/></network>";
        assert_eq!(cidr(&XmlElement::parse(none).unwrap()), None);
    }
}
