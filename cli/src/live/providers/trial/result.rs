//! The result of `quorate providers test --create`: a table, and a file for bug reports.

use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_operations::trial::TrialResult;
use quorate_pages::{PageTable, TableCell, TableColumn};
use serde_json::{Value, json};
use std::fmt::Write as _;

/// The rows of the table.
const CHECKS: [&str; 11] = [
    "account",
    "machine",
    "login",
    "private address",
    "resolver",
    "packages",
    "registry",
    "reboot",
    "host key",
    "tunnels",
    "DNS record",
];

/// Renders a table with a column for each provider. A dash marks a check that did not run for that provider.
pub(super) fn text(result: &TrialResult, manifest: &Manifest) -> String {
    let providers = &manifest.spec.providers;
    let cell = |provider: &str, check: &str| {
        let ran = result
            .checks
            .iter()
            .filter(|it| it.provider == provider && it.check == check);
        match ran.map(|it| it.problem.is_some()).max() {
            None => "-",
            Some(false) => "ok",
            Some(true) => "FAILED",
        }
    };
    let head = ["check"]
        .into_iter()
        .chain(providers.iter().map(|it| it.name.as_str()));
    let mut table = PageTable::new("checks", "", head.map(TableColumn::words).collect());
    for check in CHECKS {
        let cells = providers.iter().map(|it| cell(&it.name, check));
        table.push(
            [check]
                .into_iter()
                .chain(cells)
                .map(TableCell::text)
                .collect(),
        );
    }
    let mut out = quorate_pages::terminal::table(&table, terminal::width());
    let failed = result.checks.iter().filter_map(|it| {
        let problem = it.problem.as_ref()?;
        Some(format!("{}, {}: {problem}", it.provider, it.check))
    });
    for problem in failed.chain(result.problems.iter().cloned()) {
        let _ = writeln!(out, "{}", plain(&problem));
    }
    out
}

/// Renders the JSON report. It takes only types, regions and images from the manifest, and nothing about credentials.
pub(super) fn to_json(result: &TrialResult, manifest: &Manifest) -> String {
    let providers = manifest.spec.providers.iter().map(|provider| {
        let pool = manifest
            .spec
            .node_pools
            .iter()
            .find(|it| it.provider == provider.name);
        let machine =
            pool.map(|it| json!({"region": it.region, "type": it.machine_type, "image": it.image}));
        json!({"name": provider.name, "type": provider.kind, "machine": machine})
    });
    let report = json!({
        "quorate": env!("CARGO_PKG_VERSION"),
        "passed": result.has_passed(),
        "deleted": result.is_clean,
        "providers": providers.collect::<Vec<Value>>(),
        "checks": result.checks,
        "problems": result.problems,
    });
    format!("{report:#}\n")
}
