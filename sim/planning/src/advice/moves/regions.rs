//! The regions where a change could put machines.

use super::add;
use super::processors::has_arm;
use crate::advice::PatchOperation;
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, ProviderKind};
use quorate_model::catalog;
use serde_json::json;
use std::collections::BTreeSet;

/// Images for x86 processors whose names the vendors keep stable.
const IMAGES: [(ProviderKind, &str); 5] = [
    (ProviderKind::Hetzner, "ubuntu-24.04"),
    (
        ProviderKind::Aws,
        "resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id",
    ),
    (
        ProviderKind::Gcp,
        "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64",
    ),
    (
        ProviderKind::Azure,
        "Canonical:ubuntu-24_04-lts:server:latest",
    ),
    (ProviderKind::Digitalocean, "ubuntu-24-04-x64"),
];

/// A region in which a change may add machines, with the image that they would run.
#[derive(Debug, Clone)]
pub(super) struct CandidateRegion {
    pub(super) provider: String,
    pub(super) kind: ProviderKind,
    pub(super) region: String,
    pub(super) image: String,
    /// Whether the image is for ARM processors.
    pub(super) is_arm: bool,
    /// The operation that adds the provider, if the manifest does not have it yet.
    pub(super) add_provider: Option<PatchOperation>,
}

/// Returns sentences that say at which providers the advice adds machines, and which allowed providers it cannot use.
#[must_use]
pub fn provider_limits(manifest: &Manifest, data: &PlanningData) -> String {
    let considered: BTreeSet<ProviderKind> = candidate_regions(manifest, data)
        .iter()
        .map(|it| it.kind)
        .collect();
    let unusable = &data.terms.allowed_providers - &considered;
    let [considered, unusable] = [considered, unusable].map(|kinds| {
        let names: Vec<String> = kinds.iter().map(ToString::to_string).collect();
        names.join(", ")
    });
    let limit = if considered.is_empty() {
        "No new machines were considered".to_owned()
    } else {
        format!("New machines were considered only at {considered}")
    };
    let cause = if unusable.is_empty() {
        String::new()
    } else {
        format!(" Quorate knows no region and image for new machines at {unusable}.")
    };
    format!("{limit}; use --provider to list all providers that you allow.{cause}")
}

/// One region for each allowed provider.
pub(super) fn candidate_regions(manifest: &Manifest, data: &PlanningData) -> Vec<CandidateRegion> {
    let spec = &manifest.spec;
    let mut regions: Vec<CandidateRegion> = Vec::new();
    for pool in spec.node_pools.iter().filter(|pool| pool.hosts.is_empty()) {
        let provider = spec.providers.iter().find(|one| one.name == pool.provider);
        let (Some(provider), Some(region), Some(image)) = (provider, &pool.region, &pool.image)
        else {
            continue;
        };
        if !regions.iter().any(|place| place.provider == pool.provider) {
            regions.push(CandidateRegion {
                provider: pool.provider.clone(),
                kind: provider.kind,
                region: region.clone(),
                image: image.clone(),
                is_arm: pool
                    .machine_type
                    .as_deref()
                    .is_some_and(|name| has_arm(provider.kind, name)),
                add_provider: None,
            });
        }
    }
    let in_use: Vec<CandidateRegion> = regions.clone();
    regions.retain(|place| !data.terms.excludes(place.kind));
    for (kind, image) in IMAGES {
        let is_used = in_use.iter().any(|place| place.kind == kind);
        if is_used || !data.terms.allowed_providers.contains(&kind) {
            continue;
        }
        let Some(region) = nearest_region(kind, &in_use, data) else {
            continue;
        };
        let declared = spec.providers.iter().find(|it| it.kind == kind);
        let name = declared.map_or_else(|| kind.to_string(), |it| it.name.clone());
        let operation = add("/spec/providers/-", json!({"name": name, "type": kind}));
        regions.push(CandidateRegion {
            add_provider: declared.is_none().then_some(operation),
            provider: name,
            kind,
            region,
            image: image.to_owned(),
            is_arm: false,
        });
    }
    regions
}

/// Among a cloud's regions that have prices, returns the nearest to the regions in use.
fn nearest_region(
    kind: ProviderKind,
    in_use: &[CandidateRegion],
    data: &PlanningData,
) -> Option<String> {
    let regions = catalog::regions(kind).iter();
    // DigitalOcean has one price list for all regions.
    let is_uniform = kind == ProviderKind::Digitalocean;
    let regions = regions.filter(|region| is_uniform || data.machines.covers(kind, region.name));
    let total_rtt = |region: &&catalog::Region| -> u64 {
        let rtt_from = |place: &CandidateRegion| {
            catalog::rtt((place.kind, &place.region), (kind, region.name))
                .rtt
                .0
        };
        in_use.iter().map(rtt_from).sum()
    };
    regions
        .min_by_key(total_rtt)
        .map(|region| region.name.to_owned())
}
