//! Azure: virtual networks, network security groups and virtual machines, over Azure Resource Manager.
//!
//! An object is created by a PUT to its own path, so a repeated creation finds it there. Long-running operations
//! continue after the response; their progress is the object's provisioning state, which the engine polls. The objects
//! of a region are in one resource group.
//!
//! Sources: the models and operations of the vendor's Python packages (azure-mgmt-compute 39,
//! azure-mgmt-network 33, azure-mgmt-resource 26, azure-mgmt-policyinsights 1.1),
//! and its documentation of limits and error codes.

mod arm;
mod existing_subnets;
mod firewalls;
mod groups;
mod images;
mod isolation;
mod leftovers;
mod machine_body;
mod machines;
mod networks;
mod offers;
mod policies;
mod power;
mod prices;
mod quota;
mod resources;
mod retagging;
mod role_change;
mod rules;
mod subnet_group;
mod tags;
#[cfg(test)]
mod tests;

pub(crate) use prices::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, ExistingSubnet,
    FirewallRule, ImageOffer, LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter,
    PowerOptions, TagChange, VendorApi,
};
use groups::GROUPS;
use ipnet::Ipv4Net;
use quorate_adapter_contract::{Owner, PreflightProblem, PreflightReport, ProviderInstance};
use quorate_manifest::manifest::Role;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::azure::{AzureAccount, DIALECT, MANAGER_URL, account_at, credentials};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest, QueryPairs,
};
use reqwest::Method;
use rules::SecurityGroup;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The adapter for an Azure subscription.
pub type AzureAdapter = CloudAdapter<AzureApi>;

/// The Azure-specific part of the shared adapter.
#[derive(Debug)]
pub struct AzureApi {
    /// The path of the subscription: `/subscriptions/ID`.
    subscription_path: String,
    /// SSH keys as `authorized_keys` lines. The API requires a key for each machine.
    ssh_keys: Vec<String>,
    types: offers::KnownTypes,
    /// Serializes writes to the subnet's security group by a region's network and firewall, which are created
    /// concurrently.
    subnet_group_lock: tokio::sync::Mutex<()>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<AzureApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(AzureAdapter::new(instance, endpoint)?)),
    credentials,
    endpoint_variables: &["AZURE_RESOURCE_MANAGER_ENDPOINT"],
};

impl AzureApi {
    /// Returns the path that lists all objects of a type, such as `Microsoft.Compute/virtualMachines`.
    fn collection_path(&self, kind: &str) -> String {
        format!("{}/providers/{kind}", self.subscription_path)
    }
}

