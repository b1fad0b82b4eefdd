//! The observed state of a machine's domain, and whether its creation has finished.

use crate::libvirt::domain::machine_resource;
use crate::libvirt::metadata::{LibvirtMetadata, note};
use crate::libvirt::session::{DomainPower, HypervisorSession, LibvirtObject};
use crate::libvirt::{LibvirtAdapter, error_while, ignore_foreign, name_taken};
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, MachineState, ProviderResource};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::xml::XmlElement;

/// A domain that belongs to this cluster.
pub(in crate::libvirt) struct LibvirtDomain {
    pub(in crate::libvirt) handle: LibvirtObject,
    pub(in crate::libvirt) xml: XmlElement,
    pub(in crate::libvirt) metadata: LibvirtMetadata,
    pub(super) power: DomainPower,
    pub(super) autostarts: bool,
}

impl LibvirtDomain {
    pub(in crate::libvirt) async fn observe(
        session: &HypervisorSession,
        handle: LibvirtObject,
        xml: XmlElement,
        metadata: LibvirtMetadata,
    ) -> Result<Self, ApiError> {
        let action = format!("reading {}", metadata.labels.id);
        Ok(Self {
            power: session.power(&handle).await.map_err(error_while(&action))?,
            autostarts: session
                .autostarts(&handle)
                .await
                .map_err(error_while(&action))?,
            handle,
            xml,
            metadata,
        })
    }

    /// Returns whether the machine's creation has finished and no deletion has started.
    pub(in crate::libvirt) fn is_complete(&self) -> bool {
        let is_off = matches!(
            self.power,
            DomainPower::Off | DomainPower::Inactive | DomainPower::Crashed
        );
        !is_off || self.autostarts || !self.is_marked_unfinished()
    }

    pub(super) fn is_marked_unfinished(&self) -> bool {
        self.metadata.get(note::UNFINISHED).is_some()
    }

    pub(in crate::libvirt) fn state(&self) -> MachineState {
        use DomainPower::{Asleep, Changing, Crashed, Inactive, Off, On, Paused, Stalled};
        match self.power {
            On | Changing | Paused => MachineState::Running,
            Stalled | Asleep | Off | Inactive | Crashed => MachineState::Stopped,
        }
    }

    /// Converts the domain to the resource that the engine observes, with this state.
    pub(in crate::libvirt) fn resource(&self, state: MachineState) -> ProviderResource {
        ProviderResource {
            powered_off: state == MachineState::Stopped && self.power == DomainPower::Off,
            // After a reboot of the host, the marker could be from a deletion that never stopped the domain.
            partly_deleted: state == MachineState::Error && self.power == DomainPower::Off,
            ..machine_resource(&self.xml, &self.metadata, state)
        }
    }

    /// Sets or removes the "unfinished" marker.
    pub(super) async fn mark_unfinished(
        &self,
        session: &HypervisorSession,
        unfinished: bool,
    ) -> Result<(), ApiError> {
        if self.is_marked_unfinished() == unfinished {
            return Ok(());
        }
        let mut metadata = self.metadata.clone().with_note(note::UNFINISHED, true);
        if !unfinished {
            metadata.notes.remove(note::UNFINISHED);
        }
        let xml = with_metadata(&self.xml, &metadata);
        let defined = session.define_domain(&xml.write()).await;
        let action = format!("updating {}", metadata.labels.id);
        defined.map(drop).map_err(error_while(&action))
    }
}

/// Returns the domain's XML with the given metadata.
pub(super) fn with_metadata(domain: &XmlElement, metadata: &LibvirtMetadata) -> XmlElement {
    let mut domain = domain.clone();
    let children = domain.children.iter_mut();
    for child in children.filter(|child| child.name == "metadata") {
        *child = metadata.to_element();
    }
    domain
}

impl LibvirtAdapter {
    /// Returns `None` if the machine does not exist, is not ours or is incomplete.
    pub(super) async fn find_complete_domain(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtDomain>, ApiError> {
        let found = ignore_foreign(self.find_domain(session, id).await)?;
        Ok(found.filter(LibvirtDomain::is_complete))
    }

    /// Returns `None` if the domain does not exist, and [`ErrorClass::Exists`] if another owner's domain has its name.
    ///
    /// [`ErrorClass::Exists`]: quorate_model::call::ErrorClass::Exists
    pub(in crate::libvirt) async fn find_domain(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtDomain>, ApiError> {
        let action = format!("looking for {id}");
        let found = session.domain(&labels::object_name(id)).await;
        let Some(handle) = found.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let xml = session.domain_xml(&handle).await;
        let Some(xml) = xml.map_err(error_while(&action))? else {
            return Ok(None);
        };
        let metadata = LibvirtMetadata::from_element(&xml)
            .filter(|metadata| metadata.belongs_to(&self.instance.owner, id));
        let metadata = metadata.ok_or_else(|| name_taken(&handle.name, "domain"))?;
        LibvirtDomain::observe(session, handle, xml, metadata)
            .await
            .map(Some)
    }
}
