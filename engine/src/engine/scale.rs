//! Autoscaled pools: they grow while pods cannot be placed, and shrink when a node's pods fit
//! elsewhere.
//!
//! Sizes are not in the journal: after a crash they are restored from the machines that exist.

use super::surge::surge;
use crate::call::NodeView;
use crate::copies::{Copies, Disruption};
use crate::manifest::{Manifest, Role};
use crate::observation::Observation;
use crate::resource::ResourceId;
use crate::seam::Notice;
use crate::time::{Span, Time};
use crate::topology::TopologyInputs;
use std::collections::{BTreeMap, BTreeSet};

/// How long a node must be idle before it is removed (Cluster Autoscaler's default).
const IDLE_BEFORE_REMOVAL: Span = Span::from_secs(600);

/// A node with more load than this, in thousandths, is never removed (Cluster Autoscaler's
/// default).
const LOAD_MAX_PERMILLE: u32 = 500;

/// Nodes added at once. Several pods may fit on one node, and the next observation shows if more
/// are needed.
const GROWTH_MAX: u32 = 2;

/// Sizes of autoscaled pools.
#[derive(Debug, Clone, Default)]
pub(super) struct Scaling {
    sizes: BTreeMap<String, u32>,
    retired: BTreeSet<ResourceId>,
    idle_since: BTreeMap<ResourceId, Time>,
    /// The sizes come from an observation, not only from the manifest.
    restored: bool,
}

impl Scaling {
    pub(super) fn of(manifest: &Manifest) -> Self {
        Self {
            sizes: bounds(manifest).map(|(pool, min, _)| (pool, min)).collect(),
            ..Self::default()
        }
    }

    pub(super) fn with_manifest(&self, manifest: &Manifest) -> Self {
        let mut next = Self::of(manifest);
        for (pool, size) in &mut next.sizes {
            *size = self.sizes.get(pool).copied().unwrap_or(*size);
        }
        next
    }

    pub(super) fn sizes(&self) -> BTreeMap<String, u32> {
        self.sizes.clone()
    }

    pub(super) fn retired(&self) -> BTreeSet<ResourceId> {
        self.retired.clone()
    }

    /// Adjusts the sizes to an observation, and returns what changed.
    pub(super) fn adjust(
        &mut self,
        now: Time,
        observed: &Observation,
        manifest: &Manifest,
    ) -> Vec<Notice> {
        let Some(cluster) = observed.cluster() else {
            return Vec::new();
        };
        if !std::mem::replace(&mut self.restored, true) {
            self.restore_sizes(observed, manifest);
        }
        let listed: BTreeSet<&ResourceId> = observed
            .listed()
            .map(|(_, observed)| &observed.id)
            .collect();
        self.retired.retain(|id| listed.contains(id));
        let nodes: Vec<&NodeView> = cluster.nodes.iter().filter(|n| !n.control_plane).collect();
        if cluster.pending_pods > 0 {
            self.idle_since.clear();
            return self
                .grow(cluster.pending_pods, &nodes, manifest)
                .into_iter()
                .collect();
        }
        let copies = Copies::of(cluster);
        self.shrink(now, &nodes, manifest, &copies)
            .into_iter()
            .collect()
    }

    /// Restores the sizes that an earlier engine had reached. Surge nodes of an upgrade do not
    /// count. If the upgrade had not created them yet, a pool may come out too small, and grows
    /// again later.
    fn restore_sizes(&mut self, observed: &Observation, manifest: &Manifest) {
        let extra = surge(manifest, &TopologyInputs::default(), observed);
        for (pool, min, max) in bounds(manifest) {
            let prefix = format!("{}/{pool}/", manifest.metadata.name);
            let machines = observed
                .usable_machines()
                .filter(|m| m.id.as_str().starts_with(&prefix));
            let extra = extra.get(&pool).copied().unwrap_or(0);
            let usual = (machines.count() as u32).saturating_sub(extra);
            self.sizes.insert(pool, usual.clamp(min, max));
        }
    }

