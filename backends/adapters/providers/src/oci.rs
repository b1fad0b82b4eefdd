//! Oracle Cloud Infrastructure (OCI): VCNs, network security groups and instances in one compartment.
//!
//! An object's ownership labels are packed into a single free-form tag. Creating a VCN or a group takes several
//! requests, and its fingerprint label is 0 until the last request. Source: the vendor's SDK for Python.

mod firewalls;
mod instances;
mod networks;
mod objects;
mod prices;
mod shapes;
mod tags;

pub(crate) use prices::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, ImageOffer,
    LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter, PowerOptions, TagChange,
    VendorApi,
};
use futures_util::future::try_join_all;
use instances::image_id;
use ipnet::Ipv4Net;
use objects::{add_details, change, create_request, list_in, region_of, relabel};
use quorate_adapter_contract::{
    Owner, PreflightProblem, PreflightReport, ProviderInstance, labels,
};
use quorate_model::call::{ApiError, ErrorClass, ProviderResource};
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiResult, ApiTimeouts, FieldError, QueryPairs, typed_field,
};
use quorate_vendor_http::oci::{DIALECT, ENDPOINT, OciAccount, OciService, credentials};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use tags::TAG;

/// The adapter for an OCI compartment.
pub type OciAdapter = CloudAdapter<OciApi>;

/// The OCI-specific part of the shared cloud adapter.
pub struct OciApi {
    account: OciAccount,
    cache: Mutex<OciCache>,
}

#[derive(Default)]
struct OciCache {
    /// The regions in which objects are listed.
    regions: BTreeSet<String>,
    /// The time of the last read and the primary VNIC, by instance OCID.
    vnics: BTreeMap<String, (Instant, Value)>,
    /// The OCID of each of the cluster's firewalls, by resource ID.
    group_ids: BTreeMap<String, String>,
    /// The shapes of each region, by name.
    shapes: BTreeMap<String, BTreeMap<String, shapes::Shape>>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<OciApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(OciAdapter::new(instance, endpoint)?)),
    credentials,
    endpoint_variables: &["OCI_ENDPOINT"],
};

const VOLUMES: ApiCollection = ApiCollection::new("/volumes", "volumes", "volume");

impl OciAdapter {
    fn oci_cache(&self) -> MutexGuard<'_, OciCache> {
        let cache = self.vendor().cache.lock();
        cache.unwrap_or_else(PoisonError::into_inner)
    }

    fn iaas(&self, region: &str) -> ApiResult<Arc<OciService>> {
        self.vendor().account.service("iaas", region)
    }
}

