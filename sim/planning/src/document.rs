//! The JSON output of `quorate report`.

use crate::change::ChangeForecast;
use crate::compare::ColumnFigures;
use crate::existing::ExistingCluster;
use crate::exit_plan::ExitPlan;
use crate::report::PlanningReport;
use schemars::JsonSchema;
use serde::Serialize;

/// The output of `quorate report --json-file`.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Document")]
pub struct ReportDocument {
    /// The version of Quorate.
    pub version: String,
    /// One for each manifest, in the order of the command line.
    pub reports: Vec<PlanningReport>,
    /// The change from the first manifest to the second, if it was asked for.
    pub change: Option<ChangeForecast>,
    /// One for each dump, in the order of the command line.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub existing: Vec<ExistingCluster>,
    /// One column for each file. One or two manifests have no columns, unless `--compare` or `--move` is set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub comparison: Vec<ColumnFigures>,
    /// The exit plan, if `--move` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit_plan: Option<ExitPlan>,
}

/// The JSON Schema of a [`ReportDocument`].
#[must_use]
pub fn schema() -> serde_json::Value {
    let mut schema = schemars::schema_for!(ReportDocument);
    let id = "https://quorate.dev/schema/v1/report.json";
    schema.insert("$id".to_owned(), id.into());
    schema.insert("title".to_owned(), "Quorate planning report".into());
    schema.into()
}
