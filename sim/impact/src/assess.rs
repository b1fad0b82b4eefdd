//! Selects the losses (sets of nodes that fail together) to evaluate for a dump, and aggregates their results.

use crate::assessor::{Detail, LossAssessor};
use crate::control_plane::{rate_limits, timers};
use crate::domain::{LossDomain, LossKind, domains, spans_providers};
use crate::drains::blocked_drains;
use crate::model::Model;
use crate::notes::{assumptions, cautions, unknowns};
use crate::options::LossOptions;
use crate::result::{Assessment, LossResult, LossVerdict, NodeLayout, NotUnderstood};
use crate::upgrade::Upgrades;
use quorate_kubernetes::Objects;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Evaluates the loss of each node, zone, region, provider and pool and of all spot nodes, and each pool's upgrade.
#[must_use]
pub fn assess(objects: &Objects, options: &LossOptions) -> Assessment {
    assess_in(Detail::Full, objects, options)
}

pub(crate) fn assess_in(detail: Detail, objects: &Objects, options: &LossOptions) -> Assessment {
    let (model, mut cluster) = Model::of(objects);
    let (timers, invalid_flags) = timers(&model);
    let (rate_limits, invalid_limits) = rate_limits(&model);
    let assessor = LossAssessor::new(&model, &mut cluster, options, timers, rate_limits, detail);
    let blocked_drains = blocked_drains(&model);
    let upgrades = Upgrades::new(&assessor, &blocked_drains);
    let selected_names: BTreeSet<&String> = options.only.iter().collect();
    let mut unknowns = [unknowns(&model), invalid_flags, invalid_limits].concat();
    let mut losses = Vec::new();
    let needs = &assessor.subjects.needs;
    unknowns.extend_from_slice(&needs.unknowns);
    for kind in LossKind::ALL {
        let same_kind = domains(&model, kind);
        unknowns.extend(missing_domain(kind, &same_kind, options));
        for domain in same_kind
            .iter()
            .filter(|it| selected_names.is_empty() || selected_names.contains(&it.name()))
        {
            let required = is_required(&model, domain, &same_kind, options);
            let mut result = match kind {
                LossKind::Upgrade => upgrades.evaluate(&mut cluster, domain),
                // The loss of the only region, zone or pool is not informative.
                _ if !required && same_kind.len() == 1 && kind != LossKind::Spot => continue,
                _ => assessor.assess(&mut cluster, domain),
            };
            needs.graph.propagate(&mut result, options.rto);
            losses.push(LossResult { required, ..result });
        }
    }
    losses.sort_by_key(|it| {
        Reverse((
            it.required && it.cause().is_some(),
            it.verdict,
            it.kind,
            it.severity(),
        ))
    });
    unknowns.sort_by_key(|it| !it.changes_verdict);
    let verdicts = losses.iter().filter(|it| it.required).map(|it| it.verdict);
    let is_unknown = losses.is_empty() || unknowns.iter().any(|it| it.changes_verdict);
    let verdicts = verdicts.chain(is_unknown.then_some(LossVerdict::Unknown));
    let is_managed = assessor.control_plane.servers.is_empty();
    Assessment {
        verdict: verdicts.max().unwrap_or(LossVerdict::Survives),
        nodes: model.nodes.len(),
        pods: model.pods.len(),
        rto_seconds: options.rto.as_secs(),
        cautions: [
            needs.cautions.clone(),
            cautions(&model, &needs.down_already, &losses),
            needs.graph.cautions.clone(),
        ]
        .concat(),
        unmatched: needs.cautions.clone(),
        assumptions: [
            assumptions(&model, &assessor.evaluator, options, is_managed),
            needs.notes.clone(),
            needs.graph.notes.clone(),
            Vec::from_iter(objects.assumptions.iter().cloned()),
        ]
        .concat(),
        losses,
        hosts: needs.graph.entry_points(),
        dependencies: needs.graph.dependencies(),
        blocked_drains,
        unknowns,
        stable_subjects: needs.stable_subjects.clone(),
        layout: layout(&model),
    }
}

/// Whether the cluster must survive the loss of `domain`. `same_kind` has all domains of its kind.
fn is_required(
    model: &Model<'_>,
    domain: &LossDomain<'_>,
    same_kind: &[LossDomain<'_>],
    options: &LossOptions,
) -> bool {
    // If there are real zones, the nodes of an Azure fault domain are evaluated with each of those zones.
    if domain.is_fault_domain && same_kind.iter().any(LossDomain::is_zone) {
        return false;
    }
    // Several providers can use one name for a region or zone. The loss of such a domain affects more than one
    // provider, so `--survive provider` does not require it.
    let has_several_providers = spans_providers(domain.nodes.iter().map(|it| model.nodes[*it]));
    let mut requested = options
        .survive
        .iter()
        .filter(|it| !has_several_providers || **it != LossKind::Provider);
    match domain.kind {
        kind if !options.survive.is_empty() => requested.any(|it| it.includes(kind)),
        LossKind::Zone => same_kind.iter().filter(|it| !it.nodes.is_empty()).count() > 1,
        kind => kind == LossKind::Node,
    }
}

/// Reports a required kind of domain that cannot be evaluated, because no node label identifies one.
fn missing_domain(
    kind: LossKind,
    domains: &[LossDomain<'_>],
    options: &LossOptions,
) -> Option<NotUnderstood> {
    let is_requested = kind == LossKind::Node || options.survive.contains(&kind);
    if !is_requested
        || domains
            .iter()
            .any(|it| !it.is_fault_domain && !it.nodes.is_empty())
    {
        return None;
    }
    let why = match kind {
        LossKind::Node => "The dump has no ready node".to_owned(),
        LossKind::Spot => "No ready node has a label that marks it as a spot node".to_owned(),
        LossKind::Upgrade => "No ready node has a label for its pool".to_owned(),
        kind => format!("No ready node has a label for its {}", kind.word()),
    };
    Some(NotUnderstood::decisive(
        format!("--survive {}", kind.word()),
        why,
    ))
}

fn layout(model: &Model<'_>) -> Vec<NodeLayout> {
    let title = |pod: &usize| model.workloads[model.pods[*pod].workload].title.clone();
    let layouts = model
        .nodes
        .iter()
        .zip(&model.pods_on)
        .map(|(node, pods)| NodeLayout {
            name: node.placement.name.clone(),
            zone: node.zone().map(str::to_owned),
            pool: node.pool().map(str::to_owned),
            is_ready: node.is_ready,
            pods: pods.len(),
            workloads: pods.iter().map(title).collect(),
        });
    layouts.collect()
}
