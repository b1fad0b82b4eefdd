//! Latency and throughput as a section of a report.

use super::cells::{cell, latency_text, rated_cell};
use super::{DistanceCosts, EtcdLatency, FlowLimit, Latency};
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};

/// The recommended maximum latency between etcd members, in ms (Red Hat, OpenShift 4.20 documentation).
const ETCD_PEER_LIMIT_MS: f64 = 50.0;

/// Several volumes with three replicas work well up to this latency, in ms (Claudie documentation, latency
/// limitations).
const VOLUME_GOOD_MS: f64 = 20.0;

/// Above this latency, Longhorn volumes fail to mount, in ms (same source).
const MOUNT_LIMIT_MS: f64 = 100.0;

impl DistanceCosts {
    /// Renders the latencies and throughputs as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Text(
            "Latencies are in milliseconds. ~ marks values whose round-trip time is estimated \
             from geographic distance. All latencies are lower bounds that exclude queuing and \
             packet loss."
                .to_owned(),
        )];
        blocks.extend(self.workload_blocks());
        if let Some(etcd) = &self.etcd {
            blocks.push(PageBlock::Table(commits_table(etcd)));
            blocks.push(PageBlock::Table(provider_loss_table(etcd)));
            if etcd.farthest.ms > ETCD_PEER_LIMIT_MS {
                blocks.push(PageBlock::Caution(format!(
                    "etcd members are up to {} ms apart; the recommended limit is {ETCD_PEER_LIMIT_MS:.0} \
                     ms. The heartbeat interval must be about one round-trip time, and the \
                     election timeout ten times that.",
                    latency_text(etcd.farthest)
                )));
            }
        }
        if !self.api.is_empty() {
            blocks.push(PageBlock::Table(self.api_table()));
        }
        if !self.storage.is_empty() {
            blocks.push(PageBlock::Table(self.storage_table()));
        }
        if !self.mesh.is_empty() {
            blocks.push(PageBlock::Table(self.mesh_table()));
        }
        blocks.push(PageBlock::Table(self.matrix()));
        PageSection::new(
            "distance",
            "Latency and throughput",
            self.lead_text(),
            blocks,
        )
    }

    fn lead_text(&self) -> String {
        let mut parts = self.workload_clauses();
        let mut starts_with_etcd = false;
        if let Some(etcd) = &self.etcd {
            let all = || etcd.commits.iter().map(|one| one.latency);
            let ends = [all().min_by(Latency::order), all().max_by(Latency::order)];
            if let [Some(least), Some(most)] = ends {
                let (least, most) = (latency_text(least), latency_text(most));
                starts_with_etcd = parts.is_empty();
                parts.push(if least == most {
                    format!("etcd commits in {most} ms")
                } else {
                    format!("etcd commits in {least} to {most} ms, depending on the leader")
                });
            }
        }
        let slowest = self
            .storage
            .iter()
            .map(|one| one.farthest)
            .max_by(Latency::order);
        if let Some(slowest) = slowest {
            parts.push(format!(
                "a write to a volume takes up to {} ms",
                latency_text(slowest)
            ));
        }
        let slowest_flow = self
            .mesh
            .iter()
            .min_by(|a, b| a.mbit_per_s.total_cmp(&b.mbit_per_s));
        if let Some(slowest_flow) = slowest_flow {
            parts.push(format!(
                "one TCP flow between the farthest regions reaches about {:.0} Mbit/s",
                slowest_flow.mbit_per_s
            ));
        }
        if parts.is_empty() {
            return "Everything is in one region.".to_owned();
        }
        let text = parts.join("; ");
        // `etcd` stays lower case at the start of a sentence.
        if starts_with_etcd {
            format!("{text}.")
        } else {
            crate::opening::sentence(&text)
        }
    }

    fn api_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("Entry point in"),
            TableColumn::figures("Read from cache"),
            TableColumn::figures("Consistent read"),
            TableColumn::figures("Write"),
            TableColumn::figures("Write at worst").shown_as("Slowest write"),
        ];
        let caption = "Latency of the API from its entry points, mean over API servers and \
                       leaders, in ms";
        let mut table = PageTable::new("api-latency", caption, columns);
        for one in &self.api {
            table.push(vec![
                TableCell::text(&one.region),
                cell(one.read),
                cell(one.consistent_read),
                cell(one.write),
                cell(one.worst_write),
            ]);
        }
        table
    }

    fn storage_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("Workload"),
            TableColumn::words("Pod in"),
            TableColumn::figures("Copies").shown_as("Replicas"),
            TableColumn::figures("Copies near").shown_as("Nearest placement"),
            TableColumn::figures("Copies far").shown_as("Farthest placement"),
        ];
        let caption = "Latency of writes to volumes, in ms";
        let mut table = PageTable::new("storage-latency", caption, columns);
        for one in &self.storage {
            table.push(vec![
                TableCell::text(&one.workload),
                TableCell::text(&one.region),
                TableCell::figure(one.replicas as f64, one.replicas.to_string()),
                rated_cell(one.nearest, VOLUME_GOOD_MS, MOUNT_LIMIT_MS),
                rated_cell(one.farthest, VOLUME_GOOD_MS, MOUNT_LIMIT_MS),
            ]);
        }
        table
    }

    fn mesh_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("Between"),
            TableColumn::words("and"),
            TableColumn::figures("Round trip, ms"),
            TableColumn::figures("One flow, Mbit/s"),
            TableColumn::words("Limited by"),
        ];
        let caption = "Throughput of one TCP flow through the mesh";
        let mut table = PageTable::new("mesh-throughput", caption, columns);
        for flow in &self.mesh {
            table.push(vec![
                TableCell::text(&flow.between.0),
                TableCell::text(&flow.between.1),
                TableCell::figure(flow.round_trip.ms, latency_text(flow.round_trip)),
                TableCell::figure(flow.mbit_per_s, format!("{:.0}", flow.mbit_per_s)),
                TableCell::text(match flow.limit {
                    FlowLimit::Agent => "agent",
                    FlowLimit::Window => "window and round trip",
                }),
            ]);
        }
        table
    }

    fn matrix(&self) -> PageTable {
        let mut columns = vec![TableColumn::words("From")];
        columns.extend(self.regions.iter().map(TableColumn::figures));
        let caption = "Round-trip times between regions, in ms";
        let mut table = PageTable::new("round-trips", caption, columns);
        for (region, trips) in self.regions.iter().zip(&self.round_trips) {
            let mut row = vec![TableCell::text(region)];
            row.extend(trips.iter().map(|trip| cell(*trip)));
            table.push(row);
        }
        table
    }
}

