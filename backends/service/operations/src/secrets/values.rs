//! Decodes the keys and values of one Secret.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::text::to_utf8;
use quorate_manifest::yaml::{YamlEntry, YamlNode, YamlValue};
use std::collections::BTreeMap;

/// Creates a problem. `what` continues a sentence that starts with "the Secret NAME".
pub(super) fn problem(what: impl Into<String>, fix: impl Into<String>) -> PreflightProblem {
    PreflightProblem {
        what: what.into(),
        fix: fix.into(),
    }
}

/// The values by key. A value is `None` if it cannot be decoded, which matters only if it is used.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct SecretValues(BTreeMap<String, Option<String>>);

impl SecretValues {
    /// Decodes a Secret object. As in Kubernetes, `stringData` overrides `data`.
    pub(super) fn from_yaml(secret: &YamlNode) -> Self {
        let mut values = BTreeMap::new();
        for entry in entries(secret, "data") {
            values.insert(
                entry.key.clone(),
                entry.value.text().and_then(decode_base64),
            );
        }
        for entry in entries(secret, "stringData") {
            values.insert(entry.key.clone(), entry.value.text().map(normalize));
        }
        Self(values)
    }

    /// An empty value counts as missing.
    pub(super) fn optional(&self, key: &str) -> Result<Option<&str>, PreflightProblem> {
        match self.0.get(key) {
            None => Ok(None),
            Some(Some(value)) => Ok(Some(value.as_str()).filter(|it| !it.is_empty())),
            Some(None) => Err(problem(
                format!("has a value for `{key}` that cannot be decoded"),
                "write it in base64 under `data`, or as a plain string under `stringData`",
            )),
        }
    }

    pub(super) fn required(&self, key: &str) -> Result<&str, PreflightProblem> {
        self.optional(key)?.ok_or_else(|| {
            let fix = format!("add `{key}` under `stringData`, or in base64 under `data`");
            problem(format!("has no value for `{key}`"), fix)
        })
    }
}

fn entries<'a>(secret: &'a YamlNode, field: &str) -> &'a [YamlEntry] {
    match secret.get(field).map(|it| &it.value) {
        Some(YamlValue::Mapping(entries)) => entries,
        _ => &[],
    }
}

/// Decodes base64, and ignores whitespace because the `base64` command wraps its output.
fn decode_base64(encoded: &str) -> Option<String> {
    let joined: String = encoded.split_whitespace().collect();
    let bytes = STANDARD.decode(joined).ok()?;
    str::from_utf8(&to_utf8(&bytes)).ok().map(normalize)
}

/// Trims the value and converts Windows line endings, which OpenSSH refuses in a key.
fn normalize(value: &str) -> String {
    let value = value.trim_start_matches('\u{feff}').trim();
    value.replace("\r\n", "\n")
}
