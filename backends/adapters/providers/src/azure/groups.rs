//! Resource groups: one for each region of a cluster, with all that the region has.
//!
//! It is made for the first network or firewall there, and deleted with the network, or with the firewall if
//! the region has existing subnets. Azure deletes a group with everything in it, so this module
//! looks first whether something in it is not ours. A list shows only what the caller may read, while the
//! deletion needs no right on the contents.

use super::arm::{self, Listed, is_deleting};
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

/// Returns the labels that name the owner, without those of a resource.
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

/// The network of the region that has this network or firewall.
fn network_of(id: &ResourceId) -> ResourceId {
    ResourceId::new(id.as_str().replacen("/firewall.", "/network.", 1))
}

/// The path of a network or firewall below the subscription's.
pub(super) fn path_of(of: &ApiCollection, id: &ResourceId) -> String {
    let (group, name) = (
        labels::object_name(&network_of(id)),
        labels::object_name(id),
    );
    let (groups, kind) = (GROUPS.path, of.path);
    format!("{groups}/{group}/providers/Microsoft.Network{kind}/{name}")
}

/// The path of the region's group, which is created if it is missing. `wanted` is the region's network or
/// firewall.
pub(super) async fn ensure(
    cloud: &AzureAdapter,
    wanted: DesiredObject<'_>,
    region: &str,
) -> Result<String, ApiError> {
    let network = network_of(&wanted.resource.id);
    let name = labels::object_name(&network);
    let ownership = OwnershipLabels::from_map(wanted.labels).expect("a new object has all labels");
    let ownership = cloud.extra_ownership(region, ownership.key);
    let body = json!({
        "id": format!("{}{}/{name}", cloud.vendor().path, GROUPS.path),
        "location": region,
        "tags": tags::write(&cloud.with_tags(&GROUPS, ownership.to_map())),
    });
    Ok(cloud.ensure_extra(&GROUPS, &name, &body).await?.id)
}

/// The groups of the subscription, or the one with this name. A group that is being deleted counts as
/// gone, unless it is asked for by its name: until its end nothing can be created there.
pub(super) async fn list(cloud: &AzureAdapter, name: Option<&str>) -> Result<Vec<Value>, ApiError> {
    let all = format!("{}{}", cloud.vendor().path, GROUPS.path);
    if let Some(name) = name {
        let found: Option<Value> = arm::read(cloud.api(), &format!("{all}/{name}"), &[]).await?;
        return Ok(found.into_iter().collect());
    }
    let mut found: Vec<Value> = arm::list(cloud.api(), &all, &[]).await?;
    found.retain(|group| !is_deleting(group));
    Ok(found)
}

/// What one role of the caller allows.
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
        let hides = |action: &String| {
            action.ends_with('*') || action.to_ascii_lowercase().ends_with("/read")
        };
        self.actions.iter().any(is_all) && !self.not_actions.iter().any(hides)
    }
}

/// Refuses unless the caller sees all that is in a group.
async fn check_sight(cloud: &AzureAdapter, group: &CloudObject) -> Result<(), ApiError> {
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

/// Gives a network's group to the firewall if the region has changed to existing subnets, because the firewall and
/// new machines stay in it. Returns whether it did.
async fn hand_over(cloud: &AzureAdapter, group: &CloudObject) -> Result<bool, ApiError> {
    let Some(old) = group
        .ownership
        .as_ref()
        .filter(|it| it.kind == Kind::Network)
    else {
        return Ok(false);
    };
    let new = cloud.extra_ownership(labels::region_of(&old.id), old.key);
    if new.kind == Kind::Network {
        return Ok(false);
    }
    let mut labels = group.all_labels.clone();
    labels.extend(new.to_map());
    cloud
        .send_change(&tags::replacement(&group.id, &labels))
        .await?;
    Ok(true)
}

/// Deletes a group with all of ours in it.
pub(super) async fn delete(cloud: &AzureAdapter, group: &CloudObject) -> Result<Value, ApiError> {
    if hand_over(cloud, group).await? {
        return Ok(Value::Null);
    }
    let inside = format!("{}/resources", group.id);
    for object in arm::list::<Value>(cloud.api(), &inside, &[]).await? {
        let ours = is_ours(cloud, &tags::read(&object));
        let Listed {
            name: what, kind, ..
        } = typed(&object)?;
        // Waiting does not help here. Other objects, such as extensions, disappear with their machines.
        if kind.eq_ignore_ascii_case("Microsoft.RecoveryServices/vaults") {
            let detail = format!(
                "the resource group {} has the backup vault {what}, which this cluster did not create: \
                 move the vault to another group (az resource move), or delete it with its backups, \
                 and run the command again",
                group.name
            );
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        }
        if ours && !kind.eq_ignore_ascii_case("Microsoft.Compute/virtualMachines") {
            continue;
        }
        let why = if ours {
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
    check_sight(cloud, group).await?;
    arm::change(cloud.api(), Method::DELETE, &group.id, &Value::Null, &[]).await
}

/// Deletes a network or firewall, unless it disappears with its group.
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
