//! Sends each request to the API of its zone.
//!
//! This module adds a `zone` field to objects, and the path of a change starts with the zone: `de-fra-1/instance/ID`.
//! The zone is empty for security groups, which belong to the organization.

use super::{ApiResult, Cloud, GROUPS};
use crate::cloud::{ApiChange, ApiCollection, CloudObject, VendorApi};
use futures_util::future::try_join_all;
use quorate_adapter_contract::labels::{OwnershipLabels, region_of};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::exoscale::{DIALECT, ExoscaleKey, run_operation};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, FieldError, typed_field};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The Exoscale-specific part of the shared adapter.
#[derive(Debug)]
pub struct ExoscaleApi {
    key: Arc<ExoscaleKey>,
    timeouts: ApiTimeouts,
    zones: OnceCell<BTreeMap<String, Zone>>,
    /// The names of instance types by their IDs.
    pub(super) type_names: OnceCell<BTreeMap<String, String>>,
}

#[derive(Debug)]
struct Zone {
    endpoint: String,
    /// Whether a manifest or a security group of the cluster names the zone.
    is_used: bool,
    api: OnceCell<ApiClient>,
}

impl ExoscaleApi {
    pub(super) fn new(key: Arc<ExoscaleKey>, timeouts: ApiTimeouts) -> Self {
        Self {
            key,
            timeouts,
            zones: OnceCell::new(),
            type_names: OnceCell::new(),
        }
    }
}

async fn zones(cloud: &Cloud) -> ApiResult<&BTreeMap<String, Zone>> {
    let read = || async move {
        let listed: Vec<Value> = cloud.api().list("/zone", &[], "zones").await?;
        let mut used = cloud.regions().clone();
        for firewall in our_groups(cloud).await?.keys() {
            used.insert(region_of(firewall).to_owned());
        }
        let mut zones = BTreeMap::new();
        for zone in &listed {
            let name: String = typed_field(zone, "name")?;
            let zone = Zone {
                endpoint: typed_field(zone, "api-endpoint")?,
                is_used: cloud.regions().is_empty() || used.contains(&name),
                api: OnceCell::new(),
            };
            zones.insert(name, zone);
        }
        ApiResult::Ok(zones)
    };
    cloud.vendor().zones.get_or_try_init(read).await
}

pub(super) async fn api<'a>(cloud: &'a Cloud, zone_name: &str) -> ApiResult<&'a ApiClient> {
    if zone_name.is_empty() {
        return Ok(cloud.api());
    }
    let zone = zones(cloud).await?.get(zone_name);
    let zone = zone.ok_or_else(|| invalid(format!("Exoscale has no zone {zone_name}")))?;
    let (key, timeouts) = (cloud.vendor().key.clone(), cloud.vendor().timeouts);
    let open = || async move { ApiClient::authorized(&zone.endpoint, key, DIALECT, timeouts) };
    let opened = zone.api.get_or_try_init(open).await;
    opened.map_err(|problem| invalid(problem.what))
}

pub(super) fn invalid(detail: String) -> ApiError {
    ApiError::new(ErrorClass::Invalid, detail)
}

/// Returns an object's resource ID, if it belongs to this provider instance.
pub(super) fn our_id(cloud: &Cloud, body: &Value) -> Option<ResourceId> {
    let labels = OwnershipLabels::from_map(&ExoscaleApi::labels_of(body))?;
    (labels.owner == *cloud.owner()).then_some(labels.id)
}

/// Returns the vendor's ID for each of our security groups.
pub(super) async fn our_groups(cloud: &Cloud) -> ApiResult<BTreeMap<ResourceId, Value>> {
    let groups: Vec<Value> = cloud.api().list(GROUPS.path, &[], GROUPS.plural).await?;
    let entry = |it: &Value| Some((our_id(cloud, it)?, it["id"].clone()));
    Ok(groups.iter().filter_map(entry).collect())
}

/// Adds the zone, and the fields that the API omits when they are empty.
fn normalize(mut body: Value, zone: &str) -> Result<Value, FieldError> {
    typed_field::<&str>(&body, "id")?;
    for (field, value) in [
        ("zone", json!(zone)),
        ("name", json!("")),
        ("labels", json!({})),
    ] {
        if !zone.is_empty() && body[field].is_null() {
            body[field] = value;
        }
    }
    Ok(body)
}

