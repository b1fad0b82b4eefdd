//! Syntax of names: DNS labels, and the keys and values of Kubernetes labels.
//!
//! Sources: <https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/>, and
//! RFC 1123, section 2.1.

use std::collections::BTreeSet;

/// Whether `text` starts and ends with a letter or digit, and has only letters, digits and `symbols`.
fn is_name(text: &str, symbols: &[char]) -> bool {
    let is_alphanumeric = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    is_alphanumeric(text.chars().next())
        && is_alphanumeric(text.chars().next_back())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || symbols.contains(&c))
}

/// Returns why `key` is not a valid key of a label, annotation or taint, or `None` if it is valid.
pub(super) fn key_error(key: &str) -> Option<&'static str> {
    let (prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, key),
    };
    if name.len() > 63 || !is_name(name, &['-', '_', '.']) {
        return Some("its name must be 1 to 63 letters, digits, `-`, `_` or `.`");
    }
    let is_subdomain = |prefix: &str| {
        let is_dns_label = |part: &str| is_name(part, &['-']) && part.to_ascii_lowercase() == part;
        prefix.len() <= 253 && prefix.split('.').all(is_dns_label)
    };
    match prefix {
        Some(prefix) if !is_subdomain(prefix) => {
            Some("the part before `/` must be a DNS name in lower case")
        }
        Some(_) | None => None,
    }
}

/// Whether `value` is a valid value of a label or a taint.
pub(super) fn is_value(value: &str) -> bool {
    value.is_empty() || (value.len() <= 63 && is_name(value, &['-', '_', '.']))
}

/// Converts `text` to the closest valid label value: invalid characters become `-`.
pub(super) fn as_value(text: &str) -> String {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let chars = text
        .chars()
        .map(|c| if allowed(c) { c } else { '-' })
        .take(63);
    let value: String = chars.collect();
    value.trim_matches(['-', '_', '.']).to_owned()
}

/// Converts `name` to the closest DNS label: it is lowercased, and invalid characters become `-`.
pub(super) fn as_label(name: &str) -> String {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let lower = name.to_ascii_lowercase();
    let label: String = lower
        .chars()
        .map(|c| if allowed(c) { c } else { '-' })
        .collect();
    label.trim_matches('-').to_owned()
}

/// A provider's name as a DNS label of at most 15 characters. A longer name is truncated and gets a hash suffix, so
/// that the result is distinct without depending on the names of other providers. Never change the hash function:
/// existing clusters have stored these names.
pub(super) fn provider_label(name: &str) -> String {
    let label = as_label(name);
    if label.len() <= 15 {
        return label;
    }
    let hash = label.bytes().fold(0_u16, |hash, byte| {
        hash.wrapping_mul(251).wrapping_add(byte.into())
    });
    format!("{}-{hash:04x}", &label[..10])
}

/// Reserves and returns an unused name: `base`, or `base` with the first free number as a suffix.
pub(super) fn reserve_name(base: &str, taken: &mut BTreeSet<String>) -> String {
    let numbered = (2..).map(|number| format!("{base}-{number}"));
    let name = std::iter::once(base.to_owned())
        .chain(numbered)
        .find(|n| !taken.contains(n));
    let name = name.expect("some number is free");
    taken.insert(name.clone());
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_error_follows_kubernetes() {
        for key in ["a", "A.b_c-d", "example.com/role", "x.y/Z", &"k".repeat(63)] {
            assert_eq!(key_error(key), None, "{key}");
        }
        for key in [
            "",
            "-a",
            "a-",
            "a b",
            "Example.com/a",
            "a/b/c",
            "/a",
            "a/",
            "x..y/z",
        ] {
            assert!(key_error(key).is_some(), "{key}");
        }
        assert!(key_error(&"k".repeat(64)).is_some());
    }

    #[test]
    fn as_value_gives_valid_label_values() {
        assert!(is_value("") && is_value("a_b.c-D") && is_value(&"v".repeat(63)));
        assert!(!is_value("-a") && !is_value("a:b") && !is_value(&"v".repeat(64)));
        assert_eq!(
            as_value("xYz:EU-FRANKFURT-1-AD-1"),
            "xYz-EU-FRANKFURT-1-AD-1"
        );
        assert!(is_value(&as_value("::a b::")));
    }

    #[test]
    fn as_label_gives_lower_case_labels() {
        for (name, label) in [
            ("Shop", "shop"),
            ("a_b.c", "a-b-c"),
            ("-x-", "x"),
            ("é", ""),
        ] {
            assert_eq!(as_label(name), label);
        }
    }
}
