//! Google Cloud: VPC networks, firewall rules and instances of Compute Engine, over its API v1.
//!
//! Names are unique within a project (instance names within a zone), and creations carry a request ID. A creation
//! starts an operation, and only its result shows whether there was enough quota and capacity: see `requests.rs`.
//! Addresses are behind 1:1 NAT.
//!
//! Does not know the order in which resources are created and deleted: see [`crate::cloud`]. Sources: the
//! vendor's discovery document, and errors as users of its clients report them.

mod firewall_rules;
mod firewalls;
mod gpus;
mod images;
mod instance_labels;
mod leftovers;
mod machine_body;
mod machines;
mod names;
mod networks;
mod policies;
mod power;
mod prices;
mod quota;
mod requests;
mod shared_vpc;
mod subnets;
#[cfg(test)]
mod tests;
mod types;
mod zones;

pub(crate) use prices::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, ExistingSubnet,
    FirewallRule, ImageOffer, LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter,
    PowerOptions, TagChange, VendorApi,
};
use ipnet::Ipv4Net;
use names::{path_of, vendor_label, vendor_name};
use networks::{Subnet, UNFINISHED};
use quorate_adapter_contract::{
    Owner, PreflightProblem, PreflightReport, ProviderInstance, labels,
};
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::google::{
    DIALECT, GoogleAccount, account, credentials, failed_operation, host, list,
};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest,
    QueryPairs, typed_field,
};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

/// The adapter for a Google Cloud project.
pub type GoogleAdapter = CloudAdapter<GoogleApi>;

/// The Google-specific part of the shared adapter. The adapter's main client is scoped to the project.
#[derive(Debug)]
pub struct GoogleApi {
    project: String,
    /// The client for paths that include their project: images, existing subnets and firewall rules.
    root_client: ApiClient,
    /// The client for requests that block until an operation has finished.
    long_poll_client: ApiClient,
    /// The client for the project's organization policies.
    policy_client: ApiClient,
    /// The host project of a Shared VPC that the manifest no longer names, if the cluster has firewall rules there.
    former_host: OnceCell<Option<String>>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<GoogleApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(GoogleAdapter::new(instance, endpoint)?)),
    credentials,
    endpoint_variables: &["CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE"],
};

/// A request that waits for an operation gets its response after at most two minutes.
const OPERATION_WAIT_TIMEOUT: Duration = Duration::from_secs(130);

/// The prefix length of the smallest subnet.
const LONGEST_PREFIX: u8 = 29;

const VERSION_PATH: &str = "/compute/v1";

