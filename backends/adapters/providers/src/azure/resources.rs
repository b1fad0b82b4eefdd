//! How objects are found and created: by a PUT to their own path, if there is nothing yet.

use super::groups::{self, GROUPS};
use super::{AzureAdapter, AzureApi, arm, leftovers, machines};
use crate::cloud::{ApiCollection, ObjectFilter, VendorApi, ends_creation};
use quorate_adapter_contract::{Owner, labels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::QueryPairs;
use reqwest::Method;
use serde_json::{Value, json};

/// What `list` reads. Azure itself takes no filters.
pub(super) fn query(of: &ApiCollection, owner: &Owner, search: ObjectFilter<'_>) -> QueryPairs {
    let pair = |name: &str, value: String| (name.to_owned(), value);
    match search {
        ObjectFilter::Name(name) => vec![pair("name", name.to_owned())],
        ObjectFilter::Id(id) if *of == AzureApi::NETWORKS || *of == AzureApi::FIREWALLS => {
            vec![pair("path", groups::path_of(of, id))]
        }
        // What belongs to machines is read only if some are found.
        ObjectFilter::Id(id) if *of == AzureApi::MACHINES => vec![
            pair(labels::UID, format!("{:016x}", owner.uid)),
            pair(labels::ID, id.as_str().replace('/', "_")),
        ],
        ObjectFilter::Ours if *of == AzureApi::MACHINES => {
            vec![pair(labels::UID, format!("{:016x}", owner.uid))]
        }
        ObjectFilter::Id(_) | ObjectFilter::Ours | ObjectFilter::Owned | ObjectFilter::All => {
            Vec::new()
        }
    }
}

pub(super) async fn list(
    cloud: &AzureAdapter,
    of: &ApiCollection,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (api, vendor) = (cloud.api(), cloud.vendor());
    if *of == AzureApi::MACHINES {
        return machines::list(cloud, query).await;
    }
    if *of == GROUPS {
        let name = query.first().map(|(_, name)| name.as_str());
        return groups::list(cloud, name).await;
    }
    if *of == AzureApi::REGIONS {
        let mut all: Vec<Value> =
            arm::list(api, &format!("{}/locations", vendor.path), &[]).await?;
        // The others are groups of regions, such as `europe`.
        all.retain(|it| it["metadata"]["regionType"] != "Logical");
        return Ok(all);
    }
    if let Some((_, path)) = query.iter().find(|(name, _)| name == "path") {
        let found: Option<Value> = arm::read(api, &format!("{}{path}", vendor.path), &[]).await?;
        return Ok(found.into_iter().collect());
    }
    let all = vendor.all(&format!("Microsoft.Network{}", of.path));
    arm::list(api, &all, &[]).await
}

/// `body` has the path of the new object as its `id`.
pub(super) async fn create(
    cloud: &AzureAdapter,
    of: &ApiCollection,
    body: &Value,
) -> Result<Value, ApiError> {
    let api = cloud.api();
    let mut body = body.clone();
    let path = body.as_object_mut().and_then(|body| body.remove("id"));
    let path = path.as_ref().and_then(Value::as_str);
    let path = path.expect("a new object has a path");
    let by_address = *of == AzureApi::NETWORKS || *of == AzureApi::FIREWALLS;
    // A PUT would change what is there. Only machines can be made on the condition that there is none.
    if by_address && arm::read::<Value>(api, path, &[]).await?.is_some() {
        let detail = format!("the {} {path} exists already", of.one);
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    let if_missing = [("if-none-match", "*")];
    let conditions = if *of == AzureApi::MACHINES {
        &if_missing[..]
    } else {
        &[]
    };
    let made = arm::change(api, Method::PUT, path, &body, conditions).await;
    if *of == AzureApi::MACHINES && made.as_ref().is_err_and(ends_creation) {
        // What cannot be deleted now goes with the group.
        let _ = leftovers::delete(cloud, path, &body).await;
    }
    let made = made?;
    Ok(json!({ of.one: made }))
}
