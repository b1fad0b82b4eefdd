//! The actions that start and reboot an instance.
//!
//! EC2 has no reset. A reboot asks the system to shut down, and becomes a hard one after a few minutes. A
//! stop and a start would give the instance another public address.

use super::changes::change;
use super::query::Parameters;
use crate::cloud::{ApiObject, MachinePower, PowerRequest};

pub(super) fn of(instance: &ApiObject) -> MachinePower {
    let region = instance.text("/region").unwrap_or_default();
    let one = Parameters::default().with("InstanceId.1", &instance.id);
    let request = |action: &str, permission| PowerRequest {
        change: change(action, region, &one),
        permission,
    };
    match instance.text("/instanceState/name").unwrap_or_default() {
        "running" => MachinePower::On(request("RebootInstances", "ec2:RebootInstances")),
        // Also after hibernation.
        "stopped" => MachinePower::Off(request("StartInstances", "ec2:StartInstances")),
        "pending" => MachinePower::Starting,
        other => MachinePower::Changing(other.to_owned()),
    }
}
