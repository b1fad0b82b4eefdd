//! Checks the files and downloads that a manifest names before the first change, because later steps need them.

use crate::messages::Messages;
use crate::world::RealWorld;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::SourceCheck;
use quorate_manifest::manifest::{Builtin, Manifest, Packages};
use quorate_manifest::text::plain;
use quorate_model::call::{ApiError, Verb};
use quorate_model::resource::{Kind, ResourceSpec};
use quorate_reconcile::plan::{Plan, Step};
use std::path::Path;

/// Problems with the files that the plan needs.
pub(super) async fn missing_files(
    world: &RealWorld,
    plan: &Plan,
    messages: Messages,
) -> Vec<PreflightProblem> {
    let manifest = &world.manifest;
    let installs = |kind: Kind| {
        let mut steps = plan.steps.iter();
        steps.find(|step| step.kind == kind && matches!(step.verb, Verb::Create | Verb::Update))
    };
    let installs_network = installs(Kind::ControlPlane).is_some();
    let pool = installs(Kind::StoragePool).and_then(|step| Some(&step.desired.as_ref()?.spec));
    let mut releases = quorate_cluster::addons::preflight(manifest, installs_network, pool).await;
    for step in &plan.steps {
        if let Some(ResourceSpec::Addon(addon)) = step.desired.as_ref().map(|it| &it.spec)
            && let Some(builtin) = addon.builtin
        {
            releases.extend(builtin_problem(manifest, builtin, step.verb, messages).await);
        }
    }
    let releases = releases.into_iter().map(|(field, fault)| PreflightProblem {
        what: format!("{field}: {}", fault.detail),
        fix: "specify a file with the Kubernetes objects of a release; relative paths start at the current \
              directory"
            .to_owned(),
    });
    let mut found: Vec<PreflightProblem> = releases.collect();
    if installs(Kind::Addon).is_some()
        && manifest.spec.addons.iter().any(|it| it.chart.is_some())
        && let Err(error) = quorate_cluster::addons::check_helm().await
    {
        // The other steps of the plan may be repairs, so this does not stop it.
        let why = plain(&error.detail);
        messages.write(&format!(
            "warning: charts require Helm 3.13 or later in PATH, but {why}\n"
        ));
    }
    let prepares = installs(Kind::Host).is_some();
    let Some(kubernetes) = manifest.spec.kubernetes.as_ref().filter(|_| prepares) else {
        return found;
    };
    // The other machines, such as load balancers, download no Kubernetes.
    if plan.steps.iter().any(installs_kubernetes) {
        match world.hosts.check_source(&kubernetes.version).await {
            SourceCheck::Available => {}
            SourceCheck::Note(text) => messages.write(&format!("note: {}\n", plain(&text))),
            SourceCheck::Refused { what, fix } => found.push(PreflightProblem {
                what,
                fix: fix.to_owned(),
            }),
        }
    }
    if let Some(Packages::Directory(path)) = &kubernetes.packages {
        let lacking = quorate_hosts::missing_programs(Path::new(path));
        if !lacking.is_empty() {
            found.push(PreflightProblem {
                what: format!(
                    "spec.kubernetes.packages.directory: {path} has no {}",
                    lacking.join(", no ")
                ),
                fix: "put the release's binaries there; relative paths start at the current \
                      directory"
                    .to_owned(),
            });
        }
    }
    found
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

fn installs_kubernetes(step: &Step) -> bool {
    let spec = step.desired.as_ref().map(|it| &it.spec);
    matches!(step.verb, Verb::Create | Verb::Update)
        && matches!(spec, Some(ResourceSpec::Host { kubernetes, .. }) if !kubernetes.is_empty())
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
        let mut manifest = quorate_model::fixtures::manifest(&[("cp", "a", 1, &["control-plane"])]);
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
