//! Detects a region that switches between Quorate's network and existing subnets. Such a manifest is refused: old and
//! new machines would have no route to each other's private addresses, and a firewall may be tied to its network.

use super::FixedSetting;
use crate::call::ProviderResource;
use crate::observation::Observation;
use crate::resource::{Kind, ResourceId};
use quorate_manifest::manifest::{Manifest, Provider};
use std::collections::{BTreeMap, BTreeSet};

/// A region in which a manifest has node pools or settings, at a provider that can use existing subnets.
struct UsedRegion<'a> {
    cluster: &'a str,
    provider: &'a Provider,
    name: &'a str,
}

impl UsedRegion<'_> {
    fn uses_existing_subnets(&self) -> bool {
        self.provider.uses_existing_subnets(self.name)
    }

    fn underlay(&self) -> String {
        format!("{}/{}", self.provider.name, self.name)
    }

    fn id(&self, kind: &str) -> ResourceId {
        ResourceId::new(format!("{}/{kind}.{}", self.cluster, self.underlay()))
    }

    /// Returns the error for a region that switches to the kind of network that the manifest now has.
    fn refusal(&self) -> FixedSetting {
        let (provider, region) = (&self.provider.name, self.name);
        let managed = format!("Quorate's own network for {provider} in {region}");
        let existing = format!("existing subnets for {provider} in {region}");
        let (running, desired, undo) = if self.uses_existing_subnets() {
            (managed, "existing subnets", "remove")
        } else {
            (existing, "Quorate's own network", "restore")
        };
        FixedSetting {
            field: "the network of a region",
            running,
            desired: desired.to_owned(),
            remedy: Some(format!(
                "{undo} the subnets in `regions.{region}` of provider {provider}, add a second provider with \
                 the new settings, and move the node pools there"
            )),
        }
    }
}

fn used_regions(manifest: &Manifest) -> BTreeMap<(&str, &str), UsedRegion<'_>> {
    let mut regions = BTreeMap::new();
    let providers = manifest.spec.providers.iter();
    for provider in providers.filter(|it| it.kind.has_region_settings()) {
        let pools = manifest.spec.node_pools.iter();
        let pools = pools.filter(|it| it.provider == provider.name && it.hosts.is_empty());
        let names = pools.filter_map(|it| it.region.as_deref());
        // A region with subnets but no node pools counts too, because the provider's adapter already uses those
        // subnets.
        let names = names.chain(provider.regions.keys().map(String::as_str));
        regions.extend(names.map(|name| {
            let region = UsedRegion {
                cluster: &manifest.metadata.name,
                provider,
                name,
            };
            ((provider.name.as_str(), name), region)
        }));
    }
    regions
}

/// Returns a refusal for each region whose network has changed since the `previous` manifest. `created` lists the
/// journal's resources: a region whose network was never created (a policy denied it) may switch to existing subnets.
#[must_use]
pub fn switched_networks(
    previous: &Manifest,
    desired: &Manifest,
    created: &BTreeSet<ResourceId>,
) -> Vec<FixedSetting> {
    let previous_regions = used_regions(previous);
    let switched = used_regions(desired).into_iter().filter(|(key, region)| {
        let had_subnets = previous_regions
            .get(key)
            .map(UsedRegion::uses_existing_subnets);
        let has_network = created.contains(&region.id("network"));
        if region.uses_existing_subnets() {
            had_subnets == Some(false) && has_network
        } else {
            had_subnets == Some(true) && !has_network && created.contains(&region.id("firewall"))
        }
    });
    switched.map(|(_, region)| region.refusal()).collect()
}

/// Like [`switched_networks`], for a cluster whose previous manifest is unknown.
pub(super) fn switched_observed_networks(
    observed: &Observation,
    desired: &Manifest,
) -> Vec<FixedSetting> {
    let regions = used_regions(desired).into_values();
    let switched = regions.filter(|region| {
        let Some(Ok(list)) = observed.providers.get(&region.provider.name) else {
            return false;
        };
        let (network, firewall) = (region.id("network"), region.id("firewall"));
        let is_listed = |id: &ResourceId| list.iter().any(|it| it.id == *id);
        if region.uses_existing_subnets() {
            return is_listed(&network);
        }
        // A network that the journal records may be missing only because the provider's list is out of date.
        let has_network = is_listed(&network) || observed.history.created.contains(&network);
        !has_network && is_listed(&firewall) && list.iter().any(|it| runs_in(it, region, observed))
    });
    switched.map(|region| region.refusal()).collect()
}

/// Whether a listed resource is a machine in this region.
fn runs_in(listed: &ProviderResource, region: &UsedRegion<'_>, observed: &Observation) -> bool {
    let peer = observed.history.peers.get(&listed.id);
    let listed_region = listed.fields.get("region");
    listed.kind == Kind::Machine
        && (listed_region.is_some_and(|it| it == region.name)
            || peer.is_some_and(|it| it.underlay == region.underlay()))
}
