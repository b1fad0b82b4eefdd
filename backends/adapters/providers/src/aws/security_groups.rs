//! Creates and changes security groups, and attaches them to instances. `permissions.rs` handles their rules.
//!
//! A group is complete when it has its fingerprint, which is written last.

use super::dialect::not_found_as_busy;
use super::listing::normalize;
use super::network::is_incomplete;
use super::permissions::{Permissions, from_same_group, permissions_of, rule_changes};
use super::query::{Parameters, change, with_name};
use super::{AwsAdapter, AwsApi};
use crate::cloud::{
    ApiChange, CloudObject, DesiredObject, FirewallRule, LabelMap, ObjectFilter, VendorApi,
};
use quorate_adapter_contract::labels::{self, ID, OwnershipLabels, UID};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{ResourceId, ResourceSpec};
use quorate_vendor_http::http::{FieldError, or_empty, typed, typed_field, unless_missing};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Returns the group name for a firewall. The prefix is needed because a name must not start with `sg-`.
fn group_name(name: &str) -> String {
    format!("quorate {name}")
}

/// An instance with its security groups.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Member {
    id: String,
    region: String,
    /// `None` for an instance that is terminating.
    vpc_id: Option<String>,
    #[serde(deserialize_with = "or_empty")]
    group_set: Vec<Membership>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Membership {
    group_id: String,
    group_name: String,
}

impl Member {
    /// Returns whether the instance is in the security group of this firewall.
    pub(super) fn is_in_group_of(&self, firewall: &ResourceId) -> bool {
        let name = group_name(&labels::object_name(firewall));
        self.group_set.iter().any(|group| group.group_name == name)
    }
}

/// Returns a string field of a body that this adapter wrote.
fn text<'a>(body: &'a Value, name: &str) -> &'a str {
    body[name].as_str().expect("the adapter wrote it")
}

