//! YAML as a tree in which every key and value has its position in the text.
//!
//! The rules are those of YAML 1.2 and its core schema: `on` is text, `"1"` is text, `1` a number. Merge keys are those
//! of YAML 1.1. Limits on bytes, nodes, depth and expanded aliases bound the memory for any input. This module does not
//! depend on the types of manifests.

mod build;
mod decode;
mod plain;
mod scalar;
mod syntax;
mod text;
mod write;

pub use build::parse;
pub use decode::decode;
pub use scalar::{YamlScalar, in_yaml_1_1};
pub use write::{document_text, inline_text, scalar_text};

use crate::diagnostic::{Diagnostic, Finding, Path, TextSpan};
use crate::text::is_control;

/// The largest input, in bytes. Callers that read a file stop at this size.
pub const MAX_BYTES: usize = 4 << 20;
const _: () = assert!(4 * MAX_BYTES <= crate::diagnostic::FILE_STRIDE);
/// The maximum number of keys and values in one input. An alias counts with its expansion at each use.
pub const MAX_NODES: usize = 200_000;
/// The maximum nesting depth.
pub const MAX_DEPTH: usize = 64;
/// The maximum number of errors that are reported for a text that can be parsed.
pub const MAX_ERRORS: usize = 100;

/// A value and its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct YamlNode {
    /// The span from the node's first to its last character.
    pub span: TextSpan,
    /// The node's content.
    pub value: YamlValue,
}

/// The content of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum YamlValue {
    /// A single value, as text.
    Scalar {
        /// The text without quotes, and with escapes resolved.
        text: String,
        /// Whether the type is inferred from the text, or is always a string.
        style: YamlStyle,
    },
    /// A list.
    Sequence(Vec<YamlNode>),
    /// The fields in text order, followed by those from a merge key. Keys are unique.
    Mapping(Vec<YamlEntry>),
}

/// How a scalar is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum YamlStyle {
    /// Unquoted: `1` is a number, `true` is a boolean, and `~` is null.
    Plain,
    /// In quotes, as a block, or tagged `!!str`: always text.
    Quoted,
}

/// A field of a mapping.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct YamlEntry {
    /// The field's name.
    pub key: String,
    /// The position of the name.
    pub key_span: TextSpan,
    /// The field's value.
    pub value: YamlNode,
}

/// The documents of an input, and its YAML errors.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ParsedYaml {
    /// The non-empty documents. There are none if the text could not be parsed to its end.
    pub documents: Vec<YamlNode>,
    /// All errors, both recoverable (such as a duplicate key) and fatal.
    pub diagnostics: Vec<Diagnostic>,
}

