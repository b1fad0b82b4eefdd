//! How reports name the parts of a manifest's input that Quorate does not understand.

use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_pages::{PageTable, TableCell, TableColumn};

/// Returns one message for each unknown input, starting with those that can change a verdict.
pub(crate) fn cautions(manifest: &Manifest) -> Vec<String> {
    let mut unknowns = manifest.spec.unknowns();
    unknowns.sort_by_key(|it| !it.affects_verdict);
    unknowns.into_iter().map(|it| it.message).collect()
}

/// Counts the items whose verdict is unknown, as in `2 workloads and 1 input`.
pub(crate) fn without_verdict(manifest: &Manifest) -> Option<String> {
    let spec = &manifest.spec;
    let workloads = spec.workloads.iter().filter_map(|it| it.unknown_verdict());
    let inputs = spec.unknown.iter().filter(|it| it.affects_verdict);
    let counts = [(workloads.count(), "workload"), (inputs.count(), "input")];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    let parts: Vec<_> = counts
        .map(|(count, noun)| count_text(count, noun))
        .collect();
    (!parts.is_empty()).then(|| parts.join(" and "))
}

/// Returns a table with a row for each unknown input, or `None` if there are none.
pub(crate) fn table(manifest: &Manifest) -> Option<PageTable> {
    let columns = ["key", "affects verdict", "message"].map(TableColumn::words);
    let mut table = PageTable::new("unknown", "Input that is not understood", columns.into());
    for unknown in manifest.spec.unknowns() {
        table.push(vec![
            TableCell::text(unknown.key),
            TableCell::text(if unknown.affects_verdict { "yes" } else { "no" }),
            TableCell::text(unknown.message),
        ]);
    }
    (!table.rows.is_empty()).then_some(table)
}
