//! Rows of the catalogue's own CSV files, whose fields contain no quotes and no commas.
//!
//! The files are compiled in, so a bad row is a bug in Quorate and panics.

use quorate_manifest::manifest::ProviderKind;
use serde::Deserialize;
use serde::de::IntoDeserializer;
use serde::de::value::{Error, StrDeserializer};

/// Returns the rows after the header, each split into exactly `N` fields.
pub(super) fn parse<const N: usize>(file: &'static str) -> impl Iterator<Item = [&'static str; N]> {
    file.lines().skip(1).map(|line| {
        let fields: Vec<_> = line.split(',').collect();
        fields
            .try_into()
            .unwrap_or_else(|_| panic!("a row has {N} fields: {line}"))
    })
}

/// Parses a provider kind, spelled as in a manifest. Panics if it is unknown.
pub(super) fn provider(name: &'static str) -> ProviderKind {
    kind(name).expect("catalogue files name known providers")
}

/// Parses a provider kind, or returns `None` if it is unknown.
pub(super) fn kind(name: &str) -> Option<ProviderKind> {
    let name: StrDeserializer<'_, Error> = name.into_deserializer();
    ProviderKind::deserialize(name).ok()
}

pub(super) fn number(field: &str) -> f64 {
    field.parse().expect("a numeric column holds numbers")
}
