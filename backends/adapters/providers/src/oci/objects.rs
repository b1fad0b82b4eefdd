//! Lists, creates and labels the objects of all collections.

use super::{OciAdapter, OciApi, tags};
use crate::cloud::{ApiChange, ApiCollection, CloudObject, DesiredObject, LabelMap, VendorApi};
use quorate_adapter_contract::labels::{FINGERPRINT, ID, KEY, UID};
use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use quorate_model::random::hash_name;
use quorate_vendor_http::http::{ApiBody, ApiResult, FieldError, HttpRequest, typed_field};
use quorate_vendor_http::oci::OciService;
use reqwest::Method;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// How long a VNIC is cached. Reading it takes two requests for each instance.
const VNIC_CACHE_TTL: Duration = Duration::from_secs(300);

pub(super) fn region_of(object: &CloudObject) -> &str {
    object.body["region"].as_str().unwrap_or_default()
}

/// Builds a change request for the region of `object`.
pub(super) fn change(method: Method, object: &CloudObject, path: &str, body: Value) -> ApiChange {
    let path = format!("{} {path}", region_of(object));
    ApiChange { method, path, body }
}

/// Returns the request that sets `labels` on an object, unless it already has them. Other tags are preserved.
pub(super) fn relabel(
    collection: &ApiCollection,
    object: &CloudObject,
    labels: &LabelMap,
) -> Option<ApiChange> {
    let mut label_map = object.all_labels.clone();
    label_map.extend(labels.clone());
    let body = json!({"freeformTags": tags::write(&label_map)});
    let path = format!("{}/{}", collection.path, object.id);
    (object.all_labels != label_map).then(|| change(Method::PUT, object, &path, body))
}

/// Sets the fingerprint label to 0, which marks an object as incomplete.
pub(super) fn mark_incomplete(mut label_map: LabelMap) -> LabelMap {
    label_map.insert(FINGERPRINT.to_owned(), "0".to_owned());
    label_map
}

/// Makes a 404 retryable, because the error may be transient for an object that was just listed or created.
pub(super) fn retry_404(error: ApiError) -> ApiError {
    if error.origin == ErrorOrigin::HttpStatus(404) {
        ApiError::new(ErrorClass::Retryable, error.detail)
    } else {
        error
    }
}

pub(super) fn require_available(object: &Value) -> ApiResult<()> {
    let (id, state) = (&object["id"], &object["lifecycleState"]);
    let error = ApiError::new(ErrorClass::Retryable, format!("{id} is {state}"));
    (state == "AVAILABLE").then_some(()).ok_or(error)
}

/// Returns the subscribed regions or, without permission to list them, the regions of the manifest.
pub(super) async fn regions(cloud: &OciAdapter) -> ApiResult<Vec<Value>> {
    let tenancy = &cloud.vendor().account.tenancy;
    let path = format!("/tenancies/{tenancy}/regionSubscriptions");
    let response = cloud.api().list::<Value>(&path, &[], "").await;
    let cached = &mut cloud.oci_cache().regions;
    let name = |it: &Value| typed_field::<String>(it, "regionName");
    let names: Vec<String> = match response {
        Err(error) if error.detail.contains("NotAuthorized") => Vec::from_iter(cached.clone()),
        all => all?.iter().map(name).collect::<Result<_, _>>()?,
    };
    cached.retain(|region| names.contains(region));
    Ok(names.iter().map(|name| json!({ "name": name })).collect())
}

fn parse(mut body: Value, region: &str) -> Result<CloudObject, FieldError> {
    typed_field::<&str>(&body, "id")?;
    body["name"] = json!(body["displayName"].as_str().unwrap_or_default());
    body["region"] = region.into();
    CloudObject::parse::<OciApi>(body)
}

pub(super) async fn list_in(
    cloud: &OciAdapter,
    collection: &ApiCollection,
    region: &str,
) -> ApiResult<Vec<CloudObject>> {
    let all = cloud.iaas(region)?.list(collection.path, &[]).await?;
    all.into_iter().map(|it| Ok(parse(it, region)?)).collect()
}

/// Adds details to a listed object: a group's rules, or an instance's VNIC and the OCIDs of our groups.
pub(super) async fn add_details(
    cloud: &OciAdapter,
    collection: &ApiCollection,
    object: &mut CloudObject,
) -> ApiResult<()> {
    let (api, id) = (cloud.iaas(region_of(object))?, &object.id);
    let state = &object.body["lifecycleState"];
    let has_details = state != "PROVISIONING" && state != "TERMINATING";
    if let (OciApi::FIREWALLS, Some(ours)) = (*collection, &object.ownership) {
        let firewall = ours.id.to_string();
        cloud.oci_cache().group_ids.insert(firewall, id.clone());
        let path = format!("{}/{id}/securityRules", collection.path);
        object.body["rules"] = Value::Array(if has_details {
            api.pages(&path, &[], "").await.map_err(retry_404)?
        } else {
            Vec::new()
        });
    } else if *collection == OciApi::MACHINES {
        object.body["groups"] = json!(cloud.oci_cache().group_ids);
        if has_details {
            object.body["vnic"] = primary_vnic(cloud, &api, id).await.map_err(retry_404)?;
        }
    }
    Ok(())
}

