//! Whether the pods that have a node answer all requests of their workload.

use super::Headroom;
use super::section::name;
use crate::design::Design;
use crate::placement::PodPlacement;
use quorate_pages::{PageTable, TableCell, TableColumn, Tone};
use schemars::JsonSchema;
use serde::Serialize;

/// A workload whose pods cannot serve all its requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TrafficShortfall {
    /// The workload.
    pub workload: String,
    /// Its pods that have a node.
    pub pods: u32,
    /// Requests that these pods serve, in thousandths per second.
    pub answered_milli: u64,
    /// All requests, in thousandths per second.
    pub rate_milli: u64,
}

pub(super) fn shortfalls(design: &Design, placement: &PodPlacement) -> Vec<TrafficShortfall> {
    let workloads = design.manifest.spec.workloads.iter().enumerate();
    let short = workloads.filter_map(|(at, workload)| {
        let traffic = workload.limited_traffic(&design.manifest.spec.workloads)?;
        let pods = placement.pods[at].iter().flatten().count() as u32;
        let answered = traffic.capacity(pods)?;
        (answered < traffic.rate).then(|| TrafficShortfall {
            workload: workload.name.clone(),
            pods,
            answered_milli: answered.0,
            rate_milli: traffic.rate.0,
        })
    });
    short.collect()
}

pub(super) fn table(rows: &[&Headroom]) -> PageTable {
    let mut table = PageTable::new(
        "unanswered",
        "Workloads whose pods cannot serve all requests",
        vec![
            TableColumn::words("Situation"),
            TableColumn::words("Workload"),
            TableColumn::figures("Pods"),
            TableColumn::figures("Requests answered, /s").shown_as("Requests served, /s"),
            TableColumn::figures("Requests, /s"),
        ],
    );
    let per_second = |milli: u64| {
        let rate = milli as f64 / 1e3;
        TableCell::figure(rate, format!("{rate}"))
    };
    for row in rows {
        for short in &row.unanswered {
            table.push(vec![
                TableCell::text(name(row)),
                TableCell::text(&short.workload),
                TableCell::figure(f64::from(short.pods), short.pods.to_string()),
                per_second(short.answered_milli).toned(Tone::Bad),
                per_second(short.rate_milli),
            ]);
        }
    }
    table
}
