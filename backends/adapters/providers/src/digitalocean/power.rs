//! The actions that start and reset a droplet. While another action locks it, the API refuses them.

use super::responses::Droplet;
use super::{DigitalOceanApi, change};
use crate::cloud::{ApiObject, MachinePower, PowerRequest, VendorApi};
use quorate_vendor_http::http::FieldError;
use reqwest::Method;
use serde_json::json;

pub(super) fn of(droplet: &ApiObject) -> Result<MachinePower, FieldError> {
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
    Ok(match droplet.read::<Droplet>()?.status.as_str() {
        "active" => MachinePower::On(request("power_cycle")),
        "off" | "archive" => MachinePower::Off(request("power_on")),
        "new" => MachinePower::Starting,
        other => MachinePower::Changing(other.to_owned()),
    })
}
