//! Exoscale: instances, private networks, security groups and block storage, over its API v2.
//!
//! An Exoscale zone is a region in Quorate. Each change is an asynchronous operation, which the adapter waits for.
//! Sources: the vendor's OpenAPI document, its CLI, and its documentation of these products.

mod groups;
mod instances;
mod offers;
mod prices;
mod zones;

pub(crate) use prices::list_prices;
pub use zones::ExoscaleApi;

use crate::access::VendorAccess;
use crate::cloud::volumes::{self, VolumeApi, VolumeView};
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, ImageOffer,
    LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter, PowerOptions, TagChange,
    VendorApi,
};
use futures_util::future::try_join_all;
use ipnet::Ipv4Net;
use quorate_adapter_contract::{Owner, PreflightProblem, PreflightReport, ProviderInstance};
use quorate_model::call::{Call, ErrorClass, ProviderResource};
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::exoscale::{DIALECT, ENDPOINT, connect, credentials};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiResult, ApiTimeouts, FieldError, QueryPairs, typed_field,
    unless_missing,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use zones::{path_of, put, zone_of};

/// The adapter for an organization at Exoscale.
pub type ExoscaleAdapter = CloudAdapter<ExoscaleApi>;

type Cloud = ExoscaleAdapter;

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<ExoscaleApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(ExoscaleAdapter::new(instance, endpoint)?)),
    credentials,
    endpoint_variables: &["EXOSCALE_API_ENDPOINT"],
};

const INSTANCES: ApiCollection = ApiCollection::new("/instance", "instances", "instance");
const NETWORKS: ApiCollection =
    ApiCollection::new("/private-network", "private-networks", "private network");
const GROUPS: ApiCollection =
    ApiCollection::new("/security-group", "security-groups", "security group");
const VOLUMES: ApiCollection =
    ApiCollection::new("/block-storage", "block-storage-volumes", "volume");

