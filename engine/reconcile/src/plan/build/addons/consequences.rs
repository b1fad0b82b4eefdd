//! What an add-on's step deletes, replaces or repeats. The plan shows this in the step's reason.

use quorate_manifest::manifest::{Addon, Builtin};
use quorate_model::call::{AddonsView, ChartPreview, ClusterView};
use quorate_model::resource::AddonSpec;

/// One clause for each consequence of applying an add-on.
pub(super) fn of(spec: &AddonSpec, declared: &[Addon], cluster: &ClusterView) -> Vec<String> {
    let Some(addon) = declared.iter().find(|it| it.name == spec.name) else {
        return Vec::from_iter(enforced_policies(spec, cluster));
    };
    let (view, preview) = (&*cluster.addons, cluster.addons.preview(spec));
    let clauses = [
        foreign_revision(addon, view),
        preview
            .filter(|it| it.installs)
            .and_then(|_| installation(addon, declared, view)),
        removals(addon, preview, view),
        preview.and_then(|it| with_names("its hooks delete and recreate", &it.recreates)),
        repeated_jobs(addon, preview, view),
    ];
    clauses.into_iter().flatten().collect()
}

fn with_names(text: &str, names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| format!("{text} {}", names.join(", ")))
}

fn enforced_policies(spec: &AddonSpec, cluster: &ClusterView) -> Option<String> {
    let is_first_install = spec.builtin == Some(Builtin::NetworkPolicy)
        && !cluster.addons.installed.contains_key(&spec.name);
    let warning = "existing NetworkPolicies TAKE EFFECT and can block traffic, so review them with \
                   `kubectl get networkpolicies --all-namespaces`";
    (is_first_install && cluster.unenforced_policies.is_some()).then(|| warning.to_owned())
}

fn foreign_revision(addon: &Addon, view: &AddonsView) -> Option<String> {
    let last = view.releases.get(&addon.name).filter(|it| !it.is_own)?;
    Some(format!(
        "revision {} of the release was not made by Quorate, and this step REPLACES its chart and values",
        last.revision
    ))
}

/// Returns a warning if the step installs a Helm release although the same software may have been installed before.
fn installation(addon: &Addon, declared: &[Addon], view: &AddonsView) -> Option<String> {
    if view.releases.contains_key(&addon.name) {
        return Some(
            "no revision is deployed, so the installation is repeated with its hooks".to_owned(),
        );
    }
    if view
        .installed
        .get(&addon.name)
        .is_some_and(|it| !it.objects.is_empty())
    {
        return Some(format!(
            "the namespace {} has no such release, so this installs a NEW RELEASE, and no data moves to it",
            addon.namespace()
        ));
    }
    let is_removed = |name: &&String| {
        Builtin::named(name).is_none() && declared.iter().all(|it| it.name != **name)
    };
    let removed: Vec<_> = view.installed.keys().filter(is_removed).cloned().collect();
    with_names(
        "this installs a NEW RELEASE, which takes over neither objects nor data from",
        &removed,
    )
}

fn removals(addon: &Addon, preview: Option<&ChartPreview>, view: &AddonsView) -> Option<String> {
    let text = match preview {
        Some(preview) if !preview.is_unknown => return with_names("DELETES", &preview.deletes),
        Some(preview) if preview.installs => {
            "Helm's dry run did not succeed, so the chart's hooks are unknown"
        }
        Some(_) => {
            "Helm's dry run did not succeed, so the chart's hooks are unknown, and nothing is pruned"
        }
        None if !addon.objects.is_empty() || !view.installed.contains_key(&addon.name) => {
            return None;
        }
        // Helm has already been started for this change.
        None if view.releases.contains_key(&addon.name)
            && view.installed[&addon.name].fingerprint.is_none() =>
        {
            return None;
        }
        None if addon.prune => {
            "objects that it no longer has are DELETED (`prune`), and a plan for the live cluster names them"
        }
        None => "objects that it no longer has stay in the cluster",
    };
    Some(text.to_owned())
}

fn repeated_jobs(
    addon: &Addon,
    preview: Option<&ChartPreview>,
    view: &AddonsView,
) -> Option<String> {
    let applied = view
        .installed
        .get(&addon.name)
        .filter(|it| it.fingerprint.is_some())?;
    let mut jobs = preview.map_or(&addon.objects, |it| &it.objects).clone();
    jobs.retain(|it| it.starts_with("Job ") && applied.objects.contains(it));
    with_names(
        "these run again if they have expired or were deleted:",
        &jobs,
    )
}
