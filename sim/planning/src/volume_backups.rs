//! The recovery point, the recovery time and the price of volume backups. Volumes are assumed to be full.

mod bucket;
mod section;

use crate::data::{BilledItem, Currency, MONTH_HOURS, PlanningData, UsedRow};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use crate::price::egress_rate;
use bucket::Bucket;
use quorate_manifest::manifest::VolumeBackups;
use quorate_model::topology::Node;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const DAY_SECONDS: f64 = 86_400.0;
/// The assumption for the share of a volume that changes per day.
const CHANGE_KEY: &str = "backup.change";
/// The assumption for the speed of backups and restores, in Mbit/s.
const RATE_KEY: &str = "backup.rate";

/// Estimates for the backups of local volumes. A figure is null if it is unknown.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct BackupEstimate {
    /// The interval between backups.
    pub interval_seconds: f64,
    /// The size of the volumes, in GB.
    pub volume_gb: Option<f64>,
    /// The greatest age of the last backup: the interval, and the time in which a node reads all its volumes.
    pub recovery_point_seconds: Option<f64>,
    /// The time to restore all volumes, one after the other, on nodes that exist.
    pub recovery_time_seconds: Option<f64>,
    /// The size of all retained backups, in GB.
    pub stored_gb: Option<f64>,
    /// The monthly price of storing them.
    pub storage_price: Option<f64>,
    /// The monthly price of uploading the changes, without free allowances.
    pub upload_price: Option<f64>,
    /// The currency of the prices.
    pub currency: Currency,
    /// The providers and failure groups whose loss takes both the bucket and nodes that can have volumes.
    pub fails_with: Option<BTreeSet<String>>,
    /// The workloads with data that the estimates leave out.
    pub not_counted: BTreeSet<String>,
    /// The rows that were used.
    pub used: BTreeSet<UsedRow>,
}

/// A volume that is backed up.
struct Volume<'a> {
    /// `None` if the volume's pod fits on no node.
    node: Option<&'a Node>,
    gb: f64,
    /// The GB that one backup uploads.
    changed_gb: f64,
}

/// Estimates the volume backups of a design. Returns `None` if the manifest schedules no backups.
#[must_use]
pub fn estimate_backups(design: &Design, data: &PlanningData) -> Option<BackupEstimate> {
    let settings = design.manifest.spec.volume_backups.as_ref()?;
    let bucket = Bucket::of(&design.manifest, settings);
    let mut estimate = BackupEstimate {
        interval_seconds: settings.every.0.as_secs() as f64,
        volume_gb: None,
        recovery_point_seconds: None,
        recovery_time_seconds: None,
        stored_gb: None,
        storage_price: None,
        upload_price: None,
        currency: data.terms.currency,
        fails_with: bucket.as_ref().map(|it| it.fails_with(design)),
        not_counted: BTreeSet::new(),
        used: [CHANGE_KEY, RATE_KEY]
            .map(|key| data.assumption(key).to_used_row())
            .into(),
    };
    let volumes = estimate.find_volumes(design, settings, data);
    if !volumes.is_empty() {
        estimate.add_sizes_and_times(&volumes, settings, data);
        estimate.storage_price = bucket
            .as_ref()
            .and_then(|it| estimate.price_storage(it, data));
        estimate.upload_price = estimate.price_uploads(&volumes, design, data);
    }
    Some(estimate)
}

impl BackupEstimate {
    fn find_volumes<'a>(
        &mut self,
        design: &'a Design,
        settings: &VolumeBackups,
        data: &PlanningData,
    ) -> Vec<Volume<'a>> {
        let spec = &design.manifest.spec;
        let placement = PodPlacement::scheduled(design, &LostParts::default());
        let mut volumes = Vec::new();
        for (workload, nodes) in spec.workloads.iter().zip(&placement.pods) {
            let Some(data_set) = workload.data else {
                continue;
            };
            let gb = data_set.size.0 as f64 / 1e9;
            // Rates are in thousandths per second.
            let writes = data_set.writes.map_or(0.0, |it| it.0 as f64 / 1e3);
            let write_gb_per_s = writes * data_set.bytes_per_write().0 as f64 / 1e9;
            let per_second =
                write_gb_per_s.max(gb * data.assumption(CHANGE_KEY).value / DAY_SECONDS);
            let (namespace, name) = workload
                .name
                .split_once('/')
                .unwrap_or(("default", &workload.name));
            let has_operator =
                workload.operator.is_some() || workload.is_object(quorate_validate::CLOUDNATIVE_PG);
            for (number, node) in nodes.iter().enumerate() {
                let is_excluded = settings.excludes(&format!("{namespace}/data-{name}-{number}"));
                if is_excluded || !spec.has_local_volumes(workload) || has_operator || gb == 0.0 {
                    self.not_counted.insert(workload.name.clone());
                    continue;
                }
                volumes.push(Volume {
                    node: node.map(|at| &design.nodes()[at]),
                    gb,
                    changed_gb: gb.min(per_second * self.interval_seconds),
                });
            }
        }
        volumes
    }

    fn add_sizes_and_times(
        &mut self,
        volumes: &[Volume],
        settings: &VolumeBackups,
        data: &PlanningData,
    ) {
        let seconds = |gb: f64| gb * 8_000.0 / data.assumption(RATE_KEY).value;
        let per_day = (DAY_SECONDS / self.interval_seconds).max(1.0);
        let recent_backups = f64::from(settings.keep);
        // The recent backups also count as the daily backups of the days that they cover.
        let daily_backups = (f64::from(settings.keep_daily) - recent_backups / per_day).max(0.0);
        let stored = volumes.iter().map(|it| {
            it.gb
                + (recent_backups - 1.0).max(0.0) * it.changed_gb
                + daily_backups * it.gb.min(it.changed_gb * per_day)
        });
        let mut by_node = BTreeMap::new();
        for volume in volumes {
            *by_node.entry(volume.node.map(|it| &it.id)).or_insert(0.0) += volume.gb;
        }
        let total = by_node.values().sum();
        let longest_backup = seconds(by_node.into_values().fold(0.0, f64::max));
        self.volume_gb = Some(total);
        self.stored_gb = Some(stored.sum());
        // A backup that takes longer than the interval delays the next one.
        self.recovery_point_seconds =
            Some(self.interval_seconds.max(longest_backup) + longest_backup);
        self.recovery_time_seconds = Some(seconds(total));
    }

    fn price_storage(&mut self, bucket: &Bucket, data: &PlanningData) -> Option<f64> {
        let gb = self.stored_gb?;
        let mut monthly = |item| {
            let row = data.other_price(bucket.kind, item, None, bucket.region.as_deref())?;
            self.used.insert(row.to_used_row());
            Some(data.exchange(row.monthly, row.currency, self.currency))
        };
        let price = gb * monthly(BilledItem::Bucket)?;
        Some(price.max(monthly(BilledItem::BucketMinimum).unwrap_or(0.0)))
    }

    /// Returns the monthly price of the uploads, which all count as traffic to the internet.
    fn price_uploads(
        &mut self,
        volumes: &[Volume],
        design: &Design,
        data: &PlanningData,
    ) -> Option<f64> {
        let backups_per_month = MONTH_HOURS * 3_600.0 / self.interval_seconds;
        let prices = volumes.iter().map(|volume| {
            let (rate, row) = egress_rate(&design.manifest, data, volume.node?, None)?;
            self.used.extend(row);
            Some(rate * volume.changed_gb * backups_per_month)
        });
        prices.sum()
    }
}
