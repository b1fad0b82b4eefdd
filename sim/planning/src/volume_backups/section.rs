//! The report's section on volume backups.

use super::{BackupEstimate, CHANGE_KEY, RATE_KEY};
use crate::data::{PlanningData, variant_name};
use crate::failures::duration_text;
use crate::price::price_cell;
use quorate_manifest::text::list_names;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn};

impl BackupEstimate {
    /// Summarizes the results in two sentences.
    pub(crate) fn lead_text(&self) -> String {
        let Some((rpo, rto)) = self.recovery_point_seconds.zip(self.recovery_time_seconds) else {
            return format!(
                "The recovery point is {} plus the duration of a backup. The recovery time and the \
                 price are unknown, because no workload declares the size of a volume that is backed up.",
                duration_text(self.interval_seconds)
            );
        };
        let price = |amount: Option<f64>| {
            amount.map_or_else(
                || "an unknown amount".to_owned(),
                |it| price_cell(it, self.currency).text,
            )
        };
        format!(
            "At assumed rates, the recovery point is {}, and the recovery time is {} once the nodes \
             exist. Backups add {} per month for storage, and {} for uploads.",
            duration_text(rpo),
            duration_text(rto),
            price(self.storage_price),
            price(self.upload_price)
        )
    }

    /// Builds the report section: the results with their assumptions and sources.
    #[must_use]
    pub fn section(&self, data: &PlanningData) -> PageSection {
        let mut blocks: Vec<_> = self
            .cautions()
            .into_iter()
            .map(PageBlock::Caution)
            .collect();
        if let Some((size, stored)) = self.volume_gb.zip(self.stored_gb) {
            blocks.push(PageBlock::Text(format!(
                "{size:.1} GB of volumes need {stored:.1} GB in the bucket. This assumes that the \
                 volumes are full and incompressible, that at least {:.1}% of them changes per day \
                 ({CHANGE_KEY}), and that backups and restores run at {} Mbit/s ({RATE_KEY}). Uploads have \
                 the price of internet traffic without free allowances. The prices leave out requests, \
                 the first upload and downloads. The monthly total and the objectives do not count backups.",
                data.assumption(CHANGE_KEY).value * 100.0,
                data.assumption(RATE_KEY).value
            )));
            if self.storage_price.is_none() {
                let advice = "To price the storage, set `spec.volumeBackups.provider`, and add a row \
                              with the item `bucket` for its type to prices.csv in --data.";
                blocks.push(PageBlock::Text(advice.to_owned()));
            }
            blocks.push(PageBlock::Table(self.sources_table()));
        }
        PageSection::new("backups", "Volume backups", self.lead_text(), blocks)
    }

    fn cautions(&self) -> Vec<String> {
        let bucket = match &self.fails_with {
            None => Some(
                "The location of the backup bucket is unknown, so it may fail together with the \
                 volumes. If one of your providers hosts it, set `spec.volumeBackups.provider`."
                    .to_owned(),
            ),
            Some(domains) if domains.is_empty() => None,
            Some(domains) => Some(format!(
                "The backup bucket fails together with the local volumes at {}. Use a bucket at a \
                 provider that has no worker nodes.",
                list_names(domains)
            )),
        };
        let left_out = (!self.not_counted.is_empty()).then(|| {
            format!(
                "The backup estimates leave out volumes of {}, which are excluded, on replicated \
             storage, managed by a database operator, or of unknown size.",
                list_names(&self.not_counted)
            )
        });
        bucket.into_iter().chain(left_out).collect()
    }

    fn sources_table(&self) -> PageTable {
        let columns = ["row", "evidence", "date", "source"].map(TableColumn::words);
        let mut table = PageTable::new(
            "backup-sources",
            "The data behind these estimates",
            columns.into(),
        );
        for used in &self.used {
            let source = &used.source;
            let date = source.date.as_ref().map_or("-", |it| it.0.as_str());
            let cells = [
                &used.row,
                &variant_name(&source.evidence),
                date,
                &source.source,
            ];
            table.push(cells.map(TableCell::text).into());
        }
        table
    }
}
