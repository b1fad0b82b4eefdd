//! Scheduled backups of local volumes.

use super::Credentials;
use crate::time::Span;
use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Encrypted, incremental backups of local volumes, which the nodes make with restic. They include
/// etcd and the CA keys, so `quorate recover` can rebuild the cluster with its data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VolumeBackups {
    /// The destination, as `s3://BUCKET/PREFIX`. For an object store other than Amazon S3, append
    /// `?endpoint=https://HOST`, and `&region=NAME` if it needs a region.
    #[schemars(extend("examples" = ["s3://backups/volumes"]))]
    pub to: String,
    /// The provider that hosts the bucket. Planning assumes that the backups are lost together with
    /// this provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// A reference to `ACCESS_KEY_ID:SECRET_ACCESS_KEY`. Every node gets this key, so limit it to the
    /// destination.
    pub credentials: Credentials,
    /// A reference to the password that encrypts the backups: one line of at least 16 characters.
    /// Nobody can restore a backup without it.
    pub password: Credentials,
    /// The interval between backups, at least `1m`.
    #[serde(default = "default_every")]
    pub every: Duration,
    /// The number of most recent backups to keep for each PersistentVolumeClaim.
    #[serde(default = "default_keep")]
    pub keep: u32,
    /// The number of days for which the last backup of the day is also kept.
    #[serde(default = "default_keep_daily")]
    pub keep_daily: u32,
    /// The PersistentVolumeClaims that need no backup, such as `shop/scratch`, or `shop/cache-*` to
    /// match a prefix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
}

fn default_every() -> Duration {
    Duration(Span::from_secs(3_600))
}

fn default_keep() -> u32 {
    24
}

fn default_keep_daily() -> u32 {
    30
}

/// Where restic finds the backups of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackupLocation {
    /// The common prefix of the repositories, such as `s3:https://HOST/BUCKET/PREFIX/CLUSTER`.
    pub repositories: String,
    /// The region of the bucket, if the URL names it.
    pub region: Option<String>,
}

impl VolumeBackups {
    /// Whether `exclude` matches a claim, which is given as `namespace/name`.
    #[must_use]
    pub fn excludes(&self, claim: &str) -> bool {
        names_claim(&self.exclude, claim)
    }

    /// Returns the location of the cluster's backups, or `None` if the field `to` is invalid. Unlike other bucket URLs,
    /// `to` takes nothing from the user's environment or profiles, which nodes do not have.
    #[must_use]
    pub fn location(&self, cluster: &str) -> Option<BackupLocation> {
        let rest = self.to.strip_prefix("s3://")?;
        let (path, options) = rest.split_once('?').unwrap_or((rest, ""));
        let path = path.trim_end_matches('/');
        let (mut endpoint, mut region) = (None, None);
        for option in options.split_terminator('&') {
            let duplicate = match option.split_once('=')? {
                ("endpoint", url) => endpoint.replace(url.trim_end_matches('/')),
                ("region", name) => region.replace(name),
                _ => return None,
            };
            if duplicate.is_some() {
                return None;
            }
        }
        let endpoint = endpoint.unwrap_or("https://s3.amazonaws.com");
        let (scheme, host) = endpoint.split_once("://")?;
        let is_valid = ["http", "https"].contains(&scheme)
            && is_word(host, "-_.:[]")
            && path.split('/').chain(region).all(|it| is_word(it, "-_."));
        is_valid.then(|| BackupLocation {
            repositories: format!("s3:{endpoint}/{path}/{cluster}"),
            region: region.map(str::to_owned),
        })
    }
}

/// Whether an entry matches a claim. A trailing `*` matches the rest of a name, but never a namespace.
#[must_use]
pub fn names_claim(entries: &[String], claim: &str) -> bool {
    entries.iter().any(
        |entry| match entry.strip_suffix('*').filter(|it| it.contains('/')) {
            Some(prefix) => claim.starts_with(prefix),
            None => entry == claim,
        },
    )
}

fn is_word(text: &str, punctuation: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || punctuation.contains(it);
    !["", ".", ".."].contains(&text) && text.chars().all(is_allowed)
}
