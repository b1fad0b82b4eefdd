//! Resource groups: one for each region of a cluster, which contains all of the region's objects.
//!
//! A group is created for the region's first network or firewall. It is deleted with the network, or with the firewall
//! if the region uses existing subnets. Azure deletes a group with all its contents, so this module first checks for
//! objects that are not ours. A list shows only what the caller may read, whereas deleting the group needs no
//! permission on its contents.

use super::arm::{self, ListedResource, is_deleting};
use super::{AzureAdapter, tags};
use crate::cloud::{ApiCollection, CloudObject, DesiredObject, LabelMap};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::http::typed;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const GROUPS: ApiCollection =
    ApiCollection::new("/resourcegroups", "resource groups", "resource group");

/// Returns the labels that identify the owner, without the resource-specific labels.
pub(super) fn owner_labels(cloud: &AzureAdapter) -> LabelMap {
    let owner = cloud.owner();
    LabelMap::from([
        (labels::CLUSTER.to_owned(), owner.cluster.clone()),
        (labels::UID.to_owned(), format!("{:016x}", owner.uid)),
        (labels::PROVIDER.to_owned(), owner.provider.clone()),
    ])
}

/// Returns whether this provider instance created the object that has these labels.
pub(super) fn is_ours(cloud: &AzureAdapter, labels: &LabelMap) -> bool {
    let ours = owner_labels(cloud);
    ours.iter()
        .all(|(name, value)| labels.get(name) == Some(value))
}

/// Returns the ID of the network in the same region as this network or firewall.
fn network_of(id: &ResourceId) -> ResourceId {
    ResourceId::new(id.as_str().replacen("/firewall.", "/network.", 1))
}

/// Returns the path of a network or firewall, relative to the subscription.
pub(super) fn path_of(collection: &ApiCollection, id: &ResourceId) -> String {
    let group = labels::object_name(&network_of(id));
    let name = labels::object_name(id);
    let (groups, kind) = (GROUPS.path, collection.path);
    format!("{groups}/{group}/providers/Microsoft.Network{kind}/{name}")
}

/// Creates the region's resource group if it is missing, and returns its path. `desired` is the region's network or
/// firewall.
pub(super) async fn ensure(
    cloud: &AzureAdapter,
    desired: DesiredObject<'_>,
    region: &str,
) -> Result<String, ApiError> {
    let network = network_of(&desired.resource.id);
    let name = labels::object_name(&network);
    let ownership = OwnershipLabels::from_map(desired.labels).expect("a new object has all labels");
    let ownership = cloud.extra_ownership(region, ownership.key);
    let body = json!({
        "id": format!("{}{}/{name}", cloud.vendor().subscription_path, GROUPS.path),
        "location": region,
        "tags": tags::write(&cloud.with_tags(&GROUPS, ownership.to_map())),
    });
    Ok(cloud.ensure_extra(&GROUPS, &name, &body).await?.id)
}

/// Lists the subscription's groups, or the one with this name. A group that is being deleted is omitted unless it is
/// requested by name, because nothing can be created under that name until the deletion finishes.
pub(super) async fn list(cloud: &AzureAdapter, name: Option<&str>) -> Result<Vec<Value>, ApiError> {
    let path = format!("{}{}", cloud.vendor().subscription_path, GROUPS.path);
    if let Some(name) = name {
        let found: Option<Value> = arm::read(cloud.api(), &format!("{path}/{name}"), &[]).await?;
        return Ok(found.into_iter().collect());
    }
    let mut found: Vec<Value> = arm::list(cloud.api(), &path, &[]).await?;
    found.retain(|group| !is_deleting(group));
    Ok(found)
}

/// The permissions of one of the caller's roles.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Permission {
    actions: Vec<String>,
    #[serde(default)]
    not_actions: Vec<String>,
}

