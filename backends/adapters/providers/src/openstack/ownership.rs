//! Ownership labels of OpenStack's objects.
//!
//! Servers store them in metadata, whose keys cannot contain a slash. Key pairs store them in the name, without colons.
//! All other objects store them in the description.

use super::responses::if_readable;
use crate::cloud::LabelMap;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::IdempotencyKey;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

/// The fields that say who owns an object of any kind, and whether it is complete.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct LabeledObject {
    #[serde(deserialize_with = "if_readable")]
    pub(super) name: Option<String>,
    #[serde(deserialize_with = "if_readable")]
    description: Option<String>,
    /// Only servers have this. Other programs may store any value in it.
    #[serde(deserialize_with = "if_readable")]
    metadata: Option<Map<String, Value>>,
    /// Only key pairs have this.
    #[serde(deserialize_with = "if_readable")]
    public_key: Option<String>,
    /// Only networks have this.
    #[serde(deserialize_with = "if_readable")]
    subnets: Option<Vec<IgnoredAny>>,
}

impl LabeledObject {
    pub(super) fn read(body: &Value) -> Self {
        Self::deserialize(body).unwrap_or_default()
    }

    pub(super) fn labels(&self) -> LabelMap {
        if let Some(metadata) = &self.metadata {
            let pairs = metadata.iter().filter_map(|(name, value)| {
                let suffix = name.strip_prefix("quorate.dev:");
                let name = suffix.map_or_else(|| name.clone(), |it| format!("quorate.dev/{it}"));
                Some((name, value.as_str()?.to_owned()))
            });
            return pairs.collect();
        }
        if self.public_key.is_some() {
            return description_labels(&self.name.as_deref().unwrap_or_default().replace(' ', ":"));
        }
        description_labels(self.description.as_deref().unwrap_or_default())
    }

    /// Returns the ownership labels, if `owner` created the object.
    pub(super) fn labels_from(&self, owner: &Owner) -> Option<OwnershipLabels> {
        OwnershipLabels::from_map(&self.labels()).filter(|labels| labels.owner == *owner)
    }

    /// Whether Quorate created the object, and it is unfinished or belongs to another object.
    pub(super) fn is_dependent(&self) -> bool {
        // A network is also unfinished if its subnet has been deleted.
        let no_subnet = self.subnets.as_ref().is_some_and(Vec::is_empty);
        self.labels()
            .get(labels::FINGERPRINT)
            .is_some_and(|fingerprint| no_subnet || fingerprint.bytes().all(|digit| digit == b'0'))
    }
}

/// Decodes the labels in the first word of a description.
pub(super) fn description_labels(description: &str) -> LabelMap {
    let word = description.split(' ').next();
    word.and_then(labels::decode_word).unwrap_or_default()
}

/// Converts labels to server metadata.
pub(super) fn metadata(label_map: &LabelMap) -> LabelMap {
    let pairs = label_map.iter();
    pairs
        .map(|(name, value)| (name.replacen('/', ":", 1), value.clone()))
        .collect()
}

fn dependent_labels(owner: &Owner, region: &str, key: u64) -> String {
    let labels = labels::network_part_labels(owner, region, IdempotencyKey(key));
    labels::encode_word(&labels.to_map())
}

pub(super) fn dependent_description(owner: &Owner, region: &str) -> String {
    dependent_labels(owner, region, 0)
}

/// Returns the name of a region's key pair. `key_hash` distinguishes different public keys.
pub(super) fn key_pair_name(owner: &Owner, region: &str, key_hash: u64) -> String {
    dependent_labels(owner, region, key_hash).replace(':', " ")
}
