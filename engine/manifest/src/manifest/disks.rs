//! Which workers store volume replicas, and the capacity of their disks.
//!
//! Sizes are those of whole disks, without subtracting the system, images or the storage engine's reserve. So data that
//! exceeds them cannot fit, and smaller data may still not fit.

use super::{Builtin, Cluster, NodePool, ProviderKind, StorageEngine};
use crate::units::Bytes;

const GB: u64 = 1_000_000_000;
const GIB: u64 = 1 << 30;

/// Hetzner's disks in GB, as `hcloud server-type list` shows them.
const HETZNER_DISKS: &[(u64, &[&str])] = &[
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
    /// Returns the size in GiB that Quorate orders for an additional disk of `size`. Some vendors have a minimum.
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
        let named = |known: &&str| known.eq_ignore_ascii_case(machine_type);
        let (gb, _) = HETZNER_DISKS
            .iter()
            .find(|(_, types)| types.iter().any(named))?;
        (self == Self::Hetzner).then_some(Bytes(gb * GB))
    }
}

/// A node's capacity for volumes, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskCapacity {
    /// The node has exactly this many bytes.
    Exactly(u64),
    /// This many bytes, or more if the image has a larger disk or somebody attaches another.
    AtLeast(u64),
    /// The manifest does not give the size, as for existing hosts.
    Unknown,
}

impl DiskCapacity {
    /// The known capacity in bytes. With `None`, everything is assumed to fit.
    #[must_use]
    pub fn bytes(self) -> Option<u64> {
        match self {
            Self::Exactly(bytes) | Self::AtLeast(bytes) => Some(bytes),
            Self::Unknown => None,
        }
    }

    /// The upper bound in bytes, if there is one.
    #[must_use]
    pub fn at_most(self) -> Option<u64> {
        match self {
            Self::Exactly(bytes) => Some(bytes),
            Self::AtLeast(_) | Self::Unknown => None,
        }
    }
}

/// Whether `replicas` replicas of `data` bytes fit into `domains`, which are pairs of the capacity of one failure
/// domain and the number of such domains. A domain stores at most one replica of any data.
pub fn replicas_fit(
    data: u64,
    replicas: u64,
    domains: impl IntoIterator<Item = (u64, u64)>,
) -> bool {
    let usable = |(capacity, count): (u64, u64)| u128::from(capacity.min(data)) * u128::from(count);
    domains.into_iter().map(usable).sum::<u128>() >= u128::from(data) * u128::from(replicas)
}

impl Cluster {
    /// Whether a pool's nodes can store volume replicas. The storage engine's pods tolerate no taints, and Ceph needs
    /// an empty disk; existing hosts are assumed to have one.
    #[must_use]
    pub fn stores_volumes(&self, pool: &NodePool) -> bool {
        let has_disk = self.storage_engine() != Some(StorageEngine::RookCeph)
            || self.provider_kind(pool) == Some(ProviderKind::Static)
            || !self.added_disks(pool).is_empty();
        pool.takes_pods() && has_disk
    }

    /// The volume capacity of one node of a pool. Ceph uses all additional disks, and Longhorn uses the first one or
    /// else the boot disk. Without either engine, this is [`Self::local_capacity`].
    #[must_use]
    pub fn volume_capacity(&self, pool: &NodePool) -> DiskCapacity {
        let mut disks = self.added_disks(pool).into_iter();
        match self.storage_engine() {
            Some(StorageEngine::RookCeph) => disks
                .reduce(u64::saturating_add)
                .map_or(DiskCapacity::Unknown, DiskCapacity::Exactly),
            Some(StorageEngine::Longhorn) => disks
                .next()
                .map_or(self.boot_disk(pool), DiskCapacity::Exactly),
            None => self.local_capacity(pool),
        }
    }

    /// Whether local volumes can use only boot disks. The volumes of `localStorage` are on the boot disk. The user's
    /// own provisioner can use any single disk, unless replicated storage uses the additional disks.
    #[must_use]
    pub fn has_only_boot_disks_for_local_volumes(&self) -> bool {
        self.storage.is_some() || self.has_builtin(Builtin::LocalStorage)
    }

