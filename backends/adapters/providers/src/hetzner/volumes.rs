//! Volumes, which are the additional disks of servers.
//!
//! They are created before their server, so that its first boot finds them, and deleted after it.
//! They are regional extras: a volume that outlives its server is deleted with the network at the
//! latest. Volumes without the cluster's labels, such as those of a CSI driver, are never changed.

use super::{HetznerAdapter, VOLUMES};
use crate::cloud::{CloudObject, LabelMap, MachineOrder, ObjectFilter};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey};
use quorate_model::random::hash_name;
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::unless_missing;
use serde::Deserialize;
use serde_json::json;

/// The label that names the server of a volume.
const MACHINE: &str = "quorate.dev/machine";

#[derive(Deserialize)]
struct Volume {
    id: u64,
    status: String,
    /// It is null for a detached volume, and never missing.
    #[serde(deserialize_with = "Option::deserialize")]
    server: Option<u64>,
    protection: Protection,
}

#[derive(Deserialize)]
struct Protection {
    delete: bool,
}

#[derive(Deserialize)]
struct ServerLabels {
    labels: LabelMap,
}

/// Returns a name of at most 64 characters. A repeated call gets the same one, and a later server
/// of the same name gets another, so it never inherits data.
fn volume_name(order: &MachineOrder<'_>, index: usize) -> String {
    let (key, gib) = (&order.extra_labels[labels::KEY], order.disks_gib[index]);
    let hash = hash_name(&format!("{key} {} {index} {gib}", order.region));
    format!("{:.47}-{hash:016x}", order.machine.name)
}

fn busy(detail: String) -> ApiError {
    ApiError::new(ErrorClass::Busy, detail)
}

/// Finds or creates the empty volumes of a new server, and returns their IDs once all are available.
pub(super) async fn ensure(
    cloud: &HetznerAdapter,
    order: &MachineOrder<'_>,
) -> Result<Vec<u64>, ApiError> {
    let server = order.machine.name;
    let not_ready = || busy(format!("the volumes of {server} are not available yet"));
    let mut label_map = order.extra_labels.clone();
    label_map.insert(MACHINE.to_owned(), server.to_owned());
    let mut volumes = Vec::new();
    for (index, gib) in order.disks_gib.iter().enumerate() {
        let name = volume_name(order, index);
        // The size of a volume is in GiB, although Hetzner calls the unit GB.
        let body =
            json!({"name": name, "size": gib, "location": order.region, "labels": label_map});
        match cloud.ensure_extra(&VOLUMES, &name, &body).await {
            // An earlier attempt created the volume, and lists do not show it yet.
            Err(error) if error.class == ErrorClass::Exists => return Err(not_ready()),
            outcome => volumes.push(outcome?.read::<Volume>()?),
        }
    }
    let is_ready = |volume: &Volume| volume.status == "available" && volume.server.is_none();
    match volumes.iter().all(is_ready) {
        true => Ok(volumes.iter().map(|volume| volume.id).collect()),
        false => Err(not_ready()),
    }
}

/// Deletes the volumes of a machine, except those that a user has protected or moved to another server.
pub(super) async fn delete(
    cloud: &HetznerAdapter,
    machine: &ResourceId,
    creation: Option<IdempotencyKey>,
) -> Result<(), ApiError> {
    let name = labels::object_name(machine);
    for object in cloud.search(&VOLUMES, ObjectFilter::Ours).await? {
        let key = object.ownership.as_ref().map(|it| it.key);
        let is_selected = creation.is_none() || creation == key;
        if object.all_labels.get(MACHINE) != Some(&name) || !is_selected {
            continue;
        }
        let volume: Volume = object.read()?;
        if let Some(server) = volume.server {
            if !is_another_server(cloud, server, machine).await? {
                return Err(busy(format!("the volumes of {name} are not detached yet")));
            }
        } else if !volume.protection.delete {
            unless_missing(cloud.delete_by_id(&VOLUMES, &object).await)?;
        }
    }
    Ok(())
}

/// Returns whether a server exists and is not this machine.
async fn is_another_server(
    cloud: &HetznerAdapter,
    server: u64,
    machine: &ResourceId,
) -> Result<bool, ApiError> {
    let path = format!("/servers/{server}");
    let found: Option<ServerLabels> = cloud.get_one(&path, "server").await?;
    let is_machine = |it: OwnershipLabels| it.owner == *cloud.owner() && it.id == *machine;
    Ok(found.is_some_and(|it| !OwnershipLabels::from_map(&it.labels).is_some_and(is_machine)))
}

/// Refuses to delete a volume with its network while a user keeps it.
pub(super) fn check_unused(object: &CloudObject) -> Result<(), ApiError> {
    let volume: Volume = object.read()?;
    if volume.server.is_none() && !volume.protection.delete {
        return Ok(());
    }
    let detail = format!(
        "the volume {} is protected or attached to a server: delete it, or remove its label {} \
         to keep it, and run again",
        object.name,
        labels::UID
    );
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
