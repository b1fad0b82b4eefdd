//! The measured value of an expectation.

use crate::outcome::MeasureUnit;
use quorate_manifest::time::Span;

/// A value with its unit.
pub(super) struct MeasuredValue {
    /// `None` if the event that ends the measurement never happened.
    pub(super) value: Option<u64>,
    pub(super) unit: MeasureUnit,
    /// Human-readable details.
    pub(super) detail: String,
    /// The numbers of successful and of finished requests, if the value is their ratio.
    pub(super) requests: Option<(u64, u64)>,
    /// If the slowest request alone decides a percentile: the value without that request, and the number of requests
    /// from which a single one no longer decides.
    pub(super) outlier: Option<(u64, u64)>,
}

impl MeasuredValue {
    pub(super) fn ms(span: Span, detail: impl Into<String>) -> Self {
        Self {
            value: Some(span.as_ms()),
            unit: MeasureUnit::Ms,
            detail: detail.into(),
            requests: None,
            outlier: None,
        }
    }

    pub(super) fn never(detail: impl Into<String>) -> Self {
        Self {
            value: None,
            unit: MeasureUnit::Ms,
            detail: detail.into(),
            requests: None,
            outlier: None,
        }
    }

    pub(super) fn count(count: u64, detail: impl Into<String>) -> Self {
        Self {
            value: Some(count),
            unit: MeasureUnit::Count,
            detail: detail.into(),
            requests: None,
            outlier: None,
        }
    }
}
