//! Validates the user's add-ons: each needs a unique name, and either files or one chart with an exact version.

use super::names::{LABEL_MAX, check_label, check_unique};
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Addon, Builtin, HelmChart};

/// The maximum length of a Helm release name.
const NAME_MAX: usize = 53;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let (list, addons) = (view.spec_path("addons"), &view.spec.addons);
    if !addons.is_empty() && view.spec.kubernetes.is_none() {
        let finding = Finding::error("addon-invalid", &list, "add-ons require `spec.kubernetes`");
        found.push(
            finding
                .why("without that field, Quorate only provisions machines")
                .fix("remove `addons`"),
        );
    }
    let names = with_paths(list.clone(), addons).map(|(path, it)| (path, &it.name));
    check_unique(names, "add-on", found);
    for (path, addon) in with_paths(list, addons) {
        check_label(&path.field("name"), "add-on", &addon.name, NAME_MAX, found);
        let (field, namespace) = (path.field("namespace"), addon.namespace());
        check_label(&field, "namespace", namespace, LABEL_MAX, found);
        found.extend(invalid_fields(&path, addon));
        if let Some(chart) = &addon.chart {
            found.extend(invalid_chart(&path.field("chart"), chart));
        }
    }
}

fn invalid_fields(path: &Path, addon: &Addon) -> Option<Finding> {
    if Builtin::named(&addon.name).is_some() {
        let message = format!("`{}` is the name of a built-in add-on", addon.name);
        let finding = Finding::error("addon-invalid", &path.field("name"), message);
        return Some(
            finding
                .why("the cluster records each add-on under its name")
                .fix("choose another name"),
        );
    }
    if addon
        .timeout
        .is_some_and(|it| !(1..=86_400).contains(&it.0.as_secs()))
    {
        let message = "the timeout must be between 1 second and 24 hours";
        let finding = Finding::error("addon-invalid", &path.field("timeout"), message);
        return Some(
            finding
                .why("later add-ons wait until this one is ready")
                .fix("set a duration such as `30m`"),
        );
    }
    let has_chart_fields =
        !addon.values.is_empty() || !addon.values_files.is_empty() || addon.prune || addon.adopt;
    let (message, fix) = match (addon.files.is_empty(), &addon.chart) {
        (true, None) => (
            "this add-on has nothing to install",
            "set `files` or `chart`",
        ),
        (false, Some(_)) => (
            "this add-on has both `files` and `chart`",
            "split it into two add-ons",
        ),
        (false, None) if has_chart_fields => (
            "`values`, `valuesFiles`, `prune` and `adopt` apply only to a chart",
            "remove these fields",
        ),
        _ => return None,
    };
    let why = "an add-on is either a list of files that are applied unchanged, or one Helm release";
    Some(
        Finding::error("addon-invalid", path, message)
            .why(why)
            .fix(fix),
    )
}

fn invalid_chart(path: &Path, chart: &HelmChart) -> Option<Finding> {
    let error = |path: &Path, message: &str, fix: &str| {
        let why = "the manifest must identify the same chart on every computer and in every run";
        Some(
            Finding::error("chart-invalid", path, message)
                .why(why)
                .fix(fix),
        )
    };
    match (&chart.path, &chart.repository, &chart.name, &chart.version) {
        (Some(_), None, None, None) => None,
        (None, Some(url), ..) if !is_repository(url) => error(
            &path.field("repository"),
            "this is not the URL of a chart repository, or it contains credentials",
            "write a URL that begins with `https://` or `oci://`, without credentials",
        ),
        (None, _, Some(name), _) if !is_chart_name(name) => error(
            &path.field("name"),
            "this is not the name of a chart",
            "write only the chart's own name, without its repository",
        ),
        (None, Some(_), Some(_), Some(version)) if is_exact_version(version) => None,
        (None, Some(_), Some(_), _) => error(
            &path.field("version"),
            "this chart has no exact version",
            "set `version` to one release, such as `1.2.3`",
        ),
        _ => error(
            path,
            "these fields do not identify one chart",
            "set either `path` alone, or `repository`, `name` and `version`",
        ),
    }
}

fn is_repository(url: &str) -> bool {
    url.split_once("://").is_some_and(|(scheme, rest)| {
        let host = rest.split('/').next().unwrap_or_default();
        matches!(scheme, "https" | "http" | "oci") && !host.is_empty() && !host.contains('@')
    })
}

fn is_chart_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric()) && !name.contains(['/', ':', ' '])
}

/// Whether `version` is a full semantic version. Helm treats anything else as a range of versions.
fn is_exact_version(version: &str) -> bool {
    let numbers = version.trim_start_matches('v').split(['-', '+']).next();
    let numbers: Vec<&str> = numbers.unwrap_or_default().split('.').collect();
    numbers.len() == 3
        && numbers.iter().all(|it| it.parse::<u64>().is_ok())
        && !version.contains([' ', ',', '|'])
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const AT: &str = "addons";

    fn chart(field: &str, value: &str) -> Value {
        let mut chart = json!({"repository": "oci://x.example", "name": "c", "version": "1.2.3"});
        chart[field] = value.into();
        json!([{"name": "a", "chart": chart}])
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let addons = [
            json!([{"name": "a"}]),
            json!([{"name": "metrics-server", "files": ["a"]}]),
            json!([{"name": "a", "files": ["a"], "chart": {"path": "c"}}]),
            json!([{"name": "a", "files": ["a"], "prune": true}]),
            json!([{"name": "a", "files": ["a"], "timeout": "0s"}]),
        ];
        let charts = [
            chart("path", "c"),
            chart("repository", "https://me:secret@x.example"),
            chart("name", "stable/c"),
            chart("version", "1.2"),
            chart("version", "^1.2.3"),
        ];
        let addons = addons.map(|it| case("addon-invalid", AT, it).with_error());
        let charts = charts.map(|it| case("chart-invalid", AT, it).with_error());
        addons.into_iter().chain(charts).collect()
    }

    #[test]
    fn addon_rules_report_their_codes() {
        assert_codes(cases());
        assert_codes(vec![RuleCase::clean(AT, chart("version", "v1.2.3-rc.1"))]);
    }
}
