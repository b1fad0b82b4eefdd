//! Amazon EC2: VPCs, security groups and instances, over its Query API of 2016-11-15.
//!
//! EC2 has one API per region, and neither unique names nor REST collections, so this module makes its own requests:
//! `query.rs` sends them, and `listing.rs` searches all regions. A client token makes the creation of an instance
//! idempotent. Networks and firewalls have several parts, and get their fingerprint only when they are complete.
//! cloud-init installs the SSH keys, so the account needs no key pair.
//!
//! Does not know Route 53, which has its own DNS adapter. Sources: the vendor's service description (from its Python
//! client) and the EC2 user guide.

mod changes;
mod dialect;
mod existing_subnets;
mod free_plan;
mod images;
mod instances;
mod launch;
mod limits;
mod listing;
mod machine_types;
mod memory;
mod network;
mod obstacle;
mod own_vpc;
mod permissions;
mod policies;
mod power;
mod prices;
mod query;
mod quota;
mod security_groups;
mod subnets;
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
use ipnet::Ipv4Net;
use listing::CommonFields;
use memory::AccountCache;
use network::{NetworkOrder, Vpc};
use own_vpc::OwnVpc;
use query::{AwsClients, Parameters};
use quorate_adapter_contract::{Owner, PreflightProblem, PreflightReport, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use quorate_vendor_http::aws::{AwsAccess, credentials};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest, QueryPairs,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The adapter for an AWS account.
pub type AwsAdapter = CloudAdapter<AwsApi>;

/// The AWS-specific part of the shared adapter.
pub struct AwsApi {
    clients: AwsClients,
    owner: Owner,
    /// The manifest's tags, for the route table that AWS creates with a VPC.
    tags: LabelMap,
    /// The region that is queried for the list of all regions.
    home_region: String,
    /// The regions in which the cluster may have machines; empty if none is known.
    expected_regions: BTreeSet<String>,
    cache: AccountCache,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<AwsApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(AwsAdapter::new(instance, endpoint)?)),
    credentials,
    endpoint_variables: &["AWS_ENDPOINT_URL_EC2", "AWS_ENDPOINT_URL"],
};

/// Placement groups, which keep the machines of a pool on different hardware.
const PLACEMENT_GROUPS: ApiCollection = ApiCollection::new(
    "DescribePlacementGroups",
    "placement groups",
    "placement group",
);

const GATEWAYS: ApiCollection = ApiCollection::new(
    "DescribeInternetGateways",
    "internet gateways",
    "internet gateway",
);

/// The prefix lengths of the largest and the smallest network. A network is divided into eight subnets, and a subnet
/// must be at least a /28.
const PREFIX_LENGTHS: std::ops::RangeInclusive<u8> = 16..=25;

