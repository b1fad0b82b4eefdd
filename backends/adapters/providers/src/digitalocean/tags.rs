//! Tags, which hold ownership labels and connect droplets with their firewall.

use crate::cloud::{ApiCollection, LabelMap};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, OwnershipLabels, region_of, role_of_firewall};
use quorate_model::call::IdempotencyKey;
use quorate_model::resource::{Kind, ResourceId};
use serde_json::Value;

pub(super) const TAGS: ApiCollection = ApiCollection::new("/v2/tags", "tags", "tag");

pub(super) fn tags(body: &Value) -> impl Iterator<Item = &str> {
    let tags = body["tags"].as_array().into_iter().flatten();
    tags.filter_map(Value::as_str)
}

/// Returns the tag that all droplets of a region share, and by which their firewall selects them.
pub(super) fn shared_tag(owner: &Owner, region: &str) -> String {
    let labels = labels::network_part_labels(owner, region, IdempotencyKey(0));
    labels::encode_word(&labels.to_map())
}

/// Returns the tag by which a firewall selects its droplets: all droplets of its region, or those with one role.
pub(super) fn firewall_tag(owner: &Owner, firewall: &ResourceId) -> String {
    if role_of_firewall(firewall).is_none() {
        return shared_tag(owner, region_of(firewall));
    }
    let labels = OwnershipLabels {
        owner: owner.clone(),
        id: firewall.clone(),
        // Like every tag that droplets share, this one is deleted with the network.
        kind: Kind::Network,
        fingerprint: 0,
        key: IdempotencyKey(0),
    };
    labels::encode_word(&labels.to_map())
}

/// Converts the labels in a tag's name to those of the tag object, which always belongs to its region's network.
pub(super) fn network_labels(label_map: LabelMap) -> LabelMap {
    let Some(mut labels) = OwnershipLabels::from_map(&label_map) else {
        return label_map;
    };
    let region = label_map.get(labels::REGION).map(String::as_str);
    let region = region.unwrap_or_else(|| region_of(&labels.id));
    labels.id = labels::network_id(&labels.owner, region);
    labels.kind = Kind::Network;
    labels.to_map()
}
