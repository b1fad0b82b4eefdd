//! The fields that the custom resources of most operators have in common.

use crate::error::ReadError;
use crate::metadata::{Name, Object};
use crate::quantity::thousandths;
use crate::stream::RawObject;
use quorate_placement::Labels;
use serde_json::Value;

/// An object of a kind that is not built in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CustomResource {
    /// The line at which it starts in the input.
    pub line: usize,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// `spec.replicas`, `spec.instances` or `spec.size`.
    pub replicas: Option<u32>,
    /// `spec.storage.size` in bytes.
    pub storage: Option<u64>,
}

impl CustomResource {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<Value> = raw.parse()?;
        let mut counts = ["replicas", "instances", "size"].into_iter();
        let size = spec["storage"]["size"].as_str().and_then(thousandths);
        let name = metadata.name();
        let custom = Self {
            line: raw.line,
            annotations: metadata.annotations,
            replicas: counts.find_map(|it| spec[it].as_u64()?.try_into().ok()),
            storage: size.and_then(|it| (it / 1_000).try_into().ok()),
        };
        Ok((name, custom))
    }
}
