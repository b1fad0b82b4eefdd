//! Quorate's `<metadata>` in domains and networks, and the names and UUIDs that are derived from a resource ID.
//!
//! Does not know the connection, or any other part of a machine.

use super::xml::{XmlElement, element};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::random::hash_name;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

/// The XML namespace of our elements.
pub(super) const NAMESPACE: &str = "https://quorate.dev/libvirt/1";

/// The keys of notes, which are the values that the metadata stores besides the ownership labels.
pub(super) mod note {
    pub(crate) const ADDRESS: &str = "address";
    pub(crate) const HOST_KEY: &str = "host-key";
    pub(crate) const IMAGE: &str = "image";
    pub(crate) const MACHINE_TYPE: &str = "machine-type";
    pub(crate) const MESH_PORT: &str = "mesh-port";
    pub(crate) const PUBLIC_PORTS: &str = "public-ports";
    pub(crate) const REGION: &str = "region";
    /// Set on a machine while its files may be incomplete.
    pub(crate) const UNFINISHED: &str = "unfinished";
}

/// The ownership labels, and values that libvirt does not show otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LibvirtMetadata {
    pub(super) labels: OwnershipLabels,
    pub(super) notes: BTreeMap<String, String>,
}

impl LibvirtMetadata {
    pub(super) fn new(labels: OwnershipLabels) -> Self {
        Self {
            labels,
            notes: BTreeMap::new(),
        }
    }

    pub(super) fn with_note(mut self, name: &str, value: impl ToString) -> Self {
        self.notes.insert(name.to_owned(), value.to_string());
        self
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.notes.get(name).map(String::as_str)
    }

    /// The `<metadata>` element.
    pub(super) fn to_element(&self) -> XmlElement {
        let name = match self.labels.kind {
            Kind::Machine => "q:machine",
            Kind::Network => "q:network",
            Kind::Firewall => "q:firewall",
            Kind::Host
            | Kind::Peer
            | Kind::Links
            | Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::Worker
            | Kind::LoadBalancer
            | Kind::ApiProxy
            | Kind::FailoverAgent
            | Kind::Standby
            | Kind::RecordSet
            | Kind::Addon
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::StorageNode => panic!("libvirt has no {}", self.labels.kind),
        };
        let pair = |tag: &str, (name, value): (String, String)| {
            element(tag)
                .with_attribute("name", name)
                .with_attribute("value", value)
        };
        let labels = self.labels.to_map().into_iter();
        let notes = self.notes.clone().into_iter();
        let ours = element(name)
            .with_attribute("xmlns:q", NAMESPACE)
            .with_children(labels.map(|label| pair("q:label", label)))
            .with_children(notes.map(|note| pair("q:note", note)));
        element("metadata").with_children([ours])
    }

    /// Reads the metadata of a domain or network. Returns `None` if it is not Quorate's or is incomplete.
    pub(super) fn from_element(object: &XmlElement) -> Option<Self> {
        let is_ours = |child: &&XmlElement| {
            let prefix = child.name.split_once(':').map(|(prefix, _)| prefix);
            let namespace_attribute = prefix.map(|prefix| format!("xmlns:{prefix}"));
            namespace_attribute.is_some_and(|namespace_attribute| {
                child.get(&namespace_attribute) == Some(NAMESPACE)
            })
        };
        let ours = object.at("metadata")?.children.iter().find(is_ours)?;
        let pairs = |tag: &str| -> BTreeMap<String, String> {
            let matching = ours.children.iter().filter(|child| {
                let local = child.name.rsplit(':').next();
                local == Some(tag)
            });
            matching
                .filter_map(|child| {
                    let (name, value) = (child.get("name")?, child.get("value")?);
                    Some((name.to_owned(), value.to_owned()))
                })
                .collect()
        };
        Some(Self {
            labels: OwnershipLabels::from_map(&pairs("label"))?,
            notes: pairs("note"),
        })
    }

    pub(super) fn belongs_to(&self, owner: &Owner, id: &ResourceId) -> bool {
        self.labels.owner == *owner && self.labels.id == *id
    }
}

/// Returns a hash that depends only on the owner, the ID and the `salt`.
fn stable_hash(owner: &Owner, id: &ResourceId, salt: &str) -> u64 {
    let Owner { cluster, uid, .. } = owner;
    hash_name(&format!("{salt} {cluster} {uid:016x} {id}"))
}

