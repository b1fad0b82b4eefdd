//! The needs of Services and PodDisruptionBudgets for the pods that they select.

use super::group::Group;
use super::groups::Groups;
use super::outage::{Need, OutageRule};
use super::patterns::IgnorePatterns;
use crate::model::Model;
use crate::options::LossOptions;
use quorate_kubernetes::software::{self, Declared};
use quorate_kubernetes::{Name, PodDisruptionBudget, Service, ServiceType};
use quorate_manifest::time::Span;
use quorate_placement::LabelSelector;
use std::collections::BTreeSet;

/// The labels by which a selector picks one particular member.
const MEMBER_LABELS: [&str; 4] = [
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
    "strimzi.io/pod-name",
    "cnpg.io/instanceName",
];

/// Returns the pods of a budget, and how many of them it requires.
pub(crate) fn budget_demand(
    model: &Model<'_>,
    name: &Name,
    budget: &PodDisruptionBudget,
) -> (Vec<usize>, usize) {
    let pods = budget
        .selector
        .as_ref()
        .map(|it| model.select(&name.namespace, it));
    let pods = pods.unwrap_or_default();
    let expected = budget.expected.map_or(pods.len(), |it| it as usize);
    (pods, budget.rule.desired_healthy(expected))
}

/// The ready pods that a selector matches, and their workload groups.
struct Selection<'m, 'a> {
    model: &'m Model<'a>,
    selector: &'m LabelSelector,
    pods: Vec<usize>,
    groups: Vec<&'m Group>,
}

pub(super) fn needs(
    model: &Model<'_>,
    groups: &Groups,
    options: &LossOptions,
    ignored: &IgnorePatterns,
) -> Vec<Need> {
    let services = model.objects.services.iter();
    let services = services
        .filter(|it| !ignored.matches("Service", it.0))
        .filter_map(|(name, service)| {
            let selection = Selection::of(model, groups, name, service.selector.as_ref()?)?;
            let is_needed = !selection.is_covered(service.is_headless)
                && !selection.is_only_scraped(name, service);
            is_needed.then(|| selection.need(format!("Service {name}"), service.line, options.rto))
        });
    let budgets = model.objects.budgets.iter();
    let budgets = budgets
        .filter(|it| !ignored.matches("PodDisruptionBudget", it.0))
        .filter_map(|(name, budget)| {
            let selection = Selection::of(model, groups, name, budget.selector.as_ref()?)?;
            if let Some(error) = Declared::of(&budget.annotations).errors.pop() {
                let need = Need::invalid(format!("PodDisruptionBudget {name}"), budget.line, error);
                return Some(need);
            }
            let traits: Vec<Declared> = selection
                .groups
                .iter()
                .map(|it| it.effective_declarations())
                .collect();
            if !software::is_requirement(budget, &traits, options.strict_budgets)
                || selection.is_covered(false)
            {
                return None;
            }
            let needed = budget_demand(model, name, budget)
                .1
                .min(selection.pods.len());
            let need = selection.need(
                format!("PodDisruptionBudget {name}"),
                budget.line,
                options.rto,
            );
            (needed > 0).then_some(Need { needed, ..need })
        });
    services.chain(budgets).collect()
}

/// Returns the workload groups with ready pods behind a Service, and the Service's own need, unless the need of its
/// only group already covers it.
pub(super) fn backends(
    model: &Model<'_>,
    groups: &Groups,
    name: &Name,
    rto: Span,
) -> Option<(Vec<usize>, Option<Need>)> {
    let service = model.objects.services.get(name)?;
    let selection = Selection::all(model, groups, name, service.selector.as_ref()?);
    let ids = selection
        .pods
        .iter()
        .map(|it| groups.of_workload[model.pods[*it].workload]);
    let ids = BTreeSet::from_iter(ids);
    ids.iter()
        .find(|it| groups.all[**it].declared.ephemeral != Some(true))?;
    let is_covered = ids.len() == 1 && selection.is_covered(service.is_headless);
    let need = (!is_covered).then(|| selection.need(format!("Service {name}"), service.line, rto));
    Some((ids.into_iter().collect(), need))
}

