//! Writes the workloads file, and the manifest's `workloads` entries for what Kubernetes objects cannot express.

use quorate_impact::{ObjectKey, PortableWorkloads};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_manifest::text::plain;
use quorate_manifest::units::Duration;
use quorate_manifest::yaml::{document_text, inline_text};
use quorate_planning::sizing::object_key;
use std::fmt::Write as _;

const HEADER: &str = "# A model of the workloads, for `quorate check`, `quorate chaos` and `quorate report`.\n\
    # Do not apply this file: it lacks commands, environment variables and configuration.\n";

pub(super) fn file(portable: &PortableWorkloads) -> String {
    let mut text = HEADER.to_owned();
    if !portable.changes.is_empty() {
        text.push_str(
            "#\n# The results hold only if you make these changes to your own objects, too.\n",
        );
    }
    for (change, names) in &portable.changes {
        let _ = writeln!(text, "# {change}:");
        for name in names {
            let _ = writeln!(text, "#   {}", plain(name));
        }
    }
    let documents = portable.objects.iter().filter_map(|it| it.as_object());
    documents.fold(text, |text, it| text + "---\n" + &document_text(it))
}

/// Returns an entry for each replicated database. The names come from the imported workloads in `manifest`.
pub(super) fn database_entries(manifest: &Manifest, portable: &PortableWorkloads) -> String {
    let find = |key: &ObjectKey| {
        let mut all = manifest.spec.workloads.iter();
        all.find(|it| object_key(it).as_ref() == Some(key))
    };
    let name = |workload: &Workload| inline_text(&workload.name.as_str().into());
    let mut text = String::new();
    for (key, database) in &portable.databases {
        let Some((workload, data)) = find(key).and_then(|it| Some((it, it.data?))) else {
            continue;
        };
        let _ = writeln!(text, "    - name: {}", name(workload));
        if let Some(operator) = database.operator.as_ref().and_then(find) {
            let _ = writeln!(text, "      operator: {}", name(operator));
        }
        let _ = writeln!(
            text,
            "      data: {{ size: {}, replication: {{ lag: 1s, failover: {} }} }}",
            data.size,
            Duration(database.failover)
        );
    }
    text
}
