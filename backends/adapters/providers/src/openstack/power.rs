//! The state of a server, and the actions that start and reset it.
//!
//! While a task runs, Nova keeps the server's previous status and refuses other actions.

use super::responses::Server;
use crate::cloud::{ApiChange, PowerOptions, PowerRequest};
use quorate_model::call::MachineState;
use serde_json::{Value, json};

/// The tasks that end with a running server.
const STARTING_TASKS: [&str; 8] = [
    "powering-on",
    "unpausing",
    "resuming",
    "unshelving",
    "spawning",
    "rebooting_hard",
    "reboot_pending_hard",
    "reboot_started_hard",
];

/// The name prefixes of the tasks that stop, pause or suspend a server.
const STOPPING_TASKS: [&str; 4] = ["powering-off", "pausing", "suspending", "shelving"];

const RESCUE_REASON: &str =
    "it is in rescue mode; run `openstack server unrescue <name>` to leave that mode";

/// Returns the status and the task. `ERROR` becomes `NEVER_RAN` if the server was never launched; a later error, such
/// as a failed migration, leaves its disks intact.
fn status_of(server: &Server) -> (&str, &str) {
    let status = match server.status.as_str() {
        "ERROR" if server.launched_at.is_none() => "NEVER_RAN",
        status => status,
    };
    (status, server.task.as_deref().unwrap_or_default())
}

pub(super) fn is_deleting(server: &Server) -> bool {
    matches!(
        status_of(server),
        (_, "deleting") | ("DELETED" | "SOFT_DELETED", _)
    )
}

pub(super) fn state(server: &Server, has_addresses: bool) -> MachineState {
    match (status_of(server).0, options(server)) {
        _ if is_deleting(server) => MachineState::Error,
        ("NEVER_RAN", _) => MachineState::Error,
        ("ACTIVE" | "REBOOT" | "HARD_REBOOT" | "PASSWORD", _) if has_addresses => {
            MachineState::Running
        }
        (_, PowerOptions::Off(_) | PowerOptions::Blocked(_)) => MachineState::Stopped,
        // Includes migrations, resizes and the status `UNKNOWN`.
        (_, _) => MachineState::Building,
    }
}

pub(super) fn options(server: &Server) -> PowerOptions {
    let request = |body: Value, permission| PowerRequest {
        change: ApiChange::post(format!("/servers/{}/action", server.id), body),
        permission,
    };
    let start = |action: &str, policy| PowerOptions::Off(request(json!({ action: null }), policy));
    let reset = || {
        request(
            json!({"reboot": {"type": "HARD"}}),
            "os_compute_api:servers:reboot",
        )
    };
    let (status, task) = status_of(server);
    match status {
        _ if STARTING_TASKS.contains(&task) => PowerOptions::Starting,
        "BUILD" | "HARD_REBOOT" => PowerOptions::Starting,
        "ACTIVE" if STOPPING_TASKS.iter().any(|prefix| task.starts_with(prefix)) => {
            PowerOptions::Changing(task.to_owned())
        }
        "ACTIVE" | "REBOOT" | "PASSWORD" => PowerOptions::On(reset()),
        "SHUTOFF" => start("os-start", "os_compute_api:servers:start"),
        "PAUSED" => start("unpause", "os_compute_api:os-pause-server:unpause"),
        "SUSPENDED" => start("resume", "os_compute_api:os-suspend-server:resume"),
        "SHELVED" | "SHELVED_OFFLOADED" => start("unshelve", "os_compute_api:os-shelve:unshelve"),
        "ERROR" => PowerOptions::Off(reset()),
        "NEVER_RAN" => PowerOptions::Blocked("its creation has failed"),
        "RESCUE" => PowerOptions::Blocked(RESCUE_REASON),
        other => PowerOptions::Changing(other.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_vendor_http::http::typed;

    #[test]
    fn each_status_has_its_state_and_its_action() {
        use MachineState::{Building, Error, Running, Stopped};
        let table = [
            ("ACTIVE", None, Running, "on: reboot"),
            (
                "ACTIVE",
                Some("shelving_image_uploading"),
                Running,
                "changing",
            ),
            ("HARD_REBOOT", Some("rebooting_hard"), Running, "starting"),
            ("SHUTOFF", None, Stopped, "off: os-start"),
            ("SHUTOFF", Some("powering-on"), Building, "starting"),
            ("PAUSED", None, Stopped, "off: unpause"),
            ("SUSPENDED", None, Stopped, "off: resume"),
            ("SHELVED", None, Stopped, "off: unshelve"),
            ("SHELVED_OFFLOADED", Some("spawning"), Building, "starting"),
            ("ERROR", None, Stopped, "off: reboot"),
            ("RESCUE", None, Stopped, "blocked"),
            ("VERIFY_RESIZE", None, Building, "changing"),
            ("UNKNOWN", None, Building, "changing"),
        ];
        let server = |status: &str, task: Option<&str>, launched: Option<&str>| {
            let body = json!({"id": "1", "name": "a", "status": status,
                "OS-EXT-STS:task_state": task, "OS-SRV-USG:launched_at": launched});
            typed::<Server>(&body).unwrap()
        };
        let action = |request: PowerRequest| {
            let body = request.change.body;
            body.as_object().unwrap().keys().next().unwrap().clone()
        };
        let launched = Some("2026-11-01T10:00:00.000000");
        for (status, task, expected, power) in table {
            let server = server(status, task, launched);
            let found = match options(&server) {
                PowerOptions::On(request) => format!("on: {}", action(request)),
                PowerOptions::Off(request) => format!("off: {}", action(request)),
                PowerOptions::Starting => "starting".to_owned(),
                PowerOptions::Changing(_) => "changing".to_owned(),
                PowerOptions::Blocked(_) => "blocked".to_owned(),
            };
            let found = (state(&server, true), found.as_str());
            assert_eq!(found, (expected, power), "{status} {task:?}");
        }
        assert_eq!(state(&server("ERROR", None, None), true), Error);
        assert_eq!(
            state(&server("ACTIVE", Some("deleting"), launched), true),
            Error
        );
        assert_eq!(state(&server("ACTIVE", None, launched), false), Building);
    }
}