impl YamlNode {
    /// The value of a field, or `None` if this is not a mapping or has no such field.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&YamlNode> {
        self.entry(key).map(|entry| &entry.value)
    }

    /// The entry of a field, or `None` if this is not a mapping or has no such field.
    #[must_use]
    pub fn entry(&self, key: &str) -> Option<&YamlEntry> {
        let YamlValue::Mapping(entries) = &self.value else {
            return None;
        };
        entries.iter().find(|entry| entry.key == key)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut YamlNode> {
        let YamlValue::Mapping(entries) = &mut self.value else {
            return None;
        };
        let entry = entries.iter_mut().find(|entry| entry.key == key)?;
        Some(&mut entry.value)
    }

    /// Removes a field, and returns it.
    pub(crate) fn take(&mut self, key: &str) -> Option<YamlEntry> {
        let YamlValue::Mapping(entries) = &mut self.value else {
            return None;
        };
        let at = entries.iter().position(|entry| entry.key == key)?;
        Some(entries.remove(at))
    }

    /// The text of a scalar, or `None` for lists and mappings.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            YamlValue::Scalar { text, .. } => Some(text),
            YamlValue::Sequence(_) | YamlValue::Mapping(_) => None,
        }
    }

    /// All scalars in this node, in order, without the keys of mappings.
    #[must_use]
    pub fn scalars(&self) -> Vec<&YamlNode> {
        match &self.value {
            YamlValue::Scalar { .. } => vec![self],
            YamlValue::Sequence(items) => items.iter().flat_map(Self::scalars).collect(),
            YamlValue::Mapping(all) => all.iter().flat_map(|it| it.value.scalars()).collect(),
        }
    }

    /// The scalar, typed by the core schema of YAML 1.2, or `None` for lists and mappings.
    #[must_use]
    pub fn scalar(&self) -> Option<YamlScalar<'_>> {
        match &self.value {
            YamlValue::Scalar { text, style } => Some(YamlScalar::of(text, *style)),
            YamlValue::Sequence(_) | YamlValue::Mapping(_) => None,
        }
    }

    /// The span that a diagnostic points at: a scalar itself, the first key of a mapping, or the start of a list.
    #[must_use]
    pub fn head(&self) -> TextSpan {
        match &self.value {
            YamlValue::Scalar { .. } => self.span,
            YamlValue::Sequence(_) => first_byte(self.span),
            YamlValue::Mapping(entries) => entries
                .first()
                .map_or(first_byte(self.span), |entry| entry.key_span),
        }
    }

    /// The span that a diagnostic points at for a path. If the path does not exist, uses its nearest existing parent.
    ///
    /// A key may itself contain dots, so the longest matching key is taken at each step.
    #[must_use]
    pub fn locate(&self, path: &Path) -> TextSpan {
        let (mut node, mut rest, mut position) = (self, path.as_str(), self.head());
        while let Some((next, span, tail)) = node.step(rest) {
            (node, rest, position) = (next, tail, span);
        }
        position
    }

    /// Follows one segment of `rest`. Returns the child, its span for diagnostics, and the remaining path.
    fn step<'p>(&self, rest: &'p str) -> Option<(&YamlNode, TextSpan, &'p str)> {
        match &self.value {
            YamlValue::Scalar { .. } => None,
            YamlValue::Sequence(items) => {
                let (index, tail) = rest.strip_prefix('[')?.split_once(']')?;
                let item = items.get(index.parse::<usize>().ok()?)?;
                Some((item, item.head(), tail))
            }
            YamlValue::Mapping(entries) => {
                let rest = rest.strip_prefix('.').unwrap_or(rest);
                let after_key = |key: &str| {
                    let tail = rest.strip_prefix(key)?;
                    (tail.is_empty() || tail.starts_with(['.', '['])).then_some(tail)
                };
                let match_len = |e: &&YamlEntry| {
                    if after_key(&e.key).is_some() {
                        e.key.len() + 1
                    } else {
                        0
                    }
                };
                let entry = entries.iter().max_by_key(match_len)?;
                let tail = after_key(&entry.key)?;
                Some((&entry.value, entry.head(), tail))
            }
        }
    }
}

impl YamlEntry {
    /// The span that a diagnostic points at: the value if it is a non-empty scalar, and otherwise the key.
    #[must_use]
    pub fn head(&self) -> TextSpan {
        match &self.value.value {
            YamlValue::Scalar { .. } if self.value.span.end > self.value.span.start => {
                self.value.span
            }
            YamlValue::Scalar { .. } | YamlValue::Sequence(_) | YamlValue::Mapping(_) => {
                self.key_span
            }
        }
    }
}

/// The documents of an input, if it has no errors and each document is a mapping.
#[must_use]
pub fn mappings(bytes: &[u8]) -> Option<Vec<YamlNode>> {
    let parsed = parse(bytes);
    let is_mapping = |it: &YamlNode| matches!(it.value, YamlValue::Mapping(_));
    let is_valid = parsed.diagnostics.is_empty() && parsed.documents.iter().all(is_mapping);
    is_valid.then_some(parsed.documents)
}

fn first_byte(span: TextSpan) -> TextSpan {
    TextSpan {
        end: span.end.min(span.start + 1),
        ..span
    }
}

/// Quotes text for a message: in backticks, truncated, and with control characters as `\u{1b}` or a similar escape.
#[must_use]
pub fn quote(text: &str) -> String {
    let mut out = String::from("`");
    for (count, c) in text.chars().enumerate() {
        if count == 60 {
            out.push('…');
            break;
        }
        if is_control(c) {
            out.extend(c.escape_default());
        } else {
            out.push(c);
        }
    }
    out.push('`');
    out
}

/// An error in the YAML itself, which has no path.
fn yaml_error(
    code: &'static str,
    span: TextSpan,
    message: impl Into<String>,
    fix: &str,
) -> Diagnostic {
    Diagnostic {
        finding: Finding::error(code, &Path::root(), message).fix(fix),
        span,
    }
}

#[cfg(test)]
mod tests;
