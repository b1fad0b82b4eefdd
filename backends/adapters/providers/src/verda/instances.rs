//! Creates, reads, starts, restarts and deletes instances.

use super::api::{self, INSTANCES};
use super::{VerdaAdapter, boot, volumes};
use crate::cloud::{
    ApiChange, CloudObject, LabelMap, MachineOrder, MachineView, PowerOptions, PowerRequest,
};
use quorate_adapter_contract::{Owner, labels};
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_vendor_http::http::{FieldError, RefusalMeaning, typed, typed_field};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// The keys of the tags that hold the encoded labels.
const TAG_KEYS: [&str; 2] = ["quorate-1", "quorate-2"];
const TAG_VALUE_MAX: usize = 127;

const POWER_OFF: &str = "force_shutdown";

#[derive(Deserialize)]
struct Instance {
    status: String,
    ip: Option<Ipv4Addr>,
    location: Option<String>,
    instance_type: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct InstanceTag {
    key: String,
    value: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ActionResult {
    status: String,
    error: Option<String>,
    status_code: Option<u16>,
}

pub(super) fn tags(body: &Value) -> Result<Vec<InstanceTag>, FieldError> {
    typed_field(body, "tags")
}

pub(super) fn labels_of(body: &Value) -> LabelMap {
    let tags = tags(body).unwrap_or_default();
    let parts = TAG_KEYS.map(|key| {
        let tag = tags.iter().find(|tag| tag.key == key);
        tag.and_then(|tag| tag.value.clone()).unwrap_or_default()
    });
    labels::decode_word(&parts.concat()).unwrap_or_default()
}

/// Adds the field `name`, which the shared adapter reads.
fn with_name(mut body: Value) -> Value {
    if let Some(hostname) = body.get("hostname").cloned() {
        body["name"] = hostname;
    }
    body
}

/// Returns all instances of the project, except deleted ones.
pub(super) async fn list(cloud: &VerdaAdapter) -> Result<Vec<Value>, ApiError> {
    let mut instances: Vec<Value> = api::list(cloud.api(), INSTANCES, &[]).await?;
    instances.retain(|it| it["status"] != "discontinued");
    Ok(instances.into_iter().map(with_name).collect())
}

pub(super) fn view(machine: &CloudObject) -> Result<MachineView, FieldError> {
    let instance: Instance = machine.read()?;
    let has_no_disk = machine.body.get("os_volume_id") == Some(&Value::Null);
    let state = match instance.status.as_str() {
        "running" if instance.ip.is_some() => MachineState::Running,
        "deleting" | "installation_failed" => MachineState::Error,
        "error" | "no_capacity" if has_no_disk => MachineState::Error,
        // The instance may have run before, and hold data.
        "error" | "no_capacity" | "offline" => MachineState::Stopped,
        _ => MachineState::Building,
    };
    Ok(MachineView {
        state,
        powered_off: instance.status == "offline",
        deleting: instance.status == "deleting",
        public: instance.ip,
        private: None,
        region: instance.location,
        machine_type: instance.instance_type,
        // An image has several names, and the API may return a different one than the manifest uses.
        image: None,
    })
}

/// Builds the request for an instance. [`create`] uploads its field `script` as a separate object.
pub(super) fn request(owner: &Owner, order: &MachineOrder<'_>) -> Value {
    let encoded = labels::encode_word(order.machine.labels);
    let parts = encoded.as_bytes().chunks(TAG_VALUE_MAX).zip(TAG_KEYS);
    let tags = parts.map(|(part, key)| json!({"key": key, "value": String::from_utf8_lossy(part)}));
    let (os_volume, volumes) = volumes::requests(order);
    json!({
        "hostname": order.machine.name,
        "description": format!("Quorate cluster {}", owner.cluster),
        "instance_type": order.machine_type,
        "image": order.image,
        "location_code": order.region,
        "is_spot": order.spot,
        "contract": if order.spot { "SPOT" } else { "PAY_AS_YOU_GO" },
        "os_volume": os_volume,
        "volumes": volumes,
        "tags": tags.collect::<Vec<_>>(),
        "script": order.user_data.reveal(),
    })
}

pub(super) async fn create(cloud: &VerdaAdapter, body: &Value) -> Result<Value, ApiError> {
    let _no_cleanup = cloud.vendor().creation_lock.read().await;
    let hostname: String = typed_field(body, "hostname")?;
    let (id, script_id) = match request_instance(cloud, &hostname, body.clone()).await {
        Ok(ids) => ids,
        // Verda may still be reading the script.
        Err(error) if error.class == ErrorClass::Unknown => return Err(error),
        Err(error) => {
            boot::remove_script_and_key(cloud, &hostname).await?;
            return Err(error);
        }
    };
    // The instance now exists, so any later error is an unknown outcome.
    let to_unknown = |error: ApiError| ApiError::new(ErrorClass::Unknown, error.detail);
    boot::remove_script(cloud, &script_id)
        .await
        .map_err(to_unknown)?;
    let instance = cloud.api().get(&format!("{INSTANCES}/{id}"), &[]).await;
    let instance = with_name(instance.map_err(to_unknown)?);
    Ok(json!({"instance": instance}))
}

/// Requests an instance. Returns the IDs of the new instance and of its script.
async fn request_instance(
    cloud: &VerdaAdapter,
    hostname: &str,
    mut body: Value,
) -> Result<(String, String), ApiError> {
    let script_id = boot::upload(cloud, hostname, &mut body).await?;
    let id = api::create(cloud.api(), INSTANCES, &body).await?;
    Ok((id, script_id))
}

pub(super) fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
    let request = |action: &str| PowerRequest {
        change: ApiChange::put(
            INSTANCES.to_owned(),
            json!({"id": [machine.id], "action": action}),
        ),
        permission: "cloud-api-v1",
    };
    let Instance { status, .. } = machine.read()?;
    Ok(match status.as_str() {
        "running" => PowerOptions::On(request(POWER_OFF)),
        "offline" | "error" | "no_capacity" => PowerOptions::Off(request("start")),
        "new" | "ordered" | "validating" | "provisioning" => PowerOptions::Starting,
        _ => PowerOptions::Changing(status),
    })
}

/// Deletes an instance. Without `volume_ids`, Verda would move the system disk to its trash and keep the other disks.
pub(super) async fn delete(cloud: &VerdaAdapter, machine: &CloudObject) -> Result<Value, ApiError> {
    let volumes = volumes::owned_by(cloud.api(), machine).await?;
    let body = json!({
        "id": [machine.id], "action": "delete", "volume_ids": volumes, "delete_permanently": true,
    });
    let is_starting = power(machine)? == PowerOptions::Starting;
    match send_action(cloud, &body).await {
        // Verda is reported to respond with 403 until the instance has started.
        Err(error) if is_starting && error.class == ErrorClass::Auth => {
            Err(ApiError::new(ErrorClass::Busy, error.detail))
        }
        outcome => outcome,
    }
}

/// Sends an action. The API has no reset, so a restart powers the instance off and fails as busy. The
/// engine's retry then finds the instance offline, and starts it.
pub(super) async fn send_action(cloud: &VerdaAdapter, body: &Value) -> Result<Value, ApiError> {
    let response = cloud
        .api()
        .change(Method::PUT, INSTANCES, Some(body))
        .await?;
    check_results(&response)?;
    if body["action"] == POWER_OFF {
        let detail = "waiting for Verda to power the instance off before it is started again";
        return Err(ApiError::new(ErrorClass::Busy, detail));
    }
    Ok(response)
}

/// A response with the status 207 reports a failure in its body.
fn check_results(response: &Value) -> Result<(), ApiError> {
    let results: Option<Vec<ActionResult>> = typed(response).map_err(FieldError::after_change)?;
    let mut results = results.into_iter().flatten();
    let Some(failed) = results.find(|it| it.status != "success") else {
        return Ok(());
    };
    let class = RefusalMeaning::from_status(failed.status_code.unwrap_or(500)).class(true);
    let why = failed.error.unwrap_or(failed.status);
    Err(ApiError::new(
        class,
        format!("Verda: the action failed: {why}"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_in_a_successful_response_is_an_error() {
        let class = |response: Value| check_results(&response).err().map(|it| it.class);
        assert_eq!(class(Value::Null), None);
        assert_eq!(class(json!([{"status": "success"}])), None);
        let refused = json!([{"status": "error", "statusCode": 400}]);
        assert_eq!(class(refused), Some(ErrorClass::Invalid));
        assert_eq!(class(json!([{"status": "odd"}])), Some(ErrorClass::Unknown));
    }

    #[test]
    fn an_instance_that_may_hold_data_is_not_reported_as_failed() {
        for (status, disk, expected) in [
            ("no_capacity", None, MachineState::Error),
            ("no_capacity", Some("disk"), MachineState::Stopped),
            ("error", Some("disk"), MachineState::Stopped),
            ("notfound", Some("disk"), MachineState::Building),
        ] {
            let machine = CloudObject {
                body: json!({"status": status, "os_volume_id": disk, "location": "", "instance_type": ""}),
                ..CloudObject::default()
            };
            let observed = view(&machine).unwrap();
            assert_eq!(
                (observed.state, observed.powered_off),
                (expected, false),
                "{status}"
            );
        }
    }
}
