//! Versions of etcd, and the rules that differ between them.

use quorate_manifest::manifest::Manifest;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A released version of etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EtcdVersion {
    /// The major version, 3.
    pub major: u16,
    /// The minor version.
    pub minor: u16,
    /// The patch version.
    pub patch: u16,
}

/// The condition under which etcd accepts a new member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AddRule {
    /// Every voter must be connected.
    EveryVoter,
    /// A quorum must be connected, with the new member counted as a disconnected voter. A single voter may always add a
    /// member.
    Counted,
}

/// The error for text that is not a released version of etcd.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a released version such as 3.5.24")]
pub struct InvalidEtcdVersion(pub String);

/// The etcd version that kubeadm installs, by Kubernetes minor version. For 1.29 to 1.37 it was read from
/// `SupportedEtcdVersion` in kubeadm's `app/constants/constants.go` of late patch releases. For 1.20 to 1.28 it is the
/// etcd of the first patch release (general knowledge); the etcd of later patch releases has the same rules.
const BY_KUBERNETES_MINOR: [(u16, EtcdVersion); 18] = [
    (20, EtcdVersion::new(3, 4, 13)),
    (21, EtcdVersion::new(3, 4, 13)),
    (22, EtcdVersion::new(3, 5, 0)),
    (23, EtcdVersion::new(3, 5, 1)),
    (24, EtcdVersion::new(3, 5, 3)),
    (25, EtcdVersion::new(3, 5, 4)),
    (26, EtcdVersion::new(3, 5, 6)),
    (27, EtcdVersion::new(3, 5, 7)),
    (28, EtcdVersion::new(3, 5, 9)),
    (29, EtcdVersion::new(3, 5, 24)),
    (30, EtcdVersion::new(3, 5, 24)),
    (31, EtcdVersion::new(3, 5, 24)),
    (32, EtcdVersion::new(3, 5, 24)),
    (33, EtcdVersion::new(3, 5, 24)),
    (34, EtcdVersion::new(3, 6, 5)),
    (35, EtcdVersion::new(3, 6, 6)),
    (36, EtcdVersion::new(3, 6, 8)),
    (37, EtcdVersion::new(3, 7, 0)),
];

/// The oldest etcd that runs in kubeadm's static pod, for a Kubernetes minor version and later (Kubernetes' release
/// notes). 1.31 probes health endpoints that etcd 3.5.11 added, and 1.36 passes a flag that etcd 3.6 added.
const OLDEST_SUPPORTED: [(u32, EtcdVersion); 2] = [
    (31, EtcdVersion::new(3, 5, 11)),
    (36, EtcdVersion::new(3, 6, 0)),
];

impl EtcdVersion {
    /// The newest version that a known Kubernetes release installs.
    pub const NEWEST: Self = BY_KUBERNETES_MINOR[BY_KUBERNETES_MINOR.len() - 1].1;

    /// A version from its parts.
    #[must_use]
    pub const fn new(major: u16, minor: u16, patch: u16) -> Self {
        Self {
            major,
            minor,
            patch,
        }
    }

    /// Returns the version that kubeadm installs with a Kubernetes version, such as `1.34` or `v1.34.2`. An unknown
    /// minor version falls back to the nearest known one, as in kubeadm itself.
    ///
    /// # Errors
    /// If the text is not a version.
    pub fn for_kubernetes(version: &str) -> Result<Self, InvalidEtcdVersion> {
        let invalid = || InvalidEtcdVersion(version.to_owned());
        let mut parts = version.trim_start_matches('v').split('.');
        let major: u16 = parse_digits(parts.next()).ok_or_else(invalid)?;
        let minor: u16 = parse_digits(parts.next()).ok_or_else(invalid)?;
        if major != 1 {
            return Err(invalid());
        }
        let oldest = BY_KUBERNETES_MINOR[0];
        let row = BY_KUBERNETES_MINOR
            .iter()
            .rev()
            .find(|(since, _)| *since <= minor)
            .unwrap_or(&oldest);
        Ok(row.1)
    }

    /// Returns the oldest etcd that a Kubernetes minor version (the 34 of 1.34.2) supports, or `None` if any works.
    #[must_use]
    pub fn oldest_supported(kubernetes_minor: u32) -> Option<Self> {
        let mut rows = OLDEST_SUPPORTED.iter().rev();
        let row = rows.find(|(since, _)| *since <= kubernetes_minor);
        row.map(|(_, oldest)| *oldest)
    }

    /// Whether PreVote is on by default, as it is from 3.5 on. With it, a member that was
    /// disconnected does not force an election.
    #[must_use]
    pub fn pre_vote_default(self) -> bool {
        (self.major, self.minor) >= (3, 5)
    }

