//! The directory of etcd snapshots: file names, retention and verification.
//!
//! Does not know how a snapshot is taken.

use k8s_openapi::jiff::civil::DateTime;
use k8s_openapi::jiff::tz::TimeZone;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

/// The size of the checksum at the end of a snapshot.
pub(super) const CHECKSUM_BYTES: usize = 32;

/// A directory with snapshots.
#[derive(Debug, Clone)]
pub struct SnapshotDir {
    pub(super) dir: PathBuf,
    keep: usize,
}

impl SnapshotDir {
    /// Uses the directory `dir`, which is created if necessary. The newest `keep` snapshots of a cluster are kept.
    ///
    /// # Panics
    /// If `keep` is 0.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>, keep: usize) -> Self {
        assert!(keep > 0, "the new snapshot is kept");
        Self {
            dir: dir.into(),
            keep,
        }
    }

    /// The files of a cluster, oldest first.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn files_of(&self, cluster: &str) -> io::Result<Vec<PathBuf>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str());
            if name.is_some_and(|name| belongs_to(name, cluster)) {
                found.push(path);
            }
        }
        found.sort();
        Ok(found)
    }

    /// The snapshots of a cluster, oldest first. Reads and checks all of them.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn list(&self, cluster: &str) -> io::Result<Vec<StoredSnapshot>> {
        let all = self.files_of(cluster)?;
        Ok(all
            .into_iter()
            .map(|path| StoredSnapshot::from_named_file(cluster, path))
            .collect())
    }

    /// The time of the newest snapshot, from its name.
    ///
    /// # Errors
    /// If the directory exists and cannot be read.
    pub fn newest(&self, cluster: &str) -> io::Result<Option<Timestamp>> {
        match self.files_of(cluster) {
            Ok(all) => Ok(all
                .last()
                .and_then(|path| parse_name(file_name(path), cluster))
                .map(|p| p.0)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Removes old snapshots. If all remaining ones would be corrupt, also keeps the newest valid one.
    pub(super) fn prune(&self, cluster: &str) -> io::Result<()> {
        let all = self.files_of(cluster)?;
        let (old, kept) = all.split_at(all.len().saturating_sub(self.keep));
        if old.is_empty() {
            return Ok(());
        }
        // The newest one was just taken and is valid, so usually only one file is read.
        let mut has_valid = kept.iter().rev().any(|path| verify_snapshot(path).is_ok());
        for path in old.iter().rev() {
            if !has_valid && verify_snapshot(path).is_ok() {
                has_valid = true;
                continue;
            }
            fs::remove_file(path)?;
        }
        Ok(())
    }
}

/// A snapshot in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSnapshot {
    /// The file.
    pub path: PathBuf,
    /// When the snapshot was taken.
    pub taken: Timestamp,
    /// etcd's revision just before the snapshot was taken.
    pub revision: u64,
    /// The file's size in bytes.
    pub bytes: u64,
    /// Why the snapshot cannot be used, or `None` if it is valid.
    pub damage: Option<String>,
}

impl StoredSnapshot {
    /// Inspects any snapshot file. If its name does not contain the cluster, time and revision, the time is the file's
    /// modification time and the revision is 0.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn from_path(cluster: &str, path: &Path) -> io::Result<Self> {
        let written = fs::metadata(path)?.modified()?;
        if belongs_to(file_name(path), cluster) {
            return Ok(Self::from_named_file(cluster, path.to_owned()));
        }
        let taken = Timestamp::try_from(written).unwrap_or(Timestamp::UNIX_EPOCH);
        Ok(Self::inspect(path.to_owned(), taken, 0))
    }

    fn from_named_file(cluster: &str, path: PathBuf) -> Self {
        let (taken, revision) =
            parse_name(file_name(&path), cluster).expect("the name was checked");
        Self::inspect(path, taken, revision)
    }

    fn inspect(path: PathBuf, taken: Timestamp, revision: u64) -> Self {
        let (bytes, damage) = match verify_snapshot(&path) {
            Ok(bytes) => (bytes, None),
            Err(why) => (
                fs::metadata(&path).map_or(0, |file| file.len()),
                Some(why.to_string()),
            ),
        };
        Self {
            path,
            taken,
            revision,
            bytes,
            damage,
        }
    }
}

/// Why a file cannot be used as a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotDamage {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    /// No snapshot has this size.
    #[error("its size ({0} bytes) is invalid for a database with a checksum")]
    Size(u64),
    /// The file's content has changed.
    #[error("its checksum does not match")]
    Checksum,
}

/// Checks a snapshot against the checksum at its end. Returns its size in bytes.
///
/// # Errors
/// Why it cannot be used.
pub fn verify_snapshot(path: &Path) -> Result<u64, SnapshotDamage> {
    let mut file = fs::File::open(path)?;
    let length = file.metadata()?.len();
    // etcd's tool recognises a snapshot by this size: pages of 512 bytes and a checksum.
    if length <= CHECKSUM_BYTES as u64 || length % 512 != CHECKSUM_BYTES as u64 {
        return Err(SnapshotDamage::Size(length));
    }
    let mut sum = Sha256::new();
    let mut body = (&mut file).take(length - CHECKSUM_BYTES as u64);
    io::copy(&mut body, &mut sum)?;
    let mut expected = [0; CHECKSUM_BYTES];
    file.read_exact(&mut expected)?;
    if sum.finalize().as_slice() == expected {
        Ok(length)
    } else {
        Err(SnapshotDamage::Checksum)
    }
}

