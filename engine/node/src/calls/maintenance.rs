//! Takes a machine through its maintenance: updates, one reboot, and its return to the cluster.
//!
//! The engine decides which machine is next. A repeated call continues where the previous one stopped.

use super::{ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::node::NodeResult;
use crate::reboot::{MaintenanceStage, finish_maintenance, maintenance_stage, start_maintenance};
use quorate_manifest::manifest::SystemUpdates;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};

/// The timeout for security updates, which may take as long as the first installation of packages.
const UPDATE_TIMEOUT: Span = Span::from_secs(660);

impl NodeCall<'_> {
    /// Updates and reboots a machine if the maintenance window is open, then uncordons its node. Returns `Busy` until
    /// that is done. If the window closes before the maintenance starts, the machine waits for the next window.
    pub(super) async fn maintain(&self) -> CallResult {
        let settings = self.manifest.spec.maintenance.as_ref();
        let found = maintenance_stage(self.node(SHORT_TIMEOUT)?).await;
        let mut state = found.map_err(while_rebooting)?;
        let now_s = self.cluster.now().since(Time::ZERO).as_secs();
        let is_open = settings.is_some_and(|it| it.window.next_opening_s(now_s).is_none());
        let should_start = state.value == MaintenanceStage::Due && is_open;
        if should_start {
            // The plan has already drained the node, but some pods may be left after an interruption.
            self.cluster.step(ClusterStep::Drain).await?;
        }
        if should_start || state.value == MaintenanceStage::Started {
            let with_updates = settings.is_some_and(|it| it.updates == SystemUpdates::Security);
            let started = start_maintenance(self.node(UPDATE_TIMEOUT)?, with_updates).await;
            state = started.map_err(while_rebooting)?;
        }
        match &state.value {
            MaintenanceStage::Started => {
                let message = format!("{} is rebooting", self.machine);
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
            MaintenanceStage::Rebooted(boot_id) => self.require_back_in_service(boot_id).await?,
            MaintenanceStage::Idle | MaintenanceStage::Due => {}
        }
        self.cluster.step(ClusterStep::EndDrain).await?;
        finish_maintenance(self.node(SHORT_TIMEOUT)?).await?;
        Ok(Reply::Done.with_notes(state.notes))
    }

    /// Returns `Busy` until the node has reported Ready since this boot, and its etcd member is healthy.
    async fn require_back_in_service(&self, boot_id: &str) -> NodeResult {
        let machine = &self.machine;
        let problem = if !self.cluster.is_ready_since(boot_id).await? {
            "its node is not ready yet"
        } else if !self.is_control_plane() {
            return Ok(());
        } else {
            let members = self.cluster.members().await?;
            let mut own = members.iter().filter(|member| member.machine == *machine);
            if own.all(|member| member.healthy) {
                return Ok(());
            }
            "its etcd member is not healthy yet"
        };
        let message = format!("{machine} has rebooted, but {problem}");
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

/// Maps connection errors to `Busy`: a rebooting machine is unreachable for a while, up to the step's deadline.
fn while_rebooting(error: ApiError) -> ApiError {
    let class = match error.class {
        ErrorClass::Retryable | ErrorClass::Unknown => ErrorClass::Busy,
        class => class,
    };
    ApiError { class, ..error }
}
