//! Validates the maintenance window: its duration, and that no day is listed twice.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::MaintenanceWindow;
use quorate_manifest::time::Span;
use std::collections::BTreeSet;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(maintenance) = &view.spec.maintenance else {
        return;
    };
    let (window, path) = (&maintenance.window, view.spec_path("maintenance"));
    let path = path.field("window");
    let duration = window.duration.0;
    if duration < Span::from_secs(60) || duration > MaintenanceWindow::MAX_DURATION {
        let message = format!(
            "a maintenance window cannot be open for {}",
            window.duration
        );
        let path = path.field("duration");
        found.push(
            Finding::error("maintenance-window-length", &path, message)
                .why(
                    "the window opens once on each of its days, and the maintenance of a machine \
                     must begin while it is open",
                )
                .fix("write a time between `1m` and `7d`, like `4h`"),
        );
    }
    let mut seen = BTreeSet::new();
    for (path, day) in with_paths(path.field("days"), &window.days) {
        if !seen.insert(*day) {
            let message = format!("{day} is listed twice");
            found.push(
                Finding::error("maintenance-day-twice", &path, message)
                    .why("the window opens once on each of its days")
                    .fix("remove one of the two"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const AT: &str = "maintenance";

    fn window(days: &[&str], duration: &str) -> Value {
        json!({"window": {"days": days, "start": "02:00", "duration": duration}})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("maintenance-window-length", AT, window(&[], "0s")).with_error(),
            case("maintenance-window-length", AT, window(&["sat"], "8d")).with_error(),
            case("maintenance-day-twice", AT, window(&["sat", "sat"], "4h")).with_error(),
        ]
    }

    #[test]
    fn maintenance_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn maintenance_windows_have_no_finding() {
        let mut all = window(&["sat", "sun"], "4h");
        all["window"]["utcOffset"] = json!("+02:00");
        all["updates"] = json!("security");
        assert_codes(vec![
            RuleCase::clean(AT, all),
            RuleCase::clean(AT, window(&[], "7d")),
        ]);
    }
}