impl VendorApi for GoogleApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = "https://compute.googleapis.com";
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE) is \
         Google's API, and that the project exists";
    const IMAGE_FIX: &'static str = "use an image with cloud-init, such as \
         projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64; Google's Debian \
         images do not include it";
    const PER_PAGE: &'static str = "500";
    const UNIQUE_NAMES: bool = true;
    const MACHINES_PER_NETWORK: usize = 15_000;
    const SPOT: bool = true;

    const MACHINES: ApiCollection = ApiCollection::new("/instances", "instances", "instance");
    const NETWORKS: ApiCollection = ApiCollection::new("/subnetworks", "networks", "network");
    const FIREWALLS: ApiCollection =
        ApiCollection::new(firewall_rules::PATH, "firewalls", "firewall");
    const REGION_EXTRAS: &'static [ApiCollection] = &[UNFINISHED];
    const REGIONS: ApiCollection = ApiCollection::new("/regions", "items", "region");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let GoogleAccount {
            project,
            authorization,
        } = account(instance, endpoint.as_deref(), timeouts)?;
        let policy_client = policies::client(instance, endpoint.as_deref(), timeouts)?;
        let endpoint = endpoint.unwrap_or_else(|| Self::ENDPOINT.to_owned());
        let root = format!("{}{VERSION_PATH}", host(&endpoint));
        let project_url = format!("{root}/projects/{project}");
        let client = |base: &str, timeouts: ApiTimeouts| {
            ApiClient::authorized(base, Arc::clone(&authorization), DIALECT, timeouts)
        };
        let long_timeouts = ApiTimeouts {
            total: timeouts.total.max(OPERATION_WAIT_TIMEOUT),
            ..timeouts
        };
        let vendor = Self {
            root_client: client(&root, timeouts)?.with_rate_limit(Self::rate_limit),
            long_poll_client: client(&root, long_timeouts)?,
            policy_client,
            former_host: OnceCell::new(),
            project,
        };
        Ok((vendor, client(&project_url, timeouts)?))
    }

    /// The limit is 1,500 requests a minute.
    fn rate_limit<'a>(_: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        Some(ApiRequestLimit::global(1_500, Duration::from_millis(40)))
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        Ok(Some(format!("project {}", cloud.vendor().project)))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        match *collection {
            Self::MACHINES => machines::machines(cloud, query).await,
            Self::NETWORKS => networks::networks(cloud, query).await,
            UNFINISHED => leftovers::unfinished(cloud, query).await,
            Self::FIREWALLS => firewalls::firewalls(cloud).await,
            _ => list(cloud.api(), collection.path, query, collection.plural).await,
        }
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        let created = match *collection {
            Self::MACHINES => machines::create_machine(cloud, body).await?,
            Self::NETWORKS => networks::create_network(cloud, body).await?,
            Self::FIREWALLS => firewalls::create_firewall(cloud, body).await?,
            _ => panic!("a {} comes with a network", collection.singular),
        };
        Ok(json!({ collection.singular: created }))
    }

    async fn send_change(
        cloud: &CloudAdapter<Self>,
        change: &ApiChange,
    ) -> Result<Value, ApiError> {
        if power::is_request(change) {
            return power::send(cloud, change).await;
        }
        if !change.path.contains(firewall_rules::PATH) {
            return cloud.change_as_written(change).await;
        }
        let ApiChange { method, path, body } = change;
        let operation = firewalls::send(cloud, method.clone(), path, body).await?;
        // Wait for the operation, because a firewall's labels are written last and imply that earlier changes
        // succeeded.
        requests::wait_for_success(cloud, &operation).await?;
        Ok(operation)
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        match *collection {
            Self::FIREWALLS => firewalls::delete_firewall(cloud, object).await,
            Self::MACHINES => {
                let path = path_of(object.field("selfLink")?);
                cloud.api().change(Method::DELETE, path, None).await
            }
            Self::NETWORKS => networks::delete_network(cloud, object).await,
            _ => networks::delete_part(cloud, typed_field(&object.body, "path")?).await,
        }
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        types::machine_types(cloud, desired).await
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        report
            .problems
            .extend(gpus::problems(cloud, machines).await?);
        quota::check(cloud, machines, report).await
    }

    async fn check_policies(
        cloud: &CloudAdapter<Self>,
        desired: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        policies::check(cloud, desired, report).await
    }

    async fn read_subnet(
        cloud: &CloudAdapter<Self>,
        region: &str,
        id: &str,
    ) -> Result<Option<ExistingSubnet>, ApiError> {
        subnets::read_subnet(cloud, region, id).await
    }

    fn has_tags(collection: &ApiCollection) -> bool {
        *collection == Self::MACHINES
    }

    async fn change_tags(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        machine: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        instance_labels::change_labels(cloud, machine, change).await
    }

    /// Machines are found by their labels, and networks by their names, which cannot change. Firewalls are not
    /// filtered, because only the full list has all of a firewall's rules.
    fn queries(
        collection: &ApiCollection,
        owner: &Owner,
        search: ObjectFilter<'_>,
    ) -> Vec<QueryPairs> {
        let label =
            |name: &str, value: &str| format!("(labels.{} = \"{value}\")", vendor_label(name));
        let uid_filter = label(labels::UID, &format!("{:016x}", owner.uid));
        let filter = match (*collection, search) {
            (Self::MACHINES, ObjectFilter::Id(id)) => {
                let id = id.as_str().replace('/', "_");
                Some(format!("{uid_filter} {}", label(labels::ID, &id)))
            }
            (Self::MACHINES, ObjectFilter::Ours) => {
                let provider = label(labels::PROVIDER, &owner.provider);
                Some(format!("{uid_filter} {provider}"))
            }
            (Self::MACHINES, ObjectFilter::Owned) => {
                Some(format!("labels.{}:*", vendor_label(labels::UID)))
            }
            (Self::MACHINES | Self::NETWORKS, ObjectFilter::Name(name)) => {
                Some(format!("name = \"{}\"", vendor_name(name)))
            }
            (Self::NETWORKS | UNFINISHED, ObjectFilter::Id(id)) => {
                let name = vendor_name(&labels::object_name(id));
                Some(format!("name = \"{name}\""))
            }
            _ => None,
        };
        let filter = filter.map(|filter| ("filter".to_owned(), filter));
        vec![filter.into_iter().collect()]
    }

    fn labels_of(body: &Value) -> LabelMap {
        let mut label_map = names::labels_of(body);
        if let Some(fingerprint) = networks::fingerprint(body) {
            let fingerprint = format!("{fingerprint:016x}");
            label_map.insert(labels::FINGERPRINT.to_owned(), fingerprint);
        }
        label_map
    }

    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError> {
        machines::view(machine)
    }

    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
        power::options(machine)
    }

    fn network_cidr(network: &CloudObject) -> Result<String, FieldError> {
        let range = network.read::<Subnet>()?.ip_cidr_range;
        range.ok_or_else(|| FieldError::missing("ipCidrRange").within(&network.name))
    }

    fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        firewall_rules::rules(firewall)
    }

    fn supports_image(image: &str) -> bool {
        images::is_supported(image)
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        images::images(cloud, image).await
    }

    /// Each region has its own VPC network, so ranges may overlap.
    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        let is_too_small = cidr.prefix_len() > LONGEST_PREFIX;
        is_too_small.then(|| format!("is smaller than a /{LONGEST_PREFIX}"))
    }

    async fn network_body(
        _: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        Ok(networks::network_body(desired, region, cidr))
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        firewalls::firewall_body(cloud, desired, rules).await
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        machine_body::machine_body(cloud, order).await
    }

    /// A network cannot be changed. A missing subnet is created by repeating the creation.
    async fn network_changes(
        _: &CloudAdapter<Self>,
        _: &CloudObject,
        _: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        Ok(Vec::new())
    }

    async fn firewall_changes(
        cloud: &CloudAdapter<Self>,
        firewall: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        firewalls::firewall_changes(cloud, firewall, desired, rules).await
    }

    fn role_change(
        owner: &Owner,
        machine: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        machines::role_change(owner, machine, firewall, is_member)
    }

    /// A network is in use by machines and firewalls. A firewall is in use by the machines of its network and region.
    async fn in_use(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let network: &str = typed_field(&object.body, "network")?;
        let ownership = object.ownership.as_ref();
        let region = labels::region_of(&ownership.expect("it was found by its labels").id);
        let mut has_machines = false;
        for machine in cloud.search(&Self::MACHINES, ObjectFilter::Ours).await? {
            has_machines |= machines::is_in_regional_network(&machine, network, region)?;
        }
        if has_machines || *collection == Self::FIREWALLS {
            return Ok(has_machines);
        }
        let firewalls = cloud.search(&Self::FIREWALLS, ObjectFilter::Ours).await?;
        Ok(firewalls.iter().any(|it| it.body["network"] == network))
    }

    fn failed_action(response: &Value) -> Option<(String, ApiRefusal)> {
        failed_operation(response)
    }
}
