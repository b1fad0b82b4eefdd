//! DigitalOcean: VPCs, firewalls and droplets, over its API v2.
//!
//! Names of droplets are not unique, and a repeated request creates a second droplet. So the
//! adapter searches before it creates, and only objects with our labels count as ours.
//!
//! # Labels
//!
//! Tags are single words rather than key-value pairs, and only droplets and firewalls have them. So all labels of an
//! object are encoded as one word ([`labels::encode_word()`]), which is stored in a droplet's tags, a VPC's description
//! or an SSH key's name. A firewall's tags select its droplets; it gets one more tag for its own labels, which no
//! droplet has. Tags outlive their objects, so they belong to their region's VPC, which is therefore deleted last.
//!
//! Does not know the API's domains, load balancers and volumes. Sources: the vendor's OpenAPI document, its guide to
//! planning a VPC, and error messages that users of its clients have reported.

mod firewalls;
mod power;
mod prices;
mod responses;
mod tags;
#[cfg(test)]
mod tests;

pub(crate) use prices::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, ImageOffer,
    LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter, PowerOptions, VendorApi,
};
use firewalls::{Firewall, firewall_request};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{
    Owner, PreflightProblem, PreflightReport, ProviderInstance, labels,
};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::catalog;
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::digitalocean::{DIALECT, ENDPOINT, token};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest, Identified,
    QueryPairs, token_client, typed_field,
};
use reqwest::Method;
use responses::{Droplet, Image, Vpc};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tags::{TAGS, firewall_tag, network_labels, shared_tag, tags};

/// The adapter for a DigitalOcean account.
pub type DigitalOceanAdapter = CloudAdapter<DigitalOceanApi>;

/// The DigitalOcean-specific part of the shared adapter.
#[derive(Debug)]
pub struct DigitalOceanApi;

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<DigitalOceanApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(DigitalOceanAdapter::new(instance, endpoint)?)),
    credentials: |secret, user| Ok(token(secret, user)),
    endpoint_variables: &["DIGITALOCEAN_API_URL"],
};

/// Prefix lengths of the largest and the smallest VPC.
const PREFIX_LENGTHS: std::ops::RangeInclusive<u8> = 16..=28;

const TYPES: ApiCollection = ApiCollection::new("/v2/sizes", "sizes", "size");

impl VendorApi for DigitalOceanApi {
    const DIALECT: ApiDialect = DIALECT;
    const ENDPOINT: &'static str = ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or DIGITALOCEAN_API_URL) is DigitalOcean's API, \
         without its version";
    const IMAGE_FIX: &'static str =
        "use an image that `doctl compute image list --public` shows, or the ID of a snapshot";
    const PER_PAGE: &'static str = "200";
    const UNIQUE_NAMES: bool = false;
    const CREATION_READS_TYPES: bool = false;
    const MACHINES_PER_NETWORK: usize = 10_000;

    const MACHINES: ApiCollection = ApiCollection::new("/v2/droplets", "droplets", "droplet");
    const NETWORKS: ApiCollection = ApiCollection::new("/v2/vpcs", "vpcs", "vpc");
    const FIREWALLS: ApiCollection = ApiCollection::new("/v2/firewalls", "firewalls", "firewall");
    const KEYS: ApiCollection = ApiCollection::new("/v2/account/keys", "ssh_keys", "ssh_key");
    const REGION_EXTRAS: &'static [ApiCollection] = &[Self::KEYS, TAGS];
    const REGIONS: ApiCollection = ApiCollection::new("/v2/regions", "regions", "region");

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