async fn primary_vnic(cloud: &OciAdapter, api: &OciService, id: &str) -> ApiResult<Value> {
    let is_fresh =
        |it: &(Instant, Value)| it.0.elapsed() < VNIC_CACHE_TTL && it.1["publicIp"].is_string();
    cloud.oci_cache().vnics.retain(|_, it| is_fresh(it));
    if let Some((_, vnic)) = cloud.oci_cache().vnics.get(id) {
        return Ok(vnic.clone());
    }
    let mut attachments = api.list("/vnicAttachments", &[("instanceId", id)]).await?;
    attachments.retain(|it| it["lifecycleState"] == "ATTACHED");
    for attachment in attachments {
        let path = format!("/vnics/{}", typed_field::<&str>(&attachment, "vnicId")?);
        let vnic = api.api.get(&path, &[]).await?;
        if typed_field::<bool>(&vnic, "isPrimary")? {
            let entry = (Instant::now(), vnic.clone());
            cloud.oci_cache().vnics.insert(id.to_owned(), entry);
            return Ok(vnic);
        }
    }
    Ok(Value::Null)
}

/// Builds the `request` argument of [`find_or_create`].
pub(super) fn create_request(desired: DesiredObject<'_>, region: &str, body: &Value) -> Value {
    json!({"name": desired.name, "labels": desired.labels, "region": region, "body": body})
}

/// Returns the object that an earlier attempt of the call created, or creates a new one.
pub(super) async fn find_or_create(
    cloud: &OciAdapter,
    collection: &ApiCollection,
    request: &Value,
) -> ApiResult<CloudObject> {
    let region: &str = typed_field(request, "region")?;
    let (name, mut label_map) = (
        &request["name"],
        typed_field::<LabelMap>(request, "labels")?,
    );
    cloud.oci_cache().regions.insert(region.to_owned());
    let mut candidates = list_in(cloud, collection, region).await?;
    let label_matches =
        |it: &CloudObject, label: &str| it.all_labels.get(label) == label_map.get(label);
    candidates.retain(|it| (label_matches(it, UID) && label_matches(it, ID)) || *name == it.name);
    let is_same_call =
        |it: &CloudObject| [UID, ID, KEY].iter().all(|label| label_matches(it, label));
    let earlier = candidates.iter().find(|it| is_same_call(it)).cloned();
    if earlier.is_none() && !candidates.is_empty() {
        let detail = format!(
            "the name {name} is taken by an existing {}",
            collection.singular
        );
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    let mut object = if let Some(object) = earlier {
        object
    } else {
        let mut body = request["body"].clone();
        if *collection == OciApi::FIREWALLS {
            let mut vcns = list_in(cloud, &OciApi::NETWORKS, region).await?.into_iter();
            let missing = ApiError::new(ErrorClass::Busy, format!("{region} has no VCN yet"));
            let vcn = vcns.find(|it| cloud.our_labels(it).is_some());
            body["vcnId"] = vcn.ok_or(missing)?.id.into();
        }
        if *collection != OciApi::MACHINES {
            label_map = mark_incomplete(label_map);
        }
        body["displayName"] = name.clone();
        post(cloud, collection.path, region, body, &label_map).await?
    };
    add_details(cloud, collection, &mut object).await?;
    Ok(object)
}

/// Creates an object. The retry token prevents a duplicate of an object that lists do not show yet.
pub(super) async fn post(
    cloud: &OciAdapter,
    path: &str,
    region: &str,
    mut body: Value,
    label_map: &LabelMap,
) -> ApiResult<CloudObject> {
    let api = cloud.iaas(region)?;
    body["compartmentId"] = json!(api.compartment);
    body["freeformTags"] = json!(tags::write(label_map));
    let identity = [UID, ID, KEY].map(|name| &label_map[name]);
    let identity = json!([identity, path, body["shape"], body["availabilityDomain"]]);
    let token = format!("{:016x}", hash_name(&identity.to_string()));
    let headers = [("opc-retry-token", token.as_str())];
    let mut request = HttpRequest::change(Method::POST, path);
    (request.headers, request.body) = (headers.as_slice(), ApiBody::Json(&body));
    let created = match api.api.send(request).await {
        Ok(response) if response.body["lifecycleState"] != "TERMINATED" => response.body,
        Err(error) if !error.detail.contains("InvalidatedRetryToken") => return Err(error),
        // The object that was created with this token has since been deleted.
        _ => api.send(Method::POST, path, &body).await?,
    };
    parse(created, region).map_err(FieldError::after_change)
}
