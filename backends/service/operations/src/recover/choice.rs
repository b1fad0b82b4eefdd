//! Selects the backup that `quorate recover` restores. It never guesses between clusters with the same name, because
//! the newest backup may be from an empty cluster that was built to rehearse a recovery.

use crate::messages::joined;
use quorate_backup::StoredBackup;

/// The criteria for a backup, from the command line and the state.
pub(super) struct BackupRequest<'a> {
    pub(super) cluster: &'a str,
    pub(super) uid: Option<u64>,
    pub(super) snapshot: Option<&'a str>,
    pub(super) state_uid: Option<u64>,
}

/// Why no backup was chosen.
#[derive(Debug, thiserror::Error)]
pub(super) enum BackupChoiceError {
    #[error("the bucket has no backup of the cluster {0}")]
    NoBackups(String),
    #[error("there is no backup {requested}; available backups: {}", .names.join(", "))]
    UnknownName {
        requested: String,
        names: Vec<String>,
    },
    #[error("{reason}: choose one with `--uid UID` or `--backup NAME`. The bucket has {}", describe_clusters(.available, *known))]
    Unclear {
        reason: BackupAmbiguity,
        available: Vec<StoredBackup>,
        known: Option<u64>,
    },
}

/// Why the user has to specify the cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum BackupAmbiguity {
    #[error("the backups may belong to several clusters")]
    SeveralClusters,
    #[error("the backups and the state belong to different clusters")]
    OtherCluster,
    #[error("no backup has the {}", describe_uid(*uid))]
    UnknownUid { uid: Option<u64> },
}

/// Describes the cluster that a backup belongs to, for messages.
pub(super) fn describe_uid(uid: Option<u64>) -> String {
    let unknown = || "written by an earlier release, without a uid".to_owned();
    uid.map_or_else(unknown, |uid| format!("uid {uid:016x}"))
}

impl BackupRequest<'_> {
    /// `available` must be sorted by cluster, then by time.
    pub(super) fn choose(
        &self,
        available: &[StoredBackup],
    ) -> Result<StoredBackup, BackupChoiceError> {
        let (Some(first), Some(last)) = (available.first(), available.last()) else {
            return Err(BackupChoiceError::NoBackups(self.cluster.to_owned()));
        };
        if self.uid.is_some() || self.snapshot.is_some() {
            return self.find_requested(available);
        }
        if first.uid != last.uid {
            return Err(self.ambiguous(BackupAmbiguity::SeveralClusters, available));
        }
        if last
            .uid
            .zip(self.state_uid)
            .is_some_and(|(backup_uid, state_uid)| backup_uid != state_uid)
        {
            return Err(self.ambiguous(BackupAmbiguity::OtherCluster, available));
        }
        Ok(last.clone())
    }

    fn find_requested(
        &self,
        available: &[StoredBackup],
    ) -> Result<StoredBackup, BackupChoiceError> {
        let of_cluster = |backup: &&StoredBackup| self.uid.is_none() || backup.uid == self.uid;
        let backups: Vec<_> = available.iter().filter(of_cluster).collect();
        let Some(newest) = backups.last() else {
            return Err(self.ambiguous(BackupAmbiguity::UnknownUid { uid: self.uid }, available));
        };
        let requested = self.snapshot.unwrap_or(&newest.name);
        let found = backups.iter().find(|backup| backup.name == requested);
        found
            .map(|backup| (*backup).clone())
            .ok_or_else(|| BackupChoiceError::UnknownName {
                requested: requested.to_owned(),
                names: backups.iter().map(|backup| backup.name.clone()).collect(),
            })
    }

    fn ambiguous(&self, reason: BackupAmbiguity, available: &[StoredBackup]) -> BackupChoiceError {
        BackupChoiceError::Unclear {
            reason,
            available: available.to_vec(),
            known: self.state_uid,
        }
    }
}

/// Lists the newest backup of each cluster, for messages.
fn describe_clusters(available: &[StoredBackup], state_uid: Option<u64>) -> String {
    let clusters = available.chunk_by(|one, next| one.uid == next.uid);
    let clusters = clusters.filter_map(|backups| {
        let StoredBackup { uid, name } = backups.last()?;
        let match_note = if uid.is_some() && *uid == state_uid {
            ", which matches the state"
        } else {
            ""
        };
        let count = backups.len();
        Some(format!(
            "{name} (newest of {count}, {}{match_note})",
            describe_uid(*uid)
        ))
    });
    joined(clusters, "; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: BackupRequest<'_> = BackupRequest {
        cluster: "shop",
        uid: None,
        snapshot: None,
        state_uid: None,
    };
    const OLD: [(Option<u64>, &str); 2] = [(None, "a"), (None, "b")];
    const PRODUCTION: [(Option<u64>, &str); 2] = [(Some(7), "c"), (Some(7), "d")];
    const REHEARSAL: [(Option<u64>, &str); 2] = [(Some(8), "e"), (Some(8), "f")];

    fn chosen(
        request: &BackupRequest<'_>,
        available: &[[(Option<u64>, &str); 2]],
    ) -> Result<String, BackupChoiceError> {
        let backups = available.iter().flatten().map(|(uid, name)| StoredBackup {
            uid: *uid,
            name: (*name).to_owned(),
        });
        let chosen = request.choose(&backups.collect::<Vec<_>>());
        chosen.map(|backup| backup.name)
    }

    #[test]
    fn newest_backup_of_the_only_cluster_is_chosen() {
        for state_uid in [None, Some(7)] {
            let request = BackupRequest { state_uid, ..ANY };
            assert_eq!(chosen(&request, &[OLD]).unwrap(), "b");
            assert_eq!(chosen(&request, &[PRODUCTION]).unwrap(), "d");
        }
        assert!(matches!(
            chosen(&ANY, &[]),
            Err(BackupChoiceError::NoBackups(_))
        ));
    }

    #[test]
    fn rehearsal_is_never_chosen_in_place_of_production() {
        let error = chosen(&ANY, &[PRODUCTION, REHEARSAL]).unwrap_err();
        let error = error.to_string();
        let listed = "d (newest of 2, uid 0000000000000007); f (newest of 2, uid 0000000000000008)";
        assert!(error.ends_with(listed), "{error}");
        assert!(chosen(&ANY, &[OLD, REHEARSAL]).is_err());
        let state_uid = Some(7);
        let error = chosen(&BackupRequest { state_uid, ..ANY }, &[REHEARSAL]).unwrap_err();
        let error = error.to_string();
        assert!(error.contains("belong to different clusters"), "{error}");
    }

    #[test]
    fn uid_or_name_chooses_among_several_clusters() {
        for (uid, snapshot, expected) in [
            (Some(7), None, Some("d")),
            (Some(7), Some("c"), Some("c")),
            (None, Some("a"), Some("a")),
            (None, Some("e"), Some("e")),
            (Some(7), Some("e"), None),
            (Some(9), None, None),
        ] {
            let request = BackupRequest {
                uid,
                snapshot,
                ..ANY
            };
            let found = chosen(&request, &[OLD, PRODUCTION, REHEARSAL]);
            assert_eq!(found.ok().as_deref(), expected, "{uid:?} {snapshot:?}");
        }
    }
}
