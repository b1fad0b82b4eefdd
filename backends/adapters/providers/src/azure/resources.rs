//! Finds objects, and creates them with a PUT to their own path if they do not exist yet.

use super::groups::{self, GROUPS};
use super::{AzureAdapter, AzureApi, arm, leftovers, machines};
use crate::cloud::{ApiCollection, ObjectFilter, VendorApi, is_final_creation_error};
use quorate_adapter_contract::{Owner, labels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::QueryPairs;
use reqwest::Method;
use serde_json::{Value, json};

/// Returns the query that `list` evaluates. Azure itself accepts no filters.
pub(super) fn query(
    collection: &ApiCollection,
    owner: &Owner,
    filter: ObjectFilter<'_>,
) -> QueryPairs {
    let pair = |name: &str, value: String| (name.to_owned(), value);
    match filter {
        ObjectFilter::Name(name) => vec![pair("name", name.to_owned())],
        ObjectFilter::Id(id)
            if *collection == AzureApi::NETWORKS || *collection == AzureApi::FIREWALLS =>
        {
            vec![pair("path", groups::path_of(collection, id))]
        }
        // Filtering early avoids reading the parts of machines when no machine matches.
        ObjectFilter::Id(id) if *collection == AzureApi::MACHINES => vec![
            pair(labels::UID, format!("{:016x}", owner.uid)),
            pair(labels::ID, id.as_str().replace('/', "_")),
        ],
        ObjectFilter::Ours if *collection == AzureApi::MACHINES => {
            vec![pair(labels::UID, format!("{:016x}", owner.uid))]
        }
        ObjectFilter::Id(_) | ObjectFilter::Ours | ObjectFilter::Owned | ObjectFilter::All => {
            Vec::new()
        }
    }
}

pub(super) async fn list(
    cloud: &AzureAdapter,
    collection: &ApiCollection,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (api, vendor) = (cloud.api(), cloud.vendor());
    if *collection == AzureApi::MACHINES {
        return machines::list(cloud, query).await;
    }
    if *collection == GROUPS {
        let name = query.first().map(|(_, name)| name.as_str());
        return groups::list(cloud, name).await;
    }
    if *collection == AzureApi::REGIONS {
        let mut locations: Vec<Value> =
            arm::list(api, &format!("{}/locations", vendor.subscription_path), &[]).await?;
        // Logical locations are groups of regions, such as `europe`.
        locations.retain(|it| it["metadata"]["regionType"] != "Logical");
        return Ok(locations);
    }
    if let Some((_, path)) = query.iter().find(|(name, _)| name == "path") {
        let found: Option<Value> =
            arm::read(api, &format!("{}{path}", vendor.subscription_path), &[]).await?;
        return Ok(found.into_iter().collect());
    }
    let locations = vendor.collection_path(&format!("Microsoft.Network{}", collection.path));
    arm::list(api, &locations, &[]).await
}

/// Creates an object. The `id` of `body` is the new object's path.
pub(super) async fn create(
    cloud: &AzureAdapter,
    collection: &ApiCollection,
    body: &Value,
) -> Result<Value, ApiError> {
    let api = cloud.api();
    let mut body = body.clone();
    let path = body.as_object_mut().and_then(|body| body.remove("id"));
    let path = path.as_ref().and_then(Value::as_str);
    let path = path.expect("a new object has a path");
    let needs_existence_check =
        *collection == AzureApi::NETWORKS || *collection == AzureApi::FIREWALLS;
    // A PUT would overwrite an existing object. Only machines support conditional creation.
    if needs_existence_check && arm::read::<Value>(api, path, &[]).await?.is_some() {
        let detail = format!("the {} {path} exists already", collection.singular);
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    let if_missing = [("if-none-match", "*")];
    let conditions = if *collection == AzureApi::MACHINES {
        &if_missing[..]
    } else {
        &[]
    };
    let result = arm::change(api, Method::PUT, path, &body, conditions).await;
    if *collection == AzureApi::MACHINES && result.as_ref().is_err_and(is_final_creation_error) {
        // Leftovers that cannot be deleted now are deleted with the resource group.
        let _ = leftovers::delete(cloud, path, &body).await;
    }
    let result = result?;
    Ok(json!({ collection.singular: result }))
}