impl VendorApi for AzureApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = MANAGER_URL;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or AZURE_RESOURCE_MANAGER_ENDPOINT) is Azure \
         Resource Manager";
    const IMAGE_FIX: &'static str = "specify an image by its URN as `az vm image list --all` shows it, such as \
         Debian:debian-12:12-gen2:latest, without a purchase plan; or specify the ID of a custom \
         image";
    // Azure chooses the page size.
    const PER_PAGE: &'static str = "";
    const UNIQUE_NAMES: bool = true;
    const MACHINES_PER_NETWORK: usize = 65_536;
    const SPOT: bool = true;
    const ROLE_FIREWALLS: bool = false;

    const MACHINES: ApiCollection =
        ApiCollection::new("/virtualMachines", "virtual machines", "virtual machine");
    const NETWORKS: ApiCollection =
        ApiCollection::new("/virtualNetworks", "virtual networks", "virtual network");
    const FIREWALLS: ApiCollection = ApiCollection::new(
        "/networkSecurityGroups",
        "network security groups",
        "network security group",
    );
    const REGION_EXTRAS: &'static [ApiCollection] = &[GROUPS];
    const REGIONS: ApiCollection = ApiCollection::new("/locations", "locations", "location");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let account = account_at(instance, endpoint, timeouts)?;
        let AzureAccount {
            subscription,
            endpoint,
            authorization,
        } = account;
        let api = ApiClient::authorized(&endpoint, authorization, Self::DIALECT, timeouts)?;
        let vendor = Self {
            subscription_path: format!("/subscriptions/{subscription}"),
            ssh_keys: instance.ssh_keys.clone(),
            types: offers::KnownTypes::default(),
            subnet_group_lock: tokio::sync::Mutex::default(),
        };
        Ok((vendor, api))
    }

    fn rate_limit<'a>(request: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        Some(arm::limit(&request.method))
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let id = cloud.vendor().subscription_path.rsplit('/').next();
        Ok(id.map(|id| format!("subscription {id}")))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let mut found = resources::list(cloud, collection, query).await?;
        for object in &mut found {
            tags::respell(object, &cloud.provider().tags);
        }
        Ok(found)
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        resources::create(cloud, collection, body).await
    }

    async fn send_change(
        cloud: &CloudAdapter<Self>,
        change: &ApiChange,
    ) -> Result<Value, ApiError> {
        if change.body.get("interface").is_some() {
            return role_change::change_role(cloud, change).await;
        }
        let ApiChange { method, path, body } = change;
        // Azure rejects a POST without a `Content-Length` header.
        let length = body.is_null().then_some(("content-length", "0"));
        arm::change(cloud.api(), method.clone(), path, body, length.as_slice()).await
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        if *collection == GROUPS {
            return groups::delete(cloud, object).await;
        }
        if *collection == Self::NETWORKS || *collection == Self::FIREWALLS {
            return groups::delete_member(cloud, object).await;
        }
        arm::change(cloud.api(), Method::DELETE, &object.id, &Value::Null, &[]).await
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        offers::machine_types(cloud, desired).await
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        quota::check(cloud, machines, report).await
    }

    async fn check_policies(
        cloud: &CloudAdapter<Self>,
        desired: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        policies::check(cloud, desired, report).await
    }

    async fn check_launch(
        cloud: &CloudAdapter<Self>,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let found = cloud
            .search(&Self::MACHINES, ObjectFilter::Id(machine))
            .await?;
        found.iter().find_map(machines::denial).map_or(Ok(()), Err)
    }

    async fn read_subnet(
        cloud: &CloudAdapter<Self>,
        region: &str,
        id: &str,
    ) -> Result<Option<ExistingSubnet>, ApiError> {
        existing_subnets::read(cloud, region, id).await
    }

    fn has_tags(_: &ApiCollection) -> bool {
        true
    }

    async fn change_tags(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        retagging::change(cloud, collection, object, change).await
    }

    fn queries(
        collection: &ApiCollection,
        owner: &Owner,
        filter: ObjectFilter<'_>,
    ) -> Vec<QueryPairs> {
        vec![resources::query(collection, owner, filter)]
    }

    fn labels_of(body: &Value) -> LabelMap {
        tags::read(body)
    }

    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError> {
        machines::view(machine)
    }

    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
        power::options(machine)
    }

    fn network_cidr(network: &CloudObject) -> Result<String, FieldError> {
        networks::range(network)
    }

    fn machine_cidr(network: &CloudObject) -> Result<String, FieldError> {
        networks::subnet_range(network)
    }

    fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        Ok(rules::read(&SecurityGroup::read(&firewall.body)?, None))
    }

    fn role_rules(
        firewall: &CloudObject,
    ) -> Result<Vec<(Role, BTreeSet<FirewallRule>)>, FieldError> {
        let by_role = rules::read_role_rules(&SecurityGroup::read(&firewall.body)?).into_iter();
        Ok(by_role
            .filter_map(|(role, rules)| Some((role?, rules)))
            .collect())
    }

    fn supports_image(image: &str) -> bool {
        images::image_reference(image).is_ok()
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        regions: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        offers::images(cloud, image, regions).await
    }

    /// Networks are isolated from each other, so their ranges may overlap.
    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        (cidr.prefix_len() > networks::LONGEST_PREFIX).then(|| "is smaller than a /29".to_owned())
    }

    async fn network_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        networks::body(cloud, desired, region, cidr).await
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        firewalls::body(cloud, desired, rules).await
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        machine_body::body(cloud, order).await
    }

    async fn network_changes(
        cloud: &CloudAdapter<Self>,
        network: &CloudObject,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        networks::changes(cloud, network, desired, region, cidr).await
    }

    async fn firewall_changes(
        cloud: &CloudAdapter<Self>,
        firewall: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        firewalls::changes(cloud, firewall, desired, rules).await
    }

    fn role_change(
        _: &Owner,
        machine: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        role_change::role_change(machine, firewall, is_member)
    }

    /// A firewall is in use until the interfaces of its machines are deleted. The contents of a resource group are
    /// checked when the group is deleted.
    async fn in_use(
        _: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let is_group = arm::group_of(&object.id) == object.id;
        Ok(*collection == Self::FIREWALLS
            && !is_group
            && SecurityGroup::read(&object.body)?.has_interfaces)
    }
}
