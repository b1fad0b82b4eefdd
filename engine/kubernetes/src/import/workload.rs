//! A controller, with its budget, its autoscaler and its claims, as one workload.

use super::{Source, volumes};
use crate::metadata::OwnerKind;
use crate::objects::Objects;
use crate::pod_spec::PodSpec;
use crate::service::BudgetRule;
use quorate_engine::manifest::{
    Domain, Manifest, Resources, Spread, WhenUnsatisfiable, Workload, WorkloadObject,
};
use quorate_engine::scheduling::{spread_key, storage_key};
use quorate_engine::time::Span;
use quorate_engine::units::{Bytes, Cpu, Duration};
use quorate_placement::{self as placement, PodTemplate, ResourceList, Taint, TaintEffect, label};
use std::sync::Arc;

pub(super) fn of(
    manifest: &Manifest,
    objects: &Objects,
    (source, all): (&Source<'_>, &[Source<'_>]),
    name: &str,
) -> Workload {
    let controller = source.controller;
    let mut autoscalers = objects.autoscalers.iter();
    let autoscaler = autoscalers.find(|(name, it)| {
        (&name.namespace, &it.target.name) == (&source.name.namespace, &source.name.name)
            && it.target.kind == *source.kind
    });
    let replicas = autoscaler.map_or(controller.replicas, |(_, it)| it.min);
    // The manifest says where volumes are.
    let mut spec = objects.resolve(&PodSpec {
        claims: Vec::new(),
        ephemeral_classes: Vec::new(),
        ..PodSpec::clone(&controller.pod)
    });
    spec.template
        .owner_selector
        .clone_from(&controller.selector);
    let pod = Arc::new(spec.template);
    let data = volumes::data(manifest, objects, (source, all), replicas);
    let toleration = toleration(&pod);
    let rules = [
        spec.unknown_rules.into_iter().next(),
        spec.pinned_node
            .map(|node| format!("it is pinned to the node {node}")),
        spec.inline_disk
            .map(|name| format!("its volume {name} is a cloud disk")),
        data.clone().err(),
        toleration
            .clone()
            .err()
            .filter(|_| *source.kind != OwnerKind::DaemonSet),
    ];
    let budgets = objects.budgets.iter().filter(|(name, budget)| {
        name.namespace == pod.namespace && budget.selector.iter().any(|it| it.matches(&pod.labels))
    });
    let budgets: Vec<_> = budgets.map(|(_, budget)| budget.rule).collect();
    let kept = |rule: &BudgetRule| rule.needed_of(replicas as usize).min(replicas as usize) as u32;
    // Pods with data are all needed, unless a budget spares some.
    let has_data = matches!(data, Ok(Some(_)));
    let is_minimum = |rule: &&BudgetRule| has_data || matches!(rule, BudgetRule::MinAvailable(_));
    let spread = widest_spread(manifest, &pod);
    Workload {
        replicas,
        requests: Resources {
            cpu: Cpu(pod.requests.get(ResourceList::CPU)),
            memory: Bytes(pod.requests.get(ResourceList::MEMORY)),
        },
        data: data.unwrap_or_default(),
        spread,
        min_available: budgets.iter().filter(is_minimum).map(kept).max(),
        object: Some(Arc::new(WorkloadObject {
            kind: source.kind.to_string(),
            name: source.name.name.clone(),
            file: source.file.to_owned(),
            line: controller.line,
            pod,
            spread,
            is_autoscaled: autoscaler.is_some(),
            budget: budgets.iter().map(kept).max().unwrap_or(0),
            toleration: toleration.unwrap_or_default(),
            unknown_rule: rules.into_iter().flatten().next(),
        })),
        ..Workload::named(name)
    }
}

/// How long a pod stays on an unreachable node; none if admission decides.
fn toleration(pod: &PodTemplate) -> Result<Option<Duration>, String> {
    let taint = Taint::new(label::UNREACHABLE, TaintEffect::NoExecute);
    let Some(first) = pod.tolerations.iter().find(|it| it.tolerates(&taint)) else {
        return Ok(None);
    };
    // A day is longer than any simulated loss.
    let seconds = first.seconds.filter(|seconds| *seconds <= 86_400);
    let seconds = seconds.ok_or("it is never evicted from an unreachable node")?;
    Ok(Some(Duration(Span::from_secs(seconds))))
}

/// Strict rules count before preferences. Anti-affinity to its own pods is a spread with a skew of one.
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
        when_unsatisfiable: match is_strict {
            true => WhenUnsatisfiable::DoNotSchedule,
            false => WhenUnsatisfiable::ScheduleAnyway,
        },
    })
}

/// What the values of a label are. For the storage's sake, that for zones may have providers.
fn domain_of(manifest: &Manifest, key: &str) -> Option<Domain> {
    let storage = manifest.spec.storage.as_ref();
    let storage = storage.filter(|it| storage_key(it.engine, it.spread) == key);
    let mut all = [Domain::Node, Domain::Zone, Domain::Region, Domain::Provider].into_iter();
    let usual = || all.find(|domain| spread_key(manifest, *domain) == key);
    storage.map(|it| it.spread).or_else(usual)
}
