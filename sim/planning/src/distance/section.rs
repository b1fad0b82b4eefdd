//! Latency and throughput as a section of a report.

use super::cells::{cell, limited, shown};
use super::{DistanceCosts, EtcdLatency, FlowLimit, Latency};
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};

/// The recommended limit between etcd members, in ms (Red Hat, OpenShift 4.20 documentation).
const PEERS_MS: f64 = 50.0;

/// Several volumes with three copies work well up to here, in ms (Claudie documentation, latency
/// limitations).
const VOLUMES_MS: f64 = 20.0;

/// Beyond this, Longhorn volumes fail to mount, in ms (the same page).
const MOUNTS_MS: f64 = 100.0;

impl DistanceCosts {
    /// The section.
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
            blocks.push(PageBlock::Table(commits(etcd)));
            blocks.push(PageBlock::Table(without(etcd)));
            if etcd.farthest.ms > PEERS_MS {
                blocks.push(PageBlock::Caution(format!(
                    "etcd members are up to {} ms apart; the recommended limit is {PEERS_MS:.0} \
                     ms. The heartbeat interval must be about one round-trip time, and the \
                     election timeout ten times that.",
                    shown(etcd.farthest)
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
        PageSection::new("distance", "Latency and throughput", self.lead(), blocks)
    }

    fn lead(&self) -> String {
        let mut parts = self.workload_clauses();
        let mut begins_with_etcd = false;
        if let Some(etcd) = &self.etcd {
            let all = || etcd.commits.iter().map(|one| one.latency);
            let ends = [all().min_by(Latency::order), all().max_by(Latency::order)];
            if let [Some(least), Some(most)] = ends {
                let (least, most) = (shown(least), shown(most));
                begins_with_etcd = parts.is_empty();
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
                shown(slowest)
            ));
        }
        let narrow = self
            .mesh
            .iter()
            .min_by(|a, b| a.mbit_per_s.total_cmp(&b.mbit_per_s));
        if let Some(narrow) = narrow {
            parts.push(format!(
                "one TCP flow between the farthest regions reaches about {:.0} Mbit/s",
                narrow.mbit_per_s
            ));
        }
        if parts.is_empty() {
            return "Everything is in one region.".to_owned();
        }
        let text = parts.join("; ");
        // `etcd` is lower case at the beginning of a sentence, too.
        if begins_with_etcd {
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
                TableCell::text(&one.place),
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
                TableCell::text(&one.place),
                TableCell::figure(one.copies as f64, one.copies.to_string()),
                limited(one.nearest, VOLUMES_MS, MOUNTS_MS),
                limited(one.farthest, VOLUMES_MS, MOUNTS_MS),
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
                TableCell::figure(flow.round_trip.ms, shown(flow.round_trip)),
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
        columns.extend(self.places.iter().map(TableColumn::figures));
        let caption = "Round-trip times between regions, in ms";
        let mut table = PageTable::new("round-trips", caption, columns);
        for (place, trips) in self.places.iter().zip(&self.round_trips) {
            let mut row = vec![TableCell::text(place)];
            row.extend(trips.iter().map(|trip| cell(*trip)));
            table.push(row);
        }
        table
    }
}

fn commits(etcd: &EtcdLatency) -> PageTable {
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
            TableCell::text(&commit.place),
            limited(commit.latency, PEERS_MS, 2.0 * PEERS_MS),
            TableCell::text(commit.completes.as_deref().unwrap_or("itself")),
        ]);
    }
    table
}

fn without(etcd: &EtcdLatency) -> PageTable {
    let columns = vec![
        TableColumn::words("Without"),
        TableColumn::figures("Longest commit"),
    ];
    let caption = "Longest etcd commit after the loss of a provider, in ms";
    let mut table = PageTable::new("etcd-commit-without", caption, columns);
    for one in &etcd.without {
        let cell = match one.worst {
            Some(latency) => limited(latency, PEERS_MS, 2.0 * PEERS_MS),
            None => TableCell::text("no quorum").toned(Tone::Bad),
        };
        table.push(vec![TableCell::text(&one.provider), cell]);
    }
    table
}
