//! The labels that say who owns a resource at a provider, and which spec it was created from.
//!
//! All vendors allow these names and values: at most 63 characters, no slash in a value.

mod region;
mod word;

pub use region::{firewall_id, network_id, network_part_labels, region_of};
pub use word::{decode_word, encode_word};

use crate::Owner;
use quorate_manifest::manifest::Role;
use quorate_model::call::IdempotencyKey;
use quorate_model::resource::{Kind, ResourceId};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The cluster's name.
pub const CLUSTER: &str = "quorate.dev/cluster";
/// The cluster's identity: 16 hexadecimal digits.
pub const UID: &str = "quorate.dev/uid";
/// The provider instance, by its name in the manifest.
pub const PROVIDER: &str = "quorate.dev/provider";
/// The resource's id, with `_` for `/`.
pub const ID: &str = "quorate.dev/id";
/// The kind of resource.
pub const KIND: &str = "quorate.dev/kind";
/// The fingerprint of the spec that the resource was created from: 16 hexadecimal digits.
pub const FINGERPRINT: &str = "quorate.dev/fingerprint";
/// The idempotency key of the call that created the resource: 16 hexadecimal digits.
pub const KEY: &str = "quorate.dev/key";

/// A machine's public host key.
pub const HOST_KEY: &str = "quorate.dev/host-key";
/// The name of a machine's firewall.
pub const FIREWALL: &str = "quorate.dev/firewall";

/// The prefix of the labels that record which of an object's tags come from the manifest. A number follows it.
pub const TAG_KEYS: &str = "quorate.dev/tags-";

/// The region of a machine, for vendors that do not show it elsewhere.
pub const REGION: &str = "quorate.dev/region";

/// The ownership labels of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnershipLabels {
    /// The cluster and the provider instance.
    pub owner: Owner,
    /// The id of the resource.
    pub id: ResourceId,
    /// The kind of the resource.
    pub kind: Kind,
    /// The fingerprint of the spec that the resource was created from.
    pub fingerprint: u64,
    /// The idempotency key of the call that created the resource.
    pub key: IdempotencyKey,
}

impl OwnershipLabels {
    /// Returns the labels as a map from name to value.
    #[must_use]
    pub fn to_map(&self) -> BTreeMap<String, String> {
        let kind = serde_json::to_value(self.kind).expect("a kind is plain data");
        let kind = kind.as_str().expect("a kind is a word").to_owned();
        let pairs = [
            (CLUSTER, self.owner.cluster.clone()),
            (UID, format!("{:016x}", self.owner.uid)),
            (PROVIDER, self.owner.provider.clone()),
            (ID, self.id.as_str().replace('/', "_")),
            (KIND, kind),
            (FINGERPRINT, format!("{:016x}", self.fingerprint)),
            (KEY, self.key.to_string()),
        ];
        pairs
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect()
    }

    /// Parses the labels. Returns `None` if a label is missing or malformed.
    #[must_use]
    pub fn from_map(pairs: &BTreeMap<String, String>) -> Option<Self> {
        let hex = |name| u64::from_str_radix(pairs.get(name)?, 16).ok();
        Some(Self {
            owner: Owner {
                cluster: pairs.get(CLUSTER)?.clone(),
                uid: hex(UID)?,
                provider: pairs.get(PROVIDER)?.clone(),
            },
            id: ResourceId::new(pairs.get(ID)?.replace('_', "/")),
            kind: parse_variant(pairs.get(KIND)?)?,
            fingerprint: hex(FINGERPRINT)?,
            key: IdempotencyKey(hex(KEY)?),
        })
    }
}

/// The label of machines with this role.
#[must_use]
pub fn role_label(role: Role) -> &'static str {
    match role {
        Role::ControlPlane => "quorate.dev/role-cp",
        Role::Worker => "quorate.dev/role-worker",
        Role::LoadBalancer => "quorate.dev/role-lb",
    }
}

/// The ID prefixes of a region's firewall and of the additional per-role firewalls. They are short, because an ID has
/// to fit into a label.
const REGION_FIREWALL: &str = "/firewall.";
const ROLE_FIREWALLS: [(Role, &str); 2] = [
    (Role::ControlPlane, "/firewall-cp."),
    (Role::LoadBalancer, "/firewall-lb."),
];

/// Returns the ID of the additional firewall for machines with `role`. `region` is the ID of the region's firewall.
///
/// # Panics
/// If machines with this role have no ports of their own.
#[must_use]
pub fn role_firewall(region: &ResourceId, role: Role) -> ResourceId {
    let mut firewalls = ROLE_FIREWALLS.iter();
    let (_, prefix) = firewalls
        .find(|(firewalls, _)| *firewalls == role)
        .unwrap_or_else(|| panic!("there is no firewall for {role:?}"));
    ResourceId::new(region.as_str().replacen(REGION_FIREWALL, prefix, 1))
}

/// If `id` is a per-role firewall, returns the ID of the region's firewall and the role.
#[must_use]
pub fn role_of_firewall(id: &ResourceId) -> Option<(ResourceId, Role)> {
    let path = id.as_str();
    let mut firewalls = ROLE_FIREWALLS.iter();
    let (role, prefix) = firewalls.find(|(_, prefix)| path.contains(prefix))?;
    let region = ResourceId::new(path.replacen(prefix, REGION_FIREWALL, 1));
    Some((region, *role))
}

fn parse_variant<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_value(serde_json::Value::String(text.to_owned())).ok()
}

/// The name of a resource at its provider: letters, digits and hyphens.
#[must_use]
pub fn object_name(id: &ResourceId) -> String {
    id.as_str().replace(['/', '.'], "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_firewalls_are_distinguished_from_region_firewalls() {
        let region = ResourceId::new("shop/firewall.htz/fsn1");
        assert_eq!(role_of_firewall(&region), None);
        for role in [Role::ControlPlane, Role::LoadBalancer] {
            let id = role_firewall(&region, role);
            assert_eq!(role_of_firewall(&id), Some((region.clone(), role)));
        }
        let longest = format!("{}/firewall.{}/fsn1", "c".repeat(28), "p".repeat(15));
        let longest = role_firewall(&ResourceId::new(longest), Role::LoadBalancer);
        assert!(longest.as_str().len() <= 63, "it fits into a label");
    }

    #[test]
    fn ownership_labels_survive_a_round_trip() {
        let labels = OwnershipLabels {
            owner: Owner {
                cluster: "shop".to_owned(),
                uid: 7,
                provider: "htz".to_owned(),
            },
            id: ResourceId::new("shop/network.htz/fsn1"),
            kind: Kind::Network,
            fingerprint: u64::MAX,
            key: IdempotencyKey(0x1234),
        };
        let pairs = labels.to_map();
        assert_eq!(pairs[ID], "shop_network.htz_fsn1");
        assert_eq!(pairs[UID], "0000000000000007");
        assert!(pairs.values().all(|value| value.len() <= 63));
        assert_eq!(OwnershipLabels::from_map(&pairs), Some(labels.clone()));
        for missing in pairs.keys() {
            let mut fewer = pairs.clone();
            fewer.remove(missing);
            assert_eq!(OwnershipLabels::from_map(&fewer), None, "without {missing}");
        }
        assert_eq!(object_name(&labels.id), "shop-network-htz-fsn1");
    }
}
