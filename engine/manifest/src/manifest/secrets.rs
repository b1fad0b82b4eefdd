//! Recognizes Kubernetes Secrets in a manifest's file, so that no output quotes them.
//!
//! This module does not read the values of Secrets.

use super::{Credentials, Manifest};
use crate::diagnostic::Diagnostic;
use crate::yaml::{YamlNode, YamlValue};

/// Returns the items of a Kubernetes list. Any other document is returned as the only item.
#[must_use]
pub fn list_items(root: &YamlNode) -> &[YamlNode] {
    let kind = root.get("kind").and_then(YamlNode::text);
    match root.get("items").map(|it| &it.value) {
        Some(YamlValue::Sequence(items)) if kind.is_some_and(|it| it.ends_with("List")) => items,
        _ => std::slice::from_ref(root),
    }
}

/// Whether a text contains a Secret. The text does not have to be valid YAML.
#[must_use]
pub fn has_secret(text: &str) -> bool {
    text.match_indices("Secret").any(|(at, _)| {
        let before = text[..at].trim_end_matches([' ', '\t', ':', '"', '\'']);
        before.ends_with("kind")
    })
}

/// Whether the YAML document that contains the byte offset `at` contains a Secret.
#[must_use]
pub fn is_in_secret(text: &str, at: usize) -> bool {
    let Some((before, after)) = text.split_at_checked(at) else {
        return has_secret(text);
    };
    let start = before.rfind("\n---").unwrap_or(0);
    has_secret(&text[start..at + after.find("\n---").unwrap_or(after.len())])
}

/// Replaces the parser's messages about Secrets, because they can quote a value.
pub(super) fn redact_secrets(bytes: &[u8], diagnostics: &mut [Diagnostic]) {
    let text = str::from_utf8(bytes).unwrap_or_default();
    for Diagnostic { finding, span } in diagnostics {
        if is_in_secret(text, span.start) {
            finding.message = "the YAML of a Secret has a mistake here".to_owned();
            finding.why = "Quorate does not show the contents of Secrets".to_owned();
            finding.fix = "check the indentation, colons and quotes of this line".to_owned();
        }
    }
}

impl Manifest {
    /// Whether the credentials of a provider or an SSH key are in a Secret.
    #[must_use]
    pub fn refers_to_secrets(&self) -> bool {
        let hosts = self.spec.node_pools.iter().flat_map(|pool| &pool.hosts);
        let providers = self.spec.providers.iter().map(|it| &it.credentials);
        providers
            .chain(hosts.map(|it| &it.credentials))
            .chain([&self.spec.ssh.credentials])
            .any(|it| matches!(it, Some(Credentials::Secret(_))))
    }
}
