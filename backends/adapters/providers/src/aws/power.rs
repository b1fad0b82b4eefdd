//! The actions that start and reboot an instance.
//!
//! EC2 has no reset. A reboot asks the operating system to shut down, and becomes a hard reboot after a few minutes.
//! Stopping and starting the instance would change its public address.

use super::instances::Instance;
use super::listing::CommonFields;
use super::query::{Parameters, change};
use crate::cloud::{CloudObject, PowerOptions, PowerRequest};
use quorate_vendor_http::http::FieldError;

pub(super) fn options(instance: &CloudObject) -> Result<PowerOptions, FieldError> {
    let region = &instance.read::<CommonFields>()?.region;
    let parameters = Parameters::default().with("InstanceId.1", &instance.id);
    let request = |action: &str, permission| PowerRequest {
        change: change(action, region, &parameters),
        permission,
    };
    Ok(
        match instance.read::<Instance>()?.instance_state.name.as_str() {
            "running" => PowerOptions::On(request("RebootInstances", "ec2:RebootInstances")),
            // A hibernated instance also has this state.
            "stopped" => PowerOptions::Off(request("StartInstances", "ec2:StartInstances")),
            "pending" => PowerOptions::Starting,
            other => PowerOptions::Changing(other.to_owned()),
        },
    )
}
