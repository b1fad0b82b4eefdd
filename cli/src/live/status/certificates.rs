//! Reports when the control plane certificates and their CAs expire, and whether they are due for renewal.

use super::notes::Notes;
use crate::calendar;
use crate::terminal;
use quorate_model::call::{CaRotationStage, CertificateAge, CertificateReport};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_pages::PageTable;
use serde::Serialize;

/// The certificates of one control plane node.
#[derive(Debug, Serialize)]
pub(super) struct CertificateStatus {
    machine: ResourceId,
    #[serde(flatten)]
    certificates: CertificateReport,
}

/// Returns the certificates of every control plane node that has responded.
pub(super) fn statuses(observed: &Observation) -> Vec<CertificateStatus> {
    let reports = observed.machines.iter().filter_map(|(machine, report)| {
        let certificates = report.as_ref().ok()?.certificates?;
        let machine = machine.clone();
        Some(CertificateStatus {
            machine,
            certificates,
        })
    });
    reports.collect()
}

/// Adds notes on the validity of the certificates and the CAs, based on the earliest expiry of each.
pub(super) fn add_notes(notes: &mut Notes, observed: &Observation) {
    let reports = || observed.machines.values().flatten();
    let leaf_certs = reports().filter_map(|it| it.certificates);
    let leaf_certs = leaf_certs.map(|it| (it.expires_s, it.age)).min();
    let cas = reports().filter_map(|it| it.cas);
    let cas = cas.map(|it| (it.expires_s, it.age)).min();
    for (label, subject, earliest) in [
        ("certificates", "Control plane certificates", leaf_certs),
        ("CAs", "The cluster's CAs", cas),
    ] {
        let Some((expires_s, age)) = earliest else {
            continue;
        };
        let expiry = calendar::format_minute(expires_s.saturating_mul(1_000));
        match age {
            CertificateAge::Fresh => notes.healthy.push(label.to_owned()),
            CertificateAge::Due => {
                let warning = format!("{subject} expire on {expiry}, and are due for renewal.");
                notes.warnings.push(warning);
            }
            CertificateAge::Expired => notes
                .problems
                .push(format!("{subject} expired on {expiry}.")),
        }
    }
}

/// Renders a row for each control plane node, or an empty string if there are none.
pub(super) fn text(statuses: &[CertificateStatus]) -> String {
    if statuses.is_empty() {
        return String::new();
    }
    let rows = statuses.iter().map(|status| {
        let CertificateReport { expires_s, age } = status.certificates;
        let renewal = match age {
            CertificateAge::Fresh => "not needed yet",
            CertificateAge::Due => "due",
            CertificateAge::Expired => "overdue: expired",
        };
        [
            status.machine.to_string(),
            calendar::format_minute(expires_s.saturating_mul(1_000)),
            renewal.to_owned(),
        ]
    });
    let table = PageTable::of_words(["certificates", "expire", "renewal"], rows);
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{text}\n")
}

/// Renders a sentence about the CAs, or an empty string if no node has responded.
pub(super) fn ca_text(observed: &Observation) -> String {
    let reports = observed.machines.values();
    let reports = reports.filter_map(|report| report.as_ref().ok()?.cas);
    let Some(expires_s) = reports.clone().map(|report| report.expires_s).min() else {
        return String::new();
    };
    let expiry = calendar::format_minute(expires_s.saturating_mul(1_000));
    let mut stages = reports.map(|report| report.stage);
    let rotation = if stages.any(|stage| stage != CaRotationStage::Alone) {
        ", and are being rotated"
    } else {
        ""
    };
    format!("The certificate authorities expire on {expiry}{rotation}.\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{CaReport, MachineReport};

    #[test]
    fn ca_text_shows_the_earliest_expiry() {
        let mut observed = Observation::default();
        assert_eq!(ca_text(&observed), "");
        for (machine, expires_s, stage, also) in [
            ("shop/cp/1", 1_861_920_000, CaRotationStage::Alone, "."),
            (
                "shop/cp/2",
                1_961_920_000,
                CaRotationStage::Used,
                ", and are being rotated.",
            ),
        ] {
            let report = MachineReport {
                cas: Some(CaReport {
                    issued_s: 0,
                    expires_s,
                    age: CertificateAge::Fresh,
                    stage,
                }),
                ..MachineReport::default()
            };
            observed
                .machines
                .insert(ResourceId::new(machine), Ok(report));
            let text = ca_text(&observed);
            let end = format!("expire on 2029-01-01 00:00 UTC{also}\n\n");
            assert!(text.ends_with(&end), "{text}");
        }
    }

    #[test]
    fn certificates_have_a_row_for_each_control_plane() {
        let mut observed = Observation::default();
        assert_eq!(text(&statuses(&observed)), "");
        for (machine, age) in [("shop/cp/1", Some(CertificateAge::Due)), ("shop/w/1", None)] {
            let expires_s = 1_861_920_000;
            let report = MachineReport {
                certificates: age.map(|age| CertificateReport { expires_s, age }),
                ..MachineReport::default()
            };
            observed
                .machines
                .insert(ResourceId::new(machine), Ok(report));
        }
        let views = statuses(&observed);
        let text = text(&views);
        assert!(text.contains("2029-01-01 00:00 UTC"), "{text}");
        assert!(!text.contains("shop/w/1"), "{text}");
        assert_eq!(
            serde_json::json!(views),
            serde_json::json!([
                {"machine": "shop/cp/1", "expires_s": 1_861_920_000, "age": "due"}
            ])
        );
    }
}