    /// Grows the first pool that is below its maximum and has no node that is still joining.
    fn grow(&mut self, waiting: u32, nodes: &[&NodeView], manifest: &Manifest) -> Option<Notice> {
        for (pool, _, max) in bounds(manifest) {
            let size = self.sizes[&pool];
            let prefix = format!("{}/{pool}/", manifest.metadata.name);
            let ready = |n: &&&NodeView| n.ready && n.machine.as_str().starts_with(&prefix);
            let joined = nodes.iter().filter(ready).count() as u32;
            if size < max && joined >= size {
                let size = (size + GROWTH_MAX.min(waiting)).min(max);
                self.sizes.insert(pool.clone(), size);
                let reason = format!("{waiting} pods find no room");
                return Some(Notice::Scaled { pool, size, reason });
            }
        }
        None
    }

    /// Removes one node that has been idle long enough, whose pods fit elsewhere, and whose data let it go.
    fn shrink(
        &mut self,
        now: Time,
        nodes: &[&NodeView],
        manifest: &Manifest,
        copies: &Copies<'_>,
    ) -> Option<Notice> {
        let may_go = |id| {
            copies
                .allow(id, Disruption::Evacuate, &manifest.spec.volumes)
                .is_ok()
        };
        // Of idle nodes, one without copies goes first: nothing has to be moved.
        let has_copies = |id| copies.volumes_on(id).next().is_some();
        for (pool, min, _) in bounds(manifest) {
            let size = self.sizes[&pool];
            let prefix = format!("{}/{pool}/", manifest.metadata.name);
            let able = |n: &&&NodeView| n.ready && n.machine.as_str().starts_with(&prefix);
            let least = nodes
                .iter()
                .filter(able)
                .filter(|n| may_go(&n.machine))
                .min_by_key(|n| {
                    (
                        n.load_permille > LOAD_MAX_PERMILLE,
                        has_copies(&n.machine),
                        n.load_permille,
                        &n.machine,
                    )
                });
            let Some(least) = least.filter(|least| size > min && fits_elsewhere(least, nodes))
            else {
                self.idle_since
                    .retain(|id, _| !id.as_str().starts_with(&prefix));
                continue;
            };
            let since = *self.idle_since.entry(least.machine.clone()).or_insert(now);
            if now.since(since) < IDLE_BEFORE_REMOVAL {
                continue;
            }
            self.idle_since.remove(&least.machine);
            self.retired.insert(least.machine.clone());
            self.sizes.insert(pool.clone(), size - 1);
            let reason = format!("{} has been idle, and others have room", least.machine);
            return Some(Notice::Scaled {
                pool,
                size: size - 1,
                reason,
            });
        }
        None
    }
}

/// Whether the other nodes can take the pods of this one and keep a tenth free.
fn fits_elsewhere(node: &NodeView, nodes: &[&NodeView]) -> bool {
    let others = nodes
        .iter()
        .filter(|other| other.machine != node.machine && other.ready);
    let room: u32 = others
        .map(|other| 900u32.saturating_sub(other.load_permille))
        .sum();
    node.load_permille <= LOAD_MAX_PERMILLE && room >= node.load_permille
}

/// Autoscaled pools of workers: name, minimum and maximum size.
fn bounds(manifest: &Manifest) -> impl Iterator<Item = (String, u32, u32)> {
    manifest.spec.node_pools.iter().filter_map(|pool| {
        let bounds = pool.autoscale?;
        let worker = pool.roles.contains(&Role::Worker);
        worker.then(|| (pool.name.clone(), bounds.min, bounds.max))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Desired;
    use crate::topology::{Topology, tests::with_data};
    use std::sync::Arc;

    #[test]
    fn pool_shrinks_by_a_node_without_copies_and_never_by_one_with_a_local_volume() {
        assert_eq!(
            retired(with_data(Some("longhorn"), &[("w", 4)])),
            [ResourceId::new("shop/w/4")].into()
        );
        let mut local = with_data(None, &[("w", 3)]);
        local.spec.workloads[0].replicas = 3;
        assert_eq!(retired(local), [].into());
    }

    fn retired(mut manifest: Manifest) -> BTreeSet<ResourceId> {
        let topology = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default());
        let observed = Observation::as_desired(&Desired::of(Arc::new(topology.unwrap())));
        let bounds = serde_json::json!({"min": 1, "max": 4});
        manifest.spec.node_pools[1].autoscale = serde_json::from_value(bounds).unwrap();
        let mut scaling = Scaling::of(&manifest);
        scaling.adjust(Time::ZERO, &observed, &manifest);
        scaling.adjust(Time::ZERO + IDLE_BEFORE_REMOVAL, &observed, &manifest);
        scaling.retired()
    }
}
