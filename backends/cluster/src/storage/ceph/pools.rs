//! The volumes in Ceph's pools, and the pools of single providers that nobody uses.
//!
//! Quorate makes such a pool for each provider, unasked. While it is empty, it must not keep a machine
//! from leaving.

use super::answers::{CephState, Pool};
use super::command::CephCommand;
use super::rook::{API, Rook};
use super::{DRIVERS, NodeChange};
use crate::objects::{ceph_class_of, ceph_provider_of, ceph_replicated};
use crate::storage::volumes::of_driver;
use k8s_openapi::api::core::v1::PersistentVolume;
use quorate_engine::seam::ApiError;
use quorate_engine::storage::local_volumes;
use serde_json::json;
use std::collections::BTreeMap;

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

/// If Quorate has made this pool for one provider, and it has neither a volume nor data: the provider.
pub(super) fn unused<'a>(
    pool: &'a Pool,
    (rook, state): (&Rook, &CephState),
    volumes: &[PersistentVolume],
) -> Option<&'a str> {
    let provider = ceph_provider_of(&pool.name)?;
    let bytes: i64 = state.groups_of(pool).map(|it| it.stat_sum.num_bytes).sum();
    let is_empty = bytes <= EMPTY_BYTES && volumes_in(pool, rook, volumes).next().is_none();
    (is_empty && rook.own_pools.contains(&pool.name)).then_some(provider)
}

impl NodeChange<'_> {
    /// The unused pools, each with its provider.
    fn unused_pools<'s>(&self, state: &'s CephState) -> Vec<(&'s Pool, &'s str)> {
        let provider = |pool| unused(pool, (&self.ceph.rook, state), self.volumes);
        let pools = state.map.pools.iter();
        pools
            .filter_map(|pool| Some((pool, provider(pool)?)))
            .collect()
    }

    /// Gives unused pools no more copies than their provider keeps workers, and deletes those of
    /// providers without any. Else their placement groups could not leave the last OSDs there.
    pub(super) async fn shrink_unused_pools(&self, state: &CephState) -> Result<(), ApiError> {
        let namespace = &self.ceph.rook.namespace;
        let pools = format!("{API}/namespaces/{namespace}/cephblockpools");
        let wanted = local_volumes(self.manifest);
        for (pool, provider) in self.unused_pools(state) {
            match wanted.iter().find(|near| near.provider == provider) {
                Some(near) if near.copies >= pool.size => {}
                Some(near) => {
                    let size = json!({"spec": {"replicated": ceph_replicated(near.copies.into())}});
                    self.requests.merge(&pools, &pool.name, size).await?;
                }
                None => {
                    let classes = "/apis/storage.k8s.io/v1/storageclasses";
                    let class = ceph_class_of(provider);
                    self.requests.delete(classes, &class).await?;
                    // Rook checks once more that the pool has no image.
                    self.requests.delete(&pools, &pool.name).await?;
                }
            }
        }
        Ok(())
    }

    /// Removes unused pools with a placement group that was only on this node, and would stay inactive
    /// for ever. When Rook's operator starts, it makes them anew from their objects.
    pub(super) async fn remove_lost_unused_pools(
        &self,
        state: &CephState,
        ceph: &CephCommand<'_>,
    ) -> Result<(), ApiError> {
        let is_elsewhere = |osd| state.osd_nodes.get(osd).is_some_and(|it| it != self.node);
        for (pool, _) in self.unused_pools(state) {
            let mut groups = state.groups_of(pool);
            if groups.any(|it| it.is_any(&["stale"]) && !it.acting.iter().any(is_elsewhere)) {
                let (name, sure) = (&pool.name, "--yes-i-really-really-mean-it");
                ceph.run(&["osd", "pool", "rm", name, name, sure]).await?;
            }
        }
        Ok(())
    }
}
