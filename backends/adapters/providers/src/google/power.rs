//! The requests that start, resume and reset an instance.

use super::GoogleAdapter;
use super::machines::Instance;
use super::names::path_of;
use super::requests::{empty_post, wait_for_operation};
use crate::cloud::{ApiChange, CloudObject, PowerOptions, PowerRequest};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::FieldError;
use reqwest::Method;
use serde_json::Value;

pub(super) fn options(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
    let instance: Instance = machine.read()?;
    let path = path_of(machine.field("selfLink")?);
    let request = |method: &str, permission| PowerRequest {
        change: ApiChange::post(format!("{path}/{method}"), Value::Null),
        permission,
    };
    Ok(match instance.status.as_str() {
        "RUNNING" => PowerOptions::On(request("reset", "compute.instances.reset")),
        "TERMINATED" | "STOPPED" => PowerOptions::Off(request("start", "compute.instances.start")),
        "SUSPENDED" => PowerOptions::Off(request("resume", "compute.instances.resume")),
        "PENDING" | "PROVISIONING" | "STAGING" => PowerOptions::Starting,
        other => PowerOptions::Changing(other.to_owned()),
    })
}

/// Returns whether a change comes from this module. No other change is a POST without a body.
pub(super) fn is_request(change: &ApiChange) -> bool {
    change.method == Method::POST && change.body.is_null()
}

/// Sends a power request and waits for its operation, whose result shows whether there was enough quota and capacity.
pub(super) async fn send(cloud: &GoogleAdapter, change: &ApiChange) -> Result<Value, ApiError> {
    let operation = cloud.api().send(empty_post(&change.path)).await?.body;
    wait_for_operation(cloud, &operation).await?;
    Ok(Value::Null)
}
