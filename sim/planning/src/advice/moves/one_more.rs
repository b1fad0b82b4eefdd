//! Adds one node of a role in a region, to the existing pool or to a new one.

use super::processors::has_arm;
use super::regions::CandidateRegion;
use super::{add, replace};
use crate::advice::PatchOperation;
use crate::data::PlanningData;
use quorate_manifest::manifest::{Manifest, NodePool, Resources, Role};
use quorate_manifest::units::Bytes;
use quorate_model::catalog;
use serde_json::json;

/// Returns the region's cheapest machine type that has at least `minimum` and can run the region's image. `disk` is the
/// minimum size of the system disk that comes with the type.
pub(super) fn cheapest_machine(
    region: &CandidateRegion,
    minimum: Resources,
    disk: Option<Bytes>,
    data: &PlanningData,
) -> Option<String> {
    let offered = data.machines.in_region(region.kind, &region.region);
    let offered = offered.filter(|row| {
        let is_still_sold =
            catalog::successor(region.kind, &row.machine_type, &region.region).is_none();
        is_still_sold && has_arm(region.kind, &row.machine_type) == region.is_arm
    });
    let large_enough = offered.filter(|row| {
        let machine = catalog::machine(region.kind, &row.machine_type);
        let has_disk = disk.is_none() || region.kind.included_disk(&row.machine_type) >= disk;
        has_disk
            && machine.is_some_and(|size| size.cpu >= minimum.cpu && size.memory >= minimum.memory)
    });
    let cheapest = large_enough.min_by(|a, b| a.monthly.total_cmp(&b.monthly));
    cheapest.map(|row| row.machine_type.clone())
}

/// The CPU and memory of one machine of a pool, or zero if they are unknown.
pub(super) fn capacity(manifest: &Manifest, pool: &NodePool) -> Resources {
    let provider = manifest
        .spec
        .providers
        .iter()
        .find(|one| one.name == pool.provider);
    let size = provider.zip(pool.machine_type.as_ref());
    let size = size.and_then(|(provider, name)| catalog::machine(provider.kind, name));
    pool.capacity.or(size).unwrap_or_default()
}

/// The pools with a role and their indices, except those with `count: 0`.
pub(super) fn pools_with_role(
    manifest: &Manifest,
    role: Role,
) -> impl Iterator<Item = (usize, &NodePool)> {
    let pools = manifest.spec.node_pools.iter().enumerate();
    pools.filter(move |(_, pool)| pool.roles.contains(&role) && pool.count != Some(0))
}

/// Adds a node of `role` to the provider's pool, or to a copy of `template`. Returns the patch and a new pool's name.
pub(super) fn one_more(
    manifest: &Manifest,
    data: &PlanningData,
    region: &CandidateRegion,
    role: Role,
    template: &NodePool,
) -> Option<(Vec<PatchOperation>, Option<String>)> {
    let existing =
        pools_with_role(manifest, role).find(|(_, pool)| pool.provider == region.provider);
    if let Some((at, pool)) = existing {
        let count = pool.count?;
        let path = format!("/spec/nodePools/{at}/count");
        return Some((vec![replace(path, json!(count + 1))], None));
    }
    let machine = cheapest_machine(region, capacity(manifest, template), None, data)?;
    let prefix = match role {
        Role::ControlPlane => "control",
        Role::Worker => "workers",
        Role::LoadBalancer => "lb",
    };
    let name = format!("{prefix}-{}", region.provider);
    if name.len() > 20
        || manifest
            .spec
            .node_pools
            .iter()
            .any(|pool| pool.name == name)
    {
        return None;
    }
    let mut patch: Vec<PatchOperation> = region.add_provider.clone().into_iter().collect();
    patch.push(add(
        "/spec/nodePools/-",
        json!({"name": name, "provider": region.provider, "region": region.region,
               "machineType": machine, "image": region.image, "count": 1, "roles": [role],
               "disks": template.disks}),
    ));
    Some((patch, Some(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::ProviderKind;
    use quorate_manifest::units::Cpu;

    #[test]
    fn cheapest_machine_runs_the_image() {
        let data = PlanningData::built_in();
        let least = Resources {
            cpu: Cpu(2_000),
            memory: Bytes(4 << 30),
        };
        for (is_arm, expected) in [(false, "t3a.medium"), (true, "t4g.medium")] {
            let place = CandidateRegion {
                provider: "aws".to_owned(),
                kind: ProviderKind::Aws,
                region: "us-east-1".to_owned(),
                image: "an image".to_owned(),
                is_arm,
                add_provider: None,
            };
            let found = cheapest_machine(&place, least, None, &data);
            assert_eq!(found.as_deref(), Some(expected));
        }
    }
}
