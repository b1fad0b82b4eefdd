//! Charts of the sample.

use quorate_pages::{
    ChartBar, ChartColor, ChartDrawing, ChartLevel, ChartRow, ChartTimeline, ChartTrack, MapDomain,
    PageBlock, PageChart,
};

type NamedLine = (String, Vec<(f64, f64)>);

fn chart(id: &'static str, caption: &str, drawing: ChartDrawing) -> PageBlock {
    PageBlock::Chart(PageChart::new(id, caption, drawing))
}

fn place(kind: &str, name: &str, children: Vec<MapDomain>) -> MapDomain {
    MapDomain {
        name: name.to_owned(),
        kind: kind.to_owned(),
        marks: Vec::new(),
        children,
    }
}

fn node(name: &str, marks: &[&str]) -> MapDomain {
    MapDomain {
        marks: marks.iter().map(|&mark| mark.to_owned()).collect(),
        ..place("node", name, Vec::new())
    }
}

const CONTROL: &[&str] = &["etcd", "API server", "load balancer"];

pub(super) fn map() -> PageBlock {
    let zone = |name: &str, nodes| place("zone", name, nodes);
    let region = |name: &str, zones| place("region", name, zones);
    let cp = |name: &str| node(name, CONTROL);
    let worker = |name: &str| node(name, &["worker"]);
    let htz = vec![
        cp("htz-cp/1"),
        worker("htz-worker/1"),
        worker("htz-worker/2"),
    ];
    let places = vec![
        place(
            "provider",
            "htz",
            vec![region("fsn1", vec![zone("fsn1", htz)])],
        ),
        place(
            "provider",
            "gcp",
            vec![region(
                "europe-west3",
                vec![
                    zone(
                        "europe-west3-a",
                        vec![cp("gcp-cp/1"), worker("gcp-worker/1")],
                    ),
                    zone("europe-west3-b", vec![worker("gcp-worker/2")]),
                ],
            )],
        ),
    ];
    chart(
        "domains",
        "Failure domains, and what stands in each",
        ChartDrawing::Map(places),
    )
}

/// Just enough nodes for a large map, on which even two identical nodes are drawn as one box.
pub(super) fn large_map() -> PageBlock {
    let mut nodes = vec![node("cp/1", CONTROL)];
    nodes.extend((1..=28).map(|at| node(&format!("worker/{at}"), &["worker"])));
    nodes.extend((1..=2).map(|at| node(&format!("store/{at}"), &["worker", "storage"])));
    let zone = place("zone", "fsn1", nodes);
    let caption = "Failure domains of 31 nodes; equal nodes of a zone are one box";
    chart("large", caption, ChartDrawing::Map(vec![zone]))
}

fn line(name: &str, points: impl Iterator<Item = (f64, f64)>) -> NamedLine {
    (name.to_owned(), points.collect())
}

pub(super) fn recovery() -> PageBlock {
    let curve = |scale: f64| {
        (1..=60).map(move |at| {
            let seconds = f64::from(at) * 2.0;
            (seconds, 1.0 / (1.0 + (seconds / scale).powi(4)))
        })
    };
    let lines = vec![
        line("provider gcp", curve(18.0)),
        line("provider aws", curve(17.0)),
    ];
    let drawing = ChartDrawing::Lines {
        x: "seconds since the failure".to_owned(),
        y: "share not yet recovered".to_owned(),
        lines,
        log_y: true,
    };
    chart(
        "recovery",
        "How likely it is that recovery takes longer",
        drawing,
    )
}

pub(super) fn cuts() -> PageBlock {
    let bars = [
        ("transit-fra", 2.1),
        ("htz, gcp", 0.22),
        ("htz, aws", 0.16),
        ("gcp, aws (apart from transit-fra)", 0.1),
    ];
    let drawing = ChartDrawing::Bars {
        unit: "hours a year without writes".to_owned(),
        parts: vec!["downtime".to_owned()],
        bars: bars
            .map(|(name, hours)| (name.to_owned(), vec![hours]))
            .to_vec(),
    };
    chart("cuts", "Downtime by cause", drawing)
}

pub(super) fn growth() -> PageBlock {
    let grow = |rate: f64| {
        (0..=12)
            .step_by(6)
            .map(move |month| (f64::from(month), 62.0 * rate.powi(month)))
    };
    let drawing = ChartDrawing::Lines {
        x: "months from now".to_owned(),
        y: "% of the CPU requested".to_owned(),
        lines: vec![
            line("growth of 2% a month", grow(1.02)),
            line("growth of 4% a month", grow(1.04)),
            line("what fits", [(0.0, 100.0), (12.0, 100.0)].into_iter()),
        ],
        log_y: false,
    };
    chart("growth", "When growth uses up what is there", drawing)
}

