//! Packet filters: one nwfilter for all machines of a region.
//!
//! Filters have no metadata, so the labels are stored in the comments of their rules. Without nwfilter, they are stored
//! in a network that is never started.

mod document;

use super::domain::is_filtered_by;
use super::metadata::{LibvirtMetadata, note, uuid_text};
use super::network::not_found;
use super::session::{HypervisorSession, LibvirtObject};
use super::xml::XmlElement;
use super::{LibvirtAdapter, error_while, ignore_foreign, name_taken};
use document::{filter_document, metadata_network_xml, metadata_of, ports};
use quorate_adapter_contract::labels;
use quorate_adapter_contract::observed::running;
use quorate_model::call::{
    ApiError, CallResult, ErrorClass, IdempotencyKey, ProviderResource, Reply,
};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};

/// Where a firewall's spec and labels are stored.
pub(super) enum FirewallStorage {
    /// An nwfilter, which filters packets.
    Filter(LibvirtObject),
    /// A network that is never started.
    Network(LibvirtObject),
}

pub(super) struct LibvirtFirewall {
    pub(super) storage: FirewallStorage,
    pub(super) metadata: LibvirtMetadata,
    mesh_port: Option<String>,
    public_ports: Option<String>,
}

impl LibvirtFirewall {
    pub(super) fn from_filter(handle: LibvirtObject, xml: &XmlElement) -> Option<Self> {
        let (mesh_port, public_ports) = ports(xml);
        Some(Self {
            storage: FirewallStorage::Filter(handle),
            metadata: metadata_of(xml)?,
            mesh_port,
            public_ports,
        })
    }

    pub(super) fn from_network(handle: LibvirtObject, metadata: LibvirtMetadata) -> Self {
        let read_note = |name| metadata.get(name).map(str::to_owned);
        Self {
            storage: FirewallStorage::Network(handle),
            mesh_port: read_note(note::MESH_PORT),
            public_ports: read_note(note::PUBLIC_PORTS),
            metadata,
        }
    }

    /// Returns the name of the filter for machines, or `None` without nwfilter.
    pub(super) fn filter_name(&self) -> Option<String> {
        match &self.storage {
            FirewallStorage::Filter(handle) => Some(handle.name.clone()),
            FirewallStorage::Network(_) => None,
        }
    }

    pub(super) fn to_resource(&self) -> ProviderResource {
        let labels = &self.metadata.labels;
        let (FirewallStorage::Filter(handle) | FirewallStorage::Network(handle)) = &self.storage;
        let fields = [
            ("region", self.metadata.get(note::REGION).map(str::to_owned)),
            ("mesh_port", self.mesh_port.clone()),
            ("public_ports", self.public_ports.clone()),
        ];
        let fields = fields.into_iter();
        ProviderResource {
            fields: fields
                .filter_map(|(name, value)| Some((name.to_owned(), value?)))
                .collect(),
            ..running(labels, Kind::Firewall, uuid_text(handle.uuid))
        }
    }
}

impl LibvirtAdapter {
    /// Returns whether packet filters are both enabled and supported.
    pub(super) async fn uses_filters(&self, session: &HypervisorSession) -> Result<bool, ApiError> {
        if !self.target()?.use_filters {
            return Ok(false);
        }
        let filters = session.filters().await;
        Ok(filters
            .map_err(error_while("listing packet filters"))?
            .is_some())
    }

