//! Capacity as a section of a report.

use super::{Burst, Capacity, Growth, GrowthLimit, Headroom, LargestPod};
use crate::placement::PackingResult;
use quorate_manifest::text::count_text;
use quorate_model::domains::DomainKind;
use quorate_pages::{
    ChartDrawing, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn, Tone,
};

/// With more nodes than this, only the node whose loss has the greatest impact is shown.
const MAX_NODES_SHOWN: usize = 12;

pub(super) fn section(capacity: &Capacity) -> PageSection {
    let rows = visible_rows(&capacity.headroom);
    let mut blocks = vec![
        PageBlock::Table(headroom_table(&rows)),
        PageBlock::Chart(chart(&rows)),
        PageBlock::Table(more_pods_table(capacity, &rows)),
        PageBlock::Table(growth_table(&capacity.growth)),
    ];
    if rows.iter().any(|row| !row.shortfalls.is_empty()) {
        blocks.insert(1, PageBlock::Table(shortfall_table(&rows)));
    }
    if let Some(burst) = &capacity.burst {
        blocks.push(PageBlock::Heading(
            "Autoscaled pools at their maximum size".to_owned(),
        ));
        blocks.push(PageBlock::Table(burst_table(burst)));
        let pending = match burst.pending {
            0 => "all pods fit".to_owned(),
            pods => format!("there is still no node for {}", count_text(pods, "pod")),
        };
        let limit = burst.growth.first().map_or(String::new(), |growth| {
            format!(
                ", and the load can grow to {}",
                percent(&growth.factor_percent).0
            )
        });
        blocks.push(PageBlock::Text(format!(
            "With all of these nodes, {pending}{limit}."
        )));
    }
    PageSection::new("capacity", "Capacity", lead_text(capacity), blocks)
}

fn lead_text(capacity: &Capacity) -> String {
    let now = &capacity.headroom[0];
    let volumes = match capacity.misfits.volumes {
        0 => String::new(),
        count => format!(
            "The disks have no room for {}. ",
            count_text(count, "volume")
        ),
    };
    let fits = match now.packing {
        PackingResult::Yes if !volumes.is_empty() => {
            "By their requests, all pods fit today".to_owned()
        }
        PackingResult::Yes => "All pods fit today".to_owned(),
        PackingResult::OnlyMoved(pods) => {
            format!(
                "Today {} can run only if others are moved",
                count_text(pods, "pod")
            )
        }
        PackingResult::No(pods) | PackingResult::Unknown(pods) => {
            format!("Today there is no node for {}", count_text(pods, "pod"))
        }
    };
    let misfits = capacity.headroom[1..].iter();
    let misfits = misfits
        .filter(|row| row.packing != PackingResult::Yes)
        .count();
    let after_loss = match (capacity.headroom.len() - 1, misfits) {
        (0, _) => String::new(),
        (_, 0) => " and after the loss of any one failure domain".to_owned(),
        (total, failing) => {
            format!(
                "; losing a failure domain leaves pods without a node in {failing} of {total} cases"
            )
        }
    };
    let overloaded = capacity.headroom.iter();
    let overloaded = overloaded.filter(|row| !row.shortfalls.is_empty()).count();
    let requests = match overloaded {
        0 => String::new(),
        _ => format!(
            " In {overloaded} of {} situations, the pods cannot serve all requests.",
            capacity.headroom.len()
        ),
    };
    format!("{volumes}{fits}{after_loss}.{requests}")
}

fn visible_rows(rows: &[Headroom]) -> Vec<&Headroom> {
    let is_node_loss = |row: &&Headroom| {
        let word = DomainKind::Node.word();
        row.without
            .as_ref()
            .is_some_and(|without| without.kind == word)
    };
    let (nodes, mut shown): (Vec<&Headroom>, Vec<&Headroom>) = rows.iter().partition(is_node_loss);
    if nodes.len() <= MAX_NODES_SHOWN {
        shown.extend(nodes);
    } else {
        let severity = |row: &&&Headroom| (row.pending_cpu_milli, u64::MAX - row.free_cpu_milli);
        shown.extend(nodes.iter().rev().max_by_key(severity).copied());
    }
    shown
}

