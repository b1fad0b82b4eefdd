//! Calls for domains.

use super::procedure::Procedure;
use super::{HypervisorSession, LibvirtObject, RpcError, code, decode, domain, unless_missing};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder};

/// `VIR_DOMAIN_XML_INACTIVE`: the definition for the next start.
const DOMAIN_INACTIVE: u32 = 2;

/// Whether a domain runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::libvirt) enum DomainPower {
    /// Running, or blocked on a resource.
    On,
    /// Starting, shutting down, or paused while libvirt migrates or saves it.
    Changing,
    /// A person has paused it.
    Paused,
    /// The hypervisor has paused it after an error, such as a full disk.
    Stalled,
    /// Suspended by its own power management.
    Asleep,
    /// Not running.
    Off,
    /// It does not run here, but its processes may continue.
    Inactive,
    /// The guest has crashed, and its process still exists.
    Crashed,
}

impl DomainPower {
    /// From `virDomainState` and, for a paused domain, `virDomainPausedReason`.
    fn of(state: i32, reason: i32) -> Self {
        match (state, reason) {
            // Migration, save, dump; shutdown, snapshot; start, two stages of a post-copy migration.
            (4, _) | (3, 2..=4 | 8 | 9 | 11..=13) => Self::Changing,
            // An error of input or output; libvirt could not resume it.
            (3, 5 | 14) => Self::Stalled,
            // The watchdog; a panic of the guest.
            (6, _) | (3, 6 | 10) => Self::Crashed,
            (3, _) => Self::Paused,
            // For an unknown reason, migrated, or saved to a file.
            (5, 0 | 4 | 5) => Self::Inactive,
            (5, _) => Self::Off,
            (7, _) => Self::Asleep,
            (_, _) => Self::On,
        }
    }
}

impl HypervisorSession {
    pub(in crate::libvirt) async fn domains(&self) -> Result<Vec<LibvirtObject>, RpcError> {
        self.list(Procedure::ListAllDomains, XdrEncoder::new(), domain)
            .await
    }

    pub(in crate::libvirt) async fn domain(
        &self,
        name: &str,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        let none = code::NO_DOMAIN;
        self.lookup(Procedure::DomainLookupByName, name, none).await
    }

    /// The XML for the next start; `None` if the domain was deleted meanwhile.
    pub(in crate::libvirt) async fn domain_xml(
        &self,
        of: &LibvirtObject,
    ) -> Result<Option<String>, RpcError> {
        let arguments = of.as_domain().u32(DOMAIN_INACTIVE);
        let text = self.text(Procedure::DomainGetXmlDesc, arguments).await;
        unless_missing(text, code::NO_DOMAIN)
    }

    pub(in crate::libvirt) async fn power(
        &self,
        of: &LibvirtObject,
    ) -> Result<DomainPower, RpcError> {
        let arguments = of.as_domain().u32(0);
        let payload = self.read(Procedure::DomainGetState, arguments).await?;
        decode(&payload, |from| {
            Ok(DomainPower::of(from.i32()?, from.i32()?))
        })
    }

    pub(in crate::libvirt) async fn autostarts(
        &self,
        of: &LibvirtObject,
    ) -> Result<bool, RpcError> {
        let payload = self
            .read(Procedure::DomainGetAutostart, of.as_domain())
            .await?;
        Ok(decode(&payload, XdrDecoder::i32)? != 0)
    }

    pub(in crate::libvirt) async fn set_autostart(
        &self,
        of: &LibvirtObject,
        on: bool,
    ) -> Result<(), RpcError> {
        let arguments = of.as_domain().i32(i32::from(on));
        self.change(Procedure::DomainSetAutostart, arguments)
            .await
            .map(drop)
    }

    /// Creates or replaces the definition.
    pub(in crate::libvirt) async fn define_domain(
        &self,
        xml: &str,
    ) -> Result<LibvirtObject, RpcError> {
        let arguments = XdrEncoder::new().text(xml);
        decode(
            &self.change(Procedure::DomainDefineXml, arguments).await?,
            domain,
        )
    }

    pub(in crate::libvirt) async fn start_domain(
        &self,
        of: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::DomainCreate, of.as_domain())
            .await
            .map(drop)
    }

    pub(in crate::libvirt) async fn resume_domain(
        &self,
        of: &LibvirtObject,
    ) -> Result<(), RpcError> {
        self.change(Procedure::DomainResume, of.as_domain())
            .await
            .map(drop)
    }

    pub(in crate::libvirt) async fn wake_domain(&self, of: &LibvirtObject) -> Result<(), RpcError> {
        self.change(Procedure::DomainPmWakeup, of.as_domain().u32(0))
            .await
            .map(drop)
    }

    /// Stops a domain at once. Succeeds if it does not run.
    pub(in crate::libvirt) async fn destroy_domain(
        &self,
        of: &LibvirtObject,
    ) -> Result<(), RpcError> {
        let stopped = self.change(Procedure::DomainDestroy, of.as_domain()).await;
        unless_missing(stopped, code::OPERATION_INVALID).map(drop)
    }

    /// `flags`: `virDomainUndefineFlagsValues`. Succeeds if the domain is gone.
    pub(in crate::libvirt) async fn undefine_domain(
        &self,
        of: &LibvirtObject,
        flags: u32,
    ) -> Result<(), RpcError> {
        let arguments = of.as_domain().u32(flags);
        let gone = self.change(Procedure::DomainUndefineFlags, arguments).await;
        unless_missing(gone, code::NO_DOMAIN).map(drop)
    }
}