/// A custom UUID (RFC 9562, version 8).
pub(super) fn uuid(owner: &Owner, id: &ResourceId) -> [u8; 16] {
    let halves = ["uuid high", "uuid low"].map(|salt| stable_hash(owner, id, salt).to_be_bytes());
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&halves[0]);
    bytes[8..].copy_from_slice(&halves[1]);
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    bytes
}

pub(super) fn uuid_text(uuid: [u8; 16]) -> String {
    let mut text = String::with_capacity(36);
    for (at, byte) in uuid.iter().enumerate() {
        if [4, 6, 8, 10].contains(&at) {
            text.push('-');
        }
        text.push_str(&format!("{byte:02x}"));
    }
    text
}

/// Returns the name of a network's bridge or of a machine's port. Linux allows 15 characters, and libvirt itself uses
/// names like `vnet0`.
pub(super) fn interface_name(owner: &Owner, id: &ResourceId, kind: char) -> String {
    let hash = stable_hash(owner, id, "device") & 0xffff_ffff_ffff;
    format!("q{kind}{hash:012x}")
}

/// Returns the directory name for an owner's root file systems, which is also the prefix of its volume names.
pub(super) fn owner_dir_name(owner: &Owner) -> String {
    format!("{}.{}-{:016x}", owner.provider, owner.cluster, owner.uid)
}

/// Returns the name of a machine's directory or volume. [`id_from_dir_name`] is the inverse.
pub(super) fn machine_dir_name(id: &ResourceId) -> String {
    id.as_str().replace('/', "_")
}

pub(super) fn id_from_dir_name(name: &str) -> ResourceId {
    ResourceId::new(name.replace('_', "/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::libvirt::tests::{owner, sample_metadata};

    fn record() -> LibvirtMetadata {
        sample_metadata("shop/w/1", Kind::Machine)
            .with_note(note::ADDRESS, "10.0.0.2")
            .with_note(note::IMAGE, "/a & \"b\"")
    }

    #[test]
    fn metadata_survives_a_round_trip() {
        let record = record();
        let domain = element("domain").with_children([element("name"), record.to_element()]);
        assert_eq!(LibvirtMetadata::from_element(&domain), Some(record.clone()));
        // libvirt keeps the element, but may choose another prefix.
        let text = domain.write().replace("q:", "ns0:").replace(":q=", ":ns0=");
        let read = LibvirtMetadata::from_element(&XmlElement::parse(&text).unwrap());
        assert_eq!(read, Some(record.clone()));
        assert!(record.belongs_to(&owner("shop", 7), &ResourceId::new("shop/w/1")));
        assert!(!record.belongs_to(&owner("shop", 8), &ResourceId::new("shop/w/1")));
        assert!(!record.belongs_to(&owner("shop", 7), &ResourceId::new("shop/w/2")));
    }

    #[test]
    fn from_element_ignores_foreign_metadata() {
        let foreign = [
            "<domain/>",
            "<domain><metadata/></domain>",
            "<domain><metadata><q:machine xmlns:q='https://else'/></metadata></domain>",
            "<domain><metadata><machine/></metadata></domain>",
            "<domain><metadata><q:machine xmlns:q='https://quorate.dev/libvirt/1'/></metadata>\
             </domain>",
        ];
        for foreign in foreign {
            let domain = XmlElement::parse(foreign).unwrap();
            assert_eq!(LibvirtMetadata::from_element(&domain), None, "{foreign}");
        }
    }

    #[test]
    fn names_are_derived_from_owner_and_id() {
        let id = ResourceId::new("shop/htz-cp/1");
        let uuids = [1, 2].map(|uid| uuid_text(uuid(&owner("shop", uid), &id)));
        assert_ne!(uuids[0], uuids[1]);
        assert_eq!(uuids[0], uuid_text(uuid(&owner("shop", 1), &id)));
        assert_eq!(uuids[0].len(), 36);
        assert_eq!(&uuids[0][14..15], "8", "version");
        assert!("89ab".contains(&uuids[0][19..20]), "variant");
        let bridge = interface_name(&owner("shop", 1), &id, 'b');
        assert!(bridge.len() <= 15 && bridge.starts_with("qb"), "{bridge}");
        assert_ne!(bridge, interface_name(&owner("shop", 2), &id, 'b'));
        assert_eq!(id_from_dir_name(&machine_dir_name(&id)), id);
        assert_eq!(owner_dir_name(&owner("shop", 1)), "a.shop-0000000000000001");
    }
}