fn situation(row: &Headroom) -> String {
    row.without
        .as_ref()
        .map_or("with everything".to_owned(), |without| {
            format!("without {} {}", without.kind, without.name)
        })
}

fn headroom_table(rows: &[&Headroom]) -> PageTable {
    let mut table = PageTable::new(
        "capacity",
        "Free capacity, and the largest pods that still fit",
        vec![
            TableColumn::words("Situation"),
            TableColumn::words("Pods"),
            TableColumn::figures("CPU free, cores"),
            TableColumn::figures("CPU, cores"),
            TableColumn::figures("Memory free, GiB"),
            TableColumn::figures("Memory, GiB"),
            TableColumn::figures("Largest pod by CPU, cores"),
            TableColumn::figures("Largest pod by memory, GiB"),
        ],
    );
    for row in rows {
        table.push(vec![
            TableCell::text(situation(row)),
            packing(row.packing),
            cores(row.free_cpu_milli),
            cores(row.cpu_milli),
            gib(row.free_memory_bytes),
            gib(row.memory_bytes),
            with_other_resource(
                cores(row.largest_by_cpu.cpu_milli),
                row.largest_by_cpu,
                false,
            ),
            with_other_resource(
                gib(row.largest_by_memory.memory_bytes),
                row.largest_by_memory,
                true,
            ),
        ]);
    }
    table
}

/// Appends the pod's CPU to a cell that shows its memory, or its memory to a cell that shows its CPU.
fn with_other_resource(cell: TableCell, pod: LargestPod, by_memory: bool) -> TableCell {
    let other_amount = if by_memory {
        format!("{} cores", cores(pod.cpu_milli).text)
    } else {
        format!("{} GiB", gib(pod.memory_bytes).text)
    };
    TableCell {
        text: format!("{} with {other_amount}", cell.text),
        ..cell
    }
}

fn packing(packing: PackingResult) -> TableCell {
    match packing {
        PackingResult::Yes => TableCell::text("fit").toned(Tone::Good),
        PackingResult::OnlyMoved(pods) => {
            let text = format!("{pods} fit only if others are moved (descheduler)");
            TableCell::figure(pods as f64, text).toned(Tone::Warn)
        }
        PackingResult::No(pods) => {
            TableCell::figure(pods as f64, format!("do not fit: {pods} too many")).toned(Tone::Bad)
        }
        PackingResult::Unknown(pods) => {
            let text = format!("{pods} do not fit; whether moving others helps is not known");
            TableCell::unknown(text)
        }
    }
}

fn more_pods_table(capacity: &Capacity, rows: &[&Headroom]) -> PageTable {
    let mut columns = vec![TableColumn::words("Situation")];
    columns.extend(capacity.workloads.iter().map(TableColumn::figures));
    let caption = "How many more pods of each workload fit, if no others are added";
    let mut table = PageTable::new("headroom", caption, columns);
    for row in rows {
        let mut cells = vec![TableCell::text(situation(row))];
        cells.extend(row.more.iter().map(|more| {
            match more {
                0 => TableCell::figure(0.0, "none")
                    .toned(Tone::Warn)
                    .in_unit("pods"),
                pods => TableCell::figure(*pods as f64, pods.to_string()).in_unit("pods"),
            }
        }));
        table.push(cells);
    }
    table
}

fn growth_table(growth: &[Growth]) -> PageTable {
    let mut table = PageTable::new(
        "growth",
        "How far the load can grow before the autoscaler adds nodes",
        vec![
            TableColumn::words("Situation"),
            TableColumn::figures("Load, % of today"),
            TableColumn::figures("Months of the growth given")
                .shown_as("Months at the declared growth"),
            TableColumn::words("What does not fit then")
                .shown_as("First workload that does not fit"),
        ],
    );
    for row in growth {
        let (text, value, tone) = percent(&row.factor_percent);
        let months = match &row.months {
            None => TableCell::unknown("no workload declares its growth"),
            Some(GrowthLimit::Already { .. }) => TableCell::figure(0.0, "none").toned(Tone::Bad),
            Some(GrowthLimit::At { step, .. }) => {
                TableCell::figure(f64::from(*step), step.to_string())
            }
            Some(GrowthLimit::Beyond(step)) => {
                TableCell::figure(f64::from(*step), format!("over {step}"))
            }
        };
        let situation = row
            .without
            .as_ref()
            .map_or("with everything".to_owned(), |kind| {
                format!("without any one {kind}")
            });
        table.push(vec![
            TableCell::text(situation),
            TableCell::figure(value, text).toned(tone),
            months,
            TableCell::text(first_misfit(&row.factor_percent)),
        ]);
    }
    table
}

