//! Finds objects in all regions of the account. EC2 has one API per region, and no global one.
//!
//! If a region's API fails, the list would be incomplete, so the listing fails. The failure is ignored if no manifest
//! of the cluster has machines in that region, or if this process has seen that none of our objects are there: an
//! outage in another region must not stop a cluster. Unused regions are queried only every few minutes.

use super::query::Parameters;
use super::{AwsApi, GATEWAYS, PLACEMENT_GROUPS};
use crate::cloud::{ApiCollection, LabelMap, ObjectFilter, VendorApi};
use futures_util::future::join_all;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{FINGERPRINT, ID, PROVIDER, UID};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, QueryPairs, or_empty, typed, typed_field};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// How often an unused region is queried.
const RECHECK_INTERVAL: Duration = Duration::from_secs(300);

/// The timeout for a region that no manifest uses. It is short, because an observation lists several collections.
const OTHER_REGION_TIMEOUT: Duration = Duration::from_secs(3);

/// The states of instances that are not terminated. Terminated instances remain listed for about an hour.
const LIVE_STATES: [&str; 5] = ["pending", "running", "shutting-down", "stopping", "stopped"];

/// Returns all tags of an object; AWS omits an empty list. An incomplete object gets fingerprint 0, which no spec has.
pub(super) fn labels_of(body: &Value) -> LabelMap {
    let tags = body["tagSet"].as_array().into_iter().flatten();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let pairs = tags.map(|tag| (text(&tag["key"]), text(&tag["value"])));
    let mut label_map: LabelMap = pairs.collect();
    if label_map.contains_key(UID) {
        let zero = || format!("{:016x}", 0);
        label_map.entry(FINGERPRINT.to_owned()).or_insert_with(zero);
    }
    label_map
}

/// The filters that find objects by their tags.
pub(super) fn query(owner: &Owner, filter: ObjectFilter<'_>) -> QueryPairs {
    let tag = |name: &str, value: String| (format!("tag:{name}"), value);
    let uid = tag(UID, format!("{:016x}", owner.uid));
    match filter {
        ObjectFilter::Id(id) => vec![uid, tag(ID, id.as_str().replace('/', "_"))],
        ObjectFilter::Ours => vec![uid, tag(PROVIDER, owner.provider.clone())],
        ObjectFilter::Owned => vec![("tag-key".to_owned(), UID.to_owned())],
        ObjectFilter::Name(name) => vec![tag("Name", name.to_owned())],
        ObjectFilter::All => Vec::new(),
    }
}

/// Returns the names of the response fields that hold a collection's objects and an object's ID.
fn response_fields(collection: &ApiCollection) -> (&'static str, &'static str) {
    match *collection {
        AwsApi::MACHINES => ("reservationSet", "instanceId"),
        AwsApi::NETWORKS => ("vpcSet", "vpcId"),
        AwsApi::FIREWALLS => ("securityGroupInfo", "groupId"),
        PLACEMENT_GROUPS => ("placementGroupSet", "groupName"),
        GATEWAYS => ("internetGatewaySet", "internetGatewayId"),
        other => panic!("{} are not listed in regions", other.plural),
    }
}

/// Adds `id`, `region` and `name` (from the tags) to an object.
pub(super) fn normalize(
    collection: &ApiCollection,
    region: &str,
    mut object: Value,
) -> Result<Value, FieldError> {
    let id: String = typed_field(&object, response_fields(collection).1)
        .map_err(|error| error.within(collection.singular))?;
    object["name"] = json!(labels_of(&object).get("Name").unwrap_or(&id));
    object["id"] = json!(id);
    object["region"] = json!(region);
    Ok(object)
}

/// Normalizes the object in `field` of the response to its creation.
pub(super) fn created_object(
    collection: &ApiCollection,
    region: &str,
    response: &Value,
    field: &str,
) -> Result<Value, ApiError> {
    let object =
        typed_field(response, field).and_then(|object| normalize(collection, region, object));
    object.map_err(FieldError::after_change)
}

/// The fields that [`normalize`] adds to an object.
#[derive(Debug, Deserialize)]
pub(super) struct CommonFields {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) region: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Region {
    region_name: String,
}

/// EC2 groups instances into reservations.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Reservation {
    #[serde(deserialize_with = "or_empty")]
    pub(super) instances_set: Vec<Value>,
}

impl AwsApi {
    /// The regions that the account can use.
    pub(super) async fn read_regions(&self) -> Result<Vec<String>, ApiError> {
        let no_filter = Parameters::default();
        let found = self
            .clients
            .describe(
                &self.home_region,
                "DescribeRegions",
                "regionInfo",
                &no_filter,
            )
            .await?;
        let names = found.into_iter().map(|it: Region| it.region_name);
        let names: Vec<_> = names.collect();
        self.cache.lock().regions = names.clone();
        Ok(names)
    }