    /// The capacity of one node of a pool for local volumes.
    #[must_use]
    pub fn local_capacity(&self, pool: &NodePool) -> DiskCapacity {
        let boot = self.boot_disk(pool);
        if self.has_only_boot_disks_for_local_volumes() {
            return boot;
        }
        let largest = self.added_disks(pool).into_iter().max();
        largest.map_or(boot, |it| {
            DiskCapacity::AtLeast(it.max(boot.bytes().unwrap_or(0)))
        })
    }

    /// The capacity for local volumes, if the replicated storage uses other disks. Otherwise all volumes share
    /// [`Self::volume_capacity`].
    #[must_use]
    pub fn separate_local_capacity(&self, pool: &NodePool) -> Option<DiskCapacity> {
        let is_separate = match self.storage_engine()? {
            StorageEngine::RookCeph => true,
            StorageEngine::Longhorn => !self.added_disks(pool).is_empty(),
        };
        (is_separate && pool.takes_pods()).then(|| self.local_capacity(pool))
    }

    fn storage_engine(&self) -> Option<StorageEngine> {
        self.storage.as_ref().map(|storage| storage.engine)
    }

    fn provider_kind(&self, pool: &NodePool) -> Option<ProviderKind> {
        let provider = self.providers.iter().find(|it| it.name == pool.provider);
        provider.map(|provider| provider.kind)
    }

    /// The sizes of the additional disks that the pool's machines get.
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

    /// The size of the boot disk of a pool's nodes: the size that Quorate orders, the size of Azure's Linux images, or
    /// the size that Hetzner's machine types include.
    #[must_use]
    pub fn boot_disk(&self, pool: &NodePool) -> DiskCapacity {
        if let Some(gib) = self.system_disk_gib(pool) {
            let bytes = gib.saturating_mul(GIB);
            return match self.provider_kind(pool) {
                Some(ProviderKind::Aws | ProviderKind::Libvirt) => DiskCapacity::AtLeast(bytes),
                _ => DiskCapacity::Exactly(bytes),
            };
        }
        match (self.provider_kind(pool), &pool.machine_type) {
            (Some(ProviderKind::Aws), _) => DiskCapacity::AtLeast(40 * GIB),
            (Some(ProviderKind::Azure), _) => DiskCapacity::AtLeast(30 * GIB),
            (
                Some(
                    ProviderKind::Gcp
                    | ProviderKind::Exoscale
                    | ProviderKind::Oci
                    | ProviderKind::Verda,
                ),
                _,
            ) => DiskCapacity::Exactly(50 * GIB),
            (Some(kind), Some(name)) => {
                let size = kind.included_disk(name);
                size.map_or(DiskCapacity::Unknown, |size| DiskCapacity::Exactly(size.0))
            }
            _ => DiskCapacity::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DiskCapacity::{AtLeast, Exactly, Unknown};
    use super::*;
    use serde_json::json;

    #[test]
    fn system_disk_is_ordered_only_where_its_size_can_be_chosen() {
        for (kind, endpoint, ordered, capacity) in [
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
            let found = (cluster.system_disk_gib(pool), cluster.volume_capacity(pool));
            assert_eq!(found, (ordered, capacity), "{kind}");
        }
    }

    #[test]
    fn local_storage_uses_only_the_boot_disk() {
        let (boot, added) = (Exactly(50 * GIB), Exactly(300 * GIB));
        for (engine, disks, capacity, separate) in [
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
            assert_eq!(cluster.local_capacity(pool), boot);
            let found = (
                cluster.volume_capacity(pool),
                cluster.separate_local_capacity(pool),
            );
            assert_eq!(found, (capacity, separate), "{engine:?}, {disks:?}");
        }
    }

    #[test]
    fn volumes_are_on_the_disks_that_the_storage_uses() {
        let (longhorn, ceph) = (Some("longhorn"), Some("rook-ceph"));
        let (none, two) = (&[][..], &["100Gi", "300Gi"][..]);
        for (engine, kind, disks, stores, capacity) in [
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
            let found = (cluster.stores_volumes(pool), cluster.volume_capacity(pool));
            assert_eq!(found, (stores, capacity), "{engine:?} at {kind}, {disks:?}");
        }
    }
}
