//! Which workers keep copies of volumes, and how many bytes their disks have.
//!
//! Sizes are those of whole disks: what the system, images and the storage's own reserve take is not
//! subtracted. So what is too large for them cannot fit, and what is smaller may still not fit.

use super::{Builtin, Cluster, NodePool, ProviderKind, StorageEngine};
use crate::units::Bytes;

const GB: u64 = 1_000_000_000;
const GIB: u64 = 1 << 30;

/// Hetzner's disks in GB, as `hcloud server-type list` shows them.
const HETZNER: &[(u64, &[&str])] = &[
    (40, &["cx23", "cax11", "cpx11", "cpx12"]),
    (80, &["cx33", "cax21", "cpx21", "cpx22", "ccx13"]),
    (160, &["cx43", "cax31", "cpx31", "cpx32", "ccx23"]),
    (240, &["cpx41", "ccx33"]),
    (320, &["cx53", "cax41", "cpx42"]),
    (360, &["cpx51", "ccx43"]),
    (480, &["cpx52"]),
    (600, &["ccx53"]),
    (640, &["cpx62"]),
    (960, &["ccx63"]),
];

impl ProviderKind {
    /// Returns the size in GiB in which an additional disk is ordered. Some vendors have a minimum.
    #[must_use]
    pub fn disk_gib(self, size: Bytes) -> u64 {
        let gib = size.0.div_ceil(GIB);
        match self {
            Self::Hetzner | Self::Exoscale => gib.max(10),
            Self::Oci | Self::Verda => gib.max(50),
            _ => gib,
        }
    }

    /// Returns the size of the boot disk that is part of a machine type, if it is known.
    #[must_use]
    pub fn included_disk(self, machine_type: &str) -> Option<Bytes> {
        let is_it = |known: &&str| known.eq_ignore_ascii_case(machine_type);
        let (gb, _) = HETZNER.iter().find(|(_, types)| types.iter().any(is_it))?;
        (self == Self::Hetzner).then_some(Bytes(gb * GB))
    }
}

/// The bytes that a node has for volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskRoom {
    /// So many.
    Exactly(u64),
    /// So many, unless its image has a larger disk or somebody attaches another.
    AtLeast(u64),
    /// The manifest does not say, as for own servers.
    Unknown,
}

impl DiskRoom {
    /// The bytes to count with. None: everything counts as fitting.
    #[must_use]
    pub fn bytes(self) -> Option<u64> {
        match self {
            Self::Exactly(bytes) | Self::AtLeast(bytes) => Some(bytes),
            Self::Unknown => None,
        }
    }

    /// The bytes that it cannot exceed, if there is such a bound.
    #[must_use]
    pub fn at_most(self) -> Option<u64> {
        match self {
            Self::Exactly(bytes) => Some(bytes),
            Self::AtLeast(_) | Self::Unknown => None,
        }
    }
}

/// Whether so many copies of so many bytes fit into places, given as the bytes of one and the number of
/// such places. A place takes one copy of anything at most.
pub fn replicas_fit(data: u64, copies: u64, places: impl IntoIterator<Item = (u64, u64)>) -> bool {
    let usable = |(room, count): (u64, u64)| u128::from(room.min(data)) * u128::from(count);
    places.into_iter().map(usable).sum::<u128>() >= u128::from(data) * u128::from(copies)
}

impl Cluster {
    /// Whether copies of volumes can be on the nodes of a pool. The storage's pods tolerate no taints,
    /// and Ceph needs an empty disk; own servers are assumed to have one.
    #[must_use]
    pub fn stores_volumes(&self, pool: &NodePool) -> bool {
        let has_disk = self.storage_engine() != Some(StorageEngine::RookCeph)
            || self.provider_kind(pool) == Some(ProviderKind::Static)
            || !self.added_disks(pool).is_empty();
        pool.takes_pods() && has_disk
    }

    /// What one node of a pool has for volumes: Ceph takes all additional disks, Longhorn the first one
    /// or else the boot disk. Without them, this is [`Self::local_room`].
    #[must_use]
    pub fn volume_room(&self, pool: &NodePool) -> DiskRoom {
        let mut disks = self.added_disks(pool).into_iter();
        match self.storage_engine() {
            Some(StorageEngine::RookCeph) => disks
                .reduce(u64::saturating_add)
                .map_or(DiskRoom::Unknown, DiskRoom::Exactly),
            Some(StorageEngine::Longhorn) => {
                disks.next().map_or(self.boot_disk(pool), DiskRoom::Exactly)
            }
            None => self.local_room(pool),
        }
    }

