//! The certificates of a cluster: the hashes of its CAs, and the expiry of certificates that need renewal.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The certificate authorities of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterCa {
    /// The hash of the Kubernetes CA.
    pub kubernetes: CertificateHash,
    /// The hash of the etcd CA.
    pub etcd: CertificateHash,
}

/// The SHA-256 of a certificate in DER. As text: 64 hexadecimal digits, as `sha256sum` prints them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct CertificateHash(pub [u8; 32]);

impl fmt::Display for CertificateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for CertificateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CertificateHash({self})")
    }
}

/// The error for text that is not a SHA-256 in hexadecimal.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a SHA-256: 64 hexadecimal digits are expected")]
pub struct InvalidCertificateHash(String);

impl FromStr for CertificateHash {
    type Err = InvalidCertificateHash;

    fn from_str(text: &str) -> Result<Self, InvalidCertificateHash> {
        let invalid = || InvalidCertificateHash(text.to_owned());
        if text.len() != 64 || !text.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(invalid());
        }
        let mut bytes = [0; 32];
        for (at, byte) in bytes.iter_mut().enumerate() {
            *byte = u8::from_str_radix(&text[at * 2..at * 2 + 2], 16).map_err(|_| invalid())?;
        }
        Ok(Self(bytes))
    }
}

impl Serialize for CertificateHash {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for CertificateHash {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// The expiry of one or more certificates that Quorate has to renew, such as those of a control plane node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateReport {
    /// The earliest expiry time, in seconds since the Unix epoch, or since the start of a simulated world.
    pub expires_s: u64,
    /// Whether the certificates are due for renewal.
    pub age: CertificateAge,
}

/// How much of a certificate's lifetime remains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CertificateAge {
    /// A third or more of the lifetime remains.
    Fresh,
    /// Less than a third of the lifetime remains, so the certificate is due for renewal.
    Due,
    /// The certificate has expired, or its key has been replaced.
    Expired,
}

impl CertificateReport {
    /// The report for one certificate, with times in seconds.
    #[must_use]
    pub fn new(issued_s: u64, expires_s: u64, now_s: u64) -> Self {
        let lifetime_s = expires_s.saturating_sub(issued_s);
        let remaining_s = expires_s.saturating_sub(now_s);
        let age = match () {
            () if remaining_s == 0 => CertificateAge::Expired,
            () if remaining_s < lifetime_s.div_ceil(3) => CertificateAge::Due,
            () => CertificateAge::Fresh,
        };
        Self { expires_s, age }
    }

    /// Combines two reports, keeping the earlier expiry and the worse age.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            expires_s: self.expires_s.min(other.expires_s),
            age: self.age.max(other.age),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_is_due_when_a_third_of_its_life_is_left() {
        for (now, age) in [
            (100, CertificateAge::Fresh),
            (300, CertificateAge::Fresh),
            (301, CertificateAge::Due),
            (399, CertificateAge::Due),
            (400, CertificateAge::Expired),
            (9_000, CertificateAge::Expired),
            // A clock that is behind.
            (0, CertificateAge::Fresh),
        ] {
            let report = CertificateReport::new(100, 400, now);
            assert_eq!(report.age, age, "{now}");
            assert_eq!(report.expires_s, 400);
        }
    }

    #[test]
    fn report_of_two_certificates_has_the_earlier_expiry() {
        let (old, young) = (
            CertificateReport::new(0, 300, 250),
            CertificateReport::new(240, 540, 250),
        );
        assert_eq!(old.merge(young), old);
        assert_eq!(young.merge(old), old);
    }

    #[test]
    fn certificate_hash_reads_what_it_writes() {
        let hash = CertificateHash(std::array::from_fn(|at| at as u8 * 7));
        let text = hash.to_string();
        assert_eq!(&text[..8], "00070e15");
        assert_eq!(text.parse(), Ok(hash));
        for wrong in ["", &text[1..], text.replace("07", "0g").as_str()] {
            assert!(wrong.parse::<CertificateHash>().is_err(), "{wrong}");
        }
    }
}
