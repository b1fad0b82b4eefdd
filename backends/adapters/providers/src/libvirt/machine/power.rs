//! Starts and restarts existing machines, without changing their definitions or files.
//!
//! A restart kills the domain's process and starts a new one. Containers have no reset, and resetting a virtual machine
//! would need a response from a QEMU process that may be hung.

use super::LibvirtDomain;
use crate::libvirt::domain::networks;
use crate::libvirt::network::not_found;
use crate::libvirt::rpc::RpcError;
use crate::libvirt::session::{DomainPower, HypervisorSession};
use crate::libvirt::{LibvirtAdapter, error_while};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};
use quorate_model::resource::ResourceId;

impl LibvirtAdapter {
    pub(in crate::libvirt) async fn start_machine(&self, id: &ResourceId) -> CallResult {
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let domain = self.find_complete_domain(&session, id).await?;
        let domain = domain.ok_or_else(|| not_found(id))?;
        domain.power_on(&session, domain.power).await?;
        Ok(Reply::Done)
    }

    /// Stops a machine and starts it again. A stopped machine is only started, so a retry completes an interrupted
    /// restart.
    pub(in crate::libvirt) async fn restart_machine(&self, id: &ResourceId) -> CallResult {
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let domain = self.find_complete_domain(&session, id).await?;
        let domain = domain.ok_or_else(|| not_found(id))?;
        let mut power = domain.power;
        if matches!(power, DomainPower::On | DomainPower::Paused) {
            let stopped = session.destroy_domain(&domain.handle).await;
            stopped.map_err(error_while(&format!("restarting {id}")))?;
            power = DomainPower::Off;
        }
        domain.power_on(&session, power).await?;
        Ok(Reply::Done)
    }
}

impl LibvirtDomain {
    /// Makes the domain run, using the call that suits its `power` state.
    pub(super) async fn power_on(
        &self,
        session: &HypervisorSession,
        power: DomainPower,
    ) -> Result<(), ApiError> {
        let id = &self.metadata.labels.id;
        let result = match power {
            DomainPower::On => Ok(()),
            DomainPower::Changing => {
                let detail = format!("libvirt is starting, stopping, saving or migrating {id}");
                return Err(ApiError::new(ErrorClass::Busy, detail));
            }
            DomainPower::Paused | DomainPower::Stalled => session.resume_domain(&self.handle).await,
            DomainPower::Asleep => session.wake_domain(&self.handle).await,
            DomainPower::Off | DomainPower::Inactive => self.boot(session).await,
            DomainPower::Crashed => match session.destroy_domain(&self.handle).await {
                Ok(()) => self.boot(session).await,
                failed => failed,
            },
        };
        result.map_err(error_while(&format!("starting {id}")))
    }

    /// Starts the domain's networks first, because libvirt refuses to start a domain whose network is stopped.
    async fn boot(&self, session: &HypervisorSession) -> Result<(), RpcError> {
        for name in networks(&self.xml) {
            if let Some(network) = session.network(name).await?
                && !session.is_network_active(&network).await?
            {
                session.start_network(&network).await?;
            }
        }
        session.start_domain(&self.handle).await
    }
}
