//! Asks Azure Policy whether it would deny new resources, with `checkPolicyRestrictions`, which needs only read access.
//!
//! Azure evaluates a machine's interface and public address as separate resources, so each gets a request. Disks and
//! Azure's own rules, such as restricted regions, are not covered.

use super::groups::{self, GROUPS};
use super::{
    AzureAdapter, AzureApi, arm, existing_subnets, firewalls, machine_body, networks, rules, tags,
};
use crate::cloud::{DesiredObject, FirewallRule, MachineOrder, VendorApi};
use quorate_adapter_contract::{PreflightProblem, PreflightReport, labels};
use quorate_model::call::{ApiError, IdempotencyKey};
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::azure::{describe_assignment, policy_fix};
use quorate_vendor_http::http::typed_field;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The type of an object, and the body that would create it.
type PlannedObject = (&'static str, Value);

pub(super) async fn check(
    cloud: &AzureAdapter,
    desired: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let mut regions = BTreeMap::<&str, BTreeMap<&str, &Resource>>::new();
    for resource in desired {
        let id = resource.id.as_str();
        // The first machine of a pool represents the whole pool.
        let (region, display_name) = match &resource.spec {
            ResourceSpec::Machine { region, .. } => {
                (region, id.rsplit_once('/').map_or(id, |it| it.0))
            }
            ResourceSpec::Network { region, .. } | ResourceSpec::Firewall { region, .. } => {
                (region, id)
            }
            _ => continue,
        };
        regions
            .entry(region)
            .or_default()
            .entry(display_name)
            .or_insert(resource);
    }
    for (region, resources) in regions {
        let ownership = cloud.extra_ownership(region, IdempotencyKey(0));
        let labels = cloud.with_tags(&GROUPS, ownership.to_map());
        let name = labels::object_name(&labels::network_id(cloud.owner(), region));
        let group_id = format!("{}{}/{name}", cloud.vendor().subscription_path, GROUPS.path);
        // An existing resource group may have its own policy assignments and exemptions.
        let mut scope = &group_id;
        if arm::read::<Value>(cloud.api(), &group_id, &[])
            .await?
            .is_none()
        {
            scope = &cloud.vendor().subscription_path;
            let body = json!({"name": name, "location": region, "tags": tags::write(&labels)});
            let object = ("Microsoft.Resources/subscriptions/resourceGroups", body);
            evaluate(
                cloud,
                scope,
                &format!("resource group {name}"),
                object,
                report,
            )
            .await?;
        }
        for (display_name, resource) in resources {
            let name = labels::object_name(&resource.id);
            let desired = DesiredObject {
                resource,
                name: &name,
                labels: &labels,
            };
            for (kind, mut body) in planned_objects(cloud, &group_id, desired, report).await? {
                body["name"] = json!(name);
                evaluate(cloud, scope, display_name, (kind, body), report).await?;
            }
        }
    }
    Ok(())
}

async fn planned_objects(
    cloud: &AzureAdapter,
    group_id: &str,
    desired: DesiredObject<'_>,
    report: &mut PreflightReport,
) -> Result<Vec<PlannedObject>, ApiError> {
    let path = |collection| {
        format!(
            "{}{}",
            cloud.vendor().subscription_path,
            groups::path_of(&collection, &desired.resource.id)
        )
    };
    Ok(match &desired.resource.spec {
        ResourceSpec::Network { region, cidr } => {
            let body = networks::request(&path(AzureApi::NETWORKS), desired, region, *cidr);
            vec![("Microsoft.Network/virtualNetworks", body)]
        }
        spec @ ResourceSpec::Firewall { .. } => {
            let all_rules = rules::desired_rules(desired, &FirewallRule::for_all(spec), None);
            let body =
                firewalls::request(cloud, &path(AzureApi::FIREWALLS), desired, &all_rules, None);
            vec![("Microsoft.Network/networkSecurityGroups", body)]
        }
        _ => match machine_order(cloud, desired).await? {
            Some(order) => {
                check_references(cloud, &order, report).await?;
                machine_with_parts(group_id, machine_body::request(cloud, &order, &[], &[])?)
            }
            None => Vec::new(),
        },
    })
}

/// Returns the order for a machine, without secrets, or `None` for an invalid image, which is reported elsewhere.
async fn machine_order<'a>(
    cloud: &'a AzureAdapter,
    machine: DesiredObject<'a>,
) -> Result<Option<MachineOrder<'a>>, ApiError> {
    let mut order = MachineOrder::from_spec(cloud.provider(), machine);
    if !AzureApi::supports_image(order.image) {
        return Ok(None);
    }
    let (owner, region) = (cloud.owner(), order.region);
    let path = |collection, id| {
        format!(
            "{}{}",
            cloud.vendor().subscription_path,
            groups::path_of(&collection, &id)
        )
    };
    order.network.id = path(AzureApi::NETWORKS, labels::network_id(owner, region));
    order.firewall.id = path(AzureApi::FIREWALLS, labels::firewall_id(owner, region));
    let settings = cloud.provider().regions.get(region);
    if let Some(id) = settings.and_then(|it| it.subnets_for(order.has_public_address).first()) {
        order.subnets = Vec::from_iter(existing_subnets::read(cloud, region, id).await?);
    }
    Ok(Some(order))
}