    /// The volumes of `localStorage` are on the boot disk. The user's own provisioner can use any one disk,
    /// unless replicated storage has the additional ones.
    #[must_use]
    pub fn has_only_boot_disks_for_local_volumes(&self) -> bool {
        self.storage.is_some() || self.has_builtin(Builtin::LocalStorage)
    }

    /// What one node of a pool has for local volumes.
    #[must_use]
    pub fn local_room(&self, pool: &NodePool) -> DiskRoom {
        let boot = self.boot_disk(pool);
        if self.has_only_boot_disks_for_local_volumes() {
            return boot;
        }
        let largest = self.added_disks(pool).into_iter().max();
        largest.map_or(boot, |it| {
            DiskRoom::AtLeast(it.max(boot.bytes().unwrap_or(0)))
        })
    }

    /// The room for local volumes, if the replicated storage uses other disks. Otherwise all volumes share
    /// [`Self::volume_room`].
    #[must_use]
    pub fn separate_local_room(&self, pool: &NodePool) -> Option<DiskRoom> {
        let is_separate = match self.storage_engine()? {
            StorageEngine::RookCeph => true,
            StorageEngine::Longhorn => !self.added_disks(pool).is_empty(),
        };
        (is_separate && pool.takes_pods()).then(|| self.local_room(pool))
    }

    fn storage_engine(&self) -> Option<StorageEngine> {
        self.storage.as_ref().map(|storage| storage.engine)
    }

    fn provider_kind(&self, pool: &NodePool) -> Option<ProviderKind> {
        let provider = self.providers.iter().find(|it| it.name == pool.provider);
        provider.map(|provider| provider.kind)
    }

    /// The additional disks that machines get.
    fn added_disks(&self, pool: &NodePool) -> Vec<u64> {
        if self
            .provider_kind(pool)
            .is_some_and(ProviderKind::adds_disks)
        {
            pool.disks.iter().map(|disk| disk.size.0).collect()
        } else {
            Vec::new()
        }
    }

    /// Returns a pool's `systemDisk` in whole GiB, if its provider lets Quorate choose the size.
    #[must_use]
    pub fn system_disk_gib(&self, pool: &NodePool) -> Option<u64> {
        use ProviderKind::{Cloudrift, Digitalocean, Hetzner, Libvirt, Static};
        let size = pool.system_disk?;
        let provider = self.providers.iter().find(|it| it.name == pool.provider)?;
        let endpoint = provider.endpoint.as_deref().unwrap_or_default();
        let is_fixed = matches!(provider.kind, Cloudrift | Digitalocean | Hetzner | Static)
            || (provider.kind == Libvirt && endpoint.starts_with("lxc"));
        (!is_fixed).then(|| size.0.div_ceil(GIB))
    }

