//! The actions that start and restart a virtual machine.
//!
//! The provisioning state is the result of the last operation. It is also `Failed` after a start for which Azure had no
//! capacity, so the power state takes precedence. Azure has no reset: a restart is the closest action that keeps the
//! machine on its host.

use super::machines::VirtualMachine;
use crate::cloud::{ApiChange, CloudObject, PowerOptions, PowerRequest};
use quorate_vendor_http::http::FieldError;
use serde_json::Value;

const START: &str = "Microsoft.Compute/virtualMachines/start/action";
const RESTART: &str = "Microsoft.Compute/virtualMachines/restart/action";

pub(super) fn options(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
    let request = |action: &str, permission| PowerRequest {
        change: ApiChange::post(format!("{}/{action}", machine.id), Value::Null),
        permission,
    };
    let vm: VirtualMachine = machine.read()?;
    let power = vm.power.as_deref().unwrap_or("unknown");
    Ok(match (vm.properties.provisioning_state.as_str(), power) {
        ("Creating", _) => PowerOptions::Starting,
        (_, "running") => PowerOptions::On(request("restart", RESTART)),
        // A hibernated machine also has one of these states.
        (_, "stopped" | "deallocated") | ("Failed" | "Canceled", "starting") => {
            PowerOptions::Off(request("start", START))
        }
        (_, "starting") => PowerOptions::Starting,
        (_, other) => PowerOptions::Changing(other.to_owned()),
    })
}