impl VendorApi for AwsApi {
    const DIALECT: ApiDialect = dialect::DIALECT;
    const ENDPOINT: &'static str = "https://ec2.us-east-1.amazonaws.com";
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or else AWS_ENDPOINT_URL_EC2, or else \
         AWS_ENDPOINT_URL) is an EC2-compatible API, or leave it out";
    const IMAGE_FIX: &'static str = "specify an image ID (ami-...), its owner and name (099720109477/ubuntu/images/...), or \
         a public parameter (resolve:ssm:/aws/service/...)";
    /// `RunInstances` is limited to two requests per second, so the last of 100 calls waits for less than a minute.
    const IN_FLIGHT: u32 = 100;
    const PER_PAGE: &'static str = "1000";
    const UNIQUE_NAMES: bool = true;
    const CREATION_READS_TYPES: bool = false;
    const MACHINES_PER_NETWORK: usize = 10_000;
    const SPOT: bool = true;

    const MACHINES: ApiCollection =
        ApiCollection::new("DescribeInstances", "instances", "instance");
    const NETWORKS: ApiCollection = ApiCollection::new("DescribeVpcs", "VPCs", "VPC");
    const FIREWALLS: ApiCollection = ApiCollection::new(
        "DescribeSecurityGroups",
        "security groups",
        "security group",
    );
    const REGION_EXTRAS: &'static [ApiCollection] = &[PLACEMENT_GROUPS, GATEWAYS];
    const REGIONS: ApiCollection = ApiCollection::new("DescribeRegions", "regions", "region");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let access = AwsAccess::from_instance(instance)?;
        let home_region = access.home_region(&instance.regions).to_owned();
        let clients = AwsClients::new(access.into_key(), endpoint, timeouts);
        let client = clients.connect("ec2", &home_region, Self::DIALECT)?;
        let vendor = Self {
            clients,
            owner: instance.owner.clone(),
            tags: instance.provider.tags.clone(),
            home_region,
            expected_regions: instance.regions.clone(),
            cache: AccountCache::default(),
        };
        Ok((vendor, client))
    }

    fn rate_limit<'a>(request: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        limits::limit(request)
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let AwsApi {
            clients,
            home_region,
            ..
        } = cloud.vendor();
        Ok(Some(format!(
            "account {}",
            clients.account(home_region).await?
        )))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        if *collection == Self::REGIONS {
            let names = cloud.vendor().read_regions().await?;
            return Ok(names
                .into_iter()
                .map(|name| json!({ "name": name }))
                .collect());
        }
        cloud.vendor().list_everywhere(collection, query).await
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        let api = cloud.vendor();
        api.cache
            .record_region_use(body["region"].as_str().unwrap_or_default());
        match *collection {
            Self::MACHINES => api.run_instance(body).await,
            Self::NETWORKS => api.create_network(body).await,
            Self::FIREWALLS => api.create_group(body).await,
            PLACEMENT_GROUPS => api.create_spread_group(body).await,
            other => panic!("{} are not created alone", other.plural),
        }
    }

    async fn send_change(
        cloud: &CloudAdapter<Self>,
        change: &ApiChange,
    ) -> Result<Value, ApiError> {
        cloud.vendor().execute_change(change).await
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        let (api, id) = (cloud.vendor(), object.id.as_str());
        api.cache.record_deleted(id);
        let region = &object.read::<CommonFields>()?.region;
        let (action, id_parameter) = match *collection {
            Self::MACHINES => ("TerminateInstances", "InstanceId.1"),
            Self::FIREWALLS => ("DeleteSecurityGroup", "GroupId"),
            PLACEMENT_GROUPS => ("DeletePlacementGroup", "GroupName"),
            GATEWAYS => return api.delete_gateway(&object.body).await,
            _ => {
                return api
                    .delete_network(&OwnVpc::verify(&api.owner, &object.body)?)
                    .await;
            }
        };
        let parameters = Parameters::default().with(id_parameter, id);
        api.clients.change(region, action, &parameters).await
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        machine_types::machine_types(cloud, desired).await
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        let machines = machine_types::describe_machines(cloud, machines, report).await?;
        free_plan::check(cloud, &machines, report).await;
        quota::check(cloud, &machines, report).await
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
        cloud.vendor().report_failed_launch(machine).await
    }

    async fn read_subnet(
        cloud: &CloudAdapter<Self>,
        region: &str,
        id: &str,
    ) -> Result<Option<ExistingSubnet>, ApiError> {
        cloud.vendor().existing_subnet(region, id).await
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
        cloud
            .vendor()
            .retag_with_parts(collection, object, change)
            .await
    }

    fn queries(_: &ApiCollection, owner: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        vec![listing::query(owner, filter)]
    }

    fn labels_of(body: &Value) -> LabelMap {
        listing::labels_of(body)
    }

    fn machine(instance: &CloudObject) -> Result<MachineView, FieldError> {
        instances::view(instance)
    }

    fn power(instance: &CloudObject) -> Result<PowerOptions, FieldError> {
        power::options(instance)
    }

    fn network_cidr(vpc: &CloudObject) -> Result<String, FieldError> {
        Ok(vpc.read::<Vpc>()?.cidr_block.to_string())
    }

    fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        permissions::rules(&group.body).map_err(|error| error.within(&group.name))
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        regions: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        let mut offers = Vec::new();
        for region in regions {
            let found = cloud.vendor().images_in(region, image).await?;
            if found.is_empty() {
                return Ok(Vec::new());
            }
            offers.extend(found.iter().map(images::offer));
        }
        Ok(offers)
    }

    /// Networks of one account may have the same range, because they are isolated from each other.
    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        let fits = PREFIX_LENGTHS.contains(&cidr.prefix_len());
        (!fits).then(|| "is not between a /16 and a /25".to_owned())
    }

    async fn network_body(
        _: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        Ok(NetworkOrder::body(
            desired.name,
            region,
            cidr,
            desired.labels,
        ))
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        let ResourceSpec::Firewall { region, .. } = &desired.resource.spec else {
            panic!("{} is a firewall", desired.resource.id);
        };
        security_groups::body(cloud, desired, region, rules).await
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        instances::body(cloud, order).await
    }

    async fn network_changes(
        _: &CloudAdapter<Self>,
        vpc: &CloudObject,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        if vpc.all_labels == *desired.labels {
            return Ok(Vec::new());
        }
        let order = NetworkOrder::body(desired.name, region, cidr, desired.labels);
        Ok(vec![changes::network_change(vpc, &order)])
    }

    async fn firewall_changes(
        cloud: &CloudAdapter<Self>,
        group: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        Ok(security_groups::changes(cloud, group, desired, rules)?)
    }

    fn role_change(
        _: &Owner,
        instance: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        changes::role_change(instance, firewall, is_member)
    }

    async fn in_use(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        cloud.vendor().is_in_use(collection, object).await
    }

    /// AWS refuses to delete a security group that is attached to instances.
    fn detach_firewall(group: &CloudObject) -> Result<Vec<ApiChange>, FieldError> {
        Ok(vec![changes::detach_group_change(group)])
    }
}
