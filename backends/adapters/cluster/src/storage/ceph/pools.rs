//! Finds the volumes in Ceph's pools, and shrinks or removes unused per-provider pools.
//!
//! Quorate automatically creates a pool for each provider with several workers. While the pool is known to be empty, it
//! must not block the removal of a machine. In any other state, it is reported to the data guard.

use super::command::CephCommand;
use super::responses::{CephState, PlacementGroup, Pool};
use super::rook::{API, Rook};
use super::{DRIVER_SUFFIX, NodeChange};
use crate::addons::{ceph_class_of, ceph_provider_of, ceph_replicated};
use crate::storage::volumes::csi_source;
use k8s_openapi::api::core::v1::PersistentVolume;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::storage::local_volumes;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The size of an RBD pool without images, which contains only the object `rbd_info`.
const EMPTY_BYTES: i64 = 19;

/// The CSI attributes of a volume, if the volume is in this Ceph cluster.
pub(super) fn attributes<'a>(
    volume: &'a PersistentVolume,
    rook: &Rook,
) -> Option<&'a BTreeMap<String, String>> {
    let attributes = csi_source(volume, DRIVER_SUFFIX)?
        .volume_attributes
        .as_ref()?;
    (attributes.get("clusterID") == Some(&rook.namespace)).then_some(attributes)
}

/// The volumes with data in a pool.
pub(super) fn volumes_in<'a>(
    pool: &'a Pool,
    rook: &'a Rook,
    volumes: &'a [PersistentVolume],
) -> impl Iterator<Item = &'a PersistentVolume> {
    let file_systems = pool.application_metadata.get("cephfs");
    volumes.iter().filter(move |volume| {
        let attribute = |key: &str| attributes(volume, rook)?.get(key);
        let mut file_systems = file_systems.into_iter().flat_map(BTreeMap::values);
        [attribute("pool"), attribute("dataPool")].contains(&Some(&pool.name))
            || file_systems.any(|name| attribute("fsName") == Some(name))
    })
}

/// A pool that Quorate has created for one provider, and in which neither Kubernetes nor Ceph knows of any data.
pub(super) struct UnusedPool<'a> {
    pool: &'a Pool,
    provider: &'a str,
    /// Whether every placement group has peered. Before peering, a group shows zero bytes even if it has data.
    pub(super) is_empty: bool,
    /// The OSDs that the pool's CRUSH rule can choose.
    pub(super) osds: BTreeSet<i64>,
}

impl<'a> UnusedPool<'a> {
    pub(super) fn detect(
        pool: &'a Pool,
        rook: &Rook,
        state: &CephState,
        volumes: &[PersistentVolume],
    ) -> Option<Self> {
        let provider = ceph_provider_of(&pool.name)?;
        let groups = || state.groups_of(pool);
        let bytes: i64 = groups().map(|group| group.stat_sum.num_bytes).sum();
        let is_unused = rook.own_pools.contains(&pool.name)
            && bytes <= EMPTY_BYTES
            && volumes_in(pool, rook, volumes).next().is_none();
        let all_osds = || state.map.osds.iter().map(|osd| osd.osd).collect();
        is_unused.then(|| Self {
            pool,
            provider,
            is_empty: groups().all(PlacementGroup::has_peered),
            osds: state.tree.osds_under(provider).unwrap_or_else(all_osds),
        })
    }

    /// Whether one of the pool's placement groups has replicas only on `node`, and would stay inactive forever.
    fn is_lost_with(&self, node: &str, state: &CephState) -> bool {
        let is_elsewhere = |osd: &i64| state.osd_nodes.get(osd).is_some_and(|it| it != node);
        let mut down = state.map.osds.iter().filter(|osd| !osd.is_up());
        let may_return = down.any(|it| self.osds.contains(&it.osd) && is_elsewhere(&it.osd));
        let is_lost = |group: &PlacementGroup| {
            if group.has_any_state(&["stale"]) {
                !group.acting.iter().any(is_elsewhere)
            } else {
                group.has_any_state(&["unknown", "down", "incomplete"]) && !may_return
            }
        };
        state.osds_on(node).any(|osd| self.osds.contains(&osd.osd))
            && state.groups_of(self.pool).any(is_lost)
    }
}

impl NodeChange<'_> {
    fn unused_pools<'s>(&'s self, state: &'s CephState) -> impl Iterator<Item = UnusedPool<'s>> {
        let pools = state.map.pools.iter();
        pools.filter_map(move |pool| UnusedPool::detect(pool, &self.ceph.rook, state, self.volumes))
    }

    /// Shrinks empty pools, so that their placement groups can leave the last OSDs of their provider.
    ///
    /// # Errors
    /// `Busy` while a placement group is peering, and so does not report whether it is empty.
    pub(super) async fn shrink_empty_pools(&self, state: &CephState) -> Result<(), ApiError> {
        for unused in self.unused_pools(state) {
            let mut groups = state.groups_of(unused.pool);
            if unused.is_empty {
                self.shrink(&unused, false).await?;
            } else if groups.any(|group| group.has_any_state(&["peering", "activating"])) {
                let message = format!("Ceph's pool {} is peering", unused.pool.name);
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
        }
        Ok(())
    }

    /// Removes unused pools that have lost a placement group with this node. When Rook's operator restarts for a
    /// replacement node, it recreates the pools whose CephBlockPool still exists.
    pub(super) async fn remove_lost_pools(
        &self,
        state: &CephState,
        ceph: &CephCommand<'_>,
    ) -> Result<(), ApiError> {
        for unused in self.unused_pools(state) {
            let is_lost = unused.is_lost_with(self.node, state);
            // Change the CephBlockPool first, because a repeated call would no longer find the pool in Ceph.
            if is_lost || unused.is_empty {
                self.shrink(&unused, is_lost).await?;
            }
            if is_lost {
                let (name, confirm) = (&unused.pool.name, "--yes-i-really-really-mean-it");
                ceph.run(&["osd", "pool", "rm", name, name, confirm])
                    .await?;
            }
        }
        Ok(())
    }

    /// Reduces a pool's replicas to the number of its provider's remaining workers, and deletes the pool if fewer than
    /// two remain. A pool that already has one replica is kept, unless it is lost and Rook would recreate it.
    async fn shrink(&self, unused: &UnusedPool<'_>, is_lost: bool) -> Result<(), ApiError> {
        let (pool, namespace) = (unused.pool, &self.ceph.rook.namespace);
        let pools = format!("{API}/namespaces/{namespace}/cephblockpools");
        let desired = local_volumes(self.manifest);
        match desired
            .iter()
            .find(|local| local.provider == unused.provider)
        {
            Some(local) if local.replicas >= pool.size && (local.replicas > 1 || !is_lost) => {
                Ok(())
            }
            Some(local) if local.replicas > 1 => {
                let size = json!({"spec": {"replicated": ceph_replicated(local.replicas.into())}});
                self.requests.merge(&pools, &pool.name, size).await
            }
            Some(_) | None => {
                let classes = "/apis/storage.k8s.io/v1/storageclasses";
                let class = ceph_class_of(unused.provider);
                self.requests.delete(classes, &class).await?;
                // Rook checks once more that the pool has no image.
                self.requests.delete(&pools, &pool.name).await
            }
        }
    }
}
