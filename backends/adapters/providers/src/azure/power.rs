//! The state of a virtual machine, and the actions that start and restart it.
//!
//! The provisioning state is the result of the last operation. It is also `Failed` after a start for which
//! Azure had no capacity, so the power state comes first. Azure has no reset: a restart is the closest
//! action that keeps the machine on its host.

use super::machines::VirtualMachine;
use crate::cloud::{ApiChange, ApiObject, MachinePower, PowerRequest};
use crate::http::FieldError;
use quorate_model::call::MachineState;
use reqwest::Method;
use serde_json::Value;

/// In place of the power state of a machine that is known to have none: it never got a host.
pub(super) const NO_POWER: &str = "none";

const START: &str = "Microsoft.Compute/virtualMachines/start/action";
const RESTART: &str = "Microsoft.Compute/virtualMachines/restart/action";

/// `power` is missing if the list of states is older than that of machines.
pub(super) fn state(provisioning: &str, power: Option<&str>) -> MachineState {
    match (provisioning, power) {
        ("Creating", _) => MachineState::Building,
        ("Deleting", _) => MachineState::Error,
        (_, Some("running")) | ("Succeeded", None | Some(NO_POWER)) => MachineState::Running,
        (_, Some("stopping" | "stopped" | "deallocating" | "deallocated"))
        | ("Failed" | "Canceled", Some("starting")) => MachineState::Stopped,
        ("Failed" | "Canceled", Some(NO_POWER | "creating")) => MachineState::Error,
        _ => MachineState::Building,
    }
}

pub(super) fn of(machine: &ApiObject) -> Result<MachinePower, FieldError> {
    let request = |action: &str, permission| PowerRequest {
        change: ApiChange {
            method: Method::POST,
            path: format!("{}/{action}", machine.id),
            body: Value::Null,
        },
        permission,
    };
    let shown: VirtualMachine = machine.read()?;
    let power = shown.power.as_deref().unwrap_or("unknown");
    Ok(
        match (shown.properties.provisioning_state.as_str(), power) {
            ("Creating", _) => MachinePower::Starting,
            (_, "running") => MachinePower::On(request("restart", RESTART)),
            // Also after hibernation.
            (_, "stopped" | "deallocated") | ("Failed" | "Canceled", "starting") => {
                MachinePower::Off(request("start", START))
            }
            (_, "starting") => MachinePower::Starting,
            (_, other) => MachinePower::Changing(other.to_owned()),
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_follow_provisioning_and_power() {
        use MachineState::{Building, Error, Running, Stopped};
        let table = [
            ("Creating", Some("running"), Building),
            ("Succeeded", Some("running"), Running),
            ("Updating", Some("running"), Running),
            ("Failed", Some("running"), Running),
            ("Failed", Some(NO_POWER), Error),
            ("Failed", Some("deallocated"), Stopped),
            ("Failed", Some("starting"), Stopped),
            ("Failed", Some("unknown"), Building),
            ("Failed", None, Building),
            ("Succeeded", Some("deallocated"), Stopped),
            ("Succeeded", Some("starting"), Building),
            ("Succeeded", None, Running),
            ("Deleting", Some("running"), Error),
        ];
        for (provisioning, power, expected) in table {
            let state = state(provisioning, power);
            assert_eq!(state, expected, "{provisioning} {power:?}");
        }
    }
}
