//! Whose a copy is: its key in the bucket is `backup/CLUSTER/UID/SNAPSHOT.tar.gz.age`.
//!
//! Several clusters can have one name, such as production and its rehearsal. Earlier releases left out
//! the uid, so nobody can tell whose their copies are.

/// Everything under it belongs to backups, so it can share a bucket with a state.
const FOLDER: &str = "backup";
const SUFFIX: &str = ".tar.gz.age";

/// A copy in a bucket. Sorted by cluster, then by time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredBackup {
    /// The identity of its cluster; none for a copy of an earlier release.
    pub uid: Option<u64>,
    /// The name of the snapshot's file, which has its time.
    pub name: String,
}

/// The beginning of the keys of all clusters with this name.
pub(crate) fn folder(cluster: &str) -> String {
    format!("{FOLDER}/{cluster}/")
}

impl StoredBackup {
    pub(crate) fn key(&self, cluster: &str) -> String {
        let uid = self.uid.map_or(String::new(), |uid| format!("{uid:016x}/"));
        format!("{}{uid}{}{SUFFIX}", folder(cluster), self.name)
    }

    /// The copies among these keys, sorted.
    pub(crate) fn all_at(cluster: &str, keys: &[String]) -> Vec<Self> {
        let copies = keys.iter().filter_map(|key| Self::at(cluster, key));
        let mut copies: Vec<_> = copies.collect();
        copies.sort();
        copies
    }

    fn at(cluster: &str, key: &str) -> Option<Self> {
        let rest = key.strip_prefix(&folder(cluster))?.strip_suffix(SUFFIX)?;
        let (uid, name) = match rest.split_once('/') {
            Some((uid, name)) => (Some(u64::from_str_radix(uid, 16).ok()?), name),
            None => (None, rest),
        };
        let name = name.to_owned();
        let copy = Self { uid, name };
        // The name becomes that of a file.
        (!copy.name.contains('/') && copy.key(cluster) == key).then_some(copy)
    }
}

/// Which of these sorted copies the cluster with this uid deletes: its own, but for the newest `keep`.
pub(crate) fn surplus(mut copies: Vec<StoredBackup>, uid: u64, keep: usize) -> Vec<StoredBackup> {
    copies.retain(|copy| copy.uid == Some(uid));
    copies.truncate(copies.len().saturating_sub(keep));
    copies
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first two are keys as earlier releases wrote them.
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

    fn copies() -> Vec<StoredBackup> {
        let mut keys = KEYS.map(str::to_owned);
        keys.sort();
        StoredBackup::all_at("shop", &keys)
    }

    fn keys(copies: &[StoredBackup]) -> Vec<String> {
        copies.iter().map(|copy| copy.key("shop")).collect()
    }

    #[test]
    fn keys_with_and_without_a_uid_are_copies() {
        assert_eq!(keys(&copies()), KEYS[..6]);
        let uids: Vec<_> = copies().iter().map(|copy| copy.uid).collect();
        assert_eq!(uids, [None, None, Some(7), Some(7), Some(0xab), Some(0xab)]);
    }

    #[test]
    fn cluster_deletes_only_its_own_copies() {
        assert_eq!(keys(&surplus(copies(), 7, 1)), [KEYS[2]]);
        assert_eq!(keys(&surplus(copies(), 0xab, 1)), [KEYS[4]]);
        assert_eq!(surplus(copies(), 7, 2), []);
        assert_eq!(surplus(copies(), 8, 1), []);
    }
}
