//! The volumes in Ceph's pools, and the pools of single providers that nobody uses.
//!
//! Quorate makes such a pool for each provider with several workers, unasked. While it is known to be empty, it must not keep a
//! machine from leaving. In any other state the guard for copies sees it.

use super::answers::{CephState, PlacementGroup, Pool};
use super::command::CephCommand;
use super::rook::{API, Rook};
use super::{DRIVERS, NodeChange};
use crate::addons::{ceph_class_of, ceph_provider_of, ceph_replicated};
use crate::storage::volumes::of_driver;
use k8s_openapi::api::core::v1::PersistentVolume;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::storage::local_volumes;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The bytes in a pool of RBD without an image: those of its object `rbd_info`.
const EMPTY_BYTES: i64 = 19;

/// What the CSI driver says about a volume, if it is in this cluster.
pub(super) fn attributes<'a>(
    volume: &'a PersistentVolume,
    rook: &Rook,
) -> Option<&'a BTreeMap<String, String>> {
    let attributes = of_driver(volume, DRIVERS)?.volume_attributes.as_ref()?;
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
        let of = |key: &str| attributes(volume, rook)?.get(key);
        let mut file_systems = file_systems.into_iter().flat_map(BTreeMap::values);
        [of("pool"), of("dataPool")].contains(&Some(&pool.name))
            || file_systems.any(|name| of("fsName") == Some(name))
    })
}

/// A pool that Quorate has made for one provider, and in which neither Kubernetes nor Ceph knows of data.
pub(super) struct UnusedPool<'a> {
    pool: &'a Pool,
    provider: &'a str,
    /// Whether each placement group has reported its size. One that has not shows no bytes, either.
    pub(super) is_empty: bool,
    /// The OSDs that its rule can choose.
    pub(super) osds: BTreeSet<i64>,
}

impl<'a> UnusedPool<'a> {
    pub(super) fn of(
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
        let all = || state.map.osds.iter().map(|osd| osd.osd).collect();
        is_unused.then(|| Self {
            pool,
            provider,
            is_empty: groups().all(PlacementGroup::has_peered),
            osds: state.tree.osds_under(provider).unwrap_or_else(all),
        })
    }

    /// Whether one of its placement groups has no copy but on this node, and would stay inactive for ever.
    fn is_lost_with(&self, node: &str, state: &CephState) -> bool {
        let is_elsewhere = |osd: &i64| state.osd_nodes.get(osd).is_some_and(|it| it != node);
        let mut down = state.map.osds.iter().filter(|osd| !osd.is_up());
        let may_return = down.any(|it| self.osds.contains(&it.osd) && is_elsewhere(&it.osd));
        let is_lost = |group: &PlacementGroup| {
            if group.is_any(&["stale"]) {
                !group.acting.iter().any(is_elsewhere)
            } else {
                group.is_any(&["unknown", "down", "incomplete"]) && !may_return
            }
        };
        state.osds_on(node).any(|osd| self.osds.contains(&osd.osd))
            && state.groups_of(self.pool).any(is_lost)
    }
}

impl NodeChange<'_> {
    fn unused_pools<'s>(&'s self, state: &'s CephState) -> impl Iterator<Item = UnusedPool<'s>> {
        let pools = state.map.pools.iter();
        pools.filter_map(move |pool| UnusedPool::of(pool, &self.ceph.rook, state, self.volumes))
    }

    /// Lets the placement groups of empty pools leave the last OSDs of their provider.
    ///
    /// # Errors
    /// `Busy` while one of them is peering, and so does not say whether it is empty.
    pub(super) async fn shrink_empty_pools(&self, state: &CephState) -> Result<(), ApiError> {
        for unused in self.unused_pools(state) {
            let mut groups = state.groups_of(unused.pool);
            if unused.is_empty {
                self.shrink(&unused, false).await?;
            } else if groups.any(|group| group.is_any(&["peering", "activating"])) {
                let message = format!("Ceph's pool {} is peering", unused.pool.name);
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
        }
        Ok(())
    }

    /// Removes unused pools that have lost a placement group with this node. When Rook's operator restarts for
    /// a successor, it makes those anew that still have their objects.
    pub(super) async fn remove_lost_pools(
        &self,
        state: &CephState,
        ceph: &CephCommand<'_>,
    ) -> Result<(), ApiError> {
        for unused in self.unused_pools(state) {
            let is_lost = unused.is_lost_with(self.node, state);
            // First the object: a repeated call would no longer find the pool.
            if is_lost || unused.is_empty {
                self.shrink(&unused, is_lost).await?;
            }
            if is_lost {
                let (name, sure) = (&unused.pool.name, "--yes-i-really-really-mean-it");
                ceph.run(&["osd", "pool", "rm", name, name, sure]).await?;
            }
        }
        Ok(())
    }

    /// Gives a pool no more copies than its provider keeps workers, and deletes it if that would leave fewer than
    /// two. A pool that has one copy already stays, unless it is lost and Rook would make it anew.
    async fn shrink(&self, unused: &UnusedPool<'_>, is_lost: bool) -> Result<(), ApiError> {
        let (pool, namespace) = (unused.pool, &self.ceph.rook.namespace);
        let pools = format!("{API}/namespaces/{namespace}/cephblockpools");
        let wanted = local_volumes(self.manifest);
        match wanted.iter().find(|near| near.provider == unused.provider) {
            Some(near) if near.copies >= pool.size && (near.copies > 1 || !is_lost) => Ok(()),
            Some(near) if near.copies > 1 => {
                let size = json!({"spec": {"replicated": ceph_replicated(near.copies.into())}});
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
