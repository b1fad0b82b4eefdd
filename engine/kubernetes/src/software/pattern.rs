//! Patterns for the names of workloads.

use crate::glob::glob;
use crate::metadata::Name;
use std::fmt;

/// `NAMESPACE`, `NAMESPACE/NAME` or `KIND NAMESPACE/NAME`, in which `*` matches any text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pattern(String);

impl Pattern {
    /// Creates a pattern. Any text is valid, although it may match nothing.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(text.trim().to_owned())
    }

    /// Whether the pattern matches an object. The kind is case-insensitive, and its API group is optional.
    #[must_use]
    pub fn matches(&self, kind: &str, name: &Name) -> bool {
        let (kind_pattern, path) = self.0.rsplit_once(' ').unwrap_or(("*", &self.0));
        let (namespace, object) = path.split_once('/').unwrap_or((path, "*"));
        let is_kind = |kind: &str| glob(&kind_pattern.trim().to_lowercase(), &kind.to_lowercase());
        glob(namespace, &name.namespace)
            && glob(object, &name.name)
            && (is_kind(kind) || kind.split('.').next().is_some_and(is_kind))
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