pub(super) async fn list_in(
    cloud: &Cloud,
    zone: &str,
    collection: &ApiCollection,
) -> ApiResult<Vec<Value>> {
    let mut objects: Vec<Value> = api(cloud, zone)
        .await?
        .list(collection.path, &[], collection.plural)
        .await?;
    objects.retain(|it| it["state"] != "destroyed" && it["state"] != "deleted");
    objects
        .into_iter()
        .map(|it| Ok(normalize(it, zone)?))
        .collect()
}

/// Lists a collection in the cluster's zones, and in any zone to which a request has been sent.
pub(super) async fn list(cloud: &Cloud, collection: &ApiCollection) -> ApiResult<Vec<Value>> {
    let mut lists = Vec::new();
    for (name, zone) in zones(cloud).await? {
        if zone.is_used || zone.api.initialized() {
            lists.push(list_in(cloud, name, collection));
        }
    }
    Ok(try_join_all(lists).await?.into_iter().flatten().collect())
}

pub(super) async fn get(
    cloud: &Cloud,
    zone: &str,
    collection: &ApiCollection,
    id: &str,
) -> ApiResult<Value> {
    let path = format!("{}/{id}", collection.path);
    let body = api(cloud, zone).await?.get(&path, &[]).await?;
    Ok(normalize(body, zone)?)
}

/// Creates an object in the `zone` of the body, and reads it.
pub(super) async fn create(
    cloud: &Cloud,
    collection: &ApiCollection,
    mut body: Value,
) -> ApiResult<CloudObject> {
    let zone = body.as_object_mut().and_then(|it| it.remove("zone"));
    let zone = zone.as_ref().and_then(Value::as_str).unwrap_or_default();
    let operation = run_operation(
        api(cloud, zone).await?,
        Method::POST,
        collection.path,
        &body,
    )
    .await?;
    let id = typed_field(&operation["reference"], "id").map_err(FieldError::after_change)?;
    let (created, class) = (get(cloud, zone, collection, id).await, ErrorClass::Unknown);
    let created = created.map_err(|error| ApiError { class, ..error })?;
    CloudObject::parse::<ExoscaleApi>(created).map_err(FieldError::after_change)
}

/// Finds the object that an earlier attempt has created from this body.
pub(super) async fn find_earlier(
    cloud: &Cloud,
    collection: &ApiCollection,
    body: &Value,
) -> ApiResult<Option<CloudObject>> {
    let identity = |it: &Value| {
        OwnershipLabels::from_map(&ExoscaleApi::labels_of(it)).map(|it| (it.owner, it.id, it.key))
    };
    let objects = list_in(cloud, body["zone"].as_str().unwrap_or_default(), collection).await?;
    let desired = identity(body).expect("a new object has ownership labels");
    let found = objects
        .into_iter()
        .find(|it| identity(it).as_ref() == Some(&desired));
    Ok(found.map(CloudObject::parse::<ExoscaleApi>).transpose()?)
}

pub(super) async fn send(cloud: &Cloud, change: &ApiChange) -> ApiResult<Value> {
    let (zone, path) = change.path.split_at(change.path.find('/').unwrap_or(0));
    let api = api(cloud, zone).await?;
    run_operation(api, change.method.clone(), path, &change.body).await
}

pub(super) fn zone_of(object: &CloudObject) -> &str {
    object.body["zone"].as_str().unwrap_or_default()
}

pub(super) fn path_of(collection: &ApiCollection, object: &CloudObject) -> String {
    format!("{}{}/{}", zone_of(object), collection.path, object.id)
}

/// Returns the IDs of an instance's networks or security groups.
pub(super) fn ids(instance: &Value, collection: &ApiCollection) -> Vec<String> {
    let all = instance[collection.plural].as_array().into_iter().flatten();
    let ids = all.filter_map(|it| it["id"].as_str());
    ids.map(str::to_owned).collect()
}

pub(super) fn put(path: String, body: Value) -> ApiChange {
    let method = Method::PUT;
    ApiChange { method, path, body }
}

pub(super) fn delete(path: String) -> ApiChange {
    let (method, body) = (Method::DELETE, Value::Null);
    ApiChange { method, path, body }
}

/// Returns the request that attaches an instance to the object `id`, or detaches it. `verb` is `attach` or `detach`.
pub(super) fn link(
    machine: &CloudObject,
    verb: &str,
    collection: &ApiCollection,
    id: &str,
) -> ApiChange {
    let path = format!("{}{}/{id}:{verb}", zone_of(machine), collection.path);
    put(path, json!({"instance": {"id": machine.id}}))
}
