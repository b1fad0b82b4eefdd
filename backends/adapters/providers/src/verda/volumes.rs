//! The system disk and the additional disks of an instance.
//!
//! An instance is deleted with the volumes that were created for it. A volume that a user has added,
//! renamed, detached or moved is never deleted.

use super::api::{self, Amount};
use crate::cloud::{CloudObject, MachineOrder};
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::ApiError;
use quorate_model::catalog::DEFAULT_BOOT_GIB;
use quorate_vendor_http::http::ApiClient;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const VOLUME_TYPE: &str = "NVMe";

#[derive(Deserialize)]
pub(super) struct VerdaVolume {
    id: String,
    pub(super) name: String,
    pub(super) size: u64,
    status: String,
    instance_id: Option<String>,
    pub(super) base_hourly_cost: Option<Amount>,
}

impl VerdaVolume {
    pub(super) fn is_detached(&self) -> bool {
        self.status == "detached"
    }
}

pub(super) async fn list(client: &ApiClient) -> Result<Vec<VerdaVolume>, ApiError> {
    api::list(client, "/volumes", &[]).await
}

/// Returns the name prefix of a machine's volumes. The prefix includes the idempotency key, so that a later machine
/// with the same ID inherits no volume.
fn name_prefix(machine: &OwnershipLabels) -> String {
    let creation = format!("{} {}", machine.id, machine.key);
    format!("{}-", api::owned_name(&machine.owner, &creation))
}

/// Returns the fields `os_volume` and `volumes` of the request for an instance.
pub(super) fn requests(order: &MachineOrder<'_>) -> (Value, Vec<Value>) {
    let labels = OwnershipLabels::from_map(order.machine.labels);
    let prefix = name_prefix(&labels.expect("a new machine has all labels"));
    let volume = |number: usize, gib: u64| {
        let mut volume = json!({"name": format!("{prefix}{number}"), "size": gib});
        if number > 0 {
            volume["type"] = json!(VOLUME_TYPE);
        }
        if order.spot {
            volume["on_spot_discontinue"] = json!("delete_permanently");
        }
        volume
    };
    let disks = order.disks_gib.iter().zip(1..);
    (
        volume(0, order.system_disk_gib.unwrap_or(DEFAULT_BOOT_GIB)),
        disks.map(|(gib, number)| volume(number, *gib)).collect(),
    )
}

/// Returns the IDs of the volumes to delete with an instance.
pub(super) async fn owned_by(
    client: &ApiClient,
    machine: &CloudObject,
) -> Result<Vec<String>, ApiError> {
    let labels = machine.ownership.as_ref();
    let prefix = name_prefix(labels.expect("it was found by its labels"));
    let mut volumes = list(client).await?;
    volumes.retain(|volume| {
        let number = volume.name.strip_prefix(&prefix);
        let is_on_machine = match &volume.instance_id {
            Some(id) => *id == machine.id,
            None if machine.body["os_volume_id"] == volume.id => true,
            None => matches!(volume.status.as_str(), "ordered" | "creating"),
        };
        is_on_machine && number.is_some_and(|it| it.parse::<u32>().is_ok())
    });
    Ok(volumes.into_iter().map(|volume| volume.id).collect())
}