    /// Lists the objects of one region. Except for `tag` filters, the filters are specific to the collection's action.
    pub(super) async fn list_in(
        &self,
        region: &str,
        collection: &ApiCollection,
        filters: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let pairs = filters.iter();
        let mut parameters = pairs.fold(Parameters::default(), |all, (name, value)| {
            all.filter(name, &[value])
        });
        if *collection == Self::MACHINES {
            parameters = parameters.filter("instance-state-name", &LIVE_STATES);
        } else if *collection == PLACEMENT_GROUPS {
            parameters = parameters.filter("state", &["pending", "available"]);
        }
        let field = response_fields(collection).0;
        let found = self
            .clients
            .describe(region, collection.path, field, &parameters)
            .await?;
        Ok(normalize_all(region, collection, found)?)
    }

    /// Lists the objects of all regions that may have any.
    pub(super) async fn list_everywhere(
        &self,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let cached = self.cache.lock().regions.clone();
        let regions = if cached.is_empty() {
            self.read_regions().await?
        } else {
            cached
        };
        if let Some(region) = self.named_region(collection, query, &regions) {
            let mut found = self.list_in(&region, collection, query).await?;
            self.cache
                .merge_with_listing(&region, collection, &mut found);
            if !found.is_empty() || *collection != Self::MACHINES {
                return Ok(found);
            }
        }
        let filters_by = |label: &str| query.iter().any(|(name, _)| name.ends_with(label));
        let (filters_by_cluster, lists_ours) = (filters_by(UID), filters_by(PROVIDER));
        let unused = self.cache.unused_regions(&regions, collection);
        let targets = regions.iter().filter(|region| {
            let since = unused.get(*region).filter(|_| filters_by_cluster);
            since.is_none_or(|since| since.elapsed() >= RECHECK_INTERVAL)
        });
        let targets: Vec<&String> = targets.collect();
        let mut requests = Vec::new();
        for region in &targets {
            requests.push(self.list_with_timeout(region, collection, query));
        }
        let mut objects = Vec::new();
        for (region, response) in targets.iter().zip(join_all(requests).await) {
            let is_unused = unused.contains_key(*region);
            let mut found = match response {
                Err(error) if self.can_skip_region(region, is_unused, query, &error) => Vec::new(),
                response => response?,
            };
            self.cache
                .merge_with_listing(region, collection, &mut found);
            if lists_ours {
                self.cache
                    .record_search(region, collection, found.is_empty());
            }
            objects.extend(found);
        }
        Ok(objects)
    }

    /// Returns whether a region is outside those in which the cluster's manifests have machines.
    fn is_other_region(&self, region: &str) -> bool {
        !self.expected_regions.is_empty() && !self.expected_regions.contains(region)
    }

    /// Like [`Self::list_in`], but with a short timeout for a region outside the manifests.
    async fn list_with_timeout(
        &self,
        region: &str,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let list = self.list_in(region, collection, query);
        if !self.is_other_region(region) {
            return list.await;
        }
        let timeout_error = || {
            ApiError::new(
                ErrorClass::Retryable,
                format!("AWS: {region} does not respond"),
            )
        };
        tokio::time::timeout(OTHER_REGION_TIMEOUT, list)
            .await
            .map_err(|_| timeout_error())?
    }

    /// Returns the region of the object that a query names, if it is known.
    fn named_region(
        &self,
        collection: &ApiCollection,
        query: &[(String, String)],
        regions: &[String],
    ) -> Option<String> {
        let mut filters = query.iter();
        let (_, name_or_id) = filters.find(|(name, _)| name == "tag:Name" || name.ends_with(ID))?;
        if *collection == Self::MACHINES {
            return self.cache.lock().machine_regions.get(name_or_id).cloned();
        }
        // The names of all objects except machines end with their region.
        let is_suffix = |region: &&String| name_or_id.ends_with(region.as_str());
        regions.iter().find(is_suffix).cloned()
    }

    /// Returns whether a list may omit a region that returned this error, because none of our objects are expected
    /// there.
    fn can_skip_region(
        &self,
        region: &str,
        is_unused: bool,
        query: &[(String, String)],
        error: &ApiError,
    ) -> bool {
        let is_other = self.is_other_region(region);
        // A cluster whose state is lost may be in any region.
        let lists_all_owners = query.iter().any(|(name, _)| name == "tag-key");
        match error.class {
            // Organizations deny access to the regions that they do not use.
            ErrorClass::Auth | ErrorClass::Policy => is_other,
            ErrorClass::Retryable if lists_all_owners && is_other => {
                tracing::warn!("{}: the search for clusters skips {region}", error.detail);
                true
            }
            ErrorClass::Retryable => (is_other || is_unused) && !lists_all_owners,
            _ => false,
        }
    }
}

fn normalize_all(
    region: &str,
    collection: &ApiCollection,
    mut found: Vec<Value>,
) -> Result<Vec<Value>, FieldError> {
    if *collection == AwsApi::MACHINES {
        let reservations = found
            .iter()
            .map(typed)
            .collect::<Result<Vec<Reservation>, _>>()?;
        found = reservations
            .into_iter()
            .flat_map(|it| it.instances_set)
            .collect();
    }
    found
        .into_iter()
        .map(|object| normalize(collection, region, object))
        .collect()
}