pub(super) fn latency() -> PageBlock {
    let parts = ["network", "disk", "agreement"];
    let bars = [
        ("all members", [14.2, 4.1, 5.7]),
        ("without htz", [23.9, 4.1, 13.0]),
    ];
    let drawing = ChartDrawing::Bars {
        unit: "ms, median of an etcd commit".to_owned(),
        parts: parts.map(str::to_owned).to_vec(),
        bars: bars
            .map(|(name, parts)| (name.to_owned(), parts.to_vec()))
            .to_vec(),
    };
    chart("latency", "What an etcd commit waits for", drawing)
}

pub(super) fn price() -> PageBlock {
    let parts = [
        "machines",
        "disks",
        "addresses",
        "traffic to clients",
        "replication",
    ];
    let bars = [
        ("normal month", [268.4, 41.6, 28.0, 31.3, 43.5]),
        ("month with a failover", [268.4, 41.6, 28.0, 44.9, 140.2]),
    ];
    let drawing = ChartDrawing::Bars {
        unit: "EUR a month".to_owned(),
        parts: parts.map(str::to_owned).to_vec(),
        bars: bars
            .map(|(name, parts)| (name.to_owned(), parts.to_vec()))
            .to_vec(),
    };
    chart("price", "What the price is made of", drawing)
}

pub(super) fn pareto() -> PageBlock {
    let points = [
        ("today", 412.8, 2.6, false),
        ("third load balancer at scw", 418.2, 2.5, false),
        ("etcd at scw", 424.7, 0.44, true),
        ("etcd at scw, two regions", 439.0, 0.43, false),
        ("three nodes at scw", 454.5, 0.26, true),
        ("everything at htz", 296.1, 14.2, true),
        ("without aws", 331.0, 9.7, true),
        ("without gcp", 344.9, 10.4, false),
    ];
    let drawing = ChartDrawing::Points {
        x: "EUR a month".to_owned(),
        y: "hours a year without writes".to_owned(),
        points: points
            .map(|(name, x, y, out)| (name.to_owned(), x, y, out))
            .to_vec(),
    };
    chart(
        "pareto",
        "Price against downtime: nothing is both cheaper and better than what stands out",
        drawing,
    )
}

fn row(name: &str, note: &str, track: ChartTrack) -> ChartRow {
    ChartRow {
        name: name.to_owned(),
        note: note.to_owned(),
        track,
    }
}

fn bar(label: &str, from: u32, to: u32, color: ChartColor) -> ChartBar {
    ChartBar {
        span: (f64::from(from), f64::from(to)),
        label: label.to_owned(),
        color,
    }
}

/// Ten minutes with the outage of a provider.
pub(super) fn timeline() -> PageBlock {
    use ChartColor::{Bad, Missing, Neutral, Series};
    let phases = vec![
        bar("steady", 0, 60, Neutral),
        bar("outage", 60, 600, Neutral),
    ];
    let leaders = vec![
        bar("htz-cp/1", 2, 61, Series(0)),
        bar("no leader", 61, 70, Missing),
        bar("gcp-cp/1", 70, 600, Series(1)),
    ];
    let level = |name: &str, steps: &[(f64, u32)]| ChartLevel {
        name: name.to_owned(),
        steps: steps.to_vec(),
    };
    let voters = vec![
        level("healthy voters", &[(0.0, 3), (61.0, 2), (245.0, 3)]),
        level("voters", &[(0.0, 3)]),
        level("needed for a quorum", &[(0.0, 2)]),
    ];
    let requests = |second: u32| {
        if (60..75).contains(&second) {
            (8, 42)
        } else {
            (50, 0)
        }
    };
    let timeline = ChartTimeline {
        span: (0.0, 600.0),
        edges: vec![60.0],
        rows: vec![
            row("phase", "", ChartTrack::Bars(phases)),
            row(
                "outage of htz",
                "",
                ChartTrack::Bars(vec![bar("outage of htz", 60, 240, Bad)]),
            ),
            row("etcd leader", "", ChartTrack::Bars(leaders)),
            row(
                "healthy voters",
                "at least 2 of 3",
                ChartTrack::Levels(voters),
            ),
            row(
                "shoppers",
                "97.9% succeeded",
                ChartTrack::Successes(1.0, (0..600).map(requests).collect()),
            ),
        ],
        legend: "Time as minutes:seconds. Striped: no leader.".to_owned(),
    };
    chart(
        "run",
        "Seed 7, from its begin to its end",
        ChartDrawing::Timeline(timeline),
    )
}
