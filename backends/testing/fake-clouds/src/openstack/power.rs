//! Nova's actions that halt a server in one of five ways, resume it, or reboot it. The server keeps its addresses.
//!
//! Not modelled: soft reboots, locks, and shelved servers that stay on their host.

use super::FakeOpenStack;
use super::server_state::{OpenStackServerState, PowerTask};
use super::servers::accepted;
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::Value;

const POWER_CHANGE_TIME: Span = Span::from_secs(10);

const STABLE: &[&str] = &["ACTIVE", "SHUTOFF", "PAUSED", "SUSPENDED"];

/// Each action with the statuses that allow it, the name of its task, and the resulting status.
const ACTIONS: [(&str, &[&str], &str, &str); 11] = [
    ("os-stop", &["ACTIVE"], "powering-off", "SHUTOFF"),
    ("os-start", &["SHUTOFF"], "powering-on", "ACTIVE"),
    ("pause", &["ACTIVE"], "pausing", "PAUSED"),
    ("unpause", &["PAUSED"], "unpausing", "ACTIVE"),
    ("suspend", &["ACTIVE"], "suspending", "SUSPENDED"),
    ("resume", &["SUSPENDED"], "resuming", "ACTIVE"),
    ("shelve", STABLE, "shelving", "SHELVED_OFFLOADED"),
    ("unshelve", &["SHELVED_OFFLOADED"], "unshelving", "ACTIVE"),
    ("rescue", &["ACTIVE", "SHUTOFF"], "rescuing", "RESCUE"),
    ("unrescue", &["RESCUE"], "unrescuing", "ACTIVE"),
    ("reboot", STABLE, "rebooting_hard", "ACTIVE"),
];

impl FakeOpenStack {
    /// Starts a power action. Returns `None` if the request is another kind of action.
    pub(super) fn change_power(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<Option<VendorResponse>> {
        let body: Value = serde_json::from_slice(&context.request.body).unwrap_or_default();
        let mut actions = ACTIONS.into_iter();
        let Some((action, allowed, name, final_status)) =
            actions.find(|it| body.get(it.0).is_some())
        else {
            return Ok(None);
        };
        let server = self.server(id)?;
        if action == "reboot" && body[action]["type"] != "HARD" {
            return Err(VendorRefusal::new(
                400,
                "Only a hard reboot can be simulated.",
            ));
        }
        let (server_id, status) = (server.id, server.status());
        let conflict = match server.state {
            OpenStackServerState::Switching(task) => Some(format!("task_state {}", task.name)),
            OpenStackServerState::Deleting(_) => Some("task_state deleting".to_owned()),
            _ => (!allowed.contains(&status)).then(|| format!("status {status}")),
        };
        if let Some(state) = conflict {
            let message = format!("Cannot '{action}' instance {id} while it is in {state}");
            return Err(VendorRefusal::new(409, message));
        }
        let task = PowerTask {
            name,
            status: match (action, status) {
                ("reboot", "ACTIVE") => "HARD_REBOOT",
                (_, status) => status,
            },
            ends_at: context.now + context.slowed(POWER_CHANGE_TIME),
            final_status,
        };
        let server = self
            .store
            .servers
            .get_mut(&server_id)
            .expect("it was found");
        server.state = OpenStackServerState::Switching(task);
        Ok(Some(accepted()))
    }
}
