//! Identifies a backup's cluster by its object key, `backup/CLUSTER/UID/SNAPSHOT.tar.gz.age`.
//!
//! Several clusters can share a name, such as production and its rehearsal. Earlier releases omitted the UID, so their
//! backups cannot be attributed to a cluster.

/// All backups are stored under this prefix, so they can share a bucket with a state.
const ROOT: &str = "backup";
const SUFFIX: &str = ".tar.gz.age";

/// A backup in a bucket. Backups sort by cluster, then by time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredBackup {
    /// The UID of the cluster, or `None` for a backup from an earlier release.
    pub uid: Option<u64>,
    /// The file name of the snapshot, which includes its timestamp.
    pub name: String,
}

/// Returns the key prefix of all clusters with this name.
pub(crate) fn key_prefix(cluster: &str) -> String {
    format!("{ROOT}/{cluster}/")
}

impl StoredBackup {
    pub(crate) fn key(&self, cluster: &str) -> String {
        let uid = self.uid.map_or(String::new(), |uid| format!("{uid:016x}/"));
        format!("{}{uid}{}{SUFFIX}", key_prefix(cluster), self.name)
    }

    /// Returns the backups among `keys`, sorted.
    pub(crate) fn from_keys(cluster: &str, keys: &[String]) -> Vec<Self> {
        let backups = keys.iter().filter_map(|key| Self::from_key(cluster, key));
        let mut backups: Vec<_> = backups.collect();
        backups.sort();
        backups
    }

    fn from_key(cluster: &str, key: &str) -> Option<Self> {
        let rest = key
            .strip_prefix(&key_prefix(cluster))?
            .strip_suffix(SUFFIX)?;
        let (uid, name) = match rest.split_once('/') {
            Some((uid, name)) => (Some(u64::from_str_radix(uid, 16).ok()?), name),
            None => (None, rest),
        };
        let name = name.to_owned();
        let backup = Self { uid, name };
        // The name is later used as a file name, so it must not contain a slash.
        (!backup.name.contains('/') && backup.key(cluster) == key).then_some(backup)
    }
}

/// Returns the backups to delete: those of the cluster `uid`, except the newest `keep`. `backups` must be sorted.
pub(crate) fn surplus(mut backups: Vec<StoredBackup>, uid: u64, keep: usize) -> Vec<StoredBackup> {
    backups.retain(|backup| backup.uid == Some(uid));
    backups.truncate(backups.len().saturating_sub(keep));
    backups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first two keys have the format of earlier releases.
    const KEYS: [&str; 10] = [
        "backup/shop/shop-20261101T000000000Z-r1.db.tar.gz.age",
        "backup/shop/shop-20261102T000000000Z-r2.db.tar.gz.age",
        "backup/shop/0000000000000007/shop-20261103T000000000Z-r3.db.tar.gz.age",
        "backup/shop/0000000000000007/shop-20261104T000000000Z-r4.db.tar.gz.age",
        "backup/shop/00000000000000ab/shop-20261105T000000000Z-r1.db.tar.gz.age",
        "backup/shop/00000000000000ab/shop-20261106T000000000Z-r2.db.tar.gz.age",
        "backup/shop/7/shop-20261101T000000000Z-r1.db.tar.gz.age",
        "backup/shop/0000000000000007/old/shop-20261101T000000000Z-r1.db.tar.gz.age",
        "backup/shop/0000000000000007/notes.txt",
        "backup/shop-2/0000000000000007/shop-2-20261101T000000000Z-r1.db.tar.gz.age",
    ];

    fn backups() -> Vec<StoredBackup> {
        let mut keys = KEYS.map(str::to_owned);
        keys.sort();
        StoredBackup::from_keys("shop", &keys)
    }

    fn keys(backups: &[StoredBackup]) -> Vec<String> {
        backups.iter().map(|backup| backup.key("shop")).collect()
    }

    #[test]
    fn keys_with_and_without_a_uid_are_backups() {
        assert_eq!(keys(&backups()), KEYS[..6]);
        let uids: Vec<_> = backups().iter().map(|backup| backup.uid).collect();
        assert_eq!(uids, [None, None, Some(7), Some(7), Some(0xab), Some(0xab)]);
    }

    #[test]
    fn cluster_deletes_only_its_own_backups() {
        assert_eq!(keys(&surplus(backups(), 7, 1)), [KEYS[2]]);
        assert_eq!(keys(&surplus(backups(), 0xab, 1)), [KEYS[4]]);
        assert_eq!(surplus(backups(), 7, 2), []);
        assert_eq!(surplus(backups(), 8, 1), []);
    }
}
