//! Parses the output of `scripts/probe.sh` about the certificate authorities (CAs) of a node.

use crate::certificates::decode_certificate;
use crate::x509::CertificateFields;
use quorate_manifest::units::Date;
use quorate_model::call::{CaReport, CaRotationStage, CertificateReport};
use std::time::{SystemTime, UNIX_EPOCH};

/// The CAs of a control plane node. Workers have only the Kubernetes CA.
const CA_NAMES: [&str; 3] = ["ca", "etcd/ca", "front-proxy-ca"];

/// Reports the age and rotation stage of a node's CAs, or `None` if the machine is not a node. `issued_after` is the
/// date after which the manifest requires the CAs to have been issued.
pub(crate) fn parse_cas(
    probe: &str,
    issued_after: Option<Date>,
    now: SystemTime,
) -> Option<CaReport> {
    let now_s = now
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs());
    let read_ca = |name: &str| {
        let lines = probe.lines();
        let mut cas = lines.filter_map(|line| line.strip_prefix("authority ")?.split_once(' '));
        let (_, text) = cas.find(|(ca_name, _)| *ca_name == name)?;
        CertificateFields::read(&decode_certificate(text)?)
    };
    let report = |fields: CertificateFields| {
        CertificateReport::new(fields.not_before_s, fields.not_after_s, now_s)
    };
    let combined = CA_NAMES.into_iter().filter_map(&read_ca).map(report);
    let combined = combined.reduce(CertificateReport::merge)?;
    let next = read_ca("next/ca");
    let marker = probe
        .lines()
        .find_map(|line| line.strip_prefix("new-authorities "));
    let stage = match marker {
        Some("trusted") => CaRotationStage::Trusted,
        Some("used") => CaRotationStage::Used,
        None if next.is_none() => CaRotationStage::Alone,
        Some(_) | None => CaRotationStage::Known,
    };
    let newest = next.or_else(|| read_ca("ca"))?;
    let requirement = (issued_after.map(|date| date.0), now_s);
    Some(CaReport::new(
        newest.not_before_s,
        combined,
        stage,
        requirement,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::x509::tests::certificate;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use quorate_model::call::CertificateAge;
    use std::time::Duration;

    const DAY: u64 = 86_400;
    /// The issue dates of the old and the new CAs, in days since the Unix epoch.
    const OLD: u64 = 20_000;
    const NEW: u64 = 22_500;

    fn line(name: &str, issued: u64) -> String {
        let der = certificate(issued * DAY, (issued + 3_650) * DAY);
        format!("authority {name} {}\n", STANDARD.encode(der))
    }

    fn parsed(probe: &str, day: u64, issued_after: Option<&str>) -> Option<CaReport> {
        let now = UNIX_EPOCH + Duration::from_secs(day * DAY);
        let issued_after = issued_after.map(|date| date.parse().unwrap());
        parse_cas(probe, issued_after, now)
    }

    #[test]
    fn age_of_cas_follows_the_first_to_expire() {
        let probe = line("ca", OLD + 9) + &line("etcd/ca", OLD) + &line("front-proxy-ca", OLD + 9);
        for (day, issued_after, age) in [
            (OLD + 2_433, None, CertificateAge::Fresh),
            (OLD + 2_434, None, CertificateAge::Due),
            (OLD + 3_650, None, CertificateAge::Expired),
            // 2026-01-01 is day 20,454.
            (OLD + 400, Some("2026-01-01"), CertificateAge::Fresh),
            (OLD + 460, Some("2026-01-01"), CertificateAge::Due),
        ] {
            let report = parsed(&probe, day, issued_after).unwrap();
            assert_eq!(report.age, age, "{day} {issued_after:?}");
            assert_eq!(report.issued_s, (OLD + 9) * DAY);
            assert_eq!(report.expires_s, (OLD + 3_650) * DAY);
            assert_eq!(report.stage, CaRotationStage::Alone);
        }
        assert_eq!(parsed("node worker 00d3 yes yes\n", NEW, None), None);
        assert_eq!(parsed("authority ca AAAA\n", NEW, None), None);
    }

    #[test]
    fn stage_is_that_of_the_newest_cas() {
        let (old, new) = (line("ca", OLD), line("next/ca", NEW));
        let step = |step: &str| format!("new-authorities {step}\n");
        for (probe, issued, stage) in [
            (format!("{old}{new}"), NEW, CaRotationStage::Known),
            (
                format!("{old}{new}{}", step("known")),
                NEW,
                CaRotationStage::Known,
            ),
            (
                format!("{old}{new}{}", step("trusted")),
                NEW,
                CaRotationStage::Trusted,
            ),
            (
                format!("{old}{new}{}", step("used")),
                NEW,
                CaRotationStage::Used,
            ),
            // The node joined during a CA rotation.
            (
                format!("{old}{}", step("known")),
                OLD,
                CaRotationStage::Known,
            ),
        ] {
            let report = parsed(&probe, NEW, None).unwrap();
            assert_eq!(
                (report.issued_s, report.stage),
                (issued * DAY, stage),
                "{probe}"
            );
        }
    }
}
