//! Reports the objects that no workload accounts for.

use super::findings::{ImportFindings, is_named_after, warning};
use super::source::{ImportSource, has_controller, is_referenced};
use crate::custom::CustomResource;
use crate::metadata::Name;
use crate::{Unknown, UnknownReason};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;

const DESCRIBE_FIX: &str = "describe its pods in `workloads`, under the name of the object";

pub(super) fn not_understood(message: String, fix: &str) -> Finding {
    warning("input-not-understood", message).fix(fix)
}

/// The names of the `workloads` entries that belong to no built-in controller.
pub(super) fn descriptions(manifest: &Manifest, sources: &[ImportSource<'_>]) -> Vec<String> {
    let has_controller = |at| {
        sources
            .iter()
            .any(|it| it.entry == Some(at) && !it.is_postgres())
    };
    let entries = manifest.spec.workloads.iter().enumerate();
    let described = entries.filter(|(at, it)| it.object.is_none() && !has_controller(*at));
    described.map(|(_, it)| it.name.clone()).collect()
}

pub(super) fn validate(
    manifest: &Manifest,
    sources: &[ImportSource<'_>],
    report: &mut ImportFindings<'_>,
) {
    for unknown in report.objects.unknown() {
        let fix = match unknown.reason {
            UnknownReason::CustomResource => {
                custom_resources(manifest, &unknown, report);
                continue;
            }
            UnknownReason::EmptyFile => "render the file again, or remove it",
            UnknownReason::Duplicate => {
                "remove one of the two, or set the `namespace` of each release in `workloadsFrom`"
            }
            _ => "correct or remove it; to accept it, use the baseline of `quorate chaos`",
        };
        let key = format!("{}/{}", unknown.reason.word(), unknown.subject);
        let input = report.add_unknown(key, unknown.line, not_understood(unknown.to_string(), fix));
        // An empty file affects the verdict, because it may have been meant to contain workloads.
        input.affects_verdict =
            unknown.changes_verdict || unknown.reason == UnknownReason::EmptyFile;
    }
    gateways(report);
    uncounted_pods(report);
    missing_targets(sources, report);
}

/// Reports the custom resources of one kind. Each object with replicas or storage gets its own finding, so that a
/// baseline (a file of accepted findings) does not accept a second database.
fn custom_resources(manifest: &Manifest, unknown: &Unknown, report: &mut ImportFindings<'_>) {
    let (objects, kind) = (report.objects, &unknown.subject);
    let all = objects.custom.iter();
    let all = all.filter(|((its_kind, _), _)| its_kind.to_string() == *kind);
    let (sized, others): (Vec<_>, Vec<_>) =
        all.partition(|(_, it)| it.replicas.is_some() || it.storage.is_some());
    for ((_, name), object) in sized {
        sized_resource(manifest, &format!("{kind} {name}"), name, object, report);
    }
    let others = others.into_iter().map(|((_, name), it)| (name, it.line));
    possible_owners(kind, others, report);
}

/// Reports Gateways, because most controllers create a proxy pod for each one.
fn gateways(report: &mut ImportFindings<'_>) {
    let all = report
        .objects
        .gateways
        .iter()
        .map(|(name, it)| (name, it.line));
    possible_owners("Gateway.gateway.networking.k8s.io", all, report);
}

/// Reports one finding for all `objects` of a kind that may own pods. Each object is given with its line.
fn possible_owners<'a>(
    kind: &str,
    objects: impl Iterator<Item = (&'a Name, usize)>,
    report: &mut ImportFindings<'_>,
) {
    let undescribed = Vec::from_iter(objects.filter(|it| !report.is_described(it.0)));
    if let [(name, line), more @ ..] = undescribed.as_slice() {
        let more = match more.len() {
            0 => String::new(),
            count => format!(" and {count} more of this kind"),
        };
        let message = format!(
            "Quorate cannot tell whether an operator creates pods for the {kind} {name}{more}"
        );
        let fix =
            format!("{DESCRIBE_FIX}; if it has none, accept it in the baseline of `quorate chaos`");
        report.add_unknown(
            format!("custom-resource/{kind}"),
            *line,
            not_understood(message, &fix),
        );
    }
}

/// Reports a custom resource with replicas or storage, unless a `workloads` entry with the same replica count describes
/// it. A different count is reported and not corrected, because only the operator knows what its number means.
fn sized_resource(
    manifest: &Manifest,
    title: &str,
    name: &Name,
    object: &CustomResource,
    report: &mut ImportFindings<'_>,
) {
    let mut entries = manifest.spec.workloads.iter();
    let Some(entry) = entries.find(|it| it.object.is_none() && is_named_after(&it.name, name))
    else {
        let message =
            format!("the pods that an operator creates for the {title} are not simulated");
        let finding = not_understood(message, DESCRIBE_FIX);
        report.add_unknown(format!("custom-resource/{title}"), object.line, finding);
        return;
    };
    if let Some(replicas) = object.replicas.filter(|it| *it != entry.replicas) {
        let message = format!(
            "`{}` is described with {}, but the {title} asks for {replicas}",
            entry.name,
            count_text(entry.replicas as usize, "replica")
        );
        let fix = format!(
            "set `replicas: {replicas}` in `workloads`; if that is not its number of pods, accept \
             this in the baseline of `quorate chaos`"
        );
        // A baseline accepts only this pair of numbers.
        let key = format!("replicas/{title} {replicas} as {}", entry.replicas);
        report.add_unknown(key, object.line, not_understood(message, &fix));
    }
}

fn uncounted_pods(report: &mut ImportFindings<'_>) {
    let objects = report.objects;
    for (name, pod) in &objects.pods {
        let is_counted =
            has_controller(objects, name, pod.owner.as_ref()) || report.is_described(name);
        if !is_counted && !pod.spec.annotations.contains_key("helm.sh/hook") {
            let message =
                format!("the Pod {name} has no controller in the files, and is not simulated");
            report.add_unknown(
                format!("pod/{name}"),
                pod.line,
                not_understood(message, DESCRIBE_FIX),
            );
        }
    }
    for ((kind, name), it) in &objects.controllers {
        if it.replicas > 0 && is_referenced(objects, kind, name) {
            let message = format!(
                "the {kind} {name} may run pods beside those of its Rollout, which alone is simulated"
            );
            let finding = not_understood(message, "set its `replicas` to 0");
            report.add_unknown(format!("rollout/{kind} {name}"), it.line, finding);
        }
    }
}

/// Reports the PodDisruptionBudgets and autoscalers that apply to no workload.
fn missing_targets(sources: &[ImportSource<'_>], report: &mut ImportFindings<'_>) {
    let objects = report.objects;
    let finding = |message: String| {
        warning("object-without-target", message)
            .why("it has no effect in simulations; `helm template` often omits the namespace of an object")
            .fix("compare it with its workload, or set the `namespace` of the file in `workloadsFrom`")
    };
    for (name, budget) in &objects.budgets {
        let selects = sources
            .iter()
            .any(|it| it.is_selected(name, budget.selector.as_ref()));
        if !selects && !report.is_described(name) {
            let message =
                format!("the PodDisruptionBudget {name} does not select the pods of any workload");
            report.add_unknown(format!("budget/{name}"), budget.line, finding(message));
        }
    }
    for (name, autoscaler) in &objects.autoscalers {
        let (kind, target) = (
            &autoscaler.target.kind,
            name.sibling(&autoscaler.target.name),
        );
        if !sources.iter().any(|it| it.is_scaled_by(name, autoscaler))
            && !report.is_described(&target)
        {
            let message = format!(
                "the autoscaler {name} scales the {kind} {target}, which is not a workload in the files"
            );
            report.add_unknown(
                format!("autoscaler/{name}"),
                autoscaler.line,
                finding(message),
            );
        }
    }
}
