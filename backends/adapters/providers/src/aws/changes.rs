//! Changes to objects: either a single API action, or a compound change that takes several requests.

use super::AwsApi;
use super::network::NetworkOrder;
use super::query::Parameters;
use super::security_groups::Member;
use crate::cloud::{ApiChange, CloudObject};
use quorate_adapter_contract::labels;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::FieldError;
use serde_json::{Value, json};

/// The names of compound changes, which are used in place of an action's name.
const COMPLETE_NETWORK: &str = "complete network";
const MOVE_INSTANCE: &str = "move instance";
const EMPTY_GROUP: &str = "empty group";

fn compound_change(name: &str, body: Value) -> ApiChange {
    ApiChange::post(name.to_owned(), body)
}

/// Returns the change that gives a VPC the parts and tags that `order`, from [`NetworkOrder::body`], requests.
pub(super) fn network_change(vpc: &CloudObject, order: &Value) -> ApiChange {
    compound_change(COMPLETE_NETWORK, json!({"vpc": vpc.body, "order": order}))
}

/// Adds an instance to the security group of a role's firewall, or removes it. `None` if nothing needs to change.
pub(super) fn role_change(
    instance: &CloudObject,
    firewall: &ResourceId,
    is_member: bool,
) -> Result<Option<ApiChange>, FieldError> {
    let Some((_, role)) = labels::role_of_firewall(firewall) else {
        return Ok(None);
    };
    let label = labels::role_label(role);
    let has_label = instance.all_labels.contains_key(label);
    if instance.read::<Member>()?.is_in_group_of(firewall) == is_member && has_label == is_member {
        return Ok(None);
    }
    let body = json!({
        "instance": instance.body,
        "firewall": labels::object_name(firewall),
        "label": label,
        "member": is_member,
    });
    Ok(Some(compound_change(MOVE_INSTANCE, body)))
}

/// Returns the change that removes the cluster's instances from a security group.
pub(super) fn detach_group_change(group: &CloudObject) -> ApiChange {
    let uid = group.all_labels.get(labels::UID);
    let body = json!({"region": group.body["region"], "group": group.id, "uid": uid});
    compound_change(EMPTY_GROUP, body)
}

impl AwsApi {
    /// Executes a change that this module has built.
    pub(super) async fn execute_change(&self, change: &ApiChange) -> Result<Value, ApiError> {
        let body = &change.body;
        match change.path.as_str() {
            COMPLETE_NETWORK => {
                let order = NetworkOrder::read(&body["order"]);
                self.complete_network(&body["vpc"], &order).await
            }
            MOVE_INSTANCE => self.move_instance(body).await,
            EMPTY_GROUP => self.empty_group(body).await,
            action => {
                let region = body["region"].as_str().unwrap_or_default();
                let parameters = Parameters::from_json(&body["parameters"]);
                self.clients.change(region, action, &parameters).await
            }
        }
    }
}