impl VendorApi for ExoscaleApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or EXOSCALE_API_ENDPOINT) is \
         Exoscale's API, with its version at the end";
    const IMAGE_FIX: &'static str =
        "use a name or an ID that `exo compute instance-template list` shows for the zone";
    const BOOT_SCRIPT: Option<&'static str> = Some(include_str!("first_boot/second_interface.sh"));
    /// The vendor publishes no rate limit, and each call polls its operations.
    const IN_FLIGHT: u32 = 20;
    const UNIQUE_NAMES: bool = false;
    const SEPARATE_DISKS: bool = true;

    const MACHINES: ApiCollection = INSTANCES;
    const NETWORKS: ApiCollection = NETWORKS;
    const FIREWALLS: ApiCollection = GROUPS;
    const REGION_EXTRAS: &'static [ApiCollection] = &[VOLUMES];
    const REGIONS: ApiCollection = ApiCollection::new("/zone", "zones", "zone");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let (key, api) = connect(instance, endpoint, timeouts)?;
        Ok((Self::new(key, timeouts), api))
    }

    async fn account(cloud: &Cloud) -> ApiResult<Option<String>> {
        match cloud.api().get_as("/organization", &[], Some("id")).await {
            // The key's role is missing `get-organization`.
            Err(error) if error.class == ErrorClass::Auth => Ok(None),
            found => found.map(|id: String| Some(format!("organization {id}"))),
        }
    }

    /// The query is not sent to the API. For a list of all our machines, it tells the adapter to include their
    /// firewalls.
    fn queries(_: &ApiCollection, _: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        match filter {
            ObjectFilter::Ours => vec![vec![("with".to_owned(), "firewalls".to_owned())]],
            _ => vec![Vec::new()],
        }
    }

    async fn list_objects(
        cloud: &Cloud,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> ApiResult<Vec<Value>> {
        match *collection {
            INSTANCES => instances::list(cloud, !query.is_empty()).await,
            NETWORKS | VOLUMES => zones::list(cloud, collection).await,
            _ => {
                cloud
                    .api()
                    .list(collection.path, &[], collection.plural)
                    .await
            }
        }
    }

    async fn create_object(
        cloud: &Cloud,
        collection: &ApiCollection,
        body: &Value,
    ) -> ApiResult<Value> {
        let object = match *collection {
            INSTANCES => instances::create(cloud, body).await?,
            GROUPS => groups::create(cloud, body).await?,
            _ => zones::create(cloud, collection, body.clone()).await?.body,
        };
        Ok(json!({(collection.singular): object}))
    }

    fn resumes_creation(object: &CloudObject) -> bool {
        let ownership = object.ownership.as_ref();
        let is_off = instances::view(object).is_ok_and(|it| it.powered_off || it.deleting);
        is_off || ownership.is_some_and(|it| it.fingerprint == 0)
    }

    fn is_unfinished(machine: &CloudObject) -> bool {
        machine.body["state"] == "stopped" && machine.body[NETWORKS.plural][0].is_null()
    }

    async fn send_change(cloud: &Cloud, change: &ApiChange) -> ApiResult<Value> {
        zones::send(cloud, change).await
    }

    async fn delete_object(
        cloud: &Cloud,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> ApiResult<Value> {
        if *collection == VOLUMES {
            volumes::check_gone(cloud, object).await?;
            return Ok(Value::Null);
        }
        if *collection == GROUPS {
            groups::detach_role(cloud, object).await?;
        }
        zones::send(cloud, &zones::delete(path_of(collection, object))).await
    }

    fn add_disk_fields(
        extras: &[(ApiCollection, CloudObject)],
        resources: &mut [ProviderResource],
    ) -> Result<(), FieldError> {
        volumes::add_fields::<Self>(extras, resources)
    }

    async fn mark_disks(cloud: &Cloud, machine: &CloudObject, call: &Call) -> ApiResult<()> {
        volumes::mark(cloud, machine, call).await
    }

    async fn delete_disks(cloud: &Cloud, call: &Call) -> ApiResult<()> {
        volumes::delete(cloud, call).await
    }

    /// Security groups have no labels.
    fn has_tags(collection: &ApiCollection) -> bool {
        *collection != GROUPS
    }

    /// An instance's volumes belong to its network, and are tagged together with the network.
    async fn change_tags(
        cloud: &Cloud,
        collection: &ApiCollection,
        object: &CloudObject,
        change: &TagChange,
    ) -> ApiResult<()> {
        let body = json!({"labels": change.applied_to(&object.all_labels)});
        cloud
            .send_change(&put(path_of(collection, object), body))
            .await
    }

    async fn machine_types(cloud: &Cloud, _: &[Arc<Resource>]) -> ApiResult<Vec<MachineTypeOffer>> {
        let types = offers::types(cloud).await?.into_iter();
        Ok(types.map(offers::InstanceType::into_offer).collect())
    }

    async fn check_quotas(
        cloud: &Cloud,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> ApiResult<()> {
        report
            .problems
            .extend(offers::quota_problems(cloud, machines).await?);
        Ok(())
    }

    async fn images(
        cloud: &Cloud,
        image: &str,
        zones: &BTreeSet<String>,
    ) -> ApiResult<Vec<ImageOffer>> {
        let lookups = Vec::from_iter(zones.iter().map(|it| offers::template(cloud, it, image)));
        Ok(ImageOffer::if_all_found(&try_join_all(lookups).await?))
    }

    fn labels_of(body: &Value) -> LabelMap {
        let labels = typed_field(body, "labels").ok();
        labels.or_else(|| groups::labels(body)).unwrap_or_default()
    }

    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError> {
        instances::view(machine)
    }

    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
        instances::power(machine)
    }

    async fn machine_body(cloud: &Cloud, order: &MachineOrder<'_>) -> ApiResult<Value> {
        instances::body(cloud, order).await
    }

    fn network_cidr(network: &CloudObject) -> Result<String, FieldError> {
        let start = typed_field(&network.body, "start-ip")?;
        let range = Ipv4Net::with_netmask(start, typed_field(&network.body, "netmask")?);
        let range = range.map_err(|_| FieldError::missing("netmask"))?;
        Ok(range.trunc().to_string())
    }

    /// The first and the last host address stay free for a router and the DHCP server.
    async fn network_body(
        _: &Cloud,
        desired: DesiredObject<'_>,
        zone: &str,
        cidr: Ipv4Net,
    ) -> ApiResult<Value> {
        Ok(json!({
            "zone": zone, "name": desired.name, "labels": desired.labels, "netmask": cidr.netmask(),
            "start-ip": cidr.hosts().nth(1), "end-ip": cidr.hosts().nth_back(1),
        }))
    }

    async fn network_changes(
        _: &Cloud,
        network: &CloudObject,
        desired: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> ApiResult<Vec<ApiChange>> {
        let body = json!({"labels": desired.labels});
        let differs = network.all_labels != *desired.labels;
        let change = differs.then(|| put(path_of(&NETWORKS, network), body));
        Ok(Vec::from_iter(change))
    }

    fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        groups::rules(group)
    }

    async fn firewall_body(
        _: &Cloud,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> ApiResult<Value> {
        Ok(groups::body(desired, rules))
    }

    async fn firewall_changes(
        _: &Cloud,
        group: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> ApiResult<Vec<ApiChange>> {
        Ok(groups::changes(group, &groups::body(desired, rules))?)
    }

    fn role_change(
        _: &Owner,
        machine: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        let group = typed_field(&machine.body["firewalls"], firewall.as_str())?;
        Ok(groups::membership(machine, group, is_member))
    }

    /// Our machines in a network's zone count as using the network, even if they are not attached yet.
    async fn in_use(
        cloud: &Cloud,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> ApiResult<bool> {
        Ok(zones::list(cloud, &INSTANCES).await?.iter().any(|it| {
            let is_ours_in_zone =
                it["zone"] == zone_of(object) && zones::our_id(cloud, it).is_some();
            is_ours_in_zone || zones::ids(it, collection).contains(&object.id)
        }))
    }
}

impl VolumeApi for ExoscaleApi {
    const VOLUMES: ApiCollection = VOLUMES;
    const REGION_FIELD: &'static str = "zone";

    fn volume(object: &CloudObject) -> Result<VolumeView, FieldError> {
        let state: &str = typed_field(&object.body, "state")?;
        let server = object.body["instance"]["id"].as_str().map(str::to_owned);
        if state == "attached" && server.is_none() {
            return Err(FieldError::missing("instance").within(&object.name));
        }
        Ok(VolumeView {
            gib: object.body["size"].as_u64(),
            server,
            is_ready: Ok(matches!(state, "attached" | "detached")),
            is_protected: Ok(false),
        })
    }

    fn volume_path(volume: &CloudObject) -> String {
        path_of(&VOLUMES, volume)
    }

    async fn read_in_same_region(
        cloud: &Cloud,
        volume: &CloudObject,
        collection: &ApiCollection,
        id: &str,
    ) -> ApiResult<Option<Value>> {
        unless_missing(zones::get(cloud, zone_of(volume), collection, id).await)
    }
}