fn percent(limit: &GrowthLimit) -> (String, f64, Tone) {
    match limit {
        GrowthLimit::Already { .. } => ("already exceeded".to_owned(), 0.0, Tone::Bad),
        GrowthLimit::At { step, .. } => (format!("{step} %"), f64::from(*step), Tone::Plain),
        GrowthLimit::Beyond(step) => (format!("over {step} %"), f64::from(*step), Tone::Good),
    }
}

fn first_misfit(limit: &GrowthLimit) -> String {
    match limit {
        GrowthLimit::Already { without, workload }
        | GrowthLimit::At {
            without, workload, ..
        } => {
            let without = without.as_ref().map_or(String::new(), |without| {
                format!(" without {}", without.name)
            });
            format!("{workload}{without}")
        }
        GrowthLimit::Beyond(_) => String::new(),
    }
}

fn burst_table(burst: &Burst) -> PageTable {
    let mut table = PageTable::new(
        "burst",
        "Capacity that autoscaled pools can add, and the time until a new node is ready",
        vec![
            TableColumn::words("Pool"),
            TableColumn::words("Provider"),
            TableColumn::figures("Nodes more").shown_as("Additional nodes"),
            TableColumn::figures("CPU, cores"),
            TableColumn::figures("Memory, GiB"),
            TableColumn::figures("Median, s"),
            TableColumn::figures("9 of 10 within, s").shown_as("p90, s"),
        ],
    );
    let seconds = |s: f64| TableCell::figure(s, format!("{s:.0}"));
    for pool in &burst.pools {
        table.push(vec![
            TableCell::text(&pool.pool),
            TableCell::text(&pool.provider),
            TableCell::figure(f64::from(pool.nodes), pool.nodes.to_string()),
            cores(pool.cpu_milli),
            gib(pool.memory_bytes),
            seconds(pool.median_s),
            seconds(pool.p90_s),
        ]);
    }
    table
}

fn chart(rows: &[&Headroom]) -> PageChart {
    let bars = rows.iter().map(|row| {
        let used = row.cpu_milli - row.free_cpu_milli;
        let parts = [used, row.free_cpu_milli, row.pending_cpu_milli];
        let parts = parts.map(|milli| milli as f64 / 1e3).to_vec();
        (situation(row), parts)
    });
    PageChart::new(
        "room",
        "CPU in use, free CPU, and CPU requested by pods without a node",
        ChartDrawing::Bars {
            unit: "cores".to_owned(),
            parts: ["in use", "free", "lacking"].map(str::to_owned).to_vec(),
            bars: bars.collect(),
        },
    )
}

fn cores(milli: u64) -> TableCell {
    let cores = milli as f64 / 1e3;
    TableCell::figure(cores, format!("{cores:.1}"))
}

fn gib(bytes: u64) -> TableCell {
    let gib = bytes as f64 / (1u64 << 30) as f64;
    TableCell::figure(gib, format!("{gib:.1}"))
}

fn shortfall_table(rows: &[&Headroom]) -> PageTable {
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
        for shortfall in &row.shortfalls {
            table.push(vec![
                TableCell::text(situation(row)),
                TableCell::text(&shortfall.workload),
                TableCell::figure(f64::from(shortfall.pods), shortfall.pods.to_string()),
                per_second(shortfall.served_milli).toned(Tone::Bad),
                per_second(shortfall.rate_milli),
            ]);
        }
    }
    table
}
