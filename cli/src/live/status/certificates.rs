//! When the certificates of each control plane end and the authorities behind them, and what happens about it.

use super::notes::Notes;
use crate::calendar;
use crate::terminal;
use quorate_model::call::{CaRotationStage, CertificateAge, CertificateReport};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_pages::PageTable;
use serde::Serialize;

/// The certificates of one control plane.
#[derive(Debug, Serialize)]
pub(super) struct CertificateStatus {
    machine: ResourceId,
    #[serde(flatten)]
    certificates: CertificateReport,
}

/// The certificates of every control plane that has answered.
pub(super) fn views(seen: &Observation) -> Vec<CertificateStatus> {
    let reports = seen.machines.iter().filter_map(|(machine, report)| {
        let certificates = report.as_ref().ok()?.certificates?;
        let machine = machine.clone();
        Some(CertificateStatus {
            machine,
            certificates,
        })
    });
    reports.collect()
}

/// Adds whether certificates and CAs are valid, judged by those that expire first.
pub(super) fn note(notes: &mut Notes, seen: &Observation) {
    let reports = || seen.machines.values().flatten();
    let own = reports().filter_map(|it| it.certificates);
    let own = own.map(|it| (it.expires_s, it.age)).min();
    let cas = reports().filter_map(|it| it.authorities);
    let cas = cas.map(|it| (it.expires_s, it.age)).min();
    for (short, long, first) in [
        ("certificates", "Control plane certificates", own),
        ("CAs", "The cluster's CAs", cas),
    ] {
        let Some((expires_s, age)) = first else {
            continue;
        };
        let end = calendar::minute(expires_s.saturating_mul(1_000));
        match age {
            CertificateAge::Fresh => notes.fine.push(short.to_owned()),
            CertificateAge::Due => {
                let warning = format!("{long} expire on {end}, and are due for renewal.");
                notes.warnings.push(warning);
            }
            CertificateAge::Expired => notes.problems.push(format!("{long} expired on {end}.")),
        }
    }
}

/// A row for each control plane; empty without any.
pub(super) fn text(views: &[CertificateStatus]) -> String {
    if views.is_empty() {
        return String::new();
    }
    let rows = views.iter().map(|view| {
        let CertificateReport { expires_s, age } = view.certificates;
        let renewal = match age {
            CertificateAge::Fresh => "not needed yet",
            CertificateAge::Due => "due",
            CertificateAge::Expired => "overdue: expired",
        };
        [
            view.machine.to_string(),
            calendar::minute(expires_s.saturating_mul(1_000)),
            renewal.to_owned(),
        ]
    });
    let table = PageTable::of_words(["certificates", "expire", "renewal"], rows);
    let text = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{text}\n")
}

/// A sentence about the certificate authorities; empty if no node has answered.
pub(super) fn ca_text(seen: &Observation) -> String {
    let reports = seen.machines.values();
    let reports = reports.filter_map(|report| report.as_ref().ok()?.authorities);
    let Some(expires_s) = reports.clone().map(|report| report.expires_s).min() else {
        return String::new();
    };
    let end = calendar::minute(expires_s.saturating_mul(1_000));
    let mut stages = reports.map(|report| report.stage);
    let also = if stages.any(|stage| stage != CaRotationStage::Alone) {
        ", and are being rotated"
    } else {
        ""
    };
    format!("The certificate authorities expire on {end}{also}.\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{CaReport, MachineReport};

    #[test]
    fn authorities_have_the_end_of_the_first_one() {
        let mut seen = Observation::default();
        assert_eq!(ca_text(&seen), "");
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
                authorities: Some(CaReport {
                    issued_s: 0,
                    expires_s,
                    age: CertificateAge::Fresh,
                    stage,
                }),
                ..MachineReport::default()
            };
            seen.machines.insert(ResourceId::new(machine), Ok(report));
            let text = ca_text(&seen);
            let end = format!("expire on 2029-01-01 00:00 UTC{also}\n\n");
            assert!(text.ends_with(&end), "{text}");
        }
    }

    #[test]
    fn certificates_have_a_row_for_each_control_plane() {
        let mut seen = Observation::default();
        assert_eq!(text(&views(&seen)), "");
        for (machine, age) in [("shop/cp/1", Some(CertificateAge::Due)), ("shop/w/1", None)] {
            let expires_s = 1_861_920_000;
            let report = MachineReport {
                certificates: age.map(|age| CertificateReport { expires_s, age }),
                ..MachineReport::default()
            };
            seen.machines.insert(ResourceId::new(machine), Ok(report));
        }
        let views = views(&seen);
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