    /// The limits are 5,000 requests an hour and 250 a minute. The burst leaves a margin for a minute's refill of 83.
    fn rate_limit<'a>(_: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        Some(ApiRequestLimit::global(160, Duration::from_millis(720)))
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let account: Value = match cloud
            .api()
            .get_as("/v2/account", &[], Some("account"))
            .await
        {
            // The token lacks `account:read`.
            Err(error) if error.class == ErrorClass::Auth => return Ok(None),
            response => response?,
        };
        // Use the team's ID: the account's own ID is personal, and differs among the members of a team.
        Ok(account["team"]["uuid"]
            .as_str()
            .map(|id| format!("team {id}")))
    }

    /// A search by name is fast. A renamed droplet is found by the second query, which lists all droplets.
    fn queries(collection: &ApiCollection, _: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        let by_name = |name: &str| vec![("name".to_owned(), name.to_owned())];
        match filter {
            ObjectFilter::Id(id) if *collection == Self::MACHINES => {
                vec![by_name(&labels::object_name(id)), QueryPairs::new()]
            }
            ObjectFilter::Name(name) if *collection == Self::MACHINES => vec![by_name(name)],
            _ => vec![QueryPairs::new()],
        }
    }

    fn labels_of(body: &Value) -> LabelMap {
        let words = tags(body).filter_map(labels::decode_word);
        // Ignores the tag that a firewall shares with its droplets: it belongs to the network.
        let mut from_tags = words.filter(|label_map| label_map[labels::KIND] != "network");
        let from_fields = ["description", "name"].into_iter();
        let mut from_fields =
            from_fields.filter_map(|field| labels::decode_word(body[field].as_str()?));
        let label_map = from_tags
            .next()
            .or_else(|| from_fields.next())
            .unwrap_or_default();
        if body["id"].is_null() {
            network_labels(label_map)
        } else {
            label_map
        }
    }

    fn check_listed(collection: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
        // Without its ID, the deletion of an object would find nothing and count as done.
        if *collection != TAGS {
            object.field::<Value>("id")?;
        }
        match *collection {
            Self::MACHINES => object.read::<Droplet>().map(drop),
            Self::FIREWALLS => typed_field::<Option<Vec<&str>>>(&object.body, "tags").map(drop),
            _ => Ok(()),
        }
    }

    /// Reads a droplet. Omits the image, because the vendor reassigns an image's name to its successor.
    fn machine(droplet: &CloudObject) -> Result<MachineView, FieldError> {
        responses::view(droplet)
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        let problem = responses::limit_problem(cloud, machines.len()).await?;
        report.problems.extend(problem);
        Ok(())
    }

    fn power(droplet: &CloudObject) -> Result<PowerOptions, FieldError> {
        power::options(droplet)
    }

    fn network_cidr(vpc: &CloudObject) -> Result<String, FieldError> {
        vpc.field("ip_range")
    }

    fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        firewalls::rules(firewall)
    }

    fn region(body: &Value) -> Result<String, FieldError> {
        typed_field(body, "slug")
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        _: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        let found = cloud.list_by_get(&TYPES, &[]).await?;
        Ok(found.into_iter().map(responses::machine_type).collect())
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        let found = cloud
            .get_one(&format!("/v2/images/{image}"), "image")
            .await?;
        let offers = found.into_iter().map(|image: Image| ImageOffer {
            architecture: None,
            ready: image.status == "available",
        });
        Ok(offers.collect())
    }

    fn cidr_problem(cidr: Ipv4Net, others: &[Ipv4Net]) -> Option<String> {
        if !PREFIX_LENGTHS.contains(&cidr.prefix_len()) {
            return Some("is not between a /16 and a /28".to_owned());
        }
        let overlaps = |other: &Ipv4Net| other.contains(&cidr) || cidr.contains(other);
        let reserved = catalog::reserved_ranges(ProviderKind::Digitalocean);
        if let Some(block) = reserved.iter().find(|block| overlaps(block)) {
            return Some(format!(
                "overlaps with {block}, which DigitalOcean reserves"
            ));
        }
        let other = others.iter().find(|other| overlaps(other))?;
        Some(format!("overlaps with another VPC of the account, {other}"))
    }

    fn key_body(_: &str, public_key: &str, label_map: &LabelMap) -> Value {
        json!({"name": labels::encode_word(label_map), "public_key": public_key})
    }

    /// The first VPC of a region becomes its default, which cannot be deleted. So if the region has no default VPC,
    /// this first creates one, as the vendor does for the first droplet.
    async fn network_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        let existing = cloud.search(&Self::NETWORKS, ObjectFilter::All).await?;
        let existing = existing
            .iter()
            .map(CloudObject::read)
            .collect::<Result<Vec<Vpc>, _>>()?;
        if !existing
            .iter()
            .any(|vpc| vpc.default && vpc.region == region)
        {
            let body = json!({"name": format!("default-{region}"), "region": region});
            let path = Self::NETWORKS.path;
            let result = cloud.api().change(Method::POST, path, Some(&body)).await;
            // Another process created the default VPC, and the next attempt finds it.
            result.map_err(|error| match error.class {
                ErrorClass::Exists => ApiError::new(ErrorClass::Busy, error.detail),
                _ => error,
            })?;
        }
        Ok(json!({
            "name": desired.name,
            "description": labels::encode_word(desired.labels),
            "region": region,
            "ip_range": cidr,
        }))
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        let selector_tag = firewall_tag(cloud.owner(), &desired.resource.id);
        firewall_request(cloud, desired, rules, vec![selector_tag]).await
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        let mut label_map = order.machine.labels.clone();
        label_map.insert(labels::REGION.to_owned(), order.region.to_owned());
        let keys = order
            .keys
            .iter()
            .map(|key| key.read().map(|it: Identified<u64>| it.id));
        let image_id = order.image.parse::<u64>();
        let base_tags = [
            labels::encode_word(&label_map),
            shared_tag(cloud.owner(), order.region),
        ];
        Ok(json!({
            "name": order.machine.name,
            "tags": base_tags.into_iter().chain(role_tags(cloud.owner(), order)).collect::<Vec<_>>(),
            "region": order.region,
            "size": order.machine_type,
            "image": image_id.map_or_else(|_| json!(order.image), |image_id| json!(image_id)),
            "vpc_uuid": order.network.id,
            "ssh_keys": keys.collect::<Result<Vec<_>, _>>()?,
            "user_data": order.user_data.reveal(),
            "backups": false,
            "ipv6": false,
            // Installs none of the vendor's agents.
            "monitoring": false,
            "with_droplet_agent": false,
        }))
    }

    async fn network_changes(
        _: &CloudAdapter<Self>,
        vpc: &CloudObject,
        desired: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        if vpc.all_labels == *desired.labels {
            return Ok(Vec::new());
        }
        let body =
            json!({"name": desired.name, "description": labels::encode_word(desired.labels)});
        Ok(vec![change(Method::PUT, &Self::NETWORKS, &vpc.id, body)])
    }

    /// The API replaces a firewall as a whole. The tag with its old labels is deleted afterwards.
    async fn firewall_changes(
        cloud: &CloudAdapter<Self>,
        firewall: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        let selector = firewall_tag(cloud.owner(), &desired.resource.id);
        let old_labels = labels::encode_word(&firewall.all_labels);
        let new_labels = labels::encode_word(desired.labels);
        let Firewall { tags, .. } = firewall.read()?;
        if tags.contains(&selector) && old_labels == new_labels && Self::rules(firewall)? == *rules
        {
            return Ok(Vec::new());
        }
        let others = tags
            .into_iter()
            .filter(|tag| *tag != selector && *tag != old_labels);
        let new_tags = others.chain([selector.clone()]).collect();
        let mut body = firewall_request(cloud, desired, rules, new_tags).await?;
        // The API would detach droplets that the request omits.
        let droplet_ids: Option<Vec<u64>> = firewall.field("droplet_ids")?;
        body["droplet_ids"] = json!(droplet_ids.unwrap_or_default());
        let mut changes = vec![change(Method::PUT, &Self::FIREWALLS, &firewall.id, body)];
        if old_labels != new_labels {
            changes.push(change(Method::DELETE, &TAGS, &old_labels, Value::Null));
        }
        Ok(changes)
    }

    /// Tagging a droplet applies the role's firewall to it. The tag already exists, because the firewall uses it.
    fn role_change(
        owner: &Owner,
        droplet: &CloudObject,
        firewall: &ResourceId,
        is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        let selector_tag = firewall_tag(owner, firewall);
        if droplet.read::<Droplet>()?.tags.contains(&selector_tag) == is_member {
            return Ok(None);
        }
        let method = if is_member {
            Method::POST
        } else {
            Method::DELETE
        };
        let resource = json!({"resource_id": droplet.id, "resource_type": "droplet"});
        let body = json!({"resources": [resource]});
        let resources = format!("{selector_tag}/resources");
        Ok(Some(change(method, &TAGS, &resources, body)))
    }

    /// A VPC is in use until its firewall is deleted: the tags are deleted with the VPC, and a firewall without tags
    /// could no longer be found.
    async fn in_use(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let labels = object
            .ownership
            .as_ref()
            .expect("it was found by its labels");
        let shared = shared_tag(cloud.owner(), labels::region_of(&labels.id));
        let (path, field) = (Self::MACHINES.path, Self::MACHINES.plural);
        let query = [("tag_name", shared.as_str())];
        let droplets: Vec<Value> = cloud.api().list(path, &query, field).await?;
        if !droplets.is_empty() || *collection == Self::FIREWALLS {
            return Ok(!droplets.is_empty());
        }
        let firewalls = cloud.search(&Self::FIREWALLS, ObjectFilter::All).await?;
        let has_shared_tag = |firewall: &CloudObject| tags(&firewall.body).any(|tag| tag == shared);
        Ok(firewalls.iter().any(has_shared_tag))
    }
}

/// Returns the tags that apply the firewalls of a new droplet's roles, whether or not those firewalls exist.
fn role_tags(owner: &Owner, order: &MachineOrder<'_>) -> Vec<String> {
    let firewalls = order.role_firewalls().into_iter();
    firewalls.map(|id| firewall_tag(owner, &id)).collect()
}

fn change(method: Method, collection: &ApiCollection, id: &str, body: Value) -> ApiChange {
    ApiChange {
        method,
        path: format!("{}/{id}", collection.path),
        body,
    }
}
