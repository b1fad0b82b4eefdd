//! The metrics of the cluster's data.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_model::call::{ClusterView, VolumeSystem};
use quorate_reconcile::data_guard::DataGuard;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SlackLabels {
    before: &'static str,
}

/// What the last answer of the cluster said about its data.
#[derive(Default)]
pub(super) struct DataMetrics {
    /// Without series while there is no replicated volume: any number would be taken for a tolerance.
    slack: Family<SlackLabels, Gauge>,
    local_volumes: Gauge,
    bytes_to_copy: Gauge,
    unread: Gauge,
    unusable: Gauge,
}

impl DataMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let help = "Machines that can fail `before` the least redundant replicated volume stops accepting \
                    writes (`unwritable`) or loses its data (`lost`)";
        registry.register("data_slack", help, metrics.slack.clone());
        for (name, help, gauge) in [
            (
                "local_volumes",
                "Volumes that are bound to one node",
                &metrics.local_volumes,
            ),
            (
                "storage_pending_bytes",
                "Bytes that the storage system still has to replicate",
                &metrics.bytes_to_copy,
            ),
            (
                "storage_unread",
                "1 if the status of the replicated storage cannot be read",
                &metrics.unread,
            ),
            (
                "storage_unusable",
                "1 if the replicated storage cannot provision a volume",
                &metrics.unusable,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        metrics
    }

    pub(super) fn observe(&self, view: &ClusterView) {
        match DataGuard::of(view).tolerance() {
            None => self.slack.clear(),
            Some(tolerance) => {
                for (before, slack) in [
                    ("unwritable", tolerance.writable),
                    ("lost", tolerance.durable),
                ] {
                    self.slack
                        .get_or_create(&SlackLabels { before })
                        .set(slack.into());
                }
            }
        }
        let data = &view.data;
        let local = data
            .volumes
            .iter()
            .filter(|volume| volume.system == VolumeSystem::Local);
        self.local_volumes.set(local.count() as i64);
        self.bytes_to_copy.set(data.bytes_to_copy as i64);
        self.unread.set(data.unread.is_some().into());
        self.unusable.set(data.unusable.is_some().into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;
    use serde_json::json;

    #[test]
    fn slack_has_series_only_while_it_is_known() {
        let mut registry = Registry::default();
        let metrics = DataMetrics::new(&mut registry);
        let shown = |view: &ClusterView| {
            metrics.observe(view);
            let mut text = String::new();
            encode(&mut text, &registry).unwrap();
            text
        };
        let copies =
            [1, 2, 3].map(|number| json!({"machine": format!("shop/w/{number}"), "state": "good"}));
        let data = json!({"volumes": [
            {"system": "ceph", "name": "replicated", "claims": [], "bytes": 0, "wanted": 3, "needed": 2, "copies": copies},
        ]});
        let mut view = ClusterView {
            data: serde_json::from_value(data).unwrap(),
            ..ClusterView::default()
        };
        let text = shown(&view);
        assert!(
            text.contains("data_slack{before=\"unwritable\"} 1\n"),
            "{text}"
        );
        assert!(text.contains("data_slack{before=\"lost\"} 2\n"), "{text}");
        view.data.unread = Some("no answer".to_owned());
        let text = shown(&view);
        assert!(
            !text.contains("data_slack{") && text.contains("storage_unread 1\n"),
            "{text}"
        );
    }
}
