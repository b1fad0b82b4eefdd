//! A machine's domain as it is, and whether its creation has finished.

use crate::libvirt::domain::machine_resource;
use crate::libvirt::metadata::{LibvirtMetadata, note};
use crate::libvirt::session::{DomainPower, HypervisorSession, LibvirtObject};
use crate::libvirt::{LibvirtAdapter, error_while, name_taken};
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, MachineState, ProviderResource};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::xml::XmlElement;

/// A domain of ours.
pub(in crate::libvirt) struct LibvirtDomain {
    pub(in crate::libvirt) named: LibvirtObject,
    pub(in crate::libvirt) xml: XmlElement,
    pub(in crate::libvirt) record: LibvirtMetadata,
    pub(super) power: DomainPower,
    pub(super) autostarts: bool,
}

impl LibvirtDomain {
    pub(in crate::libvirt) async fn observe(
        session: &HypervisorSession,
        named: LibvirtObject,
        xml: XmlElement,
        record: LibvirtMetadata,
    ) -> Result<Self, ApiError> {
        let doing = format!("reading {}", record.labels.id);
        Ok(Self {
            power: session.power(&named).await.map_err(error_while(&doing))?,
            autostarts: session
                .autostarts(&named)
                .await
                .map_err(error_while(&doing))?,
            named,
            xml,
            record,
        })
    }

    /// Its creation has finished, and no deletion has begun.
    pub(in crate::libvirt) fn is_complete(&self) -> bool {
        let is_off = matches!(
            self.power,
            DomainPower::Off | DomainPower::Inactive | DomainPower::Crashed
        );
        !is_off || self.autostarts || !self.is_marked_unfinished()
    }

    pub(super) fn is_marked_unfinished(&self) -> bool {
        self.record.get(note::UNFINISHED).is_some()
    }

    pub(in crate::libvirt) fn state(&self) -> MachineState {
        use DomainPower::{Asleep, Changing, Crashed, Inactive, Off, On, Paused, Stalled};
        match self.power {
            On | Changing | Paused => MachineState::Running,
            Stalled | Asleep | Off | Inactive | Crashed => MachineState::Stopped,
        }
    }

    /// As the engine expects it, in this state.
    pub(in crate::libvirt) fn resource(&self, state: MachineState) -> ProviderResource {
        ProviderResource {
            powered_off: state == MachineState::Stopped && self.power == DomainPower::Off,
            ..machine_resource(&self.xml, &self.record, state)
        }
    }

    /// Sets the mark of an unfinished machine, or removes it.
    pub(super) async fn mark_unfinished(
        &self,
        session: &HypervisorSession,
        unfinished: bool,
    ) -> Result<(), ApiError> {
        if self.is_marked_unfinished() == unfinished {
            return Ok(());
        }
        let mut record = self.record.clone().with_note(note::UNFINISHED, true);
        if !unfinished {
            record.notes.remove(note::UNFINISHED);
        }
        let xml = with_record(&self.xml, &record);
        let defined = session.define_domain(&xml.write()).await;
        let doing = format!("updating {}", record.labels.id);
        defined.map(drop).map_err(error_while(&doing))
    }
}

/// The XML of a domain with other metadata.
pub(super) fn with_record(domain: &XmlElement, record: &LibvirtMetadata) -> XmlElement {
    let mut domain = domain.clone();
    let children = domain.children.iter_mut();
    for child in children.filter(|child| child.name == "metadata") {
        *child = record.to_element();
    }
    domain
}

impl LibvirtAdapter {
    /// `None` if the machine does not exist, is not ours or is incomplete.
    pub(super) async fn find_complete_domain(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtDomain>, ApiError> {
        let found = self.ignore_foreign(self.find_domain(session, id).await)?;
        Ok(found.filter(LibvirtDomain::is_complete))
    }

    /// `None` if it does not exist; [`ErrorClass::Exists`] if a foreign domain has its name.
    ///
    /// [`ErrorClass::Exists`]: quorate_model::call::ErrorClass::Exists
    pub(in crate::libvirt) async fn find_domain(
        &self,
        session: &HypervisorSession,
        id: &ResourceId,
    ) -> Result<Option<LibvirtDomain>, ApiError> {
        let doing = format!("looking for {id}");
        let found = session.domain(&labels::object_name(id)).await;
        let Some(named) = found.map_err(error_while(&doing))? else {
            return Ok(None);
        };
        let xml = session
            .domain_xml(&named)
            .await
            .map_err(error_while(&doing))?;
        let Some(xml) = xml.as_deref().and_then(XmlElement::parse) else {
            return Ok(None);
        };
        let record = LibvirtMetadata::from_element(&xml)
            .filter(|record| record.belongs_to(&self.instance.owner, id));
        let record = record.ok_or_else(|| name_taken(&named.name, "domain"))?;
        LibvirtDomain::observe(session, named, xml, record)
            .await
            .map(Some)
    }
}
