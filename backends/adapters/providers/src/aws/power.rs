//! The actions that start and reboot an instance.
//!
//! EC2 has no reset. A reboot asks the system to shut down, and becomes a hard one after a few minutes. A
//! stop and a start would give the instance another public address.

use super::instances::Instance;
use super::listing::Located;
use super::query::{Parameters, change};
use crate::cloud::{CloudObject, PowerOptions, PowerRequest};
use quorate_vendor_http::http::FieldError;

pub(super) fn of(instance: &CloudObject) -> Result<PowerOptions, FieldError> {
    let region = &instance.read::<Located>()?.region;
    let one = Parameters::default().with("InstanceId.1", &instance.id);
    let request = |action: &str, permission| PowerRequest {
        change: change(action, region, &one),
        permission,
    };
    Ok(
        match instance.read::<Instance>()?.instance_state.name.as_str() {
            "running" => PowerOptions::On(request("RebootInstances", "ec2:RebootInstances")),
            // Also after hibernation.
            "stopped" => PowerOptions::Off(request("StartInstances", "ec2:StartInstances")),
            "pending" => PowerOptions::Starting,
            other => PowerOptions::Changing(other.to_owned()),
        },
    )
}
