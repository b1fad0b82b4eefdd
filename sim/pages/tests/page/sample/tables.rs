//! Tables of the sample.

use Tone::{Bad, Good, Plain, Unknown, Warn};
use quorate_pages::{PageTable, TableCell, TableColumn, Tone};

/// Creates columns from titles. A title that starts with `#` makes a numeric column.
fn columns(titles: &[&str]) -> Vec<TableColumn> {
    let column = |title: &&str| match title.strip_prefix('#') {
        Some(title) => TableColumn::figures(title),
        None => TableColumn::words(*title),
    };
    titles.iter().map(column).collect()
}

fn figure(value: f64, unit: &str) -> TableCell {
    TableCell::figure(value, format!("{value}{unit}"))
}

/// The rows of the failure table. A leading sign gives the tone, and p50 to p99 are in seconds.
const FAILURES: &str = "\
shared group transit-fra|✗no quorum|✗-1|!2 of 6 left|✗11 gone|✗unreadable|5400|9800|21600|an operator
provider htz|✓kept|0|!4 of 6 left|!2 degraded|!1 replica|41.2|58|93.1|nobody
node shop/htz-worker/1|✓kept|1|✓whole|✓1 moves|✓2 replicas|38|44|61|nobody
DNS service cf|✓kept|1|!cached 60 s|✓all stay|whole|0|0|300|the registrar";

pub(super) fn failures() -> PageTable {
    let titles = [
        "Failure domain",
        "etcd",
        "#Slack left",
        "API",
        "Workloads",
        "Volumes",
        "#p50",
        "#p90",
        "#p99",
        "Who acts",
    ];
    let caption = "What each failure domain takes along, and how long recovery takes";
    let mut table = PageTable::new("failures", caption, columns(&titles));
    for line in FAILURES.lines() {
        let cell = |(field, column): (&str, &TableColumn)| {
            let signs = [("✗", Bad), ("!", Warn), ("✓", Good)];
            let toned = signs
                .iter()
                .find_map(|(sign, tone)| Some((field.strip_prefix(sign)?, *tone)));
            let (text, tone) = toned.unwrap_or((field, Plain));
            let unit = if column.title.starts_with('p') {
                " s"
            } else {
                ""
            };
            let cell = match text.parse() {
                Ok(value) if column.numeric => figure(value, unit),
                _ => TableCell::text(text),
            };
            cell.toned(tone)
        };
        let cells = line.split('|').zip(&table.columns).map(cell).collect();
        table.push(cells);
    }
    table
}

pub(super) fn pairs() -> PageTable {
    let mut table = PageTable::new(
        "pairs",
        "Pairs that take more than each of them alone",
        columns(&["First", "Second", "What goes", "#Times a century"]),
    );
    let row = |first: &str, second: &str, what: &str, tone, often| {
        vec![
            TableCell::text(first),
            TableCell::text(second),
            TableCell::text(what).toned(tone),
            often,
        ]
    };
    table.push(row(
        "provider htz",
        "provider gcp",
        "etcd, API, 9 workloads",
        Bad,
        figure(0.02, ""),
    ));
    table.push(row(
        "provider htz",
        "zone aws/eu-central-1/a",
        "etcd",
        Bad,
        figure(0.11, ""),
    ));
    let unknown = TableCell::unknown("no incident known");
    table.push(row(
        "provider aws",
        "DNS service cf",
        "API for new clients",
        Warn,
        unknown,
    ));
    table
}

pub(super) fn price() -> PageTable {
    let mut table = PageTable::new(
        "price",
        "A normal month and one with a failover, in EUR",
        columns(&["What", "#Normal month", "#With a failover", "Prices of"]),
    );
    let rows = [
        ("machines", 268.4, 268.4, "2026-08-03"),
        ("disks", 41.6, 41.6, "2026-08-03"),
        ("addresses", 28.0, 28.0, "2026-08-03"),
        ("traffic to clients", 31.3, 44.9, "2026-03-11"),
        ("replication between providers", 43.5, 140.2, "2026-03-11"),
    ];
    for (what, normal, failover, date) in rows {
        let figure = |value: f64| TableCell::figure(value, format!("{value:.2}"));
        table.push(vec![
            TableCell::text(what),
            figure(normal),
            figure(failover),
            TableCell::text(date),
        ]);
    }
    let unknown = || TableCell::unknown("unknown");
    let why = TableCell::text("no list price");
    table.push(vec![
        TableCell::text("support contract"),
        unknown(),
        unknown(),
        why,
    ]);
    table
}

pub(super) fn advice() -> PageTable {
    let mut table = PageTable::new(
        "advice",
        "Changes that meet more objectives, cheapest first; each was planned and simulated",
        columns(&["Change", "#EUR a month", "#Availability", "Objectives"]),
    );
    let rows = [
        (
            "etcd member at scw instead of gcp",
            11.9,
            99.995,
            "all met",
            Good,
        ),
        ("third load balancer at scw", 5.4, 99.97, "1 missed", Warn),
        ("three nodes at scw", 41.7, 99.997, "all met", Good),
    ];
    for (change, price, availability, met, tone) in rows {
        table.push(vec![
            TableCell::text(change),
            TableCell::figure(price, format!("+{price:.2}")),
            figure(availability, "%"),
            TableCell::text(met).toned(tone),
        ]);
    }
    table
}

pub(super) fn assumptions() -> PageTable {
    let titles = [
        "Parameter",
        "#Value",
        "#Low",
        "#High",
        "Unit",
        "Source",
        "Date",
    ];
    let mut table = PageTable::new(
        "assumptions",
        "What is assumed, and who says so",
        columns(&titles),
    );
    let rows = [
        (
            "node.failures",
            [1.2, 0.6, 2.4],
            "per year",
            "https://research.example.org/papers/node-failures.pdf",
            "2024-05",
        ),
        (
            "provider.outages.gcp",
            [0.31, 0.12, 0.66],
            "per year",
            "incidents.csv, 7 rows",
            "2026-07",
        ),
        (
            "etcd.disk_sync",
            [4.1, 1.9, 12.0],
            "ms",
            "measured by quorate bench",
            "2026-09-14",
        ),
        (
            "dns.cache",
            [60.0, 60.0, 60.0],
            "s",
            "the manifest",
            "2026-11-22",
        ),
        (
            "operator.response",
            [45.0, 10.0, 240.0],
            "min",
            "judgement: one person on call",
            "2026-11-01",
        ),
    ];
    for (key, values, unit, source, date) in rows {
        let mut row = vec![TableCell::text(key)];
        row.extend(values.map(|value| figure(value, "")));
        row.extend([unit, source, date].map(TableCell::text));
        table.push(row);
    }
    let mut row = vec![TableCell::text("provider.outages.scw")];
    row.extend([(); 3].map(|()| TableCell::text("unknown").toned(Unknown)));
    row.extend(["per year", "nobody publishes it", ""].map(TableCell::text));
    table.push(row);
    table
}
