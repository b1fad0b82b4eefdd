//! The actions that start and reset a droplet. The API rejects them while another action locks the droplet.

use super::responses::Droplet;
use super::{DigitalOceanApi, change};
use crate::cloud::{CloudObject, PowerOptions, PowerRequest, VendorApi};
use quorate_vendor_http::http::FieldError;
use reqwest::Method;
use serde_json::json;

pub(super) fn options(droplet: &CloudObject) -> Result<PowerOptions, FieldError> {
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
        "active" => PowerOptions::On(request("power_cycle")),
        "off" | "archive" => PowerOptions::Off(request("power_on")),
        "new" => PowerOptions::Starting,
        other => PowerOptions::Changing(other.to_owned()),
    })
}
