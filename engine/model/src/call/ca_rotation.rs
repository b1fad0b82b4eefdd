//! The certificate authorities that a node trusts, and how far it is on the way to new ones.

use super::{CertificateAge, CertificateReport};
use serde::{Deserialize, Serialize};

/// kubeadm lets a new authority begin five minutes in the past, because clocks differ.
const BACKDATED_S: u64 = 600;

/// What a node reports about the certificate authorities of Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaReport {
    /// When the newest ones that it has were issued, by which they are known. In seconds since the Unix
    /// epoch; in a simulated world, since its start.
    pub issued_s: u64,
    /// When the first one ends that it has.
    pub expires_s: u64,
    /// Whether it is time to replace them.
    pub age: CertificateAge,
    /// What it does with the newest ones.
    pub stage: CaRotationStage,
}

/// What a node does with new certificate authorities. Each stage includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaRotationStage {
    /// It has them, or some of its processes trust them.
    Known,
    /// All of its processes trust them beside the old ones.
    Trusted,
    /// All of its certificates are from them.
    Used,
    /// It trusts no others.
    Alone,
}

impl CaReport {
    /// The report of a node with these authorities together, from the time at which the newest ones were
    /// issued. It is also time to replace them if the manifest wants later ones, as soon as that date has
    /// come.
    #[must_use]
    pub fn new(
        issued_s: u64,
        all: CertificateReport,
        stage: CaRotationStage,
        (wanted_after_s, now_s): (Option<u64>, u64),
    ) -> Self {
        let is_old = |after: u64| issued_s + BACKDATED_S < after && after <= now_s;
        let age = if wanted_after_s.is_some_and(is_old) {
            all.age.max(CertificateAge::Due)
        } else {
            all.age
        };
        Self {
            issued_s,
            expires_s: all.expires_s,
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
    fn authorities_are_due_in_time_or_when_the_manifest_wants_later_ones() {
        let age = |issued_s: u64, wanted_s: Option<u64>, now_s: u64| {
            let all = CertificateReport::new(issued_s, issued_s + 3_650 * DAY, now_s);
            CaReport::new(issued_s, all, CaRotationStage::Alone, (wanted_s, now_s)).age
        };
        for (issued, wanted, now, expected) in [
            (0, None, 2_400 * DAY, Fresh),
            (0, None, 2_440 * DAY, Due),
            (0, None, 3_650 * DAY, Expired),
            (0, Some(100 * DAY), 99 * DAY, Fresh),
            (0, Some(100 * DAY), 100 * DAY, Due),
            (0, Some(100 * DAY), 4_000 * DAY, Expired),
            // The new ones, made within a minute after that date.
            (100 * DAY - 290, Some(100 * DAY), 100 * DAY + 60, Fresh),
        ] {
            assert_eq!(
                age(issued, wanted, now),
                expected,
                "{issued} {wanted:?} {now}"
            );
        }
    }
}
