//! The actions that start and reset a droplet. While another action locks it, the API refuses them.

use super::{DigitalOceanApi, change};
use crate::cloud::{ApiObject, MachinePower, PowerRequest, VendorApi};
use reqwest::Method;
use serde_json::json;

pub(super) fn of(droplet: &ApiObject) -> MachinePower {
    let actions = format!("{}/actions", droplet.id);
    let request = |kind: &str| PowerRequest {
        change: change(
            Method::POST,
            &DigitalOceanApi::MACHINES,
            &actions,
            json!({ "type": kind }),
        ),
        permission: "droplet:update",
    };
    match droplet.text("/status").unwrap_or_default() {
        "active" => MachinePower::On(request("power_cycle")),
        "off" | "archive" => MachinePower::Off(request("power_on")),
        "new" => MachinePower::Starting,
        other => MachinePower::Changing(other.to_owned()),
    }
}
