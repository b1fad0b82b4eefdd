//! The checks that test a cloud account on a temporary machine. They install Kubernetes on the machine and reboot it.
//!
//! Does not know how the machine is created or deleted.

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

/// How long a machine may be busy with upgrades, or unreachable during a reboot.
const TIMEOUT: Duration = Duration::from_secs(300);
const PAUSE: Duration = Duration::from_secs(3);

/// A machine that is deleted after its checks.
pub struct TrialMachine<'a, R> {
    adapter: &'a MachineAdapter<R>,
    remote: RemoteMachine<'a, R>,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Returns a handle for checks that change the machine.
    ///
    /// # Errors
    /// If the machine's address is unknown.
    pub fn trial_machine(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<TrialMachine<'_, R>, ApiError> {
        let remote = self.machine(machine, addresses)?;
        Ok(TrialMachine {
            adapter: self,
            remote,
        })
    }

    /// The first host name that a machine must resolve during preparation. `None` if it has nothing to download.
    #[must_use]
    pub fn first_host_name(&self, egress: &Egress) -> Option<String> {
        let url = egress.proxy.as_deref().or(self.release.source.url())?;
        let host = url.split('/').nth(2)?.rsplit('@').next()?;
        host.split(':').next().map(str::to_owned)
    }
}

impl<R: JobRunner> TrialMachine<'_, R> {
    async fn run(
        &self,
        title: &'static str,
        check: &str,
        argument: &str,
    ) -> Result<String, ApiError> {
        let limit = if check == "registry" {
            PREPARE_LIMIT
        } else {
            LIMIT
        };
        let job = MachineJob::reading(title, &[UPDATES, TRIAL], limit)
            .with("Q_DO", check.to_owned())
            .with("Q_WHAT", argument.to_owned());
        Ok(self.remote.run(job).await?.stdout)
    }

    /// Logs in, and returns the current boot ID.
    ///
    /// # Errors
    /// As [`MachineAdapter::call`].
    pub async fn log_in(&self) -> Result<String, ApiError> {
        self.run("log in", "boot", "").await
    }

    /// Checks that an interface has this address.
    ///
    /// # Errors
    /// If no interface has the address.
    pub async fn check_address(&self, address: Ipv4Addr) -> Result<(), ApiError> {
        let address = address.to_string();
        self.run("list addresses", "address", &address)
            .await
            .map(drop)
    }

    /// Resolves a host name on the machine.
    ///
    /// # Errors
    /// If the name cannot be resolved.
    pub async fn resolve(&self, name: &str) -> Result<(), ApiError> {
        self.run("resolve a name", "resolver", name).await.map(drop)
    }

    /// Installs everything that a worker needs.
    ///
    /// # Errors
    /// As [`MachineAdapter::call`].
    pub async fn install(&self, version: &str, egress: &Egress) -> Result<(), ApiError> {
        let node = NodeRequirements {
            version,
            control_plane: false,
            pods: None,
            iscsi: false,
            rbd: false,
            egress,
        };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match kubernetes::prepare(&self.remote, &self.adapter.release, &node, 0).await {
                Err(error) if error.made_progress => {}
                Err(error) if error.class == ErrorClass::Busy && Instant::now() < deadline => {
                    sleep(PAUSE).await
                }
                outcome => return outcome,
            }
        }
    }

    /// Pulls the image that every pod needs. Call it after [`Self::install`].
    ///
    /// # Errors
    /// If the image cannot be pulled.
    pub async fn pull_image(&self) -> Result<(), ApiError> {
        self.run("pull an image", "registry", "").await.map(drop)
    }

    /// Reboots the machine, and logs in again.
    ///
    /// # Errors
    /// `Auth`: the machine came back with a different host key, or refuses the login. Others: it did not come back.
    pub async fn reboot(&self) -> Result<(), ApiError> {
        let old_boot = self.log_in().await?;
        self.run("reboot", "reboot", "").await?;
        let deadline = Instant::now() + TIMEOUT;
        loop {
            sleep(PAUSE).await;
            self.remote.runner.disconnect(&self.remote.machine).await;
            let error = match self.log_in().await {
                Ok(boot) if boot != old_boot => return Ok(()),
                Ok(_) => ApiError::new(ErrorClass::Retryable, "the machine does not reboot"),
                Err(error) => error,
            };
            if error.class == ErrorClass::Auth || Instant::now() >= deadline {
                return Err(error);
            }
        }
    }
}
