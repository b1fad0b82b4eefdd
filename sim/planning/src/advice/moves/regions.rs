//! The regions where a change could put machines.

use super::add;
use super::processors::has_arm;
use crate::advice::PatchOperation;
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, ProviderKind};
use quorate_model::catalog;
use serde_json::json;

/// Images whose names the vendors do not change, for x86 processors.
const IMAGES: [(ProviderKind, &str); 3] = [
    (ProviderKind::Hetzner, "ubuntu-24.04"),
    (
        ProviderKind::Aws,
        "resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id",
    ),
    (
        ProviderKind::Gcp,
        "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64",
    ),
];

/// A region where machines could be.
#[derive(Debug, Clone)]
pub(super) struct CandidateRegion {
    pub(super) provider: String,
    pub(super) kind: ProviderKind,
    pub(super) region: String,
    pub(super) image: String,
    /// Whether the image is for ARM processors.
    pub(super) arm: bool,
    /// Adds the provider, if the manifest does not have it yet.
    pub(super) new: Option<PatchOperation>,
}

pub(super) fn places(manifest: &Manifest, data: &PlanningData) -> Vec<CandidateRegion> {
    let spec = &manifest.spec;
    let mut places: Vec<CandidateRegion> = Vec::new();
    for pool in spec.node_pools.iter().filter(|pool| pool.hosts.is_empty()) {
        let provider = spec.providers.iter().find(|one| one.name == pool.provider);
        let (Some(provider), Some(region), Some(image)) = (provider, &pool.region, &pool.image)
        else {
            continue;
        };
        if !places.iter().any(|place| place.provider == pool.provider) {
            places.push(CandidateRegion {
                provider: pool.provider.clone(),
                kind: provider.kind,
                region: region.clone(),
                image: image.clone(),
                arm: pool
                    .machine_type
                    .as_deref()
                    .is_some_and(|name| has_arm(provider.kind, name)),
                new: None,
            });
        }
    }
    let known: Vec<CandidateRegion> = places.clone();
    for (kind, image) in IMAGES {
        let there = spec.providers.iter().any(|provider| provider.kind == kind);
        let region = nearest_region(kind, &known, data).filter(|_| !there);
        let Some(region) = region else { continue };
        let name = serde_json::to_value(kind).expect("a name");
        let name = name.as_str().expect("a name").to_owned();
        places.push(CandidateRegion {
            new: Some(add(
                "/spec/providers/-",
                json!({"name": name, "type": name}),
            )),
            provider: name,
            kind,
            region,
            image: image.to_owned(),
            arm: false,
        });
    }
    places
}

/// The region of a cloud that is nearest to the regions in use, among those with prices.
fn nearest_region(
    kind: ProviderKind,
    known: &[CandidateRegion],
    data: &PlanningData,
) -> Option<String> {
    let regions = catalog::regions(kind).iter();
    let regions = regions.filter(|region| data.machines.covers(kind, region.name));
    let way = |region: &&catalog::Region| -> u64 {
        let to = |place: &CandidateRegion| {
            catalog::rtt((place.kind, &place.region), (kind, region.name))
                .rtt
                .0
        };
        known.iter().map(to).sum()
    };
    regions.min_by_key(way).map(|region| region.name.to_owned())
}
