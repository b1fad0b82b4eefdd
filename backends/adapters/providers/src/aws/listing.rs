//! Finds objects in all regions of the account. EC2 has one API for each region, and none for all.
//!
//! A region whose API fails makes a list incomplete, and then there is no answer. A failure does not count
//! where no manifest of the cluster has machines, or where this process has seen that nothing of ours is:
//! another region's outage must not stop a cluster. Unused regions are looked at only every few minutes.

use super::query::Parameters;
use super::{AwsApi, GATEWAYS, GROUPS};
use crate::cloud::{ApiCollection, LabelMap, ObjectFilter, VendorApi};
use futures_util::future::join_all;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{FINGERPRINT, ID, PROVIDER, UID};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, QueryPairs, or_empty, typed, typed_field};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// An unused region is looked at again after this time.
const LOOK_AGAIN: Duration = Duration::from_secs(300);

/// How long a region outside the manifests may take. An observation lists several collections in its time.
const ELSEWHERE_MAX: Duration = Duration::from_secs(3);

/// Of instances that exist. Ended ones are listed for about an hour.
const LIVE: [&str; 5] = ["pending", "running", "shutting-down", "stopping", "stopped"];

/// All tags of an object; AWS leaves them out if there is none. What is not complete yet has no fingerprint, and counts as one of no spec.
pub(super) fn labels_of(body: &Value) -> LabelMap {
    let tags = body["tagSet"].as_array().into_iter().flatten();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let pairs = tags.map(|tag| (text(&tag["key"]), text(&tag["value"])));
    let mut label_map: LabelMap = pairs.collect();
    if label_map.contains_key(UID) {
        let none = || format!("{:016x}", 0);
        label_map.entry(FINGERPRINT.to_owned()).or_insert_with(none);
    }
    label_map
}

/// The filters that find objects by their tags.
pub(super) fn query(owner: &Owner, search: ObjectFilter<'_>) -> QueryPairs {
    let tag = |name: &str, value: String| (format!("tag:{name}"), value);
    let uid = tag(UID, format!("{:016x}", owner.uid));
    match search {
        ObjectFilter::Id(id) => vec![uid, tag(ID, id.as_str().replace('/', "_"))],
        ObjectFilter::Ours => vec![uid, tag(PROVIDER, owner.provider.clone())],
        ObjectFilter::Owned => vec![("tag-key".to_owned(), UID.to_owned())],
        ObjectFilter::Name(name) => vec![tag("Name", name.to_owned())],
        ObjectFilter::All => Vec::new(),
    }
}

/// The fields of an answer that have a collection's objects, and an object's id.
fn fields(of: &ApiCollection) -> (&'static str, &'static str) {
    match *of {
        AwsApi::MACHINES => ("reservationSet", "instanceId"),
        AwsApi::NETWORKS => ("vpcSet", "vpcId"),
        AwsApi::FIREWALLS => ("securityGroupInfo", "groupId"),
        GROUPS => ("placementGroupSet", "groupName"),
        GATEWAYS => ("internetGatewaySet", "internetGatewayId"),
        other => panic!("{} are not listed in regions", other.many),
    }
}

/// An object with its id, its region, and the name in its tags.
pub(super) fn shown(
    of: &ApiCollection,
    region: &str,
    mut object: Value,
) -> Result<Value, FieldError> {
    let id: String = typed_field(&object, fields(of).1).map_err(|error| error.of(of.one))?;
    object["name"] = json!(labels_of(&object).get("Name").unwrap_or(&id));
    object["id"] = json!(id);
    object["region"] = json!(region);
    Ok(object)
}

/// The same for the object in a `field` of the answer to its creation.
pub(super) fn created(
    of: &ApiCollection,
    region: &str,
    response: &Value,
    field: &str,
) -> Result<Value, ApiError> {
    let object = typed_field(response, field).and_then(|object| shown(of, region, object));
    object.map_err(FieldError::after_change)
}

/// What [`shown`] adds to an object.
#[derive(Debug, Deserialize)]
pub(super) struct Located {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) region: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Region {
    region_name: String,
}

/// Instances come in reservations.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Reservation {
    #[serde(deserialize_with = "or_empty")]
    pub(super) instances_set: Vec<Value>,
}

impl AwsApi {
    /// The regions that the account can use.
    pub(super) async fn read_regions(&self) -> Result<Vec<String>, ApiError> {
        let none = Parameters::default();
        let found = self
            .clients
            .describe(&self.home, "DescribeRegions", "regionInfo", &none)
            .await?;
        let names = found.into_iter().map(|it: Region| it.region_name);
        let names: Vec<_> = names.collect();
        self.memory.known().regions = names.clone();
        Ok(names)
    }