impl<'m, 'a> Selection<'m, 'a> {
    /// Returns `None` if all selected pods are ignored or declared ephemeral.
    fn of(
        model: &'m Model<'a>,
        groups: &'m Groups,
        name: &Name,
        selector: &'m LabelSelector,
    ) -> Option<Self> {
        let matters = |it: &&Group| !it.is_ignored && it.declared.ephemeral != Some(true);
        Some(Self::all(model, groups, name, selector)).filter(|it| it.groups.iter().any(matters))
    }

    fn all(
        model: &'m Model<'a>,
        groups: &'m Groups,
        name: &Name,
        selector: &'m LabelSelector,
    ) -> Self {
        let pods = model.serving_pods(&model.select(&name.namespace, selector));
        let mut ids: Vec<usize> = pods
            .iter()
            .map(|it| groups.of_workload[model.pods[*it].workload])
            .collect();
        ids.dedup();
        let groups: Vec<&Group> = ids.into_iter().map(|it| &groups.all[it]).collect();
        Self {
            model,
            selector,
            pods,
            groups,
        }
    }

    fn need(self, subject: String, line: usize, default_rto: Span) -> Need {
        let rto = self
            .groups
            .iter()
            .map(|it| it.declared.rto.unwrap_or(default_rto))
            .min();
        let rule = match self.role_siblings() {
            Some(siblings) => OutageRule::Role {
                siblings,
                rto: rto.unwrap_or(default_rto),
            },
            None => OutageRule::Count,
        };
        Need {
            subject,
            line,
            pods: self.pods,
            needed: 1,
            rto,
            rule,
            ..Need::default()
        }
    }

    fn has_key(&self, is_match: impl Fn(&str) -> bool) -> bool {
        let conditions = self.selector.match_expressions.iter().map(|it| &it.key);
        self.selector
            .match_labels
            .keys()
            .chain(conditions)
            .any(|it| is_match(it))
    }

    /// Whether the selector matches part of a replicated system whose own need already determines its availability.
    fn is_covered(&self, is_headless: bool) -> bool {
        let mut programs = self.groups.iter().map(|it| it.software);
        let is_member = programs.all(|program| {
            let label = program.and_then(|it| it.member_label);
            self.has_key(|it| Some(it) == label)
        });
        self.groups.iter().all(|it| it.is_replicated_system())
            && (is_headless
                || is_member
                || self.has_key(|it| MEMBER_LABELS.contains(&it) || software::is_role_label(it))
                || self.role_siblings().is_some())
    }

    /// Whether a Service exists only to reach each agent or task individually, such as to scrape its metrics.
    fn is_only_scraped(&self, name: &Name, service: &Service) -> bool {
        let is_for_metrics = name.name.ends_with("exporter") || name.name.ends_with("metrics");
        service.kind == ServiceType::ClusterIP
            && (service.is_headless || service.is_node_local || is_for_metrics)
            && self.groups.iter().all(|it| !it.is_needed)
    }

    /// Returns all ready pods of the workload, if the selector matches only some of them by a label set at run time.
    fn role_siblings(&self) -> Option<Vec<usize>> {
        let first = &self.model.pods[self.pods[0]];
        let is_in_template = match first.controller {
            Some(controller) => self.selector.matches(&controller.pod.template.labels),
            None => first.object.owner.as_ref()?.kind.is_like_replica_set(),
        };
        if is_in_template || self.groups.len() > 1 || self.has_key(|it| MEMBER_LABELS.contains(&it))
        {
            return None;
        }
        let siblings = self
            .model
            .serving_pods(&self.model.workloads[first.workload].pods);
        (siblings.len() > self.pods.len()).then_some(siblings)
    }
}
