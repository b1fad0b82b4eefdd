//! The results of Helm's dry runs. They can contain secrets, so they stay in memory.

use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// A chart as Helm has rendered it.
#[derive(Default)]
pub(super) struct RenderedChart {
    /// The name of the chart.
    pub(super) name: Value,
    pub(super) objects: Vec<Value>,
    pub(super) hooks: Vec<Value>,
    /// Whether Helm uses server-side apply.
    pub(super) is_server_side: bool,
}

/// The last dry run of each add-on. Observations run Helm only once for each revision, so consecutive plans agree.
#[derive(Default)]
pub(crate) struct DryRuns(pub(super) Mutex<BTreeMap<String, DryRun>>);

pub(super) struct DryRun {
    pub(super) revision: u64,
    /// `None` if Helm failed. Helm's error can quote secret values, so only the installation reports it.
    pub(super) chart: Option<Arc<RenderedChart>>,
}
