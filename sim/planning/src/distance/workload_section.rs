//! The part of the latency section that is about requests and database commits.

use super::cells::{cell, latency_text};
use super::requests::MAX_CALLS;
use super::{DistanceCosts, Latency};
use quorate_pages::{PageBlock, PageTable, TableCell, TableColumn};

/// The summary mentions `PreferSameProvider` if that reduces the latency to less than this share.
const NOTABLE_SHARE: f64 = 0.9;

impl DistanceCosts {
    /// Clauses about the slowest requests and the slowest commit.
    pub(super) fn workload_clauses(&self) -> Vec<String> {
        let means = self
            .requests
            .iter()
            .filter_map(|it| Some((it, it.latency?.mean)));
        let requests = means.max_by(|a, b| a.1.order(&b.1)).map(|(row, mean)| {
            let better = row
                .with_same_provider
                .filter(|it| it.mean.ms < NOTABLE_SHARE * mean.ms);
            let better = better.map_or_else(String::new, |it| {
                format!(
                    " ({} ms with `trafficDistribution: PreferSameProvider`)",
                    latency_text(it.mean)
                )
            });
            format!(
                "the network adds a mean of {} ms to requests for `{}`{better}",
                latency_text(mean),
                row.workload
            )
        });
        let slowest = self
            .databases
            .iter()
            .max_by(|a, b| a.nearest.order(&b.nearest));
        let commit = slowest.map(|it| {
            format!(
                "database `{}` commits in up to {} ms",
                it.workload,
                latency_text(it.nearest)
            )
        });
        requests.into_iter().chain(commit).collect()
    }

    pub(super) fn workload_blocks(&self) -> Vec<PageBlock> {
        let mut blocks = Vec::new();
        if !self.requests.is_empty() {
            blocks.push(PageBlock::Table(self.request_table()));
            blocks.push(PageBlock::Text(
                "Each call opens a new connection without TLS, except in the column for reused connections. \
                 The client's own connection, the work of pods and database commits are not included. \
                 Workloads without a Kubernetes object have the Services that `quorate objects` writes."
                    .to_owned(),
            ));
        }
        if self.requests.iter().any(|it| it.latency.is_none()) {
            blocks.push(PageBlock::Text(format!(
                "The latency is unknown if some requests reach no pod, or cause more than {MAX_CALLS} calls."
            )));
        }
        if !self.databases.is_empty() {
            blocks.push(PageBlock::Table(self.database_table()));
        }
        blocks
    }

    fn request_table(&self) -> PageTable {
        let has_comparison = self
            .requests
            .iter()
            .any(|it| it.with_same_provider.is_some());
        let mut columns = vec![TableColumn::words("Workload")];
        columns.extend(
            [
                "Mean",
                "Median",
                "p99",
                "Mean with reused connections",
                "Across providers",
            ]
            .map(TableColumn::figures),
        );
        columns
            .extend(has_comparison.then(|| TableColumn::figures("Mean with PreferSameProvider")));
        let caption =
            "Network latency of a request from the load balancer, including all calls, in ms";
        let mut table = PageTable::new("request-latency", caption, columns);
        let unknown = || TableCell::unknown("unknown");
        let latency_cell = |latency: Option<Latency>| latency.map_or_else(unknown, cell);
        for request in &self.requests {
            let mut row = vec![TableCell::text(&request.workload)];
            let times = request
                .latency
                .map(|it| [it.mean, it.p50, it.p99, it.mean_reused].map(Some));
            row.extend(times.unwrap_or_default().map(latency_cell));
            row.push(request.latency.map_or_else(unknown, |it| {
                let percent = 100.0 * it.cross_provider_share;
                TableCell::figure(percent, format!("{percent:.0}%")).in_unit("%")
            }));
            row.extend(
                has_comparison.then(|| latency_cell(request.with_same_provider.map(|it| it.mean))),
            );
            table.push(row);
        }
        table
    }

    fn database_table(&self) -> PageTable {
        let mut columns =
            Vec::from(["Database", "Primary in", "Replication"].map(TableColumn::words));
        columns.extend(["Nearest replica", "Farthest replica"].map(TableColumn::figures));
        let caption = "Latency of a database commit, by the replica that confirms it, in ms";
        let mut table = PageTable::new("database-commit", caption, columns);
        for commit in &self.databases {
            table.push(vec![
                TableCell::text(&commit.workload),
                TableCell::text(&commit.region),
                TableCell::text(if commit.synchronous {
                    "synchronous"
                } else {
                    "asynchronous"
                }),
                cell(commit.nearest),
                cell(commit.farthest),
            ]);
        }
        table
    }
}
