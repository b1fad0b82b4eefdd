//! The certificate authorities (CAs) that a node trusts, and its progress in a CA rotation.

use super::{CertificateAge, CertificateReport};
use serde::{Deserialize, Serialize};

/// The tolerance for a CA's issue time: kubeadm backdates a new CA by five minutes to allow for clock skew.
const ISSUE_TIME_TOLERANCE_S: u64 = 600;

/// A node's report on the Kubernetes CAs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaReport {
    /// The issue time of the node's newest CAs, which also identifies them. In seconds since the Unix epoch, or since
    /// the start of a simulated world.
    pub issued_s: u64,
    /// The earliest expiry time of the node's CAs.
    pub expires_s: u64,
    /// Whether the CAs are due for rotation.
    pub age: CertificateAge,
    /// How far the node has switched to the newest CAs.
    pub stage: CaRotationStage,
}

/// How far a node has switched to new CAs. Each stage includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaRotationStage {
    /// The node has the new CAs, or some of its processes trust them.
    Known,
    /// All of the node's processes trust both the new and the old CAs.
    Trusted,
    /// All of the node's certificates are signed by the new CAs.
    Used,
    /// The node trusts only its newest CAs: the rotation is complete, or none has started.
    Alone,
}

impl CaReport {
    /// Creates a node's report. `issued_s` is the issue time of its newest CAs, and `combined` covers all of its CAs.
    /// Once `required_after_s` has passed, CAs that were issued before that time are also due for rotation.
    #[must_use]
    pub fn new(
        issued_s: u64,
        combined: CertificateReport,
        stage: CaRotationStage,
        (required_after_s, now_s): (Option<u64>, u64),
    ) -> Self {
        let predates =
            |cutoff_s: u64| issued_s + ISSUE_TIME_TOLERANCE_S < cutoff_s && cutoff_s <= now_s;
        let age = if required_after_s.is_some_and(predates) {
            combined.age.max(CertificateAge::Due)
        } else {
            combined.age
        };
        Self {
            issued_s,
            expires_s: combined.expires_s,
            age,
            stage,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use CertificateAge::{Due, Expired, Fresh};

    const DAY: u64 = 86_400;

    #[test]
    fn cas_are_due_by_age_or_when_the_manifest_requires_newer_ones() {
        let age = |issued_s: u64, requested_s: Option<u64>, now_s: u64| {
            let all = CertificateReport::new(issued_s, issued_s + 3_650 * DAY, now_s);
            CaReport::new(issued_s, all, CaRotationStage::Alone, (requested_s, now_s)).age
        };
        for (issued, requested, now, expected) in [
            (0, None, 2_400 * DAY, Fresh),
            (0, None, 2_440 * DAY, Due),
            (0, None, 3_650 * DAY, Expired),
            (0, Some(100 * DAY), 99 * DAY, Fresh),
            (0, Some(100 * DAY), 100 * DAY, Due),
            (0, Some(100 * DAY), 4_000 * DAY, Expired),
            // New CAs, issued within a minute after that date.
            (100 * DAY - 290, Some(100 * DAY), 100 * DAY + 60, Fresh),
        ] {
            assert_eq!(
                age(issued, requested, now),
                expected,
                "{issued} {requested:?} {now}"
            );
        }
    }
}
