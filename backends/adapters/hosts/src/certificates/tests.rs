//! Tests of how certificates written by `kubeadm` age.

use super::*;
use crate::x509::tests::certificate;
use std::time::Duration;

const JANUARY_2026: u64 = 1_767_225_600;
/// Dates in 2028 and 2029, in seconds since the Unix epoch.
const JANUARY: u64 = 1_830_297_600;
const FEBRUARY: u64 = 1_832_976_000;
const END_OF_AUGUST: u64 = 1_851_292_800;
const SEPTEMBER: u64 = 1_851_465_600;
const NEXT_JANUARY: u64 = 1_861_920_000;

/// A certificate that was renewed in January 2028 for a year, by a CA from 2026.
fn probe() -> String {
    let der = STANDARD.encode(certificate(JANUARY_2026, NEXT_JANUARY));
    let (first, rest) = der.split_at(64);
    let pem = format!("-----BEGIN CERTIFICATE-----\n{first}\n{rest}\n-----END CERTIFICATE-----\n");
    format!(
        "node etcd 00000000000000d1 yes yes\n\
         written /etc/kubernetes/admin.conf {JANUARY}\n\
         written /etc/kubernetes/pki/apiserver.crt {JANUARY}\n\
         certificate /etc/kubernetes/admin.conf {}\n\
         certificate /etc/kubernetes/pki/apiserver.crt {der}\n",
        STANDARD.encode(pem)
    )
}

fn parsed(probe: &str, now_s: u64) -> Option<CertificateReport> {
    parse_certificates(probe, UNIX_EPOCH + Duration::from_secs(now_s))
}

#[test]
fn renewed_certificate_is_due_after_two_thirds_of_its_own_life() {
    for (now_s, age) in [
        (FEBRUARY, CertificateAge::Fresh),
        (END_OF_AUGUST, CertificateAge::Fresh),
        (SEPTEMBER, CertificateAge::Due),
        (NEXT_JANUARY, CertificateAge::Expired),
    ] {
        let expires_s = NEXT_JANUARY;
        let expected = CertificateReport { expires_s, age };
        assert_eq!(parsed(&probe(), now_s), Some(expected), "{now_s}");
    }
}

#[test]
fn first_certificate_to_expire_counts() {
    let der = STANDARD.encode(certificate(JANUARY_2026, 1_851_379_200));
    let more = format!("certificate /etc/kubernetes/pki/etcd/peer.crt {der}\n");
    for probe in [probe() + &more, more.clone() + &probe()] {
        let report = parsed(&probe, FEBRUARY).unwrap();
        assert_eq!(report.expires_s, 1_851_379_200);
        assert_eq!(report.age, CertificateAge::Due, "as old as its authority");
    }
}

#[test]
fn interrupted_renewal_is_due_again() {
    let interrupted = probe() + "renewal interrupted\n";
    let report = parsed(&interrupted, FEBRUARY).unwrap();
    assert_eq!(report.age, CertificateAge::Due);

    let unusable = probe() + "exchange interrupted\n";
    let report = parsed(&unusable, FEBRUARY).unwrap();
    assert_eq!(report.age, CertificateAge::Expired);
}

#[test]
fn unreadable_certificates_are_left_out() {
    let long = "A".repeat(MAX_BYTES + 4);
    for text in ["", "=", "AAAA", "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURQ==", &*long] {
        let wrong = format!("certificate /etc/kubernetes/admin.conf {text}\n");
        assert_eq!(parsed(&wrong, FEBRUARY), None, "{text:.20}");
        assert!(parsed(&(wrong + &probe()), FEBRUARY).is_some());
    }
    assert_eq!(parsed("node worker 00d3 yes yes\n", FEBRUARY), None);
}

#[test]
fn missing_serving_certificate_counts_as_expired() {
    let der = STANDARD.encode(certificate(JANUARY, NEXT_JANUARY));
    let line = format!("kubelet-certificate {der}\n");
    for (probe, now_s, age) in [
        (line.as_str(), FEBRUARY, Some(CertificateAge::Fresh)),
        (line.as_str(), SEPTEMBER, Some(CertificateAge::Due)),
        (
            "kubelet-certificate \n",
            FEBRUARY,
            Some(CertificateAge::Expired),
        ),
        ("", FEBRUARY, None),
    ] {
        assert_eq!(
            kubelet_age(probe, UNIX_EPOCH + Duration::from_secs(now_s)),
            age
        );
    }
}