    /// The boot disk of a pool's nodes: what Quorate orders, what Azure's Linux images have,
    /// and what Hetzner's types come with.
    #[must_use]
    pub fn boot_disk(&self, pool: &NodePool) -> DiskRoom {
        if let Some(gib) = self.system_disk_gib(pool) {
            let bytes = gib.saturating_mul(GIB);
            return match self.provider_kind(pool) {
                Some(ProviderKind::Aws | ProviderKind::Libvirt) => DiskRoom::AtLeast(bytes),
                _ => DiskRoom::Exactly(bytes),
            };
        }
        match (self.provider_kind(pool), &pool.machine_type) {
            (Some(ProviderKind::Aws), _) => DiskRoom::AtLeast(40 * GIB),
            (Some(ProviderKind::Azure), _) => DiskRoom::AtLeast(30 * GIB),
            (
                Some(
                    ProviderKind::Gcp
                    | ProviderKind::Exoscale
                    | ProviderKind::Oci
                    | ProviderKind::Verda,
                ),
                _,
            ) => DiskRoom::Exactly(50 * GIB),
            (Some(kind), Some(name)) => {
                let size = kind.included_disk(name);
                size.map_or(DiskRoom::Unknown, |size| DiskRoom::Exactly(size.0))
            }
            _ => DiskRoom::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DiskRoom::{AtLeast, Exactly, Unknown};
    use super::*;
    use serde_json::json;

    #[test]
    fn system_disk_is_ordered_only_where_its_size_can_be_chosen() {
        for (kind, endpoint, ordered, room) in [
            ("aws", None, Some(56), AtLeast(56 * GIB)),
            ("openstack", None, Some(56), Exactly(56 * GIB)),
            (
                "libvirt",
                Some("qemu:///system"),
                Some(56),
                AtLeast(56 * GIB),
            ),
            ("libvirt", Some("lxc:///system"), None, Unknown),
            ("hetzner", None, None, Exactly(80 * GB)),
            ("digitalocean", None, None, Unknown),
            ("cloudrift", None, None, Unknown),
            ("verda", None, Some(56), Exactly(56 * GIB)),
            ("static", None, None, Unknown),
        ] {
            let cluster = json!({
                "providers": [{"name": "p", "type": kind, "endpoint": endpoint}],
                "nodePools": [{"name": "w", "provider": "p", "machineType": "cx33",
                               "systemDisk": "60G"}],
            });
            let cluster: Cluster = serde_json::from_value(cluster).unwrap();
            let pool = &cluster.node_pools[0];
            let found = (cluster.system_disk_gib(pool), cluster.volume_room(pool));
            assert_eq!(found, (ordered, room), "{kind}");
        }
    }

    #[test]
    fn local_storage_uses_only_the_boot_disk() {
        let (boot, added) = (Exactly(50 * GIB), Exactly(300 * GIB));
        for (engine, disks, room, separate) in [
            (None, &["300Gi"][..], boot, None),
            (Some("longhorn"), &[], boot, None),
            (Some("longhorn"), &["300Gi"], added, Some(boot)),
            (Some("rook-ceph"), &[], Unknown, Some(boot)),
        ] {
            let disks: Vec<_> = disks.iter().map(|size| json!({"size": size})).collect();
            let cluster = json!({
                "kubernetes": {"version": "1.35.2", "localStorage": {}},
                "providers": [{"name": "p", "type": "gcp"}],
                "nodePools": [{"name": "w", "provider": "p", "roles": ["worker"], "disks": disks}],
                "storage": engine.map(|engine| json!({"engine": engine})),
            });
            let cluster: Cluster = serde_json::from_value(cluster).unwrap();
            let pool = &cluster.node_pools[0];
            assert_eq!(cluster.local_room(pool), boot);
            let found = (cluster.volume_room(pool), cluster.separate_local_room(pool));
            assert_eq!(found, (room, separate), "{engine:?}, {disks:?}");
        }
    }

    #[test]
    fn volumes_are_on_the_disks_that_the_storage_uses() {
        let (longhorn, ceph) = (Some("longhorn"), Some("rook-ceph"));
        let (none, two) = (&[][..], &["100Gi", "300Gi"][..]);
        for (engine, kind, disks, stores, room) in [
            (longhorn, "aws", two, true, Exactly(100 * GIB)),
            (longhorn, "aws", none, true, AtLeast(40 * GIB)),
            (longhorn, "hetzner", none, true, Exactly(80 * GB)),
            (longhorn, "hetzner", two, true, Exactly(100 * GIB)),
            (longhorn, "static", none, true, Unknown),
            (ceph, "aws", two, true, Exactly(400 * GIB)),
            (ceph, "oci", two, true, Exactly(400 * GIB)),
            (ceph, "aws", none, false, Unknown),
            (ceph, "hetzner", two, true, Exactly(400 * GIB)),
            (ceph, "digitalocean", two, false, Unknown),
            (ceph, "cloudrift", two, false, Unknown),
            (longhorn, "exoscale", none, true, Exactly(50 * GIB)),
            (ceph, "static", none, true, Unknown),
            (None, "gcp", two, true, AtLeast(300 * GIB)),
            (None, "gcp", none, true, Exactly(50 * GIB)),
        ] {
            let disks: Vec<_> = disks.iter().map(|size| json!({"size": size})).collect();
            let cluster = json!({
                "providers": [{"name": "p", "type": kind}],
                "nodePools": [{"name": "w", "provider": "p", "machineType": "CX33",
                               "roles": ["worker"], "disks": disks}],
                "storage": engine.map(|engine| json!({"engine": engine})),
            });
            let cluster: Cluster = serde_json::from_value(cluster).unwrap();
            let pool = &cluster.node_pools[0];
            let found = (cluster.stores_volumes(pool), cluster.volume_room(pool));
            assert_eq!(found, (stores, room), "{engine:?} at {kind}, {disks:?}");
        }
    }
}
