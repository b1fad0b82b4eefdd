//! The resources that a provider instance has once per region: a network, a firewall, and auxiliary objects of the
//! network, which only the adapter knows.

use super::OwnershipLabels;
use crate::Owner;
use quorate_model::call::IdempotencyKey;
use quorate_model::resource::{Kind, ResourceId};

fn regional_id(kind: &str, owner: &Owner, region: &str) -> ResourceId {
    let Owner {
        cluster, provider, ..
    } = owner;
    ResourceId::new(format!("{cluster}/{kind}.{provider}/{region}"))
}

/// The id of a region's network.
#[must_use]
pub fn network_id(owner: &Owner, region: &str) -> ResourceId {
    regional_id("network", owner, region)
}

/// The id of a region's firewall.
#[must_use]
pub fn firewall_id(owner: &Owner, region: &str) -> ResourceId {
    regional_id("firewall", owner, region)
}

/// The region of a network or firewall.
#[must_use]
pub fn region_of(id: &ResourceId) -> &str {
    let path = id.as_str();
    path.rsplit_once('/').map_or(path, |(_, region)| region)
}

/// Returns the labels of a resource that belongs to its region's network. Their fingerprint matches no spec.
#[must_use]
pub fn network_part_labels(owner: &Owner, region: &str, key: IdempotencyKey) -> OwnershipLabels {
    OwnershipLabels {
        owner: owner.clone(),
        id: network_id(owner, region),
        kind: Kind::Network,
        fingerprint: 0,
        key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regional_ids_match_those_of_the_engine() {
        let owner = Owner {
            cluster: "shop".to_owned(),
            uid: 1,
            provider: "htz".to_owned(),
        };
        let network = network_id(&owner, "fsn1");
        assert_eq!(network.as_str(), "shop/network.htz/fsn1");
        assert_eq!(region_of(&network), "fsn1");
        assert_eq!(
            firewall_id(&owner, "fsn1").as_str(),
            "shop/firewall.htz/fsn1"
        );
    }
}
