//! Finds problems that a cloud would reject in any account. Needs no credentials and sends no requests.

use super::account_check::{AccountInventory, problem};
use super::{MachineTypeOffer, VendorApi};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::resource::{Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;

/// Runs the preflight check against an empty account that offers every desired region and machine type.
pub(crate) fn offline_problems<V: VendorApi>(desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
    let (mut regions, mut types, mut images) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for resource in desired {
        if let ResourceSpec::Network { region, .. } | ResourceSpec::Machine { region, .. } =
            &resource.spec
        {
            regions.insert(region);
        }
        if let ResourceSpec::Machine {
            machine_type,
            image,
            creation,
            ..
        } = &resource.spec
        {
            types.extend(creation.further_types.iter().chain([machine_type]));
            images.insert(image);
        }
    }
    let offer = |name: &String| MachineTypeOffer {
        name: name.clone(),
        architecture: None,
        regions: None,
    };
    let account = AccountInventory::<V> {
        regions: regions.into_iter().cloned().collect(),
        types: Some(types.into_iter().map(offer).collect()),
        names: BTreeMap::new(),
        networks: BTreeMap::new(),
        machine_regions: BTreeMap::new(),
        vendor: PhantomData,
    };
    let mut problems = account.network_size_problems(desired);
    // The machines of a pool have the same problems.
    let mut pools = BTreeSet::new();
    let distinct = desired.iter().filter(|it| {
        !matches!(it.spec, ResourceSpec::Machine { .. }) || pools.insert(it.id.pool())
    });
    problems.extend(distinct.flat_map(|it| account.problems_of(it)));
    for image in images.into_iter().filter(|it| !V::supports_image(it)) {
        let what = format!(
            "image {image}: Quorate cannot use it at {}",
            V::DIALECT.vendor
        );
        problems.push(problem(what, V::IMAGE_FIX));
    }
    problems
}
