//! `quorate providers test`: prints the problems of each provider of a manifest.

use crate::args::ClusterArgs;
use crate::exit::Exit;
use crate::live::{STDERR, fail, read_context};
use crate::terminal;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_operations::provider_check::{self, FoundProblems, ProviderCheck};
use quorate_operations::world::Logins;
use quorate_pages::PageTable;
use serde_json::{Value, json};

/// Tests the providers, and prints the result.
pub(crate) fn run(args: &ClusterArgs, as_json: bool) -> Exit {
    let Ok(context) = read_context(args) else {
        return Exit::Failed;
    };
    let ProviderCheck {
        found: reports,
        common,
        logins,
    } = match provider_check::check(&context) {
        Ok(check) => check,
        Err(error) => return fail(error),
    };
    let manifest = context.manifest;
    if as_json {
        terminal::print(&json_report(&manifest, &logins, &reports, &common));
    } else {
        terminal::print(&summary(&manifest, &logins, &reports));
        STDERR.notes(&common.notes);
        for (name, report) in &reports {
            for note in &report.notes {
                STDERR.line(&format!("note: provider {name}: {note}"));
            }
        }
        let per_provider = reports.values().flat_map(|it| &it.problems);
        let all: Vec<_> = common
            .problems
            .iter()
            .chain(per_provider)
            .cloned()
            .collect();
        STDERR.problems(&all);
    }
    if common.problems.is_empty() && reports.values().all(|it| it.problems.is_empty()) {
        Exit::Fine
    } else {
        Exit::Failed
    }
}

fn json_report(
    manifest: &Manifest,
    logins: &Logins,
    reports: &FoundProblems,
    common: &PreflightReport,
) -> String {
    let to_json = |problems: &[PreflightProblem]| -> Vec<Value> {
        let each = problems.iter();
        each.map(|problem| json!({ "what": problem.what, "fix": problem.fix }))
            .collect()
    };
    let providers = manifest.spec.providers.iter().map(|provider| {
        let found = reports.get(&provider.name).cloned().unwrap_or_default();
        let account = logins.account(&provider.name);
        json!({
            "name": provider.name,
            "type": provider.kind,
            "account": account,
            "problems": to_json(&found.problems),
            "notes": found.notes,
        })
    });
    let report = json!({
        "cluster": manifest.metadata.name,
        "providers": providers.collect::<Vec<Value>>(),
        "problems": to_json(&common.problems),
        "notes": common.notes,
    });
    format!("{report:#}\n")
}

fn summary(manifest: &Manifest, logins: &Logins, reports: &FoundProblems) -> String {
    let rows = manifest.spec.providers.iter().map(|provider| {
        let problems = reports
            .get(&provider.name)
            .map_or(0, |it| it.problems.len());
        let result = match problems {
            0 => "ready".to_owned(),
            count => count_text(count, "problem"),
        };
        [provider.name.clone(), provider.kind.to_string(), result]
    });
    let table = PageTable::of_words(["provider", "type", "result"], rows);
    quorate_pages::terminal::table(&table, terminal::width()) + &logins.render()
}
