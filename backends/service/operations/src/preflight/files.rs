//! Checks the files and packages that a manifest names before the first change, because later steps need them.

use super::checks::Checks;
use crate::messages::Messages;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::SourceCheck;
use quorate_manifest::manifest::{Builtin, Manifest, Packages};
use quorate_model::call::{ApiError, Verb};
use quorate_model::resource::{Kind, ResourceSpec};
use std::path::Path;

pub(super) async fn check(checks: &mut Checks<'_>) {
    let (manifest, messages) = (checks.manifest, checks.messages);
    let installs_network = checks.installs(Kind::ControlPlane);
    let pool = checks
        .resources_to_install(Kind::StoragePool)
        .next()
        .map(|it| &it.spec);
    let mut errors = quorate_cluster::addons::preflight(manifest, installs_network, pool).await;
    for (verb, resource) in &checks.steps {
        if let ResourceSpec::Addon(addon) = &resource.spec
            && let Some(builtin) = addon.builtin
        {
            errors.extend(builtin_problem(manifest, builtin, *verb, messages).await);
        }
    }
    let errors = errors.into_iter().map(|(field, fault)| PreflightProblem {
        what: format!("{field}: {}", fault.detail),
        fix: "specify a file with the Kubernetes objects of a release; relative paths start at the current \
              directory"
            .to_owned(),
    });
    checks.report.problems.extend(errors);
    let prepares_hosts = checks.installs(Kind::Host);
    let Some(kubernetes) = manifest.spec.kubernetes.as_ref().filter(|_| prepares_hosts) else {
        return;
    };
    // The package source matters only to machines that run Kubernetes, which load balancers, for example, do not.
    if checks
        .resources_to_install(Kind::Host)
        .any(|it| has_kubernetes(&it.spec))
    {
        match checks.hosts.check_source(&kubernetes.version).await {
            SourceCheck::Available => {}
            SourceCheck::Note(text) => checks.report.notes.push(text),
            SourceCheck::Refused { what, fix } => checks.report.problems.push(PreflightProblem {
                what,
                fix: fix.to_owned(),
            }),
        }
    }
    if let Some(Packages::Directory(path)) = &kubernetes.packages {
        let missing = quorate_hosts::missing_programs(Path::new(path));
        if !missing.is_empty() {
            checks.report.problems.push(PreflightProblem {
                what: format!(
                    "spec.kubernetes.packages.directory: {path} has no {}",
                    missing.join(", no ")
                ),
                fix: "put the release's binaries there; relative paths start at the current \
                      directory"
                    .to_owned(),
            });
        }
    }
}

/// Returns the error in the file of a built-in add-on, if it stops the plan. An update causes only a warning: its step
/// fails before it changes anything, and the other steps may be repairs.
async fn builtin_problem(
    manifest: &Manifest,
    builtin: Builtin,
    verb: Verb,
    messages: Messages,
) -> Option<(&'static str, ApiError)> {
    let (field, error) = quorate_cluster::addons::preflight_builtin(manifest, builtin).await?;
    if verb != Verb::Update {
        return Some((field, error));
    }
    messages.line(&format!(
        "warning: {field}: {}; the add-on stays as it is until you correct the file",
        error.detail
    ));
    None
}

fn has_kubernetes(spec: &ResourceSpec) -> bool {
    matches!(spec, ResourceSpec::Host { kubernetes, .. } if !kubernetes.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    #[tokio::test]
    async fn invalid_file_of_an_installed_addon_does_not_stop_the_plan() {
        static PRINTED: Mutex<String> = Mutex::new(String::new());
        let messages = Messages(|text| PRINTED.lock().unwrap().push_str(text));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "kind: [").unwrap();
        let mut manifest = quorate_fixtures::manifest(&[("cp", "a", 1, &["control-plane"])]);
        let kubernetes = Arc::make_mut(&mut manifest)
            .spec
            .kubernetes
            .as_mut()
            .unwrap();
        kubernetes.metrics_server.get_or_insert_default().manifest =
            Some(file.path().display().to_string());
        for (verb, stops) in [(Verb::Create, true), (Verb::Update, false)] {
            let problem = builtin_problem(&manifest, Builtin::MetricsServer, verb, messages).await;
            let warns = PRINTED
                .lock()
                .unwrap()
                .starts_with("warning: spec.kubernetes.metricsServer.manifest: ");
            assert_eq!((problem.is_some(), warns), (stops, !stops), "{verb}");
        }
    }
}