impl VendorApi for OciApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or OCI_ENDPOINT) is the \
        domain of a realm, such as https://oraclecloud.com";
    const IMAGE_FIX: &'static str = "use a name that `oci compute image list` shows, with or without its \
        date (Canonical-Ubuntu-24.04), or the OCID of an image in the pool's region";
    const BOOT_SCRIPT: Option<&'static str> = Some(include_str!("first_boot/oci_filter.sh"));
    /// `create_object` refuses a name that is taken, because it also resumes interrupted creations.
    const UNIQUE_NAMES: bool = true;
    const SPOT: bool = true;
    const RULES_PER_FIREWALL: usize = 120;
    const MACHINES: ApiCollection = ApiCollection::new("/instances", "instances", "instance");
    const NETWORKS: ApiCollection = ApiCollection::new("/vcns", "VCNs", "VCN");
    const FIREWALLS: ApiCollection = ApiCollection::new("/networkSecurityGroups", "NSGs", "NSG");
    const REGION_EXTRAS: &'static [ApiCollection] = &[VOLUMES];
    const REGIONS: ApiCollection = ApiCollection::new("/tenancies", "regions", "subscribed region");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let account = OciAccount::new(instance, endpoint, timeouts)?;
        let mut cache = OciCache::default();
        if instance.regions.is_empty() {
            cache.regions.extend(account.region.clone())
        } else {
            cache.regions.clone_from(&instance.regions)
        }
        let (identity, cache) = (account.open("identity", None)?, Mutex::new(cache));
        Ok((Self { account, cache }, identity.api))
    }

    async fn account(cloud: &OciAdapter) -> ApiResult<Option<String>> {
        let compartment = &cloud.vendor().account.compartment;
        Ok(Some(format!("compartment {compartment}")))
    }

    /// List requests cannot filter by tags, so the query only tells `list_objects` which objects need details.
    fn queries(_: &ApiCollection, _: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        let name = match filter {
            ObjectFilter::Id(id) => labels::object_name(id),
            ObjectFilter::Name(name) => name.to_owned(),
            ObjectFilter::Ours => String::new(),
            ObjectFilter::Owned | ObjectFilter::All => return vec![Vec::new()],
        };
        vec![vec![("details".to_owned(), name)]]
    }

    async fn list_objects(
        cloud: &OciAdapter,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> ApiResult<Vec<Value>> {
        if *collection == Self::REGIONS {
            return objects::regions(cloud).await;
        }
        let (regions, mut objects) = (cloud.oci_cache().regions.clone(), Vec::new());
        for region in regions {
            objects.extend(list_in(cloud, collection, &region).await?);
        }
        let mut reads = Vec::new();
        for object in &mut objects {
            if let (Some(ownership), Some((_, name))) = (cloud.our_labels(object), query.first())
                && (name.is_empty() || *name == labels::object_name(&ownership.id))
            {
                reads.push(add_details(cloud, collection, object));
            }
        }
        try_join_all(reads).await?;
        Ok(objects.into_iter().map(|object| object.body).collect())
    }

    async fn create_object(
        cloud: &OciAdapter,
        collection: &ApiCollection,
        request: &Value,
    ) -> ApiResult<Value> {
        let mut object = objects::find_or_create(cloud, collection, request).await?;
        if matches!(&object.ownership, Some(it) if it.fingerprint == 0) {
            let mut changes = match *collection {
                Self::NETWORKS => networks::complete(cloud, &object).await?,
                _ => firewalls::changes(&object, &typed_field::<Vec<_>>(request, "rules")?)?,
            };
            let label_map: LabelMap = typed_field(request, "labels")?;
            changes.extend(relabel(collection, &object, &label_map));
            for change in &changes {
                let sent = cloud.send_change(change).await;
                sent.map_err(objects::retry_404)?;
            }
            object.body["freeformTags"][TAG] = labels::encode_word(&label_map).into();
            object.body["rules"] = request["rules"].clone();
        }
        Ok(json!({ collection.singular: object.body }))
    }

    /// The change's `path` is prefixed with its region. An empty path means that the instance has no VNIC yet.
    async fn send_change(cloud: &OciAdapter, change: &ApiChange) -> ApiResult<Value> {
        let Some((region, path)) = change.path.split_once(' ') else {
            return Err(ApiError::new(ErrorClass::Busy, "a machine has no VNIC yet"));
        };
        let (api, method) = (cloud.iaas(region)?, change.method.clone());
        let response = api.send(method, path, &change.body).await;
        let is_unaffected = |vnic: &Value| vnic["id"] != path.trim_start_matches("/vnics/");
        cloud.oci_cache().vnics.retain(|_, it| is_unaffected(&it.1));
        response
    }

    async fn delete_object(
        cloud: &OciAdapter,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> ApiResult<Value> {
        let mut path = format!("{}/{}", collection.path, object.id);
        match *collection {
            _ if object.body["lifecycleState"] == "TERMINATING" => return Ok(Value::Null),
            // By default, OCI keeps the data volumes and bills them.
            Self::MACHINES => path.push_str("?preserveDataVolumesCreatedAtLaunch=false"),
            Self::NETWORKS => networks::delete_parts(cloud, object).await?,
            // OCI deletes only empty groups.
            Self::FIREWALLS => {
                cloud.oci_cache().vnics.clear();
                for instance in cloud.search(&Self::MACHINES, ObjectFilter::Ours).await? {
                    if let Some(change) =
                        firewalls::membership_change(&instance, &object.id, false)?
                    {
                        cloud.send_change(&change).await?;
                    }
                }
            }
            _ => {
                let detail = format!(
                    "the volume {} has outlived its instance and may hold data: delete it, or \
                     rename it to keep it, and run again",
                    object.id
                );
                return Err(ApiError::new(ErrorClass::Invalid, detail));
            }
        }
        Self::send_change(cloud, &change(Method::DELETE, object, &path, Value::Null)).await
    }

    /// Finds volumes whose instance was preempted or terminated outside Quorate, and lists them in their network.
    fn add_disk_fields(
        volumes: &[(ApiCollection, CloudObject)],
        resources: &mut [ProviderResource],
    ) -> Result<(), FieldError> {
        for (_, volume) in volumes {
            let host_key = volume.all_labels.get(labels::HOST_KEY);
            let host_key = host_key.and_then(|label| crate::host_key::public_key_from_label(label));
            if let Some(ownership) = &volume.ownership
                && volume.body["lifecycleState"] == "AVAILABLE"
                && resources.iter().all(|it| it.host_key != host_key)
                && let Some(network) = resources.iter_mut().find(|it| it.id == ownership.id)
            {
                let field = ProviderResource::KEPT_DISKS.to_owned();
                let volume_ids = network.fields.entry(field).or_default();
                let separator = if volume_ids.is_empty() { "" } else { ", " };
                volume_ids.extend([separator, volume.id.as_str()]);
            }
        }
        Ok(())
    }

    /// A launch request cannot tag a volume, so a volume's labels are encoded in its name.
    fn labels_of(body: &Value) -> LabelMap {
        if body["sizeInMBs"].is_null() && body["sizeInGBs"].is_null() {
            return tags::read(body);
        }
        let name = body["displayName"].as_str();
        name.and_then(labels::decode_word).unwrap_or_default()
    }

    fn has_tags(collection: &ApiCollection) -> bool {
        *collection != VOLUMES
    }

    async fn change_tags(
        cloud: &OciAdapter,
        collection: &ApiCollection,
        object: &CloudObject,
        change: &TagChange,
    ) -> ApiResult<()> {
        networks::update_tags(cloud, collection, object, change).await
    }

    fn check_listed(collection: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
        let label_field = match *collection {
            VOLUMES => "displayName",
            _ => "freeformTags",
        };
        typed_field::<Value>(&object.body, label_field).map(drop)
    }

    fn machine(instance: &CloudObject) -> Result<MachineView, FieldError> {
        instances::view(instance)
    }

    fn power(instance: &CloudObject) -> Result<PowerOptions, FieldError> {
        let path = |action: &str| format!("/instances/{}?action={action}", instance.id);
        let request = |action: &str| crate::cloud::PowerRequest {
            change: change(Method::POST, instance, &path(action), Value::Null),
            permission: "INSTANCE_POWER_ACTIONS",
        };
        let state: &str = typed_field(&instance.body, "lifecycleState")?;
        Ok(match state {
            "RUNNING" => PowerOptions::On(request("RESET")),
            "STOPPED" => PowerOptions::Off(request("START")),
            "PROVISIONING" | "STARTING" => PowerOptions::Starting,
            other => PowerOptions::Changing(other.to_owned()),
        })
    }

    fn network_cidr(vcn: &CloudObject) -> Result<String, FieldError> {
        typed_field(&vcn.body, "cidrBlock")
    }

    fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        let rules: Vec<Value> = typed_field(&group.body, "rules")?;
        firewalls::parse_rules(&rules).map(FirewallRule::with_merged_peers)
    }

    async fn machine_types(
        cloud: &OciAdapter,
        machines: &[Arc<Resource>],
    ) -> ApiResult<Vec<MachineTypeOffer>> {
        shapes::offers(cloud, machines).await
    }

    async fn check_quotas(
        cloud: &OciAdapter,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> ApiResult<()> {
        shapes::check_quotas(cloud, machines, report).await
    }

    async fn images(
        cloud: &OciAdapter,
        image: &str,
        regions: &BTreeSet<String>,
    ) -> ApiResult<Vec<ImageOffer>> {
        let lookups = Vec::from_iter(regions.iter().map(|it| image_id(cloud, it, image, None)));
        Ok(ImageOffer::if_all_found(&try_join_all(lookups).await?))
    }

    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        let fits = (16..=30).contains(&cidr.prefix_len());
        (!fits).then(|| "is not between a /16 and a /30".to_owned())
    }

    /// Rules may contain IPv6 ranges only if the VCN has IPv6. The subnet has no IPv6 range.
    async fn network_body(
        _: &OciAdapter,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> ApiResult<Value> {
        let body = json!({"cidrBlocks": [cidr], "isIpv6Enabled": true});
        Ok(create_request(desired, region, &body))
    }

    async fn firewall_body(
        _: &OciAdapter,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> ApiResult<Value> {
        let mut request =
            create_request(desired, labels::region_of(&desired.resource.id), &json!({}));
        request["rules"] = firewalls::rule_bodies(rules).into();
        Ok(request)
    }

    async fn machine_body(cloud: &OciAdapter, order: &MachineOrder<'_>) -> ApiResult<Value> {
        let body = instances::launch_body(cloud, order).await?;
        Ok(create_request(order.machine, order.region, &body))
    }

    async fn network_changes(
        cloud: &OciAdapter,
        vcn: &CloudObject,
        desired: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> ApiResult<Vec<ApiChange>> {
        let Some(relabeling) = relabel(&Self::NETWORKS, vcn, desired.labels) else {
            return Ok(Vec::new());
        };
        Ok([networks::complete(cloud, vcn).await?, vec![relabeling]].concat())
    }

    async fn firewall_changes(
        cloud: &OciAdapter,
        group: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> ApiResult<Vec<ApiChange>> {
        // Group membership is compared next, which requires current VNICs.
        cloud.oci_cache().vnics.clear();
        let mut changes = firewalls::changes(group, &firewalls::rule_bodies(rules))?;
        changes.extend(relabel(&Self::FIREWALLS, group, desired.labels));
        Ok(changes)
    }

    fn role_change(
        _: &Owner,
        instance: &CloudObject,
        firewall: &ResourceId,
        should_join: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        let group = typed_field(&instance.body["groups"], firewall.as_str())?;
        firewalls::membership_change(instance, group, should_join)
    }

    async fn in_use(cloud: &OciAdapter, _: &ApiCollection, it: &CloudObject) -> ApiResult<bool> {
        let machines = list_in(cloud, &Self::MACHINES, region_of(it)).await?;
        Ok(machines.iter().any(|it| cloud.our_labels(it).is_some()))
    }
}
