//! Which copy `quorate recover` restores. It never guesses which cluster of a name is meant: the newest
//! copy may be that of an empty rehearsal.

use quorate_backup::BackupCopy;

/// What the command line and the state say about the copy.
pub(super) struct CopyWish<'a> {
    pub(super) cluster: &'a str,
    pub(super) uid: Option<u64>,
    pub(super) snapshot: Option<&'a str>,
    /// The identity that the state has.
    pub(super) known: Option<u64>,
}

/// The cluster of a copy, for people.
pub(super) fn whose(uid: Option<u64>) -> String {
    let unknown = || "written by an earlier release, without a uid".to_owned();
    uid.map_or_else(unknown, |uid| format!("uid {uid:016x}"))
}

impl CopyWish<'_> {
    /// `all` are sorted by cluster, then by time.
    pub(super) fn choose(&self, all: &[BackupCopy]) -> Result<BackupCopy, String> {
        let (Some(first), Some(last)) = (all.first(), all.last()) else {
            let cluster = self.cluster;
            return Err(format!(
                "the bucket has no snapshot of the cluster {cluster}"
            ));
        };
        if self.uid.is_some() || self.snapshot.is_some() {
            return self.named(all);
        }
        if first.uid != last.uid {
            return Err(self.ask("the copies may be of several clusters", all));
        }
        if last
            .uid
            .zip(self.known)
            .is_some_and(|(its, own)| its != own)
        {
            return Err(self.ask("the copies are of another cluster than the state", all));
        }
        Ok(last.clone())
    }

    fn named(&self, all: &[BackupCopy]) -> Result<BackupCopy, String> {
        let of_cluster = |copy: &&BackupCopy| self.uid.is_none() || copy.uid == self.uid;
        let copies: Vec<_> = all.iter().filter(of_cluster).collect();
        let Some(newest) = copies.last() else {
            return Err(self.ask(&format!("no copy has the {}", whose(self.uid)), all));
        };
        let wanted = self.snapshot.unwrap_or(&newest.name);
        let found = copies.iter().find(|copy| copy.name == wanted);
        found.map(|copy| (*copy).clone()).ok_or_else(|| {
            let names: Vec<_> = copies.iter().map(|copy| copy.name.as_str()).collect();
            format!("there is no copy {wanted}; there are: {}", names.join(", "))
        })
    }

    fn ask(&self, why: &str, all: &[BackupCopy]) -> String {
        let clusters = all.chunk_by(|one, next| one.uid == next.uid);
        let clusters = clusters.filter_map(|copies| {
            let BackupCopy { uid, name } = copies.last()?;
            let own = match uid.is_some() && *uid == self.known {
                true => ", which the state has",
                false => "",
            };
            let count = copies.len();
            Some(format!("{name} (newest of {count}, {}{own})", whose(*uid)))
        });
        let clusters: Vec<_> = clusters.collect();
        format!(
            "{why}: choose one with `--uid UID` or `--snapshot NAME`. The bucket has {}",
            clusters.join("; ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: CopyWish<'_> = CopyWish {
        cluster: "shop",
        uid: None,
        snapshot: None,
        known: None,
    };
    const OLD: [(Option<u64>, &str); 2] = [(None, "a"), (None, "b")];
    const PRODUCTION: [(Option<u64>, &str); 2] = [(Some(7), "c"), (Some(7), "d")];
    const REHEARSAL: [(Option<u64>, &str); 2] = [(Some(8), "e"), (Some(8), "f")];

    fn chosen(wish: &CopyWish<'_>, all: &[[(Option<u64>, &str); 2]]) -> Result<String, String> {
        let copies = all.iter().flatten().map(|(uid, name)| BackupCopy {
            uid: *uid,
            name: (*name).to_owned(),
        });
        let chosen = wish.choose(&copies.collect::<Vec<_>>());
        chosen.map(|copy| copy.name)
    }

    #[test]
    fn newest_copy_of_the_only_cluster_is_chosen() {
        for known in [None, Some(7)] {
            let wish = CopyWish { known, ..ANY };
            assert_eq!(chosen(&wish, &[OLD]).unwrap(), "b");
            assert_eq!(chosen(&wish, &[PRODUCTION]).unwrap(), "d");
        }
        assert!(chosen(&ANY, &[]).unwrap_err().contains("no snapshot"));
    }

    #[test]
    fn rehearsal_is_never_chosen_in_place_of_production() {
        let error = chosen(&ANY, &[PRODUCTION, REHEARSAL]).unwrap_err();
        let listed = "d (newest of 2, uid 0000000000000007); f (newest of 2, uid 0000000000000008)";
        assert!(error.ends_with(listed), "{error}");
        assert!(chosen(&ANY, &[OLD, REHEARSAL]).is_err());
        let known = Some(7);
        let error = chosen(&CopyWish { known, ..ANY }, &[REHEARSAL]).unwrap_err();
        assert!(error.contains("another cluster than the state"), "{error}");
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
            let wish = CopyWish {
                uid,
                snapshot,
                ..ANY
            };
            let found = chosen(&wish, &[OLD, PRODUCTION, REHEARSAL]);
            assert_eq!(found.ok().as_deref(), expected, "{uid:?} {snapshot:?}");
        }
    }
}
