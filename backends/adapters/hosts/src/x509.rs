//! Reads the few fields of an X.509 certificate that Quorate needs.
//!
//! Checks no signature: TLS does that.

use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::time::Time;

/// Some fields of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFields {
    /// The start of the validity period, in seconds since the Unix epoch.
    pub not_before_s: u64,
    /// The end of the validity period, in seconds since the Unix epoch.
    pub not_after_s: u64,
    /// `SubjectPublicKeyInfo` in DER.
    pub public_key: Vec<u8>,
}

impl CertificateFields {
    /// Parses a certificate in DER. Returns `None` if it is invalid.
    #[must_use]
    pub fn read(der: &[u8]) -> Option<Self> {
        let fields = Certificate::from_der(der).ok()?.tbs_certificate;
        let seconds = |time: Time| time.to_unix_duration().as_secs();
        Some(Self {
            not_before_s: seconds(fields.validity.not_before),
            not_after_s: seconds(fields.validity.not_after),
            public_key: fields.subject_public_key_info.to_der().ok()?,
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};
    use x509_cert::TbsCertificate;
    use x509_cert::Version;
    use x509_cert::der::asn1::BitString;
    use x509_cert::der::oid::ObjectIdentifier;
    use x509_cert::name::Name;
    use x509_cert::serial_number::SerialNumber;
    use x509_cert::spki::{AlgorithmIdentifierOwned, SubjectPublicKeyInfoOwned};
    use x509_cert::time::Validity;

    /// An unsigned certificate that is valid between these times, in seconds since the Unix epoch.
    pub(crate) fn certificate(start_s: u64, end_s: u64) -> Vec<u8> {
        let ed25519 = AlgorithmIdentifierOwned {
            oid: ObjectIdentifier::new_unwrap("1.3.101.112"),
            parameters: None,
        };
        let time = |at| Time::try_from(UNIX_EPOCH + Duration::from_secs(at)).unwrap();
        let bits = |bytes| BitString::from_bytes(bytes).unwrap();
        let fields = TbsCertificate {
            version: Version::V3,
            serial_number: SerialNumber::new(&[7]).unwrap(),
            signature: ed25519.clone(),
            issuer: Name::default(),
            validity: Validity {
                not_before: time(start_s),
                not_after: time(end_s),
            },
            subject: Name::default(),
            subject_public_key_info: SubjectPublicKeyInfoOwned {
                algorithm: ed25519.clone(),
                subject_public_key: bits(b"key"),
            },
            issuer_unique_id: None,
            subject_unique_id: None,
            extensions: None,
        };
        let certificate = Certificate {
            tbs_certificate: fields,
            signature_algorithm: ed25519,
            signature: bits(b"none"),
        };
        certificate.to_der().unwrap()
    }

    #[test]
    fn certificate_fields_have_times_and_key() {
        // 2026 and 2050: DER encodes times in these two years differently.
        let der = certificate(1_795_162_500, 2_529_705_600);
        let fields = CertificateFields::read(&der).unwrap();
        assert_eq!(fields.not_before_s, 1_795_162_500);
        assert_eq!(fields.not_after_s, 2_529_705_600);
        assert!(fields.public_key.ends_with(b"key"));
    }

    #[test]
    fn certificate_fields_refuse_everything_else() {
        let der = certificate(1_795_162_500, 1_826_698_500);
        for end in 0..der.len() {
            assert_eq!(CertificateFields::read(&der[..end]), None, "{end} bytes");
        }
        assert_eq!(CertificateFields::read(b"\x30\x84\xff\xff\xff\xff"), None);
    }
}
