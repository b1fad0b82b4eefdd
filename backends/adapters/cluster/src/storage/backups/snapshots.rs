//! Parses restic's snapshots, and chooses the one to restore.

use k8s_openapi::jiff::Timestamp;
use serde::Deserialize;

/// One backup, as `restic snapshots --json` prints it.
#[derive(Debug, Clone, Deserialize)]
pub struct ResticSnapshot {
    /// The snapshot's ID, in hexadecimal digits.
    pub id: String,
    /// When the backup started.
    pub time: Timestamp,
    /// The UID of the cluster. For a volume, a dot and the UID of the claim follow.
    #[serde(default)]
    hostname: String,
    #[serde(default)]
    tags: Vec<String>,
}

impl ResticSnapshot {
    /// Parses the output of `restic snapshots --json`, and sorts the snapshots by time.
    ///
    /// # Errors
    /// If it is not such a list.
    pub fn parse_list(json: &[u8]) -> serde_json::Result<Vec<Self>> {
        let mut all = serde_json::from_slice::<Option<Vec<Self>>>(json)?.unwrap_or_default();
        // Validate IDs, because they become part of a path.
        if all
            .iter()
            .any(|it| it.id.len() != 64 || !it.id.bytes().all(|it| it.is_ascii_hexdigit()))
        {
            return Err(serde::de::Error::custom("a snapshot has an invalid ID"));
        }
        all.sort_by_key(|it| it.time);
        Ok(all)
    }

    /// The ID's prefix, as restic shows it.
    #[must_use]
    pub fn short_id(&self) -> &str {
        &self.id[..8]
    }

    /// The UID of the cluster that made the snapshot.
    #[must_use]
    pub fn cluster_uid(&self) -> Option<u64> {
        u64::from_str_radix(self.hostname.split('.').next()?, 16).ok()
    }

    /// The UID that the claim had at the time of the snapshot.
    #[must_use]
    pub fn claim_uid(&self) -> Option<&str> {
        Some(self.hostname.split_once('.')?.1)
    }

    /// The value of the tag `NAME=VALUE`.
    #[must_use]
    pub fn tag(&self, name: &str) -> Option<&str> {
        self.tags
            .iter()
            .find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
    }

    /// Whether files changed during the backup, although no pre-backup command had prepared the volume.
    #[must_use]
    pub fn was_changing(&self) -> bool {
        self.tags.iter().any(|it| it == "changing")
    }
}

/// Chooses the backup whose ID starts with `id`, or else the newest one with this cluster UID and claim UID. Backups
/// with other UIDs are unsafe: a newer one may come from a rehearsal, and an older one may contain deleted data.
pub(super) fn choose<'a>(
    snapshots: &'a [ResticSnapshot],
    id: Option<&str>,
    cluster_uid: Option<u64>,
    claim_uid: Option<&str>,
) -> Result<&'a ResticSnapshot, &'static str> {
    if snapshots.is_empty() {
        return Err("the bucket has no backup of it");
    }
    if let Some(id) = id {
        return match snapshots
            .iter()
            .filter(|it| it.id.starts_with(id))
            .collect::<Vec<_>>()[..]
        {
            [only] => Ok(only),
            _ => Err(
                "`--backup` must match exactly one of the IDs that `quorate volume backups` lists",
            ),
        };
    }
    let is_own = |it: &&ResticSnapshot| {
        it.cluster_uid() == cluster_uid && (claim_uid.is_none() || it.claim_uid() == claim_uid)
    };
    snapshots.iter().rfind(is_own).ok_or(
        "its backups are of another cluster, or of an earlier claim with this name; list them with \
         `quorate volume backups`, and choose one with `quorate volume restore --backup ID`",
    )
}
