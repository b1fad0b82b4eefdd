//! The metrics of the cluster's data.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_model::call::{ClusterView, VolumeSystem};
use quorate_reconcile::data_guard::DataGuard;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ToleranceLabels {
    /// The event that the tolerance refers to: `unwritable` or `lost`.
    before: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClaimLabels {
    claim: String,
}

/// The state of the cluster's data, according to the cluster's last response.
#[derive(Default)]
pub(super) struct DataMetrics {
    /// Has no series while there is no replicated volume, because any value would be read as a failure tolerance.
    tolerance: Family<ToleranceLabels, Gauge>,
    unprotected_claims: Family<ClaimLabels, Gauge>,
    backup_failures: Gauge,
    local_volumes: Gauge,
    bytes_to_copy: Gauge,
    storage_unreadable: Gauge,
    storage_unusable: Gauge,
}

impl DataMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let help = "Machines that can fail `before` the least redundant replicated volume stops accepting \
                    writes (`unwritable`) or loses its data (`lost`)";
        registry.register("data_slack", help, metrics.tolerance.clone());
        let help =
            "1 for each PersistentVolumeClaim that has neither a replica nor a recent backup";
        registry.register(
            "claim_unprotected",
            help,
            metrics.unprotected_claims.clone(),
        );
        for (name, help, gauge) in [
            (
                "volume_backup_failures",
                "Claims and nodes whose last volume backup failed, plus 1 if the accompanying etcd backup failed or is old",
                &metrics.backup_failures,
            ),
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
                &metrics.storage_unreadable,
            ),
            (
                "storage_unusable",
                "1 if the replicated storage cannot provision a volume",
                &metrics.storage_unusable,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        metrics
    }

    pub(super) fn observe(&self, view: &ClusterView) {
        match DataGuard::of(view).tolerance() {
            None => self.tolerance.clear(),
            Some(tolerance) => {
                for (before, machine_count) in [
                    ("unwritable", tolerance.writable),
                    ("lost", tolerance.durable),
                ] {
                    self.tolerance
                        .get_or_create(&ToleranceLabels { before })
                        .set(machine_count.into());
                }
            }
        }
        let data = &view.data;
        let backups = &data.backups;
        self.unprotected_claims.clear();
        for claim in backups.unprotected.keys().cloned() {
            self.unprotected_claims
                .get_or_create(&ClaimLabels { claim })
                .set(1);
        }
        let is_etcd_missing = backups.lacks_etcd && !backups.failures.contains_key("etcd");
        self.backup_failures
            .set(backups.failures.len() as i64 + i64::from(is_etcd_missing));
        let local = data
            .volumes
            .iter()
            .filter(|volume| volume.system == VolumeSystem::Local);
        self.local_volumes.set(local.count() as i64);
        self.bytes_to_copy.set(data.bytes_to_copy as i64);
        self.storage_unreadable.set(data.unread.is_some().into());
        self.storage_unusable.set(data.unusable.is_some().into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;
    use serde_json::json;

    #[test]
    fn series_exist_only_while_they_apply() {
        let mut registry = Registry::default();
        let metrics = DataMetrics::new(&mut registry);
        let render = |view: &ClusterView| {
            metrics.observe(view);
            let mut text = String::new();
            encode(&mut text, &registry).unwrap();
            text
        };
        let replicas =
            [1, 2, 3].map(|number| json!({"machine": format!("shop/w/{number}"), "state": "good"}));
        let data = json!({"volumes": [
            {"system": "ceph", "name": "replicated", "claims": [], "bytes": 0, "wanted": 3, "needed": 2, "copies": replicas},
        ]});
        let mut view = ClusterView {
            data: serde_json::from_value(data).unwrap(),
            ..ClusterView::default()
        };
        let text = render(&view);
        assert!(
            text.contains("data_slack{before=\"unwritable\"} 1\n"),
            "{text}"
        );
        assert!(text.contains("data_slack{before=\"lost\"} 2\n"), "{text}");
        let gap = quorate_model::call::BackupGap::Outdated;
        view.data.backups.unprotected = [("shop/db".to_owned(), gap)].into();
        assert!(render(&view).contains("claim_unprotected{claim=\"shop/db\"} 1\n"));
        view.data.backups.unprotected.clear();
        assert!(!render(&view).contains("claim_unprotected{"));
        view.data.unread = Some("no answer".to_owned());
        let text = render(&view);
        assert!(
            !text.contains("data_slack{") && text.contains("storage_unread 1\n"),
            "{text}"
        );
    }
}
