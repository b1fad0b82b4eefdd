//! Validates the keys, values and number of tags against each vendor's limits.

use crate::labels::is_valid_label;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Provider, ProviderKind};
use std::collections::BTreeSet;

pub(super) fn validate(path: &Path, provider: &Provider, found: &mut Vec<Finding>) {
    let kind = provider.kind;
    if !kind.has_tags() {
        return;
    }
    // Most vendors allow 50 tags, and Quorate's own labels need some of them. OCI allows 10.
    let max_tags = if kind == ProviderKind::Oci { 8 } else { 27 };
    if provider.tags.len() > max_tags {
        let message = format!("`{}` has {} tags", provider.name, provider.tags.len());
        found.push(
            Finding::error("too-many-tags", path, message)
                .why("Quorate's own labels count toward the vendor's limit")
                .fix(format!("keep at most {max_tags} tags")),
        );
    }
    let mut lowercase_keys = BTreeSet::new();
    for (key, value) in &provider.tags {
        let is_repeated = !lowercase_keys.insert(key.to_lowercase());
        let ignores_case = matches!(kind, ProviderKind::Azure | ProviderKind::Oci);
        let problem = if is_reserved(kind, key) {
            Some("the key is reserved for Quorate or the vendor")
        } else if is_repeated && ignores_case {
            Some("the vendor ignores the case of keys, and another tag has this key")
        } else {
            syntax_problem(kind, key, value)
        };
        found.extend(problem.map(|why| {
            let message = format!("`{}` cannot have the tag `{key}: {value}`", provider.name);
            Finding::error("tag-invalid", &path.field(key), message)
                .why(why)
                .fix("write it like `cost-center: shop`")
        }));
    }
}

fn is_reserved(kind: ProviderKind, key: &str) -> bool {
    let prefixes: &[&str] = match kind {
        ProviderKind::Aws => &["quorate", "aws:"],
        ProviderKind::Azure => &["quorate", "azure", "microsoft", "windows"],
        ProviderKind::Hetzner => &["quorate", "hetzner.cloud/"],
        _ => &["quorate"],
    };
    let lowercase = key.to_lowercase();
    prefixes.iter().any(|it| lowercase.starts_with(it))
        || (kind == ProviderKind::Aws && key == "Name")
}

/// Returns the vendor's syntax rule as text if the tag violates it.
fn syntax_problem(kind: ProviderKind, key: &str, value: &str) -> Option<&'static str> {
    let fits = |max_key: usize, max_value: usize| {
        (1..=max_key).contains(&key.chars().count())
            && value.chars().count() <= max_value
            && !key.chars().chain(value.chars()).any(char::is_control)
    };
    let (is_valid, rule) = match kind {
        ProviderKind::Aws => (
            fits(128, 256),
            "keys have 1 to 128 characters, and values at most 256",
        ),
        ProviderKind::Azure => (
            fits(128, 256) && !key.contains(['<', '>', '%', '&', '\\', '?', '/']),
            "keys have 1 to 128 characters other than `<>%&\\?/`, and values at most 256 characters",
        ),
        ProviderKind::Gcp => {
            let is_letter = |c: char| c.is_alphabetic() && !c.is_uppercase();
            let is_allowed = |c: char| is_letter(c) || c.is_ascii_digit() || "_-".contains(c);
            (
                fits(63, 63)
                    && key.starts_with(is_letter)
                    && key.chars().chain(value.chars()).all(is_allowed),
                "keys and values have at most 63 lowercase letters, digits, `-` and `_`, and keys begin with a letter",
            )
        }
        ProviderKind::Oci => (
            fits(100, 256) && key.chars().all(|c| c.is_ascii_graphic() && c != '.'),
            "keys have 1 to 100 ASCII characters other than periods and spaces, and values at most 256 characters",
        ),
        ProviderKind::Openstack | ProviderKind::Ovh => (
            fits(255, 255)
                && key
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "-_:. ".contains(c)),
            "keys have 1 to 255 letters, digits, spaces, `-`, `_`, `:` and `.`, and values at most 255 characters",
        ),
        ProviderKind::Exoscale if value.is_empty() => (false, "values must not be empty"),
        _ => (
            is_valid_label(key, value),
            "keys and values have the syntax of Kubernetes labels",
        ),
    };
    (!is_valid).then_some(rule)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Map, Value, json};

    const HETZNER: &str = "providers/0/tags";
    const AWS: &str = "providers/1/tags";
    const GOOGLE: &str = "providers/2/tags";

    fn numbered(count: usize) -> Value {
        let tags = (0..count).map(|n| (format!("key-{n}"), json!("x")));
        tags.collect::<Map<_, _>>().into()
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("tag-invalid", GOOGLE, json!({"CostCenter": "17"})).with_error(),
            case("tag-invalid", HETZNER, json!({"team": "web shop"})),
            case("tag-invalid", AWS, json!({"quorate.dev/uid": "1"})),
            case("tag-invalid", AWS, json!({"AWS:owner": "shop"})),
            case("tag-invalid", AWS, json!({"Name": "shop"})),
            case("too-many-tags", AWS, numbered(28)).with_error(),
        ]
    }

    #[test]
    fn each_vendor_accepts_tags_in_its_own_syntax() {
        assert_codes(vec![
            RuleCase::clean(AWS, json!({"Cost Center": "R&D / 17"})),
            RuleCase::clean(AWS, numbered(27)),
            RuleCase::clean(GOOGLE, json!({"cost-center": "17", "empty": ""})),
            RuleCase::clean(HETZNER, json!({"example.com/team": "Shop"})),
        ]);
    }
}