impl Permission {
    fn reads_everything(&self) -> bool {
        let is_all = |action: &String| action == "*" || action.eq_ignore_ascii_case("*/read");
        let denies_read = |action: &String| {
            action.ends_with('*') || action.to_ascii_lowercase().ends_with("/read")
        };
        self.actions.iter().any(is_all) && !self.not_actions.iter().any(denies_read)
    }
}

/// Fails unless the caller may read everything in a group.
async fn check_read_access(cloud: &AzureAdapter, group: &CloudObject) -> Result<(), ApiError> {
    let path = format!("{}/providers/Microsoft.Authorization/permissions", group.id);
    let roles: Vec<Permission> = match arm::list(cloud.api(), &path, &[]).await {
        Err(error) if error.class == ErrorClass::Auth => Vec::new(),
        response => response?,
    };
    if roles.iter().any(Permission::reads_everything) {
        return Ok(());
    }
    let detail = format!(
        "the resource group {0} is not deleted, because it may contain other resources that \
         these credentials cannot see: add `*/read` to their role, or check its contents and run \
         `az group delete --name {0}`",
        group.name
    );
    Err(ApiError::new(ErrorClass::Invalid, detail))
}

/// Transfers a network's group to the firewall if the region has switched to existing subnets, because the firewall and
/// new machines still need the group. Returns whether it was transferred.
async fn transfer_to_firewall(cloud: &AzureAdapter, group: &CloudObject) -> Result<bool, ApiError> {
    let Some(current) = group
        .ownership
        .as_ref()
        .filter(|it| it.kind == Kind::Network)
    else {
        return Ok(false);
    };
    let desired = cloud.extra_ownership(labels::region_of(&current.id), current.key);
    if desired.kind == Kind::Network {
        return Ok(false);
    }
    let mut labels = group.all_labels.clone();
    labels.extend(desired.to_map());
    cloud
        .send_change(&tags::replacement(&group.id, &labels))
        .await?;
    Ok(true)
}

/// Deletes a group together with our objects in it.
pub(super) async fn delete(cloud: &AzureAdapter, group: &CloudObject) -> Result<Value, ApiError> {
    if transfer_to_firewall(cloud, group).await? {
        return Ok(Value::Null);
    }
    let contents_path = format!("{}/resources", group.id);
    for object in arm::list::<Value>(cloud.api(), &contents_path, &[]).await? {
        let is_own = is_ours(cloud, &tags::read(&object));
        let ListedResource {
            name: what, kind, ..
        } = typed(&object)?;
        // Waiting does not remove a vault. Other objects, such as extensions, are deleted with their machines.
        if kind.eq_ignore_ascii_case("Microsoft.RecoveryServices/vaults") {
            let detail = format!(
                "the resource group {} has the backup vault {what}, which this cluster did not create: \
                 move the vault to another group (az resource move), or delete it with its backups, \
                 and run the command again",
                group.name
            );
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        }
        if is_own && !kind.eq_ignore_ascii_case("Microsoft.Compute/virtualMachines") {
            continue;
        }
        let why = if is_own {
            "which is still there"
        } else {
            "which this cluster did not create: move or delete it"
        };
        let detail = format!(
            "the resource group {} has {what} ({kind}), {why}",
            group.name
        );
        return Err(ApiError::new(ErrorClass::Busy, detail));
    }
    check_read_access(cloud, group).await?;
    arm::change(cloud.api(), Method::DELETE, &group.id, &Value::Null, &[]).await
}

/// Deletes a network or firewall, unless its group is already being deleted or is gone.
pub(super) async fn delete_member(
    cloud: &AzureAdapter,
    member: &CloudObject,
) -> Result<Value, ApiError> {
    let group: Option<Value> = arm::read(cloud.api(), arm::group_of(&member.id), &[]).await?;
    if group.as_ref().is_none_or(is_deleting) {
        return Ok(Value::Null);
    }
    arm::change(cloud.api(), Method::DELETE, &member.id, &Value::Null, &[]).await
}
