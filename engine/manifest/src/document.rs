//! Typed documents: decodes YAML into any type that has a JSON Schema, and reports all errors at once.
//!
//! The type's JSON Schema (derived by schemars) says what the text may contain, and serde decodes it. This module does
//! not depend on any particular document type.

mod aliases;
mod alternatives;
mod schema;
mod shortest;
mod validate;

pub use aliases::{ALIAS, resolve_aliases, with_aliases};
pub use schema::schema;
pub use shortest::shortest;

use crate::diagnostic::{Diagnostic, Finding, Path, Severity, sort_diagnostics};
use crate::units::{Bytes, Cidr, Cpu, Duration, Money, Percent, PortRange, Rate, UnitError};
use crate::yaml::{self, YamlNode, YamlValue};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use std::str::FromStr;

/// A string format, such as a duration: the name of its schema in `$defs`, and a function that validates a string.
pub type Format = (&'static str, fn(&str) -> Result<(), UnitError>);

/// The maximum number of diagnostics that are listed for one document.
pub const MAX_DIAGNOSTICS: usize = 200;

fn parses<T: FromStr<Err = UnitError>>(text: &str) -> Result<(), UnitError> {
    text.parse::<T>().map(drop)
}

/// The formats of [`crate::units`].
const UNITS: [Format; 8] = [
    ("Money", parses::<Money>),
    ("Duration", parses::<Duration>),
    ("Cpu", parses::<Cpu>),
    ("Bytes", parses::<Bytes>),
    ("Rate", parses::<Rate>),
    ("Percent", parses::<Percent>),
    ("Cidr", parses::<Cidr>),
    ("PortRange", parses::<PortRange>),
];

/// A decoded document with the tree it came from.
#[derive(Debug, Clone, PartialEq)]
pub struct Document<T> {
    /// The decoded value.
    pub value: T,
    /// Warnings, in the order of the text.
    pub warnings: Vec<Diagnostic>,
    root: YamlNode,
}

impl<T> Document<T> {
    /// Adds the position in the text to a finding about the value. If the path is not in the text, as for a missing
    /// field, the position is that of the nearest enclosing node.
    #[must_use]
    pub fn locate(&self, finding: Finding) -> Diagnostic {
        locate(&self.root, finding)
    }
}

/// Adds a finding's position in the tree `root`: that of its path, or else of the nearest enclosing node.
#[must_use]
pub fn locate(root: &YamlNode, finding: Finding) -> Diagnostic {
    let span = root.locate(&finding.path);
    Diagnostic { finding, span }
}

/// Reads an input that contains one document. `formats` lists the string formats that the type uses in addition to the
/// units.
///
/// # Errors
/// All errors, in text order. The list is never empty.
pub fn read<T>(bytes: &[u8], formats: &[Format]) -> Result<Document<T>, Vec<Diagnostic>>
where
    T: DeserializeOwned + JsonSchema,
{
    let mut parsed = yaml::parse(bytes);
    if let Some(second) = parsed.documents.get(1) {
        let message = "one document is expected, and a second one begins here";
        let finding = Finding::error("second-document", &Path::root(), message);
        parsed.diagnostics.push(Diagnostic {
            finding: finding.fix("keep one document per file"),
            span: second.head(),
        });
    }
    let Some(mut root) = parsed.documents.into_iter().next() else {
        return Err(sort_diagnostics(parsed.diagnostics));
    };
    drop_extensions(&mut root);
    parsed.diagnostics.extend(resolve_aliases::<T>(&mut root));
    match read_node(&root, formats) {
        Ok((value, warnings)) if parsed.diagnostics.is_empty() => Ok(Document {
            value,
            warnings,
            root,
        }),
        Ok((_, mut more)) | Err(mut more) => {
            parsed.diagnostics.append(&mut more);
            Err(sort_diagnostics(parsed.diagnostics))
        }
    }
}

/// Removes the top-level fields whose names start with `x-`. Users add such fields to define YAML anchors.
pub(crate) fn drop_extensions(root: &mut YamlNode) {
    if let YamlValue::Mapping(entries) = &mut root.value {
        entries.retain(|entry| !entry.key.starts_with("x-"));
    }
}

/// Reads one document of a multi-document input. Returns its value and the warnings.
///
/// # Errors
/// All errors, in text order. The list is never empty.
pub fn read_node<T>(
    root: &YamlNode,
    formats: &[Format],
) -> Result<(T, Vec<Diagnostic>), Vec<Diagnostic>>
where
    T: DeserializeOwned + JsonSchema,
{
    let schema = schema::cached_schema::<T>();
    let formats: Vec<Format> = UNITS.iter().chain(formats).copied().collect();
    let found = sort_diagnostics(validate::validate(&schema, &formats, root));
    if found.iter().any(|d| d.finding.severity == Severity::Error) {
        return Err(found);
    }
    match yaml::decode(root) {
        Ok(value) => Ok((value, found)),
        Err(error) => {
            let mut found = found;
            found.push(*error);
            Err(sort_diagnostics(found))
        }
    }
}

#[cfg(test)]
mod tests;
