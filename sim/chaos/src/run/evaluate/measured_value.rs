//! What was measured for an expectation.

use crate::outcome::MeasureUnit;
use quorate_manifest::time::Span;

/// A value with its unit.
pub(super) struct MeasuredValue {
    /// None: the event that ends the measurement never happened.
    pub(super) value: Option<u64>,
    pub(super) unit: MeasureUnit,
    /// For people.
    pub(super) detail: String,
    /// Requests that succeeded, and all that ended, if the value is their share.
    pub(super) requests: Option<(u64, u64)>,
    /// If a single request decides the value: the value without it, and from how many requests on none
    /// does.
    pub(super) single: Option<(u64, u64)>,
}

impl MeasuredValue {
    pub(super) fn ms(span: Span, detail: impl Into<String>) -> Self {
        Self {
            value: Some(span.as_ms()),
            unit: MeasureUnit::Ms,
            detail: detail.into(),
            requests: None,
            single: None,
        }
    }

    pub(super) fn never(detail: impl Into<String>) -> Self {
        Self {
            value: None,
            unit: MeasureUnit::Ms,
            detail: detail.into(),
            requests: None,
            single: None,
        }
    }

    pub(super) fn count(count: u64, detail: impl Into<String>) -> Self {
        Self {
            value: Some(count),
            unit: MeasureUnit::Count,
            detail: detail.into(),
            requests: None,
            single: None,
        }
    }
}