    /// Objects of one region. All but `tag` filters are those of the collection's own action.
    pub(super) async fn list_in(
        &self,
        region: &str,
        of: &ApiCollection,
        filters: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let pairs = filters.iter();
        let mut parameters = pairs.fold(Parameters::default(), |all, (name, value)| {
            all.filter(name, &[value])
        });
        if *of == Self::MACHINES {
            parameters = parameters.filter("instance-state-name", &LIVE);
        } else if *of == GROUPS {
            parameters = parameters.filter("state", &["pending", "available"]);
        }
        let field = fields(of).0;
        let found = self
            .clients
            .describe(region, of.path, field, &parameters)
            .await?;
        Ok(objects(region, of, found)?)
    }

    /// Objects of all regions in which there may be some.
    pub(super) async fn list_everywhere(
        &self,
        of: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let known = self.memory.known().regions.clone();
        let regions = if known.is_empty() {
            self.read_regions().await?
        } else {
            known
        };
        if let Some(region) = self.only_region(of, query, &regions) {
            let mut found = self.list_in(&region, of, query).await?;
            self.memory.complete(&region, of, &mut found);
            if !found.is_empty() || *of != Self::MACHINES {
                return Ok(found);
            }
        }
        let asks = |label: &str| query.iter().any(|(name, _)| name.ends_with(label));
        let (ours, all_of_ours) = (asks(UID), asks(PROVIDER));
        let unused = self.memory.unused_regions(&regions, of);
        let places = regions.iter().filter(|region| {
            let since = unused.get(*region).filter(|_| ours);
            since.is_none_or(|since| since.elapsed() >= LOOK_AGAIN)
        });
        let places: Vec<&String> = places.collect();
        let mut each = Vec::new();
        for region in &places {
            each.push(self.list_in_time(region, of, query));
        }
        let mut all = Vec::new();
        for (region, response) in places.iter().zip(join_all(each).await) {
            let is_unused = unused.contains_key(*region);
            let mut found = match response {
                Err(error) if self.can_lack(region, is_unused, query, &error) => Vec::new(),
                response => response?,
            };
            self.memory.complete(region, of, &mut found);
            if all_of_ours {
                self.memory.searched(region, of, found.is_empty());
            }
            all.extend(found);
        }
        Ok(all)
    }

    /// Whether no manifest of the cluster has machines in a region.
    fn is_elsewhere(&self, region: &str) -> bool {
        !self.expected.is_empty() && !self.expected.contains(region)
    }

    /// As [`Self::list_in`], but does not wait long for a region outside the manifests.
    async fn list_in_time(
        &self,
        region: &str,
        of: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let list = self.list_in(region, of, query);
        if !self.is_elsewhere(region) {
            return list.await;
        }
        let late = || {
            ApiError::new(
                ErrorClass::Retryable,
                format!("AWS: {region} does not respond"),
            )
        };
        tokio::time::timeout(ELSEWHERE_MAX, list)
            .await
            .map_err(|_| late())?
    }

    /// The region that has what a query names, if that is known.
    fn only_region(
        &self,
        of: &ApiCollection,
        query: &[(String, String)],
        regions: &[String],
    ) -> Option<String> {
        let mut named = query.iter();
        let (_, text) = named.find(|(name, _)| name == "tag:Name" || name.ends_with(ID))?;
        if *of == Self::MACHINES {
            return self.memory.known().machines.get(text).cloned();
        }
        // All but machines have their region's name at the end of their own.
        let ends = |region: &&String| text.ends_with(region.as_str());
        regions.iter().find(ends).cloned()
    }

    /// Whether a list may lack a region that gave this error: nothing of ours is expected there.
    fn can_lack(
        &self,
        region: &str,
        is_unused: bool,
        query: &[(String, String)],
        error: &ApiError,
    ) -> bool {
        let elsewhere = self.is_elsewhere(region);
        // A cluster whose state is lost may be anywhere.
        let of_all_owners = query.iter().any(|(name, _)| name == "tag-key");
        match error.class {
            // Organisations forbid the regions that they do not use.
            ErrorClass::Auth | ErrorClass::Policy => elsewhere,
            ErrorClass::Retryable if of_all_owners && elsewhere => {
                tracing::warn!("{}: the search for clusters skips {region}", error.detail);
                true
            }
            ErrorClass::Retryable => (elsewhere || is_unused) && !of_all_owners,
            _ => false,
        }
    }
}

fn objects(
    region: &str,
    of: &ApiCollection,
    mut found: Vec<Value>,
) -> Result<Vec<Value>, FieldError> {
    if *of == AwsApi::MACHINES {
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
        .map(|object| shown(of, region, object))
        .collect()
}
