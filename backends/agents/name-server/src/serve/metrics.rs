//! Metrics in Prometheus' text format 0.0.4.
//!
//! `prometheus-client` writes OpenMetrics, where `# TYPE` names a counter without its `_total`. A 0.0.4 parser would
//! treat such a counter as untyped, so here all lines of a metric use the same name, and there is no `# EOF`.

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use std::fmt;

/// The media type of [`text`].
pub(super) const MEDIA_TYPE: &str = "text/plain; version=0.0.4";

/// A metric with its values at one moment.
#[derive(Debug)]
pub(super) struct Metric {
    name: &'static str,
    help: &'static str,
    kind: MetricType,
    samples: Vec<Sample>,
}

#[derive(Debug)]
struct Sample {
    /// The label's name and value.
    label: Option<(&'static str, String)>,
    value: u64,
}

impl Metric {
    /// A counter without values. Its name ends in `_total`.
    pub(super) fn counter(name: &'static str, help: &'static str) -> Self {
        Self {
            kind: MetricType::Counter,
            ..Self::gauge(name, help)
        }
    }

    /// A gauge without values.
    pub(super) fn gauge(name: &'static str, help: &'static str) -> Self {
        Self {
            name,
            help,
            kind: MetricType::Gauge,
            samples: Vec::new(),
        }
    }

    /// Sets a single value without a label.
    pub(super) fn with_value(self, value: u64) -> Self {
        let samples = vec![Sample { label: None, value }];
        Self { samples, ..self }
    }

    /// Sets one sample for each value of `label`.
    pub(super) fn with_label<'a>(
        self,
        label: &'static str,
        values: impl IntoIterator<Item = (&'a str, u64)>,
    ) -> Self {
        let samples = values.into_iter().map(|(text, value)| Sample {
            label: Some((label, text.to_owned())),
            value,
        });
        let samples = samples.collect();
        Self { samples, ..self }
    }
}

impl Collector for Metric {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut metric = encoder.encode_descriptor(self.name, self.help, None, self.kind)?;
        // `encode_counter` would append a second `_total`.
        for Sample { label, value } in &self.samples {
            match label {
                Some((name, text)) => metric
                    .encode_family(&[(*name, text.as_str())])?
                    .encode_gauge(value)?,
                None => metric.encode_gauge(value)?,
            }
        }
        Ok(())
    }
}

/// Encodes `metrics` in the given order.
pub(super) fn text(metrics: impl IntoIterator<Item = Metric>) -> String {
    let mut registry = Registry::default();
    for metric in metrics {
        registry.register_collector(Box::new(metric));
    }
    let mut text = String::new();
    encode_registry(&mut text, &registry).expect("a string takes all text");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_that_of_version_0_0_4() {
        let metrics = [
            Metric::counter("a_total", "One.").with_value(3),
            Metric::counter("b_total", "Two.").with_label("path", [("/\"x\"\\", 1), ("/", 0)]),
            Metric::gauge("c", "Three.").with_label("zone", []),
        ];
        let expected = r#"# HELP a_total One.
# TYPE a_total counter
a_total 3
# HELP b_total Two.
# TYPE b_total counter
b_total{path="/\"x\"\\"} 1
b_total{path="/"} 0
# HELP c Three.
# TYPE c gauge
"#;
        assert_eq!(text(metrics), expected);
    }
}
