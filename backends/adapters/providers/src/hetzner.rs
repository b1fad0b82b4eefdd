//! Hetzner Cloud: networks, firewalls, servers and volumes, over its API v1.
//!
//! Names are unique in a project, so creation is idempotent by name, and all objects can be found by their labels.
//! Creations and deletions continue as actions after the response, and the engine polls them. Placement groups of at
//! most ten servers spread the machines of a pool.
//!
//! Does not know the DNS zones of the same API, nor the order in which resources are created and
//! deleted: see [`crate::cloud`]. Sources: the vendor's OpenAPI document, `error.go` of its Go
//! client, and its documentation of networks, firewalls and placement groups.

mod firewalls;
mod networks;
mod offers;
mod prices;
mod responses;
mod servers;
#[cfg(test)]
mod tests;
mod volumes;

pub(crate) use prices::list_prices;

use crate::access::VendorAccess;
use crate::cloud::volumes as disks;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, ImageOffer,
    LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter, PowerOptions, TagChange,
    VendorApi,
};
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_adapter_contract::{Owner, PreflightProblem, ProviderInstance, labels};
use quorate_model::call::{ApiError, Call, ProviderResource};
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::hetzner::{DIALECT, ENDPOINT, failed_action, token};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest,
    QueryPairs, token_client,
};
use responses::Application;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The adapter for a Hetzner Cloud project.
pub type HetznerAdapter = CloudAdapter<HetznerApi>;

/// The Hetzner-specific part of the shared adapter.
#[derive(Debug)]
pub struct HetznerApi;

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<HetznerApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(HetznerAdapter::new(instance, endpoint)?)),
    credentials: |secret, user| Ok(token(secret, user)),
    endpoint_variables: &["HCLOUD_ENDPOINT"],
};

const PLACEMENT_GROUPS: ApiCollection =
    ApiCollection::new("/placement_groups", "placement_groups", "placement_group");

const VOLUMES: ApiCollection = ApiCollection::new("/volumes", "volumes", "volume");

const TYPES: ApiCollection = ApiCollection::new("/server_types", "server_types", "server_type");

