//! Adds existing machines to a role's application security group, and removes them from it.

use super::arm::{self, same_id};
use super::groups::GROUPS;
use super::machines::{VirtualMachine, ip_configuration};
use super::rules::{ensure_role_group, role_group};
use super::{AzureAdapter, tags};
use crate::cloud::{ApiChange, CloudObject};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::ApiError;
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::http::{FieldError, typed_field};
use reqwest::Method;
use serde_json::{Value, json};

/// Returns the change that adds a machine to a role's group or removes it. [`change_role`] executes the change.
pub(super) fn role_change(
    machine: &CloudObject,
    firewall: &ResourceId,
    is_member: bool,
) -> Result<Option<ApiChange>, FieldError> {
    let mut interface = machine.body["interface"].clone();
    // A machine without an interface is being created or deleted. The next update handles it.
    let (Some((region_firewall, role)), false) =
        (labels::role_of_firewall(firewall), interface.is_null())
    else {
        return Ok(None);
    };
    let (Some(group_id), Some(ownership)) =
        (role_group(&machine.id, role), machine.ownership.clone())
    else {
        return Ok(None);
    };
    let label = labels::role_label(role);
    let groups = ip_configuration(&interface)?.groups;
    let is_in_group = groups.iter().any(|it| same_id(&it.id, &group_id));
    if is_in_group == is_member && machine.all_labels.contains_key(label) == is_member {
        return Ok(None);
    }
    let others = groups.iter().filter(|it| !same_id(&it.id, &group_id));
    let mut groups: Vec<_> = others.map(|it| json!({"id": it.id})).collect();
    let mut label_map = machine.all_labels.clone();
    if is_member {
        groups.push(json!({ "id": group_id }));
        label_map.insert(label.to_owned(), "yes".to_owned());
    } else {
        label_map.remove(label);
    }
    interface["properties"]["ipConfigurations"][0]["properties"]["applicationSecurityGroups"] =
        json!(groups);
    let ownership = OwnershipLabels {
        id: region_firewall,
        kind: Kind::Firewall,
        fingerprint: 0,
        ..ownership
    };
    Ok(Some(ApiChange {
        method: Method::PUT,
        path: machine.id.clone(),
        body: json!({
            "interface": interface,
            "tags": tags::write(&label_map),
            "group": group_id,
            "region": machine.read::<VirtualMachine>()?.location,
            "groupLabels": ownership.to_map(),
        }),
    }))
}

/// Executes a change from [`role_change`]. The machine's tags are written last, so that an interruption is detected.
pub(super) async fn change_role(
    cloud: &AzureAdapter,
    change: &ApiChange,
) -> Result<Value, ApiError> {
    let ApiChange { path, body, .. } = change;
    let text = |name: &str| body[name].as_str().expect("role_change wrote it");
    let labels = serde_json::from_value(body["groupLabels"].clone());
    let labels = cloud.with_tags(&GROUPS, labels.expect("role_change wrote labels"));
    ensure_role_group(cloud, text("group"), text("region"), &labels).await?;
    let interface = &body["interface"];
    let id = typed_field(interface, "id")?;
    arm::change(cloud.api(), Method::PUT, id, interface, &[]).await?;
    let tags = json!({"tags": body["tags"]});
    arm::change(cloud.api(), Method::PATCH, path, &tags, &[]).await
}
