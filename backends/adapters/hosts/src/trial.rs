//! Checks of a machine that exists only to test an account: they install Kubernetes on it, and reboot it.
//!
//! Does not know how the machine was made, or what becomes of it.

use crate::kubernetes::{self, NodeRequirements};
use crate::machine::RemoteMachine;
use crate::scripts::{TRIAL, UPDATES};
use crate::{JobRunner, LIMIT, MachineAdapter, MachineJob, PREPARE_LIMIT};
use quorate_manifest::manifest::Egress;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a machine may be busy with upgrades, or away for a reboot.
const PATIENCE: Duration = Duration::from_secs(300);
const PAUSE: Duration = Duration::from_secs(3);

/// A machine that is deleted after its checks.
pub struct TrialMachine<'a, R> {
    adapter: &'a MachineAdapter<R>,
    at: RemoteMachine<'a, R>,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// A machine for checks that change it.
    ///
    /// # Errors
    /// Its address is not known.
    pub fn trial_machine(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<TrialMachine<'_, R>, ApiError> {
        let at = self.machine(machine, addresses)?;
        Ok(TrialMachine { adapter: self, at })
    }

    /// The first name that a machine has to resolve when it is prepared; none if it downloads no Kubernetes.
    #[must_use]
    pub fn first_name(&self, egress: &Egress) -> Option<String> {
        let url = egress.proxy.as_deref().or(self.release.source.url())?;
        let host = url.split('/').nth(2)?.rsplit('@').next()?;
        host.split(':').next().map(str::to_owned)
    }
}

impl<R: JobRunner> TrialMachine<'_, R> {
    async fn run(&self, title: &'static str, check: &str, what: &str) -> Result<String, ApiError> {
        let limit = if check == "registry" {
            PREPARE_LIMIT
        } else {
            LIMIT
        };
        let job = MachineJob::reading(title, &[UPDATES, TRIAL], limit)
            .with("Q_DO", check.to_owned())
            .with("Q_WHAT", what.to_owned());
        Ok(self.at.run(job).await?.stdout)
    }

    /// Logs in, and returns the identity of the present boot.
    ///
    /// # Errors
    /// As [`MachineAdapter::call`].
    pub async fn log_in(&self) -> Result<String, ApiError> {
        self.run("log in", "boot", "").await
    }

    /// Checks that an interface has this address.
    ///
    /// # Errors
    /// None has it.
    pub async fn has_address(&self, address: Ipv4Addr) -> Result<(), ApiError> {
        let address = address.to_string();
        self.run("list addresses", "address", &address)
            .await
            .map(drop)
    }

    /// Resolves a name.
    ///
    /// # Errors
    /// There is no answer.
    pub async fn resolves(&self, name: &str) -> Result<(), ApiError> {
        self.run("resolve a name", "resolver", name).await.map(drop)
    }

    /// Installs all that a worker needs.
    ///
    /// # Errors
    /// As [`MachineAdapter::call`].
    pub async fn installs(&self, version: &str, egress: &Egress) -> Result<(), ApiError> {
        let node = NodeRequirements {
            version,
            control_plane: false,
            pods: None,
            iscsi: false,
            rbd: false,
            egress,
        };
        let end = Instant::now() + PATIENCE;
        loop {
            match kubernetes::prepare(&self.at, &self.adapter.release, &node, 0).await {
                Err(error) if error.made_progress => {}
                Err(error) if error.class == ErrorClass::Busy && Instant::now() < end => {
                    sleep(PAUSE).await
                }
                outcome => return outcome,
            }
        }
    }

    /// Pulls the image that every pod needs. After [`Self::installs`].
    ///
    /// # Errors
    /// The registry does not give it.
    pub async fn pulls(&self) -> Result<(), ApiError> {
        self.run("pull an image", "registry", "").await.map(drop)
    }

    /// Reboots the machine, and logs in again.
    ///
    /// # Errors
    /// `Auth`: it has come back with another host key, or refuses the login. Others: it has not come back.
    pub async fn reboots(&self) -> Result<(), ApiError> {
        let before = self.log_in().await?;
        self.run("reboot", "reboot", "").await?;
        let end = Instant::now() + PATIENCE;
        loop {
            sleep(PAUSE).await;
            self.at.runner.disconnect(&self.at.machine).await;
            let error = match self.log_in().await {
                Ok(boot) if boot != before => return Ok(()),
                Ok(_) => ApiError::new(ErrorClass::Retryable, "the machine does not reboot"),
                Err(error) => error,
            };
            if error.class == ErrorClass::Auth || Instant::now() >= end {
                return Err(error);
            }
        }
    }
}
