//! Takes a machine through its maintenance: updates, one reboot, and its return to the cluster.
//!
//! The engine decides whose turn it is. A repeated call continues where the one before was.

use super::{ClusterStep, NodeCall, SHORT_TIMEOUT};
use crate::node::NodeResult;
use crate::reboot::{MaintenanceStage, begin_maintenance, end_maintenance, maintenance_stage};
use quorate_manifest::manifest::SystemUpdates;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};

/// Updates may take as long as the first installation of packages.
const UPDATE_TIMEOUT: Span = Span::from_secs(660);

impl NodeCall<'_> {
    /// Updates and reboots a machine if the maintenance window is open, and lets its node take pods again. `Busy` until
    /// then. A machine that has not begun when the window closes waits for the next one.
    pub(super) async fn maintain(&self) -> CallResult {
        let settings = self.manifest.spec.maintenance.as_ref();
        let found = maintenance_stage(self.node(SHORT_TIMEOUT)?).await;
        let mut state = found.map_err(while_rebooting)?;
        let now_s = self.cluster.now().since(Time::ZERO).as_secs();
        let is_open = settings.is_some_and(|it| it.window.opens_s(now_s).is_none());
        let begins = state.value == MaintenanceStage::Due && is_open;
        if begins {
            // The plan has drained it. After an interruption some pods may be left.
            self.cluster.step(ClusterStep::Drain).await?;
        }
        if begins || state.value == MaintenanceStage::Begun {
            let installs = settings.is_some_and(|it| it.updates == SystemUpdates::Security);
            let begun = begin_maintenance(self.node(UPDATE_TIMEOUT)?, installs).await;
            state = begun.map_err(while_rebooting)?;
        }
        match &state.value {
            MaintenanceStage::Begun => {
                let message = format!("{} is rebooting", self.machine);
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
            MaintenanceStage::Rebooted(boot_id) => self.has_returned(boot_id).await?,
            MaintenanceStage::Idle | MaintenanceStage::Due => {}
        }
        self.cluster.step(ClusterStep::EndDrain).await?;
        end_maintenance(self.node(SHORT_TIMEOUT)?).await?;
        Ok(Reply::Done.with_notes(state.notes))
    }

    /// `Busy` until the node is ready since this boot, and its member of etcd healthy.
    async fn has_returned(&self, boot_id: &str) -> NodeResult {
        let machine = &self.machine;
        let missing = if !self.cluster.is_ready_since(boot_id).await? {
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
        let message = format!("{machine} has rebooted, but {missing}");
        Err(ApiError::new(ErrorClass::Busy, message))
    }
}

/// A machine that reboots does not answer for a while, which only the deadline of the step limits.
fn while_rebooting(error: ApiError) -> ApiError {
    let class = match error.class {
        ErrorClass::Retryable | ErrorClass::Unknown => ErrorClass::Busy,
        class => class,
    };
    ApiError { class, ..error }
}