impl VendorApi for HetznerApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or HCLOUD_ENDPOINT) is Hetzner's API, with its \
         version at the end";
    const IMAGE_FIX: &'static str =
        "use an image that `hcloud image list` shows, or the ID of a snapshot";
    const PER_PAGE: &'static str = "50";
    const UNIQUE_NAMES: bool = true;
    const MACHINES_PER_NETWORK: usize = 100;
    const SEPARATE_DISKS: bool = true;

    const MACHINES: ApiCollection = ApiCollection::new("/servers", "servers", "server");
    const NETWORKS: ApiCollection = ApiCollection::new("/networks", "networks", "network");
    const FIREWALLS: ApiCollection = ApiCollection::new("/firewalls", "firewalls", "firewall");
    const KEYS: ApiCollection = ApiCollection::new("/ssh_keys", "ssh_keys", "ssh_key");
    const REGION_EXTRAS: &'static [ApiCollection] = &[Self::KEYS, PLACEMENT_GROUPS, VOLUMES];
    const REGIONS: ApiCollection = ApiCollection::new("/locations", "locations", "location");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        Ok((
            Self,
            token_client(instance, endpoint, ENDPOINT, DIALECT, timeouts)?,
        ))
    }

    /// A project's token bucket holds 3,600 requests and refills by one per second. Quorate uses a quarter of it, and
    /// leaves the rest to other programs.
    fn rate_limit<'a>(_: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        Some(ApiRequestLimit::global(900, Duration::from_secs(1)))
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        if *collection == VOLUMES {
            return disks::check_gone(cloud, object).await.map(|()| Value::Null);
        }
        cloud.delete_by_id(collection, object).await
    }

    fn add_disk_fields(
        extras: &[(ApiCollection, CloudObject)],
        resources: &mut [ProviderResource],
    ) -> Result<(), FieldError> {
        disks::add_fields::<Self>(extras, resources)
    }

    async fn mark_disks(
        cloud: &CloudAdapter<Self>,
        server: &CloudObject,
        call: &Call,
    ) -> Result<(), ApiError> {
        disks::mark(cloud, server, call).await
    }

    async fn delete_disks(cloud: &CloudAdapter<Self>, call: &Call) -> Result<(), ApiError> {
        disks::delete(cloud, call).await
    }

    fn has_tags(_: &ApiCollection) -> bool {
        true
    }

    /// A server's volumes belong to its network, and are tagged together with the network.
    async fn change_tags(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        let label_map = change.applied_to(&object.all_labels);
        cloud
            .send_change(&put_labels(collection, object, &label_map))
            .await
    }

    fn queries(_: &ApiCollection, owner: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        let selector = match filter {
            ObjectFilter::Id(id) => {
                let text = id.as_str().replace('/', "_");
                format!("{},{}=={text}", cluster_selector(owner), labels::ID)
            }
            ObjectFilter::Ours => {
                let provider = &owner.provider;
                format!(
                    "{},{}=={provider}",
                    cluster_selector(owner),
                    labels::PROVIDER
                )
            }
            ObjectFilter::Owned => labels::UID.to_owned(),
            ObjectFilter::Name(name) => return vec![vec![("name".to_owned(), name.to_owned())]],
            ObjectFilter::All => return vec![QueryPairs::new()],
        };
        vec![vec![("label_selector".to_owned(), selector)]]
    }

    fn labels_of(body: &Value) -> LabelMap {
        serde_json::from_value(body["labels"].clone()).unwrap_or_default()
    }

    fn check_listed(collection: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
        responses::check(collection, object)
    }

    fn machine(server: &CloudObject) -> Result<MachineView, FieldError> {
        servers::view(server)
    }

    fn power(server: &CloudObject) -> Result<PowerOptions, FieldError> {
        servers::power(server)
    }

    fn network_cidr(network: &CloudObject) -> Result<String, FieldError> {
        network.field("ip_range")
    }

    fn machine_cidr(network: &CloudObject) -> Result<String, FieldError> {
        networks::subnet_range(network)
    }

    fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        firewalls::rules(firewall)
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        _: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        let found = cloud.list_by_get(&TYPES, &[]).await?;
        Ok(found.into_iter().map(offers::machine_type).collect())
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        offers::images(cloud, image).await
    }

    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        networks::range_problem(cidr).map(str::to_owned)
    }

    fn key_body(name: &str, public_key: &str, label_map: &LabelMap) -> Value {
        json!({"name": name, "public_key": public_key, "labels": label_map})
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
        Ok(firewalls::body(cloud.owner(), desired, rules))
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        servers::body(cloud, order).await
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
        Ok(firewalls::changes(cloud.owner(), firewall, desired, rules)?)
    }

    fn role_change(
        _: &Owner,
        server: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        Ok(servers::role_change(server, firewall, is_member))
    }

    /// This check is needed because the API would delete a network in use, and detach its servers.
    async fn in_use(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        // If somebody has deleted the network, `object` is one of its `REGION_EXTRAS`.
        let is_extra = |it: &&OwnershipLabels| *collection == Self::NETWORKS && it.fingerprint == 0;
        if let Some(extra) = object.ownership.as_ref().filter(is_extra) {
            return servers::exist_in_region_of(cloud, &extra.id).await;
        }
        let has_servers =
            |to: &Application| to.server.is_some() || !to.applied_to_resources.is_empty();
        Ok(match *collection {
            Self::NETWORKS => !object.field::<Vec<u64>>("servers")?.is_empty(),
            Self::FIREWALLS => object
                .field::<Vec<Application>>("applied_to")?
                .iter()
                .any(has_servers),
            _ => false,
        })
    }

    fn detach_firewall(firewall: &CloudObject) -> Result<Vec<ApiChange>, FieldError> {
        Ok(Vec::from_iter(firewalls::detach_change(firewall)?))
    }

    fn failed_action(response: &Value) -> Option<(String, ApiRefusal)> {
        failed_action(response)
    }
}

/// Returns the label selector for all objects of a cluster.
fn cluster_selector(owner: &Owner) -> String {
    let Owner { cluster, uid, .. } = owner;
    format!("{}=={uid:016x},{}=={cluster}", labels::UID, labels::CLUSTER)
}

fn action(collection: &ApiCollection, object: &CloudObject, name: &str, body: Value) -> ApiChange {
    let path = format!("{}/{}/actions/{name}", collection.path, object.id);
    ApiChange::post(path, body)
}

fn label_change(
    collection: &ApiCollection,
    object: &CloudObject,
    desired: DesiredObject<'_>,
) -> Option<ApiChange> {
    (object.all_labels != *desired.labels).then(|| put_labels(collection, object, desired.labels))
}

/// Returns the request that replaces all labels of an object.
fn put_labels(collection: &ApiCollection, object: &CloudObject, label_map: &LabelMap) -> ApiChange {
    let path = format!("{}/{}", collection.path, object.id);
    ApiChange::put(path, json!({"labels": label_map}))
}
