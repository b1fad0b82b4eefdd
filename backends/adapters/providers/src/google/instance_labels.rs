//! Changes the labels of an instance and of its disks. Networks and firewall rules have no labels.

use super::GoogleAdapter;
use super::names::{path_of, stored_labels, vendor_labels};
use super::requests::wait_for_success;
use crate::cloud::{CloudObject, TagChange};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::typed_field;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AttachedDisk {
    /// A local SSD has no source.
    source: Option<String>,
    #[serde(default)]
    auto_delete: bool,
}

pub(super) async fn change_labels(
    cloud: &GoogleAdapter,
    machine: &CloudObject,
    change: &TagChange,
) -> Result<(), ApiError> {
    let disks: Vec<AttachedDisk> = machine.field("disks")?;
    for disk in disks {
        // Disks that outlive the machine belong to another program, such as a CSI driver.
        if let (Some(link), true) = (&disk.source, disk.auto_delete) {
            let disk = cloud.api().get(path_of(link), &[]).await?;
            set_labels(cloud, &disk, change).await?;
        }
    }
    set_labels(cloud, &machine.body, change).await
}

/// Replaces all labels of an object. `labelFingerprint` makes the request fail if they have changed since the read.
async fn set_labels(
    cloud: &GoogleAdapter,
    object: &Value,
    change: &TagChange,
) -> Result<(), ApiError> {
    let old = stored_labels(object);
    let new = change.applied_to(&old);
    if new == old {
        return Ok(());
    }
    let path = format!("{}/setLabels", path_of(typed_field(object, "selfLink")?));
    let fingerprint: &str = typed_field(object, "labelFingerprint")?;
    let body = json!({"labels": vendor_labels(&new), "labelFingerprint": fingerprint});
    let operation = cloud.api().change(Method::POST, &path, Some(&body)).await?;
    wait_for_success(cloud, &operation).await
}
