//! Names the objects that no workload accounts for.

use super::found::{ImportFindings, warning};
use super::source::{ImportSource, has_controller, is_referenced};
use crate::metadata::Name;
use crate::{Unknown, UnknownReason};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Manifest;

const DESCRIBE: &str = "describe its pods in `workloads`, under the name of the object";

pub(super) fn not_understood(message: String, fix: &str) -> Finding {
    warning("input-not-understood", message).fix(fix)
}

/// Whether an entry of `workloads` stands for the pods of the object with this name.
pub(super) fn is_described(manifest: &Manifest, name: &Name) -> bool {
    let mut entries = manifest
        .spec
        .workloads
        .iter()
        .filter(|it| it.object.is_none());
    entries.any(|it| it.name == name.name || it.name == format!("{}-{}", name.namespace, name.name))
}

pub(super) fn validate(
    manifest: &Manifest,
    sources: &[ImportSource<'_>],
    found: &mut ImportFindings<'_>,
) {
    for unknown in found.objects.unknown() {
        let fix = match unknown.reason {
            UnknownReason::CustomResource => {
                custom_resources(manifest, &unknown, found);
                continue;
            }
            UnknownReason::EmptyFile => "render the file again, or remove it",
            UnknownReason::Duplicate => {
                "remove one of the two, or set the `namespace` of each release in `workloadsFrom`"
            }
            _ => "correct or remove it; to accept it, use the baseline of `quorate chaos`",
        };
        let key = format!("{}/{}", unknown.reason.word(), unknown.subject);
        let input = found.doubt(key, unknown.line, not_understood(unknown.to_string(), fix));
        // The workloads that an empty file should have had are missing.
        input.affects_verdict =
            unknown.changes_verdict || unknown.reason == UnknownReason::EmptyFile;
    }
    uncounted_pods(manifest, found);
    missing_targets(manifest, sources, found);
}

/// An object that has replicas or storage is named by itself, so that a baseline accepts no second database.
fn custom_resources(manifest: &Manifest, unknown: &Unknown, found: &mut ImportFindings<'_>) {
    let (objects, kind) = (found.objects, &unknown.subject);
    let open = objects.custom.iter().filter(|((its_kind, name), _)| {
        its_kind.to_string() == *kind && !is_described(manifest, name)
    });
    let (sized, others): (Vec<_>, Vec<_>) =
        open.partition(|(_, it)| it.replicas.is_some() || it.storage.is_some());
    for ((_, name), object) in sized {
        let message =
            format!("the pods that an operator creates for the {kind} {name} are not simulated");
        found.doubt(
            format!("custom-resource/{kind} {name}"),
            object.line,
            not_understood(message, DESCRIBE),
        );
    }
    if let [((_, name), first), more @ ..] = others.as_slice() {
        let more = match more.len() {
            0 => String::new(),
            count => format!(" and {count} more of this kind"),
        };
        let message = format!(
            "Quorate cannot tell whether an operator creates pods for the {kind} {name}{more}"
        );
        let fix =
            format!("{DESCRIBE}; if it has none, accept it in the baseline of `quorate chaos`");
        found.doubt(
            format!("custom-resource/{kind}"),
            first.line,
            not_understood(message, &fix),
        );
    }
}

fn uncounted_pods(manifest: &Manifest, found: &mut ImportFindings<'_>) {
    let objects = found.objects;
    for (name, pod) in &objects.pods {
        let is_counted =
            has_controller(objects, name, pod.owner.as_ref()) || is_described(manifest, name);
        if !is_counted && !pod.spec.annotations.contains_key("helm.sh/hook") {
            let message =
                format!("the Pod {name} has no controller in the files, and is not simulated");
            found.doubt(
                format!("pod/{name}"),
                pod.line,
                not_understood(message, DESCRIBE),
            );
        }
    }
    for ((kind, name), it) in &objects.controllers {
        if it.replicas > 0 && is_referenced(objects, kind, name) {
            let message = format!(
                "the {kind} {name} may run pods beside those of its Rollout, which alone is simulated"
            );
            let finding = not_understood(message, "set its `replicas` to 0");
            found.doubt(format!("rollout/{kind} {name}"), it.line, finding);
        }
    }
}

fn missing_targets(
    manifest: &Manifest,
    sources: &[ImportSource<'_>],
    found: &mut ImportFindings<'_>,
) {
    let objects = found.objects;
    let finding = |message: String| {
        warning("object-without-target", message)
            .why("it has no effect in simulations; `helm template` often omits the namespace of an object")
            .fix("compare it with its workload, or set the `namespace` of the file in `workloadsFrom`")
    };
    for (name, budget) in &objects.budgets {
        let selects = sources
            .iter()
            .any(|it| it.is_selected(name, budget.selector.as_ref()));
        if !selects && !is_described(manifest, name) {
            let message =
                format!("the PodDisruptionBudget {name} does not select the pods of any workload");
            found.doubt(format!("budget/{name}"), budget.line, finding(message));
        }
    }
    for (name, autoscaler) in &objects.autoscalers {
        let (kind, target) = (
            &autoscaler.target.kind,
            name.sibling(&autoscaler.target.name),
        );
        if !sources.iter().any(|it| it.is_scaled_by(name, autoscaler))
            && !is_described(manifest, &target)
        {
            let message = format!(
                "the autoscaler {name} scales the {kind} {target}, which is not a workload in the files"
            );
            found.doubt(
                format!("autoscaler/{name}"),
                autoscaler.line,
                finding(message),
            );
        }
    }
}
