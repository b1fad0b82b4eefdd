//! Tests of what a baseline accepts, and of what an update keeps.

use super::Recovery::{Never, Seconds, Unknown};
use super::{Baseline, GateFinding, GateScope, NOT_UNDERSTOOD, Recovery};
use std::cmp::Reverse;

const ALL: GateScope = GateScope {
    is_complete: true,
    has_unknowns: true,
};

fn finding(failure: &str, recovery: Recovery) -> GateFinding {
    GateFinding {
        subject: "web".to_owned(),
        failure: failure.to_owned(),
        recovery,
    }
}

/// Returns a baseline with these findings, after writing it and reading it back.
fn written(findings: &[GateFinding], reason: &str) -> Baseline {
    Baseline::read(&Baseline::default().updated(findings, ALL, reason).text()).unwrap()
}

#[test]
fn only_what_is_no_worse_is_accepted() {
    let share = |text: &str| Recovery::Availability(Reverse(text.parse().unwrap()));
    for (before, now, is_accepted) in [
        (share("98%"), share("97.8%"), true),
        (share("98%"), share("97.79%"), false),
        (share("99.99%"), share("99.98%"), false),
        (share("1%"), share("0%"), true),
        (share("98%"), Never, false),
        (Never, share("5%"), true),
        (Seconds(700), Seconds(780), true),
        (Seconds(700), Seconds(781), false),
        (Seconds(20), Seconds(26), false),
        (Seconds(700), Never, false),
        (Seconds(700), Unknown, false),
        (Unknown, Seconds(700), false),
        (Unknown, Never, false),
        (Unknown, Unknown, true),
        (Never, Unknown, true),
        (Never, Seconds(700), true),
    ] {
        let now = [finding("zone", now)];
        let result = written(&[finding("zone", before)], "known").compare(&now, ALL);
        assert_eq!(
            result.reason(&now[0]).is_some(),
            is_accepted,
            "{before} {now:?}"
        );
        assert_eq!(result.is_unchanged(), is_accepted);
        assert_eq!(result.reason(&finding("node", before)), None);
    }
}

#[test]
fn written_baseline_accepts_all_its_findings_with_any_reason() {
    let all = [Seconds(4000), Unknown, Seconds(61)].map(|it| finding("zone", it));
    for reason in ["null", "see #12: \"later\"\n- subject: x", "später"] {
        let result = written(&all, reason).compare(&all, ALL);
        assert!(all.iter().all(|it| result.reason(it) == Some(reason)));
    }
    assert_eq!(written(&all, " ").compare(&all, ALL).reason(&all[0]), None);
}

#[test]
fn update_keeps_comments_reasons_and_chosen_limits() {
    let text = "# Ours.\nversion: 1\naccepted:\n  # Ask Kim.\n  - subject: web\n    failure: zone\n    recovery: 30m\n    reason: old\n";
    let before = Baseline::read(&text.replace('\n', "\r\n")).unwrap();
    let after = |recovery| {
        before
            .updated(&[finding("zone", recovery)], ALL, "new")
            .text()
    };
    assert_eq!(after(Seconds(700)), text);
    assert_eq!(after(Never), text.replace("30m", "never"));
}

#[test]
fn entries_that_a_run_did_not_look_for_stay() {
    let all = [finding("zone", Never), finding(NOT_UNDERSTOOD, Unknown)];
    let before = written(&all, "known");
    let partial = GateScope {
        is_complete: false,
        ..ALL
    };
    let lenient = GateScope {
        has_unknowns: false,
        ..ALL
    };
    assert_eq!(
        before.updated(&[finding("zone", Seconds(700))], partial, ""),
        before
    );
    assert_eq!(before.updated(&all[..1], lenient, ""), before);
    assert_eq!(
        before.updated(&all[..1], ALL, ""),
        written(&all[..1], "known")
    );
    assert!(before.clone().compare(&[], partial).is_unchanged());
    assert!(!before.compare(&[], ALL).is_unchanged());
}

#[test]
fn update_renames_an_entry_that_a_stable_subject_replaces() {
    let all = [finding("zone", Never)];
    let renamed = |findings: &[GateFinding]| {
        let subjects = [("web".to_owned(), "web-*".to_owned())].into();
        written(&all, "known").with_stable_subjects(subjects, findings)
    };
    assert!(renamed(&all).compare(&all, ALL).is_unchanged());
    let text = renamed(&all).updated(&all, ALL, "new").text();
    assert_eq!(
        text,
        written(
            &[GateFinding {
                subject: "web-*".to_owned(),
                ..all[0].clone()
            }],
            "known"
        )
        .text()
    );
    assert!(renamed(&[]).compare(&[], ALL).lines()[0].ends_with("removes: web (zone)."));
}

#[test]
fn errors_are_reported_with_their_line() {
    let entry = |fields: &str| format!("version: 1\naccepted:\n- {{subject: a, {fields}}}\n");
    for (text, line, part) in [
        ("kind: Cluster".to_owned(), 1, "not a baseline"),
        ("version: 2\nother: 1".to_owned(), 1, "has version 2"),
        (
            "version: 1\naccepted: {subject: a}".to_owned(),
            2,
            "must be a list",
        ),
        (entry("recovery: never"), 3, "no `failure`"),
        (entry("failure: zone, recovery: soon"), 3, "`soon`"),
        (entry("raeson: a"), 3, "no field `raeson`"),
    ] {
        let error = Baseline::read(&text).unwrap_err();
        assert!(
            error.line == line && error.message.contains(part),
            "{error:?}"
        );
    }
}
