//! The model of each kind of chart.

use std::borrow::Cow;

/// The maximum number of parts in a bar. Each part has its own colour.
pub(crate) const PARTS_MAX: usize = 8;

/// A chart. Every output format also shows its data, as a table or as text for screen readers.
#[derive(Debug, Clone, PartialEq)]
pub struct PageChart {
    /// A short name, unique in the report.
    pub id: Cow<'static, str>,
    /// A one-line description.
    pub caption: String,
    /// The kind of chart and its data.
    pub drawing: ChartDrawing,
}

/// The kind of a chart, with its data.
#[derive(Debug, Clone, PartialEq)]
pub enum ChartDrawing {
    /// A bar for each name, made of parts that add up.
    Bars {
        /// The unit of a bar's length.
        unit: String,
        /// The names of the parts, at most eight. They are the same for every bar.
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
        /// The name and points of each line, in ascending order of x.
        lines: Vec<(String, Vec<(f64, f64)>)>,
        /// Whether the vertical axis is logarithmic.
        log_y: bool,
    },
    /// Points with names, as on a Pareto front.
    Points {
        /// The name of the horizontal axis.
        x: String,
        /// The name of the vertical axis.
        y: String,
        /// Each point's name, its x and y values, and whether it is highlighted.
        points: Vec<(String, f64, f64, bool)>,
    },
    /// The map of failure domains: nested domains, with what runs in each.
    Map(Vec<MapDomain>),
    /// Rows over a common time axis.
    Timeline(ChartTimeline),
}

/// A failure domain in a map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MapDomain {
    /// The domain's name.
    pub name: String,
    /// The kind of domain: `provider`, `region`, `zone` or `node`.
    pub kind: String,
    /// The roles that run in the domain, such as `etcd`, `worker` or `load balancer`.
    pub marks: Vec<String>,
    /// The nested domains.
    pub children: Vec<MapDomain>,
}

/// Rows over a common time axis. All times are seconds.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChartTimeline {
    /// The start and end of the axis.
    pub span: (f64, f64),
    /// The times at which a phase starts. Each is drawn as a line through all rows.
    pub edges: Vec<f64>,
    /// The rows, from top to bottom.
    pub rows: Vec<ChartRow>,
    /// How to read the rows, in a sentence or two.
    pub legend: String,
}

/// A row of a timeline.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartRow {
    /// The name, shown to the left of the row.
    pub name: String,
    /// A short figure below the name: `99.91% succeeded`.
    pub note: String,
    /// The row's data.
    pub track: ChartTrack,
}

/// The data of a timeline row.
#[derive(Debug, Clone, PartialEq)]
pub enum ChartTrack {
    /// Bars that each cover a time interval.
    Bars(Vec<ChartBar>),
    /// Counts as step functions. The first is drawn as an area.
    Levels(Vec<ChartLevel>),
    /// The bucket length in seconds, and the successes and failures in each bucket from the start of the axis.
    Successes(f64, Vec<(u32, u32)>),
}

/// A bar of a timeline.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartBar {
    /// The start and end time.
    pub span: (f64, f64),
    /// The label, shown inside the bar if it fits.
    pub label: String,
    /// The bar's colour.
    pub color: ChartColor,
}

/// The meaning of a bar's colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChartColor {
    /// Neither good nor bad.
    Neutral,
    /// Something fails.
    Bad,
    /// Something is missing. The bar is striped.
    Missing,
    /// One of several series, by index.
    Series(usize),
}

/// A count over time.
#[derive(Debug, Clone, PartialEq)]
pub struct ChartLevel {
    /// What is counted.
    pub name: String,
    /// Each time at which the count changes, with the new value.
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
