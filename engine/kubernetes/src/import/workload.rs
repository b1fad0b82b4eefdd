//! Converts a controller, with its budget, its autoscaler and its claims, into one workload.

use super::admission::ClusterWebhook;
use super::budgets::SourceBudget;
use super::postgres::PostgresClusters;
use super::source::ImportSource;
use super::{needs, routing, volumes};
use crate::objects::Objects;
use crate::pod_spec::PodSpec;
use crate::software::requirements_of;
use quorate_manifest::manifest::{
    Domain, Manifest, Resources, Spread, WhenUnsatisfiable, Workload, WorkloadObject,
};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Bytes, Cpu, Duration};
use quorate_model::scheduling::{spread_key, storage_key};
use quorate_placement::{self as placement, PodTemplate, ResourceList};
use quorate_rules::unreachable_toleration;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Everything that the files say about workloads.
pub(super) struct WorkloadInput<'a> {
    pub(super) objects: &'a Objects,
    pub(super) sources: &'a [ImportSource<'a>],
    pub(super) webhooks: &'a [ClusterWebhook<'a>],
    pub(super) postgres: &'a PostgresClusters,
    /// The Helm template of each document, by the file and the line at which the document starts.
    pub(super) templates: BTreeMap<(&'a str, usize), Option<String>>,
}

pub(super) fn of(
    manifest: &Manifest,
    input: &WorkloadInput<'_>,
    source: &ImportSource<'_>,
) -> Workload {
    let (objects, controller) = (input.objects, source.controller);
    // Resolve the pod without its volumes, because the manifest's storage settings determine where volumes are.
    let mut spec = objects.resolve(&PodSpec {
        claims: Vec::new(),
        ephemeral_classes: Vec::new(),
        ..PodSpec::clone(&controller.pod)
    });
    spec.template
        .owner_selector
        .clone_from(&controller.selector);
    let data = volumes::data(manifest, objects, source, input.sources);
    let declared = requirements_of(source.kind, controller);
    let unknown = [
        unknown_rule(source, &spec),
        data.clone().err(),
        declared.errors.first().cloned(),
    ];
    let pod = Arc::new(spec.template);
    let budgets = SourceBudget::all(objects, source, input.sources);
    let required = budgets
        .iter()
        .filter(|it| it.is_required && it.min_available > 0);
    let spread = widest_spread(manifest, &pod);
    let (file, line) = objects.position(controller.line).unwrap_or_default();
    let document = input.templates.range((file, 0)..=(file, line)).next_back();
    let entry = source.entry.map(|at| &manifest.spec.workloads[at]);
    let webhooks = input.webhooks.iter();
    Workload {
        replicas: source.replicas,
        requests: Resources {
            cpu: Cpu(pod.requests.get(ResourceList::CPU)),
            memory: Bytes(pod.requests.get(ResourceList::MEMORY)),
        },
        data: data.unwrap_or_default(),
        spread,
        min_available: required.map(|it| it.min_available).max(),
        object: Some(Arc::new(WorkloadObject {
            kind: source.kind.to_string(),
            name: source.name.name.clone(),
            file: file.to_owned(),
            line,
            template: document.and_then(|(_, template)| template.clone()),
            toleration: toleration(&pod).unwrap_or_default(),
            pod,
            spread,
            is_autoscaled: source.is_autoscaled || source.replicas != controller.replicas,
            budget: budgets.iter().map(|it| it.min_available).max().unwrap_or(0),
            budgets: budgets.iter().map(SourceBudget::in_manifest).collect(),
            webhooks: webhooks
                .filter_map(|it| it.of_source(objects, source))
                .collect(),
            needs: needs::pods(source, &declared, entry),
            ready_delay: (spec.probe_delay > Span::ZERO).then_some(Duration(spec.probe_delay)),
            internal_routing: routing::internal(objects, source),
            external_routing: routing::external(objects, source),
            unknown_rule: unknown.into_iter().flatten().next(),
        })),
        ..Workload::named(&source.workload)
    }
}

/// The first setting of the controller's pods that is not modeled.
fn unknown_rule(source: &ImportSource<'_>, spec: &PodSpec) -> Option<String> {
    let can_move = !source.is_daemon_set();
    let host_path = spec.host_paths.first().filter(|_| can_move);
    let rules = [
        spec.unknown_rules.first().cloned(),
        spec.pinned_node
            .as_ref()
            .map(|node| format!("it is pinned to the node {node}")),
        spec.inline_disk
            .as_ref()
            .map(|name| format!("its volume {name} is a cloud disk")),
        host_path.map(|path| format!("its data in the hostPath {path} stays on a lost node")),
        toleration(&spec.template).err().filter(|_| can_move),
    ];
    rules.into_iter().flatten().next()
}

/// How long a pod stays on an unreachable node, or `None` if admission sets the default.
fn toleration(pod: &PodTemplate) -> Result<Option<Duration>, String> {
    let Some(first) = unreachable_toleration(&pod.tolerations) else {
        return Ok(None);
    };
    // A toleration of more than a day counts as unlimited, because no simulated failure lasts that long.
    let seconds = first.seconds.filter(|seconds| *seconds <= 86_400);
    let seconds = seconds.ok_or("it is never evicted from an unreachable node")?;
    Ok(Some(Duration(Span::from_secs(seconds))))
}

/// The pod's strongest spread rule: required rules take precedence over preferred ones, and then larger kinds of domain
/// over smaller ones. Anti-affinity to the workload's own pods counts as a spread with `maxSkew: 1`.
fn widest_spread(manifest: &Manifest, pod: &PodTemplate) -> Option<Spread> {
    let selects =
        |it: &Option<placement::LabelSelector>| it.iter().any(|it| it.matches(&pod.labels));
    let constraints = pod
        .spread
        .iter()
        .filter(|it| selects(&it.selector))
        .map(|it| {
            let is_strict = it.when_unsatisfiable == placement::WhenUnsatisfiable::DoNotSchedule;
            (is_strict, &it.topology_key, it.max_skew)
        });
    let required = pod.pod_anti_affinity.required.iter().map(|it| (true, it));
    let preferred = pod.pod_anti_affinity.preferred.iter();
    let terms = required.chain(preferred.map(|it| (false, &it.term)));
    let terms = terms.filter(|(_, term)| selects(&term.selector));
    let terms = terms.map(|(is_strict, term)| (is_strict, &term.topology_key, 1));
    let all = constraints
        .chain(terms)
        .filter_map(|(is_strict, key, max_skew)| {
            Some((is_strict, domain_of(manifest, key)?, max_skew))
        });
    let (is_strict, across, max_skew) = all.max_by_key(|it| (it.0, it.1))?;
    Some(Spread {
        across,
        max_skew,
        when_unsatisfiable: if is_strict {
            WhenUnsatisfiable::DoNotSchedule
        } else {
            WhenUnsatisfiable::ScheduleAnyway
        },
    })
}

/// The kind of failure domain that a label's values name. With replicated storage, the zone label may name providers.
fn domain_of(manifest: &Manifest, key: &str) -> Option<Domain> {
    let storage = manifest.spec.storage.as_ref();
    let storage = storage.filter(|it| storage_key(it.engine, it.spread) == key);
    let mut all = [Domain::Node, Domain::Zone, Domain::Region, Domain::Provider].into_iter();
    let default = || all.find(|domain| spread_key(manifest, *domain) == key);
    storage.map(|it| it.spread).or_else(default)
}
