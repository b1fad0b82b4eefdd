//! Reports node labels, annotations and taints that Kubernetes would reject.

use super::names::{LABEL_MAX, is_label};
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::NodePool;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        check_syntax(&path.field("labels"), &pool.labels, true, found);
        check_syntax(&path.field("annotations"), &pool.annotations, false, found);
        check_taints(path.field("taints"), pool, found);
    }
}

fn check_taints(list_path: Path, pool: &NodePool, found: &mut Vec<Finding>) {
    let mut seen = BTreeSet::new();
    for (path, taint) in with_paths(list_path, &pool.taints) {
        let as_label = BTreeMap::from([(taint.key.clone(), taint.value.clone())]);
        check_syntax(&path, &as_label, true, found);
        let effect = format!("{:?}", taint.effect);
        if !seen.insert((taint.key.as_str(), effect.clone())) {
            let message = format!(
                "`{}` has two taints with the key `{}` and the effect {effect}",
                pool.name, taint.key
            );
            found.push(
                Finding::error("taint-twice", &path, message)
                    .why("Kubernetes refuses such a node, even if the values differ")
                    .fix("remove one of the two, or give it another key"),
            );
        }
    }
}

/// Returns whether a key and a value have the syntax of a label (Kubernetes documentation, "Labels and selectors").
pub(super) fn is_valid_label(key: &str, value: &str) -> bool {
    let has_valid_ends = |text: &str| {
        let is_edge = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
        is_edge(text.chars().next()) && is_edge(text.chars().last())
    };
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_name = |text: &str| {
        text.len() <= LABEL_MAX && has_valid_ends(text) && text.chars().all(is_name_char)
    };
    let (prefix, name) = key.rsplit_once('/').unwrap_or(("example", key));
    let is_prefix_ok = prefix.len() <= 253 && prefix.split('.').all(is_label);
    is_name(name) && is_prefix_ok && (value.is_empty() || is_name(value))
}

/// Checks the keys of labels, annotations or taints. With `check_values`, also checks their values.
fn check_syntax(
    path: &Path,
    map: &BTreeMap<String, String>,
    check_values: bool,
    found: &mut Vec<Finding>,
) {
    for (key, value) in map {
        if !is_valid_label(key, if check_values { value } else { "" }) {
            let message = format!("Kubernetes refuses `{key}: {value}`");
            found.push(
                Finding::error("bad-label", path, message)
                    .why("keys and values have at most 63 letters, digits, `-`, `_` and `.`")
                    .fix("write it like `example.com/tier: web`"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let taints = "nodePools/3/taints";
        vec![
            case("bad-label", "nodePools/3/labels", json!({"ti er": "base"})),
            case("bad-label", "nodePools/3/labels", json!({"tier": "-"})),
            case(
                "bad-label",
                taints,
                json!([{"key": "UPPER.example/x", "effect": "NoSchedule"}]),
            )
            .with("storage-on-tainted-workers"),
            case(
                "taint-twice",
                taints,
                json!([{"key": "app", "value": "shop", "effect": "PreferNoSchedule"},
                       {"key": "app", "value": "portal", "effect": "PreferNoSchedule"}]),
            )
            .with_error(),
            RuleCase::clean(
                taints,
                json!([{"key": "app", "value": "shop", "effect": "PreferNoSchedule"},
                       {"key": "app", "value": "shop", "effect": "NoExecute"}]),
            )
            .and_set("storage/replicas", 2),
        ]
    }

    #[test]
    fn label_rules_report_their_codes() {
        assert_codes(cases());
    }
}
