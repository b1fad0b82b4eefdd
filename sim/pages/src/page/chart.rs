//! Charts: what each kind of them draws.

use std::borrow::Cow;

/// The most parts of a bar: each has a colour of its own.
pub(crate) const PARTS_MAX: usize = 8;

/// A chart. Each form shows its data too, as a table or as text for screen readers.
#[derive(Debug, Clone, PartialEq)]
pub struct PageChart {
    /// A short name, unique in the report.
    pub id: Cow<'static, str>,
    /// What it shows, in one line.
    pub caption: String,
    /// What is drawn.
    pub drawing: ChartDrawing,
}

/// What a chart draws.
#[derive(Debug, Clone, PartialEq)]
pub enum ChartDrawing {
    /// A bar for each name, made of parts that add up.
    Bars {
        /// The unit of a bar's length.
        unit: String,
        /// Names of the parts, the same for every bar: eight at most.
        parts: Vec<String>,
        /// Name and parts of each bar.
        bars: Vec<(String, Vec<f64>)>,
    },
    /// Lines over a common axis.
    Lines {
        /// The name of the horizontal axis.
        x: String,
        /// The name of the vertical axis.
        y: String,
        /// Name and points of each line, by growing x.
        lines: Vec<(String, Vec<(f64, f64)>)>,
        /// The vertical axis is logarithmic.
        log_y: bool,
    },
    /// Points with names, as on a Pareto front.
    Points {
        /// The name of the horizontal axis.
        x: String,
        /// The name of the vertical axis.
        y: String,
        /// Name, place, and whether it is highlighted, of each point.
        points: Vec<(String, f64, f64, bool)>,
    },
    /// Places inside places, with what runs in each: the map of failure domains.
    Map(Vec<MapPlace>),
    /// Rows over a common time axis.
    Timeline(ChartTimeline),
}

/// A place of a map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MapPlace {
    /// Its name.
    pub name: String,
    /// What it is: `provider`, `region`, `zone`, `node`.
    pub kind: String,
    /// What runs there: `etcd`, `worker`, `load balancer`.
    pub marks: Vec<String>,
    /// Places in it.
    pub within: Vec<MapPlace>,
}

/// Rows over a common time axis. All times are seconds.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChartTimeline {
    /// Where the axis begins and ends.
    pub span: (f64, f64),
    /// Instants with a line through all rows: a phase begins.
    pub edges: Vec<f64>,
    /// The rows, from top to bottom.
    pub rows: Vec<ChartRow>,
    /// How to read the rows, in a sentence or two.
    pub legend: String,
}

/// A row of a timeline.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartRow {
    /// Its name, left of it.
    pub name: String,
    /// A short figure below the name: `99.91% succeeded`.
    pub note: String,
    /// What is drawn.
    pub track: ChartTrack,
}

/// What a row of a timeline draws.
#[derive(Debug, Clone, PartialEq)]
pub enum ChartTrack {
    /// Bars from one instant to another.
    Bars(Vec<ChartBar>),
    /// Counts that change at once and then stay: the first is drawn as an area.
    Levels(Vec<ChartLevel>),
    /// Successes and failures, in buckets of so many seconds from the begin of the axis.
    Successes(f64, Vec<(u32, u32)>),
}

/// A bar of a timeline.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartBar {
    /// Where it begins and ends.
    pub span: (f64, f64),
    /// Its name, inside the bar where that fits.
    pub label: String,
    /// How it is told from others.
    pub color: ChartColor,
}

/// What the colour of a bar says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChartColor {
    /// Neither good nor bad.
    Neutral,
    /// Something fails.
    Bad,
    /// Something is missing: striped.
    Missing,
    /// One of several, by number.
    Series(usize),
}

/// A count over time.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartLevel {
    /// What is counted.
    pub name: String,
    /// From which instant on it has which value.
    pub steps: Vec<(f64, u32)>,
}

impl PageChart {
    /// A chart.
    pub fn new(
        id: impl Into<Cow<'static, str>>,
        caption: impl Into<String>,
        drawing: ChartDrawing,
    ) -> Self {
        Self {
            id: id.into(),
            caption: caption.into(),
            drawing,
        }
    }
}