/// Returns the body of a new firewall, for `create_group`. All groups of a region are in one VPC, which is the
/// cluster's own unless the body names another.
pub(super) async fn body(
    cloud: &AwsAdapter,
    desired: DesiredObject<'_>,
    region: &str,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Value, ApiError> {
    let region_firewall = labels::firewall_id(cloud.owner(), region);
    let found = cloud.search(&AwsApi::FIREWALLS, ObjectFilter::Id(&region_firewall));
    let vpc: Option<String> = match found.await?.pop() {
        Some(group) => Some(group.field("vpcId")?),
        None => cloud
            .existing_subnets(region)
            .await?
            .pop()
            .map(|it| it.network),
    };
    Ok(json!({
        "name": desired.name,
        "region": region,
        "vpc": vpc,
        "labels": desired.labels,
        "permissions": permissions(cloud, desired, rules),
    }))
}

/// Returns a group's permissions. In existing subnets, the region's group also allows SSH from the cluster's machines.
fn permissions(
    cloud: &AwsAdapter,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Permissions {
    let mut allowed = permissions_of(rules);
    if let ResourceSpec::Firewall { region, ssh, .. } = &desired.resource.spec
        && cloud.provider().uses_existing_subnets(region)
        && labels::role_of_firewall(&desired.resource.id).is_none()
    {
        allowed.insert(from_same_group(ssh.port));
    }
    allowed
}

/// Returns the parameters that create a group.
pub(super) fn create_parameters(name: &str, vpc: &str, labels: &LabelMap) -> Parameters {
    Parameters::default()
        .with("GroupName", group_name(name))
        .with("GroupDescription", "made by quorate")
        .with("VpcId", vpc)
        .tagged("security-group", name, labels)
}

/// The changes that give an existing group these rules and labels.
pub(super) fn changes(
    cloud: &AwsAdapter,
    group: &CloudObject,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, FieldError> {
    let labels = desired.labels;
    let mut changes = rule_changes(&group.body, &permissions(cloud, desired, rules))?;
    if group.all_labels != *labels {
        let tags = Parameters::default().with("ResourceId.1", &group.id);
        let tags = tags.tags("", &with_name(&group.name, labels));
        changes.push(change("CreateTags", text(&group.body, "region"), &tags));
    }
    Ok(changes)
}

impl AwsApi {
    pub(super) async fn create_group(&self, body: &Value) -> Result<Value, ApiError> {
        let (collection, region, name) =
            (&Self::FIREWALLS, text(body, "region"), text(body, "name"));
        let read = |field: &str| body[field].clone();
        let labels: LabelMap = serde_json::from_value(read("labels")).expect("`body` wrote them");
        let desired: Permissions =
            serde_json::from_value(read("permissions")).expect("`body` wrote them");
        let vpc = match body["vpc"].as_str() {
            Some(vpc) => vpc.to_owned(),
            None => self.vpc_for(region, &labels).await?,
        };
        let filters = [
            ("vpc-id".to_owned(), vpc.clone()),
            ("group-name".to_owned(), group_name(name)),
        ];
        let found = self.list_in(region, collection, &filters).await?;
        let group = match found.into_iter().next() {
            Some(group) if is_incomplete(&group, &labels) => group,
            Some(_) => {
                let detail = format!(
                    "the name {name} is taken by an existing {}",
                    collection.singular
                );
                return Err(ApiError::new(ErrorClass::Exists, detail));
            }
            None => {
                let mut initial_labels = labels.clone();
                initial_labels.remove(labels::FINGERPRINT);
                let parameters = create_parameters(name, &vpc, &initial_labels);
                let response = self
                    .clients
                    .change(region, "CreateSecurityGroup", &parameters);
                let response = response.await.map_err(not_found_as_busy)?;
                let egress = json!([{"ipProtocol": "-1", "ipRanges": [{"cidrIp": "0.0.0.0/0"}]}]);
                let id: &str =
                    typed_field(&response, "groupId").map_err(FieldError::after_change)?;
                normalize(
                    collection,
                    region,
                    json!({"groupId": id, "ipPermissions": null, "ipPermissionsEgress": egress}),
                )?
            }
        };
        for change in rule_changes(&group, &desired)? {
            self.execute_change(&change)
                .await
                .map_err(not_found_as_busy)?;
        }
        let id = text(&group, "id");
        let tagged = self.tag(region, id, name, &labels).await;
        tagged.map_err(not_found_as_busy)?;
        let created = self
            .list_in(
                region,
                collection,
                &[("group-id".to_owned(), id.to_owned())],
            )
            .await?;
        let created = created.into_iter().next().ok_or_else(|| {
            let detail = format!(
                "AWS does not list the new {} {name} yet",
                collection.singular
            );
            ApiError::new(ErrorClass::Busy, detail)
        })?;
        Ok(json!({ (collection.singular): created }))
    }

    /// The id of the cluster's own VPC in a region.
    async fn vpc_for(&self, region: &str, labels: &LabelMap) -> Result<String, ApiError> {
        let ownership = OwnershipLabels::from_map(labels).expect("a new object has all labels");
        let network = labels::network_id(&ownership.owner, region);
        let name = labels::object_name(&network);
        let query = [("tag:Name".to_owned(), name.clone())];
        let vpcs = self.list_everywhere(&Self::NETWORKS, &query).await?;
        let mut vpcs = vpcs.iter().filter(|vpc| vpc["name"] == name.as_str());
        let Some(vpc) = vpcs.next() else {
            let detail = format!("the network {name} does not exist yet");
            return Err(ApiError::new(ErrorClass::Busy, detail));
        };
        let vpc_labels = super::listing::labels_of(vpc);
        let id = network.as_str().replace('/', "_");
        if vpc_labels.get(UID) == labels.get(UID) && vpc_labels.get(ID) == Some(&id) {
            return Ok(text(vpc, "id").to_owned());
        }
        let detail = format!("the name {name} is taken by a VPC that this cluster did not create");
        Err(ApiError::new(ErrorClass::Exists, detail))
    }

    /// Adds an instance to a firewall's security group or removes it, and updates the instance's role label to match.
    pub(super) async fn move_instance(&self, body: &Value) -> Result<Value, ApiError> {
        let instance: Member = typed_field(body, "instance")?;
        let region = &instance.region;
        let name = text(body, "firewall");
        let label = text(body, "label");
        let vpc = instance
            .vpc_id
            .clone()
            .ok_or_else(|| FieldError::missing("vpcId").within(&instance.id))?;
        let is_member = body["member"] == true;
        let filters = [
            ("vpc-id".to_owned(), vpc),
            ("group-name".to_owned(), group_name(name)),
        ];
        let found = self.list_in(region, &Self::FIREWALLS, &filters).await?;
        let Some(group) = found.first() else {
            let detail = format!("AWS does not list the firewall {name} yet");
            return Err(ApiError::new(ErrorClass::Busy, detail));
        };
        self.set_membership(&instance, text(group, "id"), is_member)
            .await?;
        let tag = Parameters::default()
            .with("ResourceId.1", &instance.id)
            .with("Tag.1.Key", label);
        if is_member {
            let tag = tag.with("Tag.1.Value", "yes");
            self.clients.change(region, "CreateTags", &tag).await
        } else {
            self.clients.change(region, "DeleteTags", &tag).await
        }
    }

    /// Removes the cluster's instances from a group. If the group has other instances, it stays in use.
    pub(super) async fn empty_group(&self, body: &Value) -> Result<Value, ApiError> {
        let (region, group) = (text(body, "region"), text(body, "group"));
        let filters = [
            ("instance.group-id".to_owned(), group.to_owned()),
            (format!("tag:{UID}"), text(body, "uid").to_owned()),
        ];
        for instance in self.list_in(region, &Self::MACHINES, &filters).await? {
            unless_missing(self.set_membership(&typed(&instance)?, group, false).await)?;
        }
        Ok(Value::Null)
    }

    async fn set_membership(
        &self,
        instance: &Member,
        group: &str,
        is_member: bool,
    ) -> Result<(), ApiError> {
        let mut ids: BTreeSet<&str> = instance
            .group_set
            .iter()
            .map(|it| it.group_id.as_str())
            .collect();
        let changed = if is_member {
            ids.insert(group)
        } else {
            ids.remove(group)
        };
        if !changed || ids.is_empty() {
            return Ok(());
        }
        let parameters = Parameters::default().with("InstanceId", &instance.id);
        let parameters = ids
            .iter()
            .enumerate()
            .fold(parameters, |parameters, (at, id)| {
                parameters.with(format!("GroupId.{}", at + 1), id)
            });
        self.clients
            .change(&instance.region, "ModifyInstanceAttribute", &parameters)
            .await?;
        Ok(())
    }
}