fn file_name(path: &Path) -> &str {
    let name = path.file_name().and_then(|name| name.to_str());
    name.unwrap_or_default()
}

/// A name such as `shop-20261122T154400123Z-r17.db`. Names sort chronologically.
pub(super) fn snapshot_name(cluster: &str, at: Timestamp, revision: u64) -> String {
    let (second, ms) = (at.strftime("%Y%m%dT%H%M%S"), at.subsec_millisecond());
    format!("{cluster}-{second}{ms:03}Z-r{revision}.db")
}

fn belongs_to(name: &str, cluster: &str) -> bool {
    parse_name(name, cluster).is_some()
}

/// Time and revision from the name of a file.
fn parse_name(name: &str, cluster: &str) -> Option<(Timestamp, u64)> {
    let rest = name.strip_prefix(cluster)?.strip_prefix('-')?;
    let (at, revision) = rest.strip_suffix(".db")?.split_once("Z-r")?;
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    if at.len() != 18 || !at.split('T').all(digits) || !digits(revision) {
        return None;
    }
    let (second, ms) = at.split_at(15);
    let second = DateTime::strptime("%Y%m%dT%H%M%S", second).ok()?;
    let second = second.to_zoned(TimeZone::UTC).ok()?.timestamp();
    let taken = second + SignedDuration::from_millis(ms.parse().ok()?);
    Some((taken, revision.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes a file that etcd's tool would accept as a snapshot.
    fn write_valid(path: &Path, fill: u8) {
        let body = [fill; 1024];
        fs::write(path, [&body[..], &Sha256::digest(body)].concat()).unwrap();
    }

    #[test]
    fn prune_keeps_the_newest_valid_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let at = |s: i64| Timestamp::from_second(1_790_000_000 + s).unwrap();
        let path = |n: i64| dir.path().join(snapshot_name("shop", at(n), 7));
        for n in 0..6 {
            write_valid(&path(n), n as u8);
        }
        for n in 2..6 {
            let mut bytes = fs::read(path(n)).unwrap();
            bytes[100] ^= 1;
            fs::write(path(n), &bytes[..]).unwrap();
        }
        let snapshots = SnapshotDir::new(dir.path(), 2);
        let state = |snapshots: &SnapshotDir| -> Vec<_> {
            let all = snapshots.list("shop").unwrap();
            all.iter()
                .map(|one| (one.taken, one.damage.is_none()))
                .collect()
        };
        assert_eq!(
            state(&snapshots).iter().filter(|(_, good)| *good).count(),
            2
        );
        snapshots.prune("shop").unwrap();
        let left = [(at(1), true), (at(4), false), (at(5), false)];
        assert_eq!(state(&snapshots), left, "the newest good one is the second");
        write_valid(&path(6), 6);
        snapshots.prune("shop").unwrap();
        assert_eq!(state(&snapshots), [(at(5), false), (at(6), true)]);
        assert_eq!(snapshots.newest("shop").unwrap(), Some(at(6)));
        let none = SnapshotDir::new(dir.path().join("none"), 1);
        assert_eq!(none.newest("shop").unwrap(), None);
    }

    #[test]
    fn verify_snapshot_refuses_damaged_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("s.db");
        write_valid(&path, 3);
        assert_eq!(verify_snapshot(&path).unwrap(), 1_056);
        let whole = fs::read(&path).unwrap();
        for broken in [&whole[..1_055], &whole[..32], &whole[32..], &[]] {
            fs::write(&path, broken).unwrap();
            assert!(verify_snapshot(&path).is_err(), "{}", broken.len());
        }
        assert!(verify_snapshot(&dir.path().join("none")).is_err());
    }

    #[test]
    fn prune_removes_only_old_snapshots_of_the_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let put = |name: &str| fs::write(dir.path().join(name), "x").unwrap();
        let at = |s: i64| Timestamp::from_second(1_790_000_000 + s).unwrap();
        for n in 0..5 {
            put(&snapshot_name("shop", at(n), 100 - n as u64));
        }
        let others = [
            "shop-2-20260101T000000000Z-r1.db",
            "shop-notes.db",
            "mine.txt",
        ];
        others.into_iter().for_each(put);
        let snapshots = SnapshotDir::new(dir.path(), 2);
        snapshots.prune("shop").unwrap();
        let left = snapshots.files_of("shop").unwrap();
        let newest = [
            snapshot_name("shop", at(3), 97),
            snapshot_name("shop", at(4), 96),
        ];
        assert_eq!(left, newest.map(|name| dir.path().join(name)));
        assert!(others.iter().all(|name| dir.path().join(name).exists()));
    }
}