    /// Returns `None` if the firewall does not exist, and [`ErrorClass::Exists`] if another owner's object has its
    /// name.
    pub(super) async fn find_firewall(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtFirewall>, ApiError> {
        let (name, owner) = (labels::object_name(id), &self.instance.owner);
        let action = format!("looking for {id}");
        let filters = session.filters().await.map_err(error_while(&action))?;
        let mut filters = filters.into_iter().flatten();
        if let Some(handle) = filters.find(|filter| filter.name == name) {
            let xml = session.filter_xml(&handle).await;
            let Some(xml) = xml.map_err(error_while(&action))? else {
                return Ok(None);
            };
            let firewall = LibvirtFirewall::from_filter(handle, &xml);
            let firewall = firewall.filter(|firewall| firewall.metadata.belongs_to(owner, id));
            return firewall
                .map(Some)
                .ok_or_else(|| name_taken(&name, "filter"));
        }
        let Some(handle) = session.network(&name).await.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let xml = session.network_xml(&handle).await;
        let Some(xml) = xml.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let metadata =
            LibvirtMetadata::from_element(&xml).filter(|metadata| metadata.belongs_to(owner, id));
        let metadata = metadata.ok_or_else(|| name_taken(&name, "network"))?;
        Ok(Some(LibvirtFirewall::from_network(handle, metadata)))
    }

    pub(super) async fn put_firewall(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
        is_create: bool,
    ) -> CallResult {
        let ResourceSpec::Firewall {
            region,
            mesh_port,
            public_ports,
            ..
        } = &resource.spec
        else {
            panic!("{} is a firewall", resource.id);
        };
        let id = &resource.id;
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let found = self.find_firewall(&session, id).await;
        let found = if is_create {
            found?
        } else {
            ignore_foreign(found)?
        };
        let metadata = self
            .metadata_of(resource, key)
            .with_note(note::REGION, region);
        match &found {
            None if !is_create => return Err(not_found(id)),
            Some(firewall) if is_create => {
                if firewall.metadata.labels.fingerprint != metadata.labels.fingerprint {
                    let message = format!("{id} exists with another spec");
                    return Err(ApiError::new(ErrorClass::Exists, message));
                }
                return Ok(Reply::Exists(firewall.to_resource()));
            }
            Some(_) | None => {}
        }
        let use_filter = match &found {
            Some(firewall) => matches!(firewall.storage, FirewallStorage::Filter(_)),
            None => self.uses_filters(&session).await?,
        };
        let action = format!("defining {id}");
        if use_filter {
            let xml = filter_document(&metadata, &resource.spec);
            let defined = session.define_filter(&xml).await;
            defined.map_err(error_while(&action))?;
        } else {
            let ports = serde_json::to_string(public_ports).expect("numbers are plain data");
            let metadata = metadata
                .with_note(note::MESH_PORT, mesh_port)
                .with_note(note::PUBLIC_PORTS, ports);
            let xml = metadata_network_xml(&metadata);
            let defined = session.define_network(&xml).await;
            defined.map_err(error_while(&action))?;
        }
        let firewall = self.find_firewall(&session, id).await?;
        firewall
            .map(|firewall| Reply::Exists(firewall.to_resource()))
            .ok_or_else(|| not_found(id))
    }

    pub(super) async fn read_firewall(&self, id: &ResourceId) -> CallResult {
        let session = self.session().await?;
        let found = ignore_foreign(self.find_firewall(&session, id).await)?;
        Ok(found.map_or(Reply::Absent, |firewall| {
            Reply::Exists(firewall.to_resource())
        }))
    }

    pub(super) async fn delete_firewall(&self, id: &ResourceId) -> CallResult {
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let Some(firewall) = ignore_foreign(self.find_firewall(&session, id).await)? else {
            return Ok(Reply::Done);
        };
        let action = format!("deleting {id}");
        match firewall.storage {
            FirewallStorage::Filter(handle) => {
                let is_filtered = |xml: &XmlElement| is_filtered_by(xml, &handle.name);
                if let Some(user) = self.domains_where(&session, is_filtered).await?.first() {
                    let message = format!("{id} is in use by the domain {user}");
                    return Err(ApiError::new(ErrorClass::Busy, message));
                }
                let result = session.undefine_filter(&handle).await;
                result.map_err(error_while(&action))?;
            }
            FirewallStorage::Network(handle) => {
                let result = session.undefine_network(&handle).await;
                result.map_err(error_while(&action))?;
            }
        }
        Ok(Reply::Done)
    }
}
