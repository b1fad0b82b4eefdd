//! Calls for domains.

use super::procedure::Procedure;
use super::{
    HypervisorSession, LibvirtObject, RpcError, code, decode, decode_domain, unless_missing,
};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder};
use crate::libvirt::xml::XmlElement;

/// `VIR_DOMAIN_XML_INACTIVE`: the definition for the next start.
const DOMAIN_INACTIVE: u32 = 2;

/// The power state of a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::libvirt) enum DomainPower {
    /// Running, or blocked on a resource.
    On,
    /// Starting, shutting down, or paused while libvirt migrates or saves it.
    Changing,
    /// Paused manually.
    Paused,
    /// Paused by the hypervisor after an error, such as a full disk.
    Stalled,
    /// Suspended by the guest's power management.
    Asleep,
    /// Not running.
    Off,
    /// Not running on this host, but its processes may continue later or elsewhere.
    Inactive,
    /// The guest has crashed, and its process still exists.
    Crashed,
}

impl DomainPower {
    /// Converts a `virDomainState` and its reason code, such as a `virDomainPausedReason`.
    fn from_state(state: i32, reason: i32) -> Self {
        match (state, reason) {
            // Shutting down, or paused for a migration, save, dump, shutdown, snapshot, start or post-copy stage.
            (4, _) | (3, 2..=4 | 8 | 9 | 11..=13) => Self::Changing,
            // Paused after an I/O error, or because libvirt could not resume it.
            (3, 5 | 14) => Self::Stalled,
            // Crashed, or paused by the watchdog or a guest panic.
            (6, _) | (3, 6 | 10) => Self::Crashed,
            (3, _) => Self::Paused,
            // Shut off for an unknown reason, migrated, or saved to a file.
            (5, 0 | 4 | 5) => Self::Inactive,
            (5, _) => Self::Off,
            (7, _) => Self::Asleep,
            (_, _) => Self::On,
        }
    }
}

impl HypervisorSession {
    pub(in crate::libvirt) async fn domains(&self) -> Result<Vec<LibvirtObject>, RpcError> {
        self.list(Procedure::ListAllDomains, XdrEncoder::new(), decode_domain)
            .await
    }

    pub(in crate::libvirt) async fn domain(
        &self,
        name: &str,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        self.lookup(Procedure::DomainLookupByName, name, code::NO_DOMAIN)
            .await
    }

    /// The XML for the next start; `None` if the domain was deleted meanwhile.
    pub(in crate::libvirt) async fn domain_xml(
        &self,
        domain: &LibvirtObject,
    ) -> Result<Option<XmlElement>, RpcError> {
        let arguments = domain.encode_domain().u32(DOMAIN_INACTIVE);
        self.read_xml(Procedure::DomainGetXmlDesc, arguments, code::NO_DOMAIN)
            .await
    }

    pub(in crate::libvirt) async fn power(
        &self,
        domain: &LibvirtObject,
    ) -> Result<DomainPower, RpcError> {
        let arguments = domain.encode_domain().u32(0);
        let payload = self.read(Procedure::DomainGetState, arguments).await?;
        decode(&payload, |from| {
            Ok(DomainPower::from_state(from.i32()?, from.i32()?))
        })
    }

    pub(in crate::libvirt) async fn autostarts(
        &self,
        domain: &LibvirtObject,
    ) -> Result<bool, RpcError> {
        let arguments = domain.encode_domain();
        let payload = self.read(Procedure::DomainGetAutostart, arguments).await?;
        Ok(decode(&payload, XdrDecoder::i32)? != 0)
    }

    pub(in crate::libvirt) async fn set_autostart(
        &self,
        domain: &LibvirtObject,
        on: bool,
    ) -> Result<(), RpcError> {
        let arguments = domain.encode_domain().i32(i32::from(on));
        self.change(Procedure::DomainSetAutostart, arguments).await
    }

    /// Creates or replaces the definition.
    pub(in crate::libvirt) async fn define_domain(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        let payload = self.call(Procedure::DomainDefineXml, arguments).await?;
        decode(&payload, decode_domain)
    }

    pub(in crate::libvirt) async fn start_domain(
        &self,
        domain: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::DomainCreate, domain.encode_domain())
            .await
    }

    pub(in crate::libvirt) async fn resume_domain(
        &self,
        domain: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::DomainResume, domain.encode_domain())
            .await
    }

    pub(in crate::libvirt) async fn wake_domain(
        &self,
        domain: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::DomainPmWakeup, domain.encode_domain().u32(0))
            .await
    }

    /// Stops a domain immediately. Succeeds if it is not running.
    pub(in crate::libvirt) async fn destroy_domain(
        &self,
        domain: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let arguments = domain.encode_domain();
        let stopped = self.change(Procedure::DomainDestroy, arguments).await;
        unless_missing(stopped, code::OPERATION_INVALID).map(drop)
    }

    /// Removes the definition, with `virDomainUndefineFlagsValues` as `flags`. Succeeds if the domain is already gone.
    pub(in crate::libvirt) async fn undefine_domain(
        &self,
        domain: &LibvirtObject,
        flags: u32,
    ) -> Result<(), RpcError> {
        let arguments = domain.encode_domain().u32(flags);
        let result = self.change(Procedure::DomainUndefineFlags, arguments).await;
        unless_missing(result, code::NO_DOMAIN).map(drop)
    }
}
