//! Installs security updates on one machine, and reboots it. A procedure in `quorate-node` decides when to do so.

use crate::scripts::{MAINTAIN, PACKAGES, UPDATES};
use crate::{JobRunner, LIMIT, MachineAdapter, MachineJob, PREPARE_LIMIT};
use quorate_manifest::manifest::{Maintenance, SystemUpdates};
use quorate_model::call::{ApiError, MaintenanceReport};
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::time::{SystemTime, UNIX_EPOCH};

const PARTS: [&str; 3] = [PACKAGES, UPDATES, MAINTAIN];

impl<R: JobRunner> MachineAdapter<R> {
    /// Makes machines report their pending maintenance, and when this maintenance window opens.
    #[must_use]
    pub fn with_maintenance(mut self, maintenance: Option<Maintenance>) -> Self {
        self.maintenance = maintenance;
        self
    }

    /// Returns the line that describes the state of the operating system. See `scripts/maintain.sh`.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn system_facts(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<String, ApiError> {
        let job = MachineJob::reading("read the state of its maintenance", &PARTS, LIMIT);
        self.maintain(machine, addresses, job, "look").await
    }

    /// Installs security updates. Returns false if the package manager failed.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn install_updates(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<bool, ApiError> {
        let job = MachineJob::changing("install security updates", &PARTS, PREPARE_LIMIT);
        let output = self.maintain(machine, addresses, job, "install").await?;
        Ok(output.lines().last() == Some("installed"))
    }

    /// Reboots a machine. Returns before the reboot starts.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn reboot(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<(), ApiError> {
        let job = MachineJob::changing("reboot the machine", &PARTS, LIMIT);
        let started = self.maintain(machine, addresses, job, "reboot").await;
        started.map(drop)
    }

    async fn maintain(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        job: MachineJob<'_>,
        action: &str,
    ) -> Result<String, ApiError> {
        let job = job
            .with("Q_DO", action.to_owned())
            .with("Q_UPDATES", self.desired_updates().to_owned());
        Ok(self.run(machine, addresses, job).await?.stdout)
    }

    /// The value of `Q_UPDATES`; empty without a maintenance window.
    pub(crate) fn desired_updates(&self) -> &'static str {
        match self.maintenance.as_ref().map(|it| it.updates) {
            None => "",
            Some(SystemUpdates::None) => "none",
            Some(SystemUpdates::Security) => "security",
        }
    }

    /// Parses the pending maintenance from the output of `scripts/probe.sh`. Returns `None` if nothing is pending.
    pub(crate) fn maintenance_report(&self, probe: &str) -> Option<MaintenanceReport> {
        let window = &self.maintenance.as_ref()?.window;
        let has_fact = |fact: &str| probe.lines().any(|line| line == fact);
        let updates = probe.lines().find_map(|line| line.strip_prefix("updates "));
        let report = MaintenanceReport {
            reboot: has_fact("reboot due"),
            updates: updates.and_then(|count| count.parse().ok()).unwrap_or(0),
            reboot_started: has_fact("reboot begun"),
            opens_s: None,
        };
        (report != MaintenanceReport::default()).then(|| MaintenanceReport {
            opens_s: window.next_opening_s(now_s()),
            ..report
        })
    }
}

fn now_s() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |since| since.as_secs())
}
