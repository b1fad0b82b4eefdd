//! Changes the manifest's tags on an object and on its parts.
//!
//! A new disk copies its machine's tags, but does not follow later changes. A request replaces all tags, so each part
//! is read first.

use super::arm::{self, ListedResource};
use super::groups::{self, GROUPS};
use super::{AzureAdapter, AzureApi, machines, tags};
use crate::cloud::{ApiCollection, CloudObject, TagChange, VendorApi};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::typed;
use serde_json::Value;

pub(super) async fn change(
    cloud: &AzureAdapter,
    collection: &ApiCollection,
    object: &CloudObject,
    change: &TagChange,
) -> Result<(), ApiError> {
    let parts = if *collection == AzureApi::MACHINES {
        parts_of_machine(object)?
    } else if *collection == GROUPS {
        parts_of_group(cloud, object).await?
    } else {
        Vec::new()
    };
    for id in &parts {
        let part: Option<Value> = arm::read(cloud.api(), id, &[]).await?;
        // Check the owner, because other programs also attach disks.
        if let Some(labels) = part.as_ref().map(tags::read)
            && groups::is_ours(cloud, &labels)
        {
            let labels = tags::with_change(&labels, change);
            cloud.send_change(&tags::replacement(id, &labels)).await?;
        }
    }
    let labels = tags::with_change(&object.all_labels, change);
    cloud
        .send_change(&tags::replacement(&object.id, &labels))
        .await
}

/// Returns the IDs of a machine's disks, interface and public address.
fn parts_of_machine(machine: &CloudObject) -> Result<Vec<String>, ApiError> {
    let (properties, interface) = (&machine.body["properties"], &machine.body["interface"]);
    if properties["provisioningState"] == "Creating" {
        let detail = format!("{} gets its tags when it has been created", machine.name);
        return Err(ApiError::new(ErrorClass::Busy, detail));
    }
    let storage = &properties["storageProfile"];
    let disks = storage["dataDisks"].as_array().into_iter().flatten();
    let disks = disks
        .chain([&storage["osDisk"]])
        .map(|it| &it["managedDisk"]);
    let ids = disks.chain([interface]).filter_map(|it| it["id"].as_str());
    let mut ids: Vec<_> = ids.map(str::to_owned).collect();
    if !interface.is_null() {
        ids.extend(
            machines::ip_configuration(interface)?
                .public
                .map(|it| it.id),
        );
    }
    Ok(ids)
}

/// Returns the IDs of the objects in a resource group that belong to no other resource.
async fn parts_of_group(
    cloud: &AzureAdapter,
    group: &CloudObject,
) -> Result<Vec<String>, ApiError> {
    let mut ids = vec![super::subnet_group::id(&group.id)];
    for object in arm::list::<Value>(cloud.api(), &format!("{}/resources", group.id), &[]).await? {
        let ListedResource { id, kind, .. } = typed(&object)?;
        if kind.eq_ignore_ascii_case("Microsoft.Network/applicationSecurityGroups") {
            ids.push(id);
        }
    }
    Ok(ids)
}
