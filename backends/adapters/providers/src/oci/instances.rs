//! Instances: their launch requests, images, states and data volumes.

use super::objects::{list_in, region_of};
use super::{OciAdapter, OciApi, networks, shapes};
use crate::cloud::{CloudObject, MachineOrder, MachineView, VendorApi};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_adapter_contract::labels::{HOST_KEY, encode_word};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::catalog::DEFAULT_BOOT_GIB;
use quorate_vendor_http::http::{ApiResult, FieldError, typed, typed_field};
use serde_json::{Value, json};

pub(super) fn view(instance: &CloudObject) -> Result<MachineView, FieldError> {
    let state: &str = typed_field(&instance.body, "lifecycleState")?;
    let vnic = &instance.body["vnic"];
    Ok(MachineView {
        state: match state {
            "RUNNING" | "MOVING" if vnic["publicIp"].is_string() => MachineState::Running,
            "STOPPING" | "STOPPED" => MachineState::Stopped,
            "TERMINATING" => MachineState::Error,
            _ => MachineState::Building,
        },
        powered_off: state == "STOPPED",
        deleting: state == "TERMINATING",
        public: typed(&vnic["publicIp"])?,
        private: typed(&vnic["privateIp"])?,
        region: Some(region_of(instance).to_owned()),
        machine_type: shapes::type_of(&instance.body).ok(),
        image: None,
    })
}

/// Finds an image by its OCID or its name. A name without a date selects the newest platform image.
pub(super) async fn image_id(
    cloud: &OciAdapter,
    region: &str,
    image: &str,
    shape: Option<&str>,
) -> ApiResult<Option<Value>> {
    let api = cloud.iaas(region)?;
    if image.starts_with("ocid1.") {
        return match api.api.get(&format!("/images/{image}"), &[]).await {
            Err(error) if error.detail.contains("NotAuthorizedOrNotFound") => Ok(None),
            found => found.map(|_| Some(image.into())),
        };
    }
    let mut query = vec![("sortBy", "TIMECREATED"), ("lifecycleState", "AVAILABLE")];
    query.extend(shape.map(|shape| ("shape", shape)));
    let found = api.list("/images", &query).await?.into_iter().find(|it| {
        let name = it["displayName"].as_str().unwrap_or_default();
        let is_build = |infix| name.starts_with(&format!("{image}{infix}-20"));
        name == image || (it["compartmentId"].is_null() && (is_build("") || is_build("-aarch64")))
    });
    Ok(found.map(|it| it["id"].clone()))
}

pub(super) async fn launch_body(cloud: &OciAdapter, order: &MachineOrder<'_>) -> ApiResult<Value> {
    let (region, machine_type) = (order.region, order.machine_type);
    let missing_error =
        |what| ApiError::new(ErrorClass::Invalid, format!("{region} has no {what}"));
    let shape = shapes::find(cloud, region, machine_type).await?;
    let shape = shape.ok_or_else(|| missing_error(format!("machine type {machine_type}")))?;
    let image = image_id(cloud, region, order.image, Some(&shape.name)).await?;
    let image =
        image.ok_or_else(|| missing_error(format!("image {} for {machine_type}", order.image)))?;
    let subnet = networks::ensure_part(cloud, &order.network, networks::SUBNETS).await?;
    let (roles, mut groups) = (order.role_firewalls(), vec![order.firewall.id.clone()]);
    if !roles.is_empty() {
        for group in list_in(cloud, &OciApi::FIREWALLS, region).await? {
            let ours = cloud.our_labels(&group).filter(|it| roles.contains(&it.id));
            groups.extend(ours.map(|_| group.id.clone()));
        }
    }
    // The host key identifies the instance that a volume was created for.
    let mut label_map = order.extra_labels.clone();
    label_map.insert(HOST_KEY.to_owned(), order.machine.labels[HOST_KEY].clone());
    let name = encode_word(&label_map);
    let volumes = order.disks_gib.iter().map(|gib| {
        let details =
            json!({"volumeCreationType": "ATTRIBUTES", "displayName": name, "sizeInGBs": gib});
        json!({"type": "paravirtualized", "launchCreateVolumeDetails": details})
    });
    let boot_gib = order.system_disk_gib.unwrap_or(DEFAULT_BOOT_GIB);
    let mut body = json!({
        "availabilityDomain": order.effective_zone(ProviderKind::Oci, &shape.domains),
        "shape": shape.name,
        "sourceDetails": {"sourceType": "image", "imageId": image, "bootVolumeSizeInGBs": boot_gib},
        "createVnicDetails": {"subnetId": subnet, "assignPublicIp": true, "nsgIds": groups},
        "launchVolumeAttachments": Value::from_iter(volumes),
        "instanceOptions": {"areLegacyImdsEndpointsDisabled": true},
        "metadata": {"user_data": STANDARD.encode(order.user_data.reveal())},
    });
    if let Some((_, ocpus, memory)) = shapes::parse_flexible(machine_type) {
        body["shapeConfig"] = json!({"ocpus": ocpus, "memoryInGBs": memory});
    }
    if order.spot {
        let action = json!({"type": "TERMINATE", "preserveBootVolume": false});
        body["preemptibleInstanceConfig"] = json!({ "preemptionAction": action });
    }
    Ok(body)
}
