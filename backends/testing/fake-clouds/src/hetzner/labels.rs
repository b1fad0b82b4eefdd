//! Labels and label selectors (API reference, "Labels" and "Label Selector").

use super::refusal::{self, HetznerFields};
use crate::wire::VendorResult;
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) type HetznerLabels = BTreeMap<String, String>;

/// Parses the labels of a request. Returns `None` if it has no `labels` field.
pub(super) fn read(fields: &HetznerFields) -> VendorResult<Option<HetznerLabels>> {
    let Some(value) = fields.get("labels") else {
        return Ok(None);
    };
    let Value::Object(map) = value else {
        return fields.reject("labels", "must be an object");
    };
    let mut labels = HetznerLabels::new();
    for (key, value) in map {
        let Value::String(value) = value else {
            return fields.reject("labels", "values must be strings");
        };
        if !is_key(key) {
            return fields.reject("labels", &format!("invalid label key '{key}'"));
        }
        if !is_value(value) {
            return fields.reject("labels", &format!("invalid label value '{value}'"));
        }
        labels.insert(key.clone(), value.clone());
    }
    Ok(Some(labels))
}

/// Validates a label key: a name of 1 to 63 characters, optionally after a prefix (up to 253 characters) and a slash.
fn is_key(key: &str) -> bool {
    let (prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, key),
    };
    let prefix = prefix.is_none_or(|prefix| {
        let is_reserved = prefix == "hetzner.cloud" || prefix.ends_with(".hetzner.cloud");
        let has_valid_length = !prefix.is_empty() && prefix.len() <= 253;
        has_valid_length && !is_reserved && prefix.split('.').all(is_word)
    });
    prefix && is_word(name)
}

fn is_value(value: &str) -> bool {
    value.is_empty() || is_word(value)
}

/// A word has 1 to 63 letters, digits, dashes, underscores and dots, and starts and ends with a letter or digit.
fn is_word(word: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let ends = [word.bytes().next(), word.bytes().last()];
    let ends = ends
        .iter()
        .all(|end| end.is_some_and(|b| b.is_ascii_alphanumeric()));
    word.len() <= 63 && ends && word.bytes().all(is_allowed)
}

/// A label selector, whose conditions must all be true.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HetznerSelector(Vec<LabelCondition>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum LabelCondition {
    In(String, Vec<String>),
    /// Also true if the label is missing.
    NotIn(String, Vec<String>),
    Exists(String),
    Missing(String),
}

impl HetznerSelector {
    /// Parses `k==v`, `k=v`, `k!=v`, `k in (a,b)`, `k notin (a,b)`, `k` and `!k`, separated by commas.
    pub(super) fn parse(text: &str) -> VendorResult<Self> {
        let invalid = || refusal::invalid("label_selector", "is not a label selector");
        let conditions = split_terms(text)
            .into_iter()
            .map(|term| parse_condition(&term));
        conditions
            .collect::<Option<_>>()
            .map(Self)
            .ok_or_else(invalid)
    }

    pub(super) fn matches(&self, labels: &HetznerLabels) -> bool {
        self.0.iter().all(|condition| match condition {
            LabelCondition::In(key, values) => labels.get(key).is_some_and(|v| values.contains(v)),
            LabelCondition::NotIn(key, values) => {
                !labels.get(key).is_some_and(|v| values.contains(v))
            }
            LabelCondition::Exists(key) => labels.contains_key(key),
            LabelCondition::Missing(key) => !labels.contains_key(key),
        })
    }
}

/// Splits at commas outside of parentheses.
fn split_terms(text: &str) -> Vec<String> {
    let mut terms = vec![String::new()];
    let mut depth = 0_u32;
    for c in text.chars() {
        match c {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                terms.push(String::new());
                continue;
            }
            _ => {}
        }
        terms.last_mut().expect("there is one").push(c);
    }
    terms
}

fn parse_condition(term: &str) -> Option<LabelCondition> {
    let term = term.trim();
    let key = |text: &str| {
        let text = text.trim();
        is_key(text).then(|| text.to_owned())
    };
    let value = |text: &str| {
        let text = text.trim();
        is_value(text).then(|| vec![text.to_owned()])
    };
    if let Some((left, right)) = term.split_once("!=") {
        return Some(LabelCondition::NotIn(key(left)?, value(right)?));
    }
    if let Some((left, right)) = term.split_once("==").or_else(|| term.split_once('=')) {
        return Some(LabelCondition::In(key(left)?, value(right)?));
    }
    if let Some(list) = term.strip_suffix(')') {
        let (left, list) = list.split_once('(')?;
        let (name, operator) = left.trim().rsplit_once(char::is_whitespace)?;
        let parsed = list.split(',').map(value);
        let values = parsed.collect::<Option<Vec<_>>>()?.concat();
        return match operator {
            "in" => Some(LabelCondition::In(key(name)?, values)),
            "notin" => Some(LabelCondition::NotIn(key(name)?, values)),
            _ => None,
        };
    }
    match term.strip_prefix('!') {
        Some(name) => key(name).map(LabelCondition::Missing),
        None => key(term).map(LabelCondition::Exists),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_follows_each_operator() {
        let labels: HetznerLabels = [("env", "prod"), ("example.com/tier", "web"), ("bare", "")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into();
        let cases = [
            ("env=prod", true),
            ("env==prod", true),
            ("env == prod", true),
            ("env=dev", false),
            ("env!=prod", false),
            ("env!=dev", true),
            ("missing!=dev", true),
            ("env in (dev, prod)", true),
            ("env in (dev,test)", false),
            ("env notin (dev,test)", true),
            ("env notin (prod)", false),
            ("env", true),
            ("missing", false),
            ("!missing", true),
            ("!env", false),
            ("bare=", true),
            ("example.com/tier=web,env in (prod,dev),!missing", true),
            ("example.com/tier=web,env in (test),!missing", false),
        ];
        for (text, expected) in cases {
            let selector = HetznerSelector::parse(text).unwrap_or_else(|_| panic!("{text}"));
            assert_eq!(selector.matches(&labels), expected, "{text}");
        }
        for text in [
            "",
            "env==",
            "a b",
            "env=(a)",
            "env of (a)",
            "=x",
            "a=b,,c",
            "env in (a",
        ] {
            let read = HetznerSelector::parse(text);
            assert_eq!(read.is_err(), text != "env==", "{text:?}");
        }
    }

    #[test]
    fn is_key_and_is_value_follow_the_reference() {
        let long = "a".repeat(63);
        let longer = "a".repeat(64);
        for key in ["a", "a-b_c.d", "example.com/a", "quorate.dev/uid", &long] {
            assert!(is_key(key), "{key}");
        }
        for key in [
            "",
            "-a",
            "a-",
            "a/b/c",
            "/a",
            "a b",
            "hetzner.cloud/a",
            "ä",
            &longer,
        ] {
            assert!(!is_key(key), "{key}");
        }
        assert!(is_value("") && is_value(&long) && !is_value(&longer) && !is_value("a/b"));
    }
}