fn commits_table(etcd: &EtcdLatency) -> PageTable {
    let columns = vec![
        TableColumn::words("Leader"),
        TableColumn::words("In").shown_as("Region"),
        TableColumn::figures("Commit"),
        TableColumn::words("Completed by").shown_as("Quorum completed by"),
    ];
    let caption = "Latency of an etcd commit for each leader, in ms";
    let mut table = PageTable::new("etcd-commit", caption, columns);
    for commit in &etcd.commits {
        table.push(vec![
            TableCell::text(&commit.leader),
            TableCell::text(&commit.region),
            rated_cell(commit.latency, ETCD_PEER_LIMIT_MS, 2.0 * ETCD_PEER_LIMIT_MS),
            TableCell::text(commit.completes.as_deref().unwrap_or("itself")),
        ]);
    }
    table
}

fn provider_loss_table(etcd: &EtcdLatency) -> PageTable {
    let columns = vec![
        TableColumn::words("Without"),
        TableColumn::figures("Longest commit"),
    ];
    let caption = "Longest etcd commit after the loss of a provider, in ms";
    let mut table = PageTable::new("etcd-commit-without", caption, columns);
    for one in &etcd.without {
        let cell = match one.worst {
            Some(latency) => rated_cell(latency, ETCD_PEER_LIMIT_MS, 2.0 * ETCD_PEER_LIMIT_MS),
            None => TableCell::text("no quorum").toned(Tone::Bad),
        };
        table.push(vec![TableCell::text(&one.provider), cell]);
    }
    table
}