    /// The rule for adding a member. It changed in 3.5.30, 3.6.11 and 3.7.0 (`mayAddMember` in
    /// `server/etcdserver/server.go`, tags compared).
    #[must_use]
    pub fn strict_add_rule(self) -> AddRule {
        let counts_new_member = match (self.major, self.minor) {
            (3, 5) => self.patch >= 30,
            (3, 6) => self.patch >= 11,
            release => release >= (3, 7),
        };
        if counts_new_member {
            AddRule::Counted
        } else {
            AddRule::EveryVoter
        }
    }
}

fn parse_digits(part: Option<&str>) -> Option<u16> {
    let part = part?;
    let digits = part.bytes().all(|byte| byte.is_ascii_digit());
    if digits { part.parse().ok() } else { None }
}

/// Reads `3.5.24`, `v3.5.24` or an image tag, `3.5.24-0`. Pre-releases are refused: 3.7.0-alpha
/// still had the old rule for adding members.
impl FromStr for EtcdVersion {
    type Err = InvalidEtcdVersion;

    fn from_str(text: &str) -> Result<Self, InvalidEtcdVersion> {
        let invalid = || InvalidEtcdVersion(text.to_owned());
        let bare = text.trim_start_matches('v');
        let (bare, build) = bare.split_once('-').unwrap_or((bare, "0"));
        parse_digits(Some(build)).ok_or_else(invalid)?;
        let mut parts = bare.split('.');
        let mut next = || parse_digits(parts.next()).ok_or_else(invalid);
        let version = Self::new(next()?, next()?, next()?);
        match parts.next() {
            None => Ok(version),
            Some(_) => Err(invalid()),
        }
    }
}

impl fmt::Display for EtcdVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}.{}.{}", self.major, self.minor, self.patch))
    }
}

/// Returns the etcd version of a manifest's cluster: the configured one, or the one that kubeadm installs. A cluster
/// without Kubernetes has no etcd, so the result is then arbitrary.
#[must_use]
pub fn etcd_version(manifest: &Manifest) -> EtcdVersion {
    let Some(kubernetes) = &manifest.spec.kubernetes else {
        return EtcdVersion::NEWEST;
    };
    let configured = kubernetes
        .etcd
        .version
        .as_ref()
        .and_then(|version| version.parse().ok());
    let from_kubeadm = || EtcdVersion::for_kubernetes(&kubernetes.version).ok();
    configured
        .or_else(from_kubeadm)
        .expect("the checked manifest names a Kubernetes version")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_read_and_shown() {
        for (text, shown) in [
            ("3.5.24", Some("3.5.24")),
            ("v3.6.0", Some("3.6.0")),
            ("3.4.13-0", Some("3.4.13")),
            ("3.7.0-alpha.1", None),
            ("3.5", None),
            ("3.5.1.2", None),
            ("3.+5.1", None),
            ("", None),
        ] {
            let read = text.parse::<EtcdVersion>().ok().map(|v| v.to_string());
            assert_eq!(read.as_deref(), shown, "{text}");
        }
    }

    #[test]
    fn strict_add_rule_depends_on_the_patch_version() {
        for (text, rule) in [
            ("3.4.13", AddRule::EveryVoter),
            ("3.5.0", AddRule::EveryVoter),
            ("3.5.29", AddRule::EveryVoter),
            ("3.5.30", AddRule::Counted),
            ("3.6.0", AddRule::EveryVoter),
            ("3.6.10", AddRule::EveryVoter),
            ("3.6.11", AddRule::Counted),
            ("3.7.0", AddRule::Counted),
            ("4.0.0", AddRule::Counted),
        ] {
            let version: EtcdVersion = text.parse().expect("a version");
            assert_eq!(version.strict_add_rule(), rule, "{text}");
        }
    }

    #[test]
    fn for_kubernetes_returns_kubeadms_etcd() {
        for (kubernetes, etcd, pre_vote) in [
            ("1.18.0", "3.4.13", false),
            ("1.20.15", "3.4.13", false),
            ("1.22", "3.5.0", true),
            ("v1.33.4", "3.5.24", true),
            ("1.34.0", "3.6.5", true),
            ("1.36.3", "3.6.8", true),
            ("1.37.2", "3.7.0", true),
            ("1.99.0", "3.7.0", true),
        ] {
            let version = EtcdVersion::for_kubernetes(kubernetes).expect("a version");
            assert_eq!(version.to_string(), etcd, "{kubernetes}");
            assert_eq!(version.pre_vote_default(), pre_vote, "{kubernetes}");
        }
        for (minor, oldest) in [(30, None), (31, Some("3.5.11")), (36, Some("3.6.0"))] {
            let found = EtcdVersion::oldest_supported(minor).map(|version| version.to_string());
            assert_eq!(found.as_deref(), oldest, "1.{minor}");
        }
        assert!(EtcdVersion::for_kubernetes("2.1").is_err());
        assert!(EtcdVersion::for_kubernetes("latest").is_err());
    }
}
