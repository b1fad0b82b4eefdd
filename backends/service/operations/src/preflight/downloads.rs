//! Checks that this computer has Helm, and can download the add-ons that the plan installs.
//!
//! Nothing is downloaded for a running cluster, because a server that does not respond would delay repairs.

use super::checks::Checks;
use quorate_adapter_contract::PreflightProblem;
use quorate_cluster::addons::{check_chart, check_download, check_helm};
use quorate_model::resource::{Kind, ResourceSpec};
use std::sync::Arc;
use tokio::task::JoinSet;

const RELEASE_FIX: &str = "give this computer access to that URL, or set QUORATE_RELEASE_FILES to a directory that \
    has a copy of the file";
const CHART_FIX: &str =
    "correct the chart's `repository`, `name` and `version`, or give Helm access to the repository";

pub(super) async fn check(checks: &mut Checks<'_>) {
    let mut tasks = JoinSet::new();
    // The network plugin is installed with the first control plane node.
    let network_plugin = checks.resources_to_install(Kind::ControlPlane).take(1);
    let releases = network_plugin
        .chain(checks.resources_to_install(Kind::StoragePool))
        .chain(checks.resources_to_install(Kind::Addon));
    for resource in releases.filter(|_| !checks.cluster_exists) {
        let (manifest, resource) = (Arc::clone(checks.manifest), Arc::clone(resource));
        tasks.spawn(async move {
            let error = check_download(&manifest, &resource.spec).await.err()?;
            Some(PreflightProblem {
                what: error.detail,
                fix: RELEASE_FIX.to_owned(),
            })
        });
    }
    let charts = checks
        .resources_to_install(Kind::Addon)
        .filter_map(|resource| {
            let ResourceSpec::Addon(spec) = &resource.spec else {
                return None;
            };
            let mut addons = checks.manifest.spec.addons.iter();
            addons
                .find(|it| it.name == spec.name && it.chart.is_some())
                .cloned()
        });
    let charts: Vec<_> = charts.collect();
    let mut problems = Vec::new();
    if !charts.is_empty()
        && let Err(error) = check_helm().await
    {
        problems.push(PreflightProblem {
            what: format!(
                "charts require Helm 3.13 or later in PATH, but {}",
                error.detail
            ),
            fix: "install a current release of Helm".to_owned(),
        });
    } else if !checks.cluster_exists {
        for addon in charts {
            tasks.spawn(async move {
                let why = check_chart(&addon).await.err()?.detail;
                Some(PreflightProblem {
                    what: format!(
                        "add-on {}: cannot download its chart: {}",
                        addon.name,
                        why.trim()
                    ),
                    fix: CHART_FIX.to_owned(),
                })
            });
        }
    }
    problems.extend(tasks.join_all().await.into_iter().flatten());
    problems.sort_by(|a, b| a.what.cmp(&b.what));
    checks.add(problems.into(), !checks.cluster_exists);
}
