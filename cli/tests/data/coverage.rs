//! Tests that every machine type that Quorate itself suggests has a price.

use crate::harness::{assert_exit, quorate, root, split};
use quorate_manifest::manifest::{Manifest, ProviderKind, load};
use quorate_model::catalog;
use quorate_planning::data::PlanningData;
use std::collections::BTreeSet;
use std::fs;

/// Returns the machine types of a manifest's cloud pools, each with the provider kind and region of its pool.
fn machine_types(manifest: &Manifest) -> Vec<(ProviderKind, String, String)> {
    let mut types = Vec::new();
    for pool in &manifest.spec.node_pools {
        let mut providers = manifest.spec.providers.iter();
        let kind = providers.find(|it| it.name == pool.provider).unwrap().kind;
        let region = pool
            .region
            .as_ref()
            .filter(|_| !catalog::regions(kind).is_empty());
        for name in pool.machine_type.iter().chain(&pool.machine_types) {
            types.extend(region.map(|region| (kind, region.clone(), name.clone())));
        }
    }
    types
}

#[test]
fn every_type_of_init_has_a_price_in_every_region() {
    use ProviderKind::{Aws, Azure, Digitalocean, Exoscale, Gcp, Hetzner, Oci, Verda};
    let (data, dir) = (PlanningData::built_in(), tempfile::tempdir().unwrap());
    let all = |kind| {
        catalog::regions(kind)
            .iter()
            .map(|region| region.name)
            .collect::<Vec<_>>()
    };
    // `init` chooses the same types in all regions of a group, so it runs only for the first region.
    let mut groups: Vec<_> = [Azure, Digitalocean, Exoscale, Gcp, Oci, Verda]
        .map(|kind| (kind, all(kind)))
        .into();
    for kind in [Aws, Hetzner] {
        groups.extend(all(kind).into_iter().map(|region| (kind, vec![region])));
    }
    let mut missing = BTreeSet::new();
    for (kind, regions) in groups {
        for size in ["small", "medium", "large"] {
            let file = dir.path().join(format!("{}-{size}.yaml", regions[0]));
            let flags = format!("--provider {kind} --region {} --size {size}", regions[0]);
            let init = quorate(&[vec!["init", file.to_str().unwrap()], split(&flags)].concat());
            assert_exit(&init, 0);
            let manifest = load(&fs::read(&file).unwrap(), None).manifest.unwrap();
            for (_, _, name) in machine_types(&manifest) {
                let unpriced = regions
                    .iter()
                    .filter(|it| data.machines.find(kind, it, &name).is_none());
                missing.extend(unpriced.map(|region| format!("{region} {name}")));
            }
        }
    }
    assert_eq!(missing, BTreeSet::new());
}

#[test]
fn every_type_of_the_examples_has_a_price() {
    let (data, mut seen) = (PlanningData::built_in(), 0);
    let scenarios = root().join("scenarios");
    let dirs = [scenarios.join("manifests"), scenarios].map(|it| fs::read_dir(it).unwrap());
    for path in dirs
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path())
    {
        let text = fs::read_to_string(&path).unwrap_or_default();
        let manifest = text
            .contains("machineType")
            .then(|| load(text.as_bytes(), None).manifest);
        for (kind, region, name) in manifest.flatten().iter().flat_map(machine_types) {
            let price = data.machines.find(kind, &region, &name);
            assert!(price.is_some(), "{}: {name} in {region}", path.display());
            seen += 1;
        }
    }
    assert!(seen > 30, "{seen}");
}
