//! Validates measured distances: each pair of locations appears once, and no round-trip time is 0.
//!
//! Locations without a pool are allowed, because one file of measurements serves many manifests.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::time::Span;
use quorate_model::catalog::location_pair;
use std::collections::BTreeSet;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut seen_pairs = BTreeSet::new();
    for (path, distance) in with_paths(view.spec_path("distances"), &view.spec.distances) {
        if !seen_pairs.insert(location_pair(distance)) {
            let [a, b] = &distance.between;
            let message = format!(
                "the distance between {} and {} is given twice",
                a.region, b.region
            );
            found.push(
                Finding::error("distance-twice", &path, message)
                    .why(
                        "a pair of locations has one round-trip time, which applies in both \
                         directions",
                    )
                    .fix("keep one of the two"),
            );
        }
        if distance.rtt.0 == Span::ZERO {
            let message = "a round-trip time cannot be 0 s";
            found.push(
                Finding::error("distance-of-nothing", &path.field("rtt"), message)
                    .fix("write what was measured, like `80us`"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const AT: &str = "distances";

    fn row(a: &str, b: &str, rtt: &str) -> Value {
        let place = |region| json!({"type": "hetzner", "region": region});
        json!({"between": [place(a), place(b)], "rtt": rtt})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let twice = json!([row("fsn1", "nbg1", "3ms"), row("nbg1", "FSN1", "4ms")]);
        let nothing = json!([row("fsn1", "nbg1", "0s")]);
        vec![
            case("distance-twice", AT, twice).with_error(),
            case("distance-of-nothing", AT, nothing).with_error(),
        ]
    }

    #[test]
    fn distance_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn distances_of_unused_locations_are_accepted() {
        let rows = json!([row("fsn1", "hel1", "23ms"), row("fsn1", "fsn1", "400us")]);
        assert_codes(vec![RuleCase::clean(AT, rows)]);
    }
}