/// Reports a missing disk encryption set, and notes a subnet that may leave a private machine without outbound access.
async fn check_references(
    cloud: &AzureAdapter,
    order: &MachineOrder<'_>,
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let region = order.region;
    if let Some(subnet) = order.subnets.first().filter(|_| !order.has_public_address)
        && existing_subnets::lacks_outbound_access(cloud, region, &subnet.id).await?
    {
        let reason = format!(
            "the subnet {} has neither a NAT gateway nor a route table",
            subnet.id
        );
        report.note_unchecked("whether private machines reach the internet", &reason);
    }
    if let Some(key) = order.disk_key {
        match arm::read::<Value>(cloud.api(), key, &[]).await {
            Ok(Some(_)) => {}
            Ok(None) => report.problems.push(PreflightProblem {
                what: format!("the disk encryption set {key} does not exist"),
                fix: format!("correct `regions.{region}.diskEncryptionKey`"),
            }),
            Err(error) => report.note_unchecked("the disk encryption set", &error.detail),
        }
    }
    Ok(())
}

/// Returns a machine together with the interface and the public address that Azure would create for it.
fn machine_with_parts(group_id: &str, machine: Value) -> Vec<PlannedObject> {
    let profile = &machine["properties"]["networkProfile"];
    let mut interface = profile["networkInterfaceConfigurations"][0].clone();
    interface["location"] = machine["location"].clone();
    if let Some(properties) = interface["properties"].as_object_mut() {
        properties.remove("deleteOption");
    }
    let configuration = &mut interface["properties"]["ipConfigurations"][0]["properties"];
    let mut parts = Vec::new();
    let address = configuration
        .as_object_mut()
        .and_then(|it| it.remove("publicIPAddressConfiguration"));
    if let Some(mut address) = address {
        let kind = "Microsoft.Network/publicIPAddresses";
        let name = address["name"].as_str().unwrap_or_default();
        configuration["publicIPAddress"] =
            json!({"id": format!("{group_id}/providers/{kind}/{name}")});
        address["location"] = machine["location"].clone();
        parts.push((kind, address));
    }
    parts.push(("Microsoft.Network/networkInterfaces", interface));
    parts.push(("Microsoft.Compute/virtualMachines", machine));
    parts
}

async fn evaluate(
    cloud: &AzureAdapter,
    scope: &str,
    display_name: &str,
    (kind, mut content): PlannedObject,
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    content["type"] = json!(kind);
    let version = arm::version(&format!("/{kind}/"));
    let body = json!({"resourceDetails": {"resourceContent": content, "apiVersion": version}});
    let path = format!("{scope}/providers/Microsoft.PolicyInsights/checkPolicyRestrictions");
    let response = arm::change(cloud.api(), Method::POST, &path, &body, &[]).await?;
    let evaluations: Vec<Value> =
        typed_field(&response["contentEvaluationResult"], "policyEvaluations")?;
    for evaluation in evaluations {
        let effect = evaluation["effectDetails"]["policyEffect"].as_str();
        let result = evaluation["evaluationResult"].as_str().unwrap_or("missing");
        if result == "Compliant" || effect.is_some_and(|it| !it.eq_ignore_ascii_case("Deny")) {
            continue;
        }
        let id = &evaluation["policyInfo"]["policyAssignmentId"];
        let details = &evaluation["evaluationDetails"];
        let assignment = describe_assignment(id, &Value::Null, details);
        if result == "NonCompliant" {
            report.problems.push(PreflightProblem {
                what: format!("{display_name}: Azure would deny it because of {assignment}"),
                fix: policy_fix(&assignment).to_owned(),
            });
        } else {
            report.note_unchecked(&assignment, &format!("Azure's result is {result}"));
        }
    }
    Ok(())
}
