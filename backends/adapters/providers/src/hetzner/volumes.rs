//! Volumes, which are the additional disks of servers.
//!
//! They are created before their server, so that its first boot finds them, and deleted after it.
//! Only the call that deletes a server deletes its volumes. Any other volume may hold data whose loss no
//! plan has shown: it is listed with its network, and blocks the deletion of that network until the user
//! has decided. Volumes without the cluster's labels, such as those of a CSI driver, are never changed.

use super::{HetznerAdapter, VOLUMES};
use crate::cloud::{ApiChange, ApiCollection, CloudObject, LabelMap, MachineOrder, ObjectFilter};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, Call, ErrorClass, ProviderResource, Verb};
use quorate_model::random::hash_name;
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::http::{FieldError, unless_missing};
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

/// The label that names the server of a volume.
const MACHINE: &str = "quorate.dev/machine";

/// The label with the idempotency key of the call that deletes a volume and its server.
const DELETION: &str = "quorate.dev/deletion";

#[derive(Deserialize)]
struct Volume {
    id: u64,
    size: u64,
    status: String,
    /// It is null for a detached volume, and never missing.
    #[serde(deserialize_with = "Option::deserialize")]
    server: Option<u64>,
    protection: Protection,
}

impl Volume {
    fn is_attached_to(&self, server: &str) -> bool {
        self.server
            .is_some_and(|id| server.parse::<u64>() == Ok(id))
    }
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

/// Adds to each machine the sizes of its volumes, and to each network the volumes that no machine has.
pub(super) fn show(
    extras: &[(ApiCollection, CloudObject)],
    listed: &mut [ProviderResource],
) -> Result<(), FieldError> {
    let mut left = Vec::new();
    for (_, object) in extras.iter().filter(|(of, _)| *of == VOLUMES) {
        left.push((object, object.read::<Volume>()?));
    }
    for machine in listed.iter_mut().filter(|it| it.kind == Kind::Machine) {
        let is_own = |volume: &Volume| volume.is_attached_to(&machine.provider_id);
        let own = left.iter().filter(|(_, volume)| is_own(volume));
        let sizes: Vec<u64> = own.map(|(_, volume)| volume.size).collect();
        left.retain(|(_, volume)| !is_own(volume));
        let field = ProviderResource::DISKS.to_owned();
        machine.fields.insert(field, json!(sizes).to_string());
    }
    for network in listed.iter_mut().filter(|it| it.kind == Kind::Network) {
        let is_here = |it: &OwnershipLabels| it.id == network.id;
        let names: Vec<String> = left
            .iter()
            .filter(|(object, _)| object.ownership.as_ref().is_some_and(is_here))
            .map(|(object, volume)| format!("{} ({} GiB)", object.name, volume.size))
            .collect();
        if !names.is_empty() {
            let field = ProviderResource::KEPT_DISKS.to_owned();
            network.fields.insert(field, names.join(", "));
        }
    }
    Ok(())
}

fn deletion_label(call: &Call) -> String {
    format!("{:016x}", call.key.0)
}

/// Marks the volumes that were created with a server and are still attached to it.
pub(super) async fn mark(
    cloud: &HetznerAdapter,
    server: &CloudObject,
    call: &Call,
) -> Result<(), ApiError> {
    for object in cloud.search(&VOLUMES, ObjectFilter::Ours).await? {
        let is_own = object.all_labels.get(labels::KEY) == server.all_labels.get(labels::KEY);
        if is_own && object.read::<Volume>()?.is_attached_to(&server.id) {
            let mut label_map = object.all_labels;
            label_map.insert(DELETION.to_owned(), deletion_label(call));
            let change = ApiChange {
                method: Method::PUT,
                path: format!("{}/{}", VOLUMES.path, object.id),
                body: json!({"labels": label_map}),
            };
            unless_missing(cloud.send_change(&change).await)?;
        }
    }
    Ok(())
}

/// Deletes the volumes that a call has created or marked, except those that a user has protected or
/// moved to another server.
pub(super) async fn delete(cloud: &HetznerAdapter, call: &Call) -> Result<(), ApiError> {
    let machine = &call.target;
    let name = labels::object_name(machine);
    for object in cloud.search(&VOLUMES, ObjectFilter::Ours).await? {
        let is_selected = match call.verb {
            Verb::Create => object.ownership.as_ref().map(|it| it.key) == Some(call.key),
            _ => object.all_labels.get(DELETION) == Some(&deletion_label(call)),
        };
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

/// Refuses to delete a volume with its network. Lists may still show a volume that is gone.
pub(super) async fn check_gone(
    cloud: &HetznerAdapter,
    object: &CloudObject,
) -> Result<(), ApiError> {
    let path = format!("{}/{}", VOLUMES.path, object.id);
    if cloud.get_one::<Volume>(&path, VOLUMES.one).await?.is_none() {
        return Ok(());
    }
    let detail = format!(
        "the volume {} has outlived its server and may hold data: delete it, or remove its \
         label {} to keep it, and run again",
        object.name,
        labels::UID
    );
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
