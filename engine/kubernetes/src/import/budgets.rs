//! The obstacles to a drain: PodDisruptionBudgets, which may select several workloads, and long grace periods.

use super::findings::{ImportFindings, warning};
use super::source::ImportSource;
use super::unknown::not_understood;
use crate::metadata::Name;
use crate::objects::Objects;
use crate::service::PodDisruptionBudget;
use crate::software::{is_requirement, recognize, requirements_of};
use quorate_manifest::manifest::WorkloadBudget;
use quorate_manifest::units::Duration;
use quorate_model::call::DRAIN_TIMEOUT;

/// A PodDisruptionBudget that selects the pods of a controller.
pub(super) struct SourceBudget<'a> {
    name: &'a Name,
    budget: &'a PodDisruptionBudget,
    /// Whether it also selects the pods of other controllers.
    is_shared: bool,
    /// Whether it must also be met during a failure, and not only during a drain.
    pub(super) is_required: bool,
    /// The number of this controller's pods that must stay available while all other selected pods are healthy.
    pub(super) min_available: u32,
}

impl<'a> SourceBudget<'a> {
    /// The budgets that limit the drains of this controller's nodes.
    pub(super) fn all(
        objects: &'a Objects,
        source: &ImportSource<'_>,
        sources: &[ImportSource<'_>],
    ) -> Vec<Self> {
        let is_evicted = |it: &ImportSource<'_>| it.is_running() && !it.is_daemon_set();
        if !is_evicted(source)
            || recognize(Some(source.kind), &source.controller.pod).any(|it| it.releases_budget)
        {
            return Vec::new();
        }
        let all = objects.budgets.iter();
        let matching = all.filter(|(name, it)| source.is_selected(name, it.selector.as_ref()));
        let matching = matching.map(|(name, budget)| {
            let selected = sources
                .iter()
                .filter(|it| is_evicted(it) && it.is_selected(name, budget.selector.as_ref()));
            let requirements: Vec<_> = selected
                .clone()
                .map(|it| requirements_of(it.kind, it.controller))
                .collect();
            let pods: usize = selected.map(|it| it.replicas as usize).sum();
            let other_pods = pods - source.replicas as usize;
            let min_available = budget
                .rule
                .desired_healthy(pods)
                .min(pods)
                .saturating_sub(other_pods);
            Self {
                name,
                budget,
                is_required: is_requirement(budget, &requirements, false),
                is_shared: other_pods > 0,
                min_available: min_available as u32,
            }
        });
        matching.collect()
    }

    pub(super) fn in_manifest(&self) -> WorkloadBudget {
        WorkloadBudget {
            name: self.name.to_string(),
            rule: self.budget.rule,
            always_evicts_unhealthy: self.budget.always_evicts_unhealthy,
        }
    }
}

/// Reports a required budget that several workloads share. The simulation can only require pods per workload.
pub(super) fn shared_requirement(
    source: &ImportSource<'_>,
    sources: &[ImportSource<'_>],
    report: &mut ImportFindings<'_>,
) {
    let budgets = SourceBudget::all(report.objects, source, sources);
    for it in budgets.iter().filter(|it| it.is_required && it.is_shared) {
        let message = format!(
            "the PodDisruptionBudget {} is required for several workloads, but `{}` is evaluated alone",
            it.name, source.workload
        );
        let finding = not_understood(
            message,
            "replace `quorate.dev/budget` with `quorate.dev/needs`",
        );
        report.add_unknown(
            format!("shared-budget/{}", source.title()),
            it.budget.line,
            finding,
        );
    }
}

pub(super) fn grace_period(source: &ImportSource<'_>, report: &mut ImportFindings<'_>) {
    let grace = source.controller.pod.grace;
    if grace < DRAIN_TIMEOUT || !source.is_running() || source.is_daemon_set() {
        return;
    }
    let (title, limit) = (source.title(), DRAIN_TIMEOUT);
    let message = format!(
        "the pods of the {title} may take {} to stop, but a drain times out after {}",
        Duration(grace),
        Duration(limit)
    );
    let finding = warning("grace-exceeds-drain", message)
        .why("an upgrade or a replacement of the node fails if a pod uses that time, which simulated pods do not")
        .fix(format!("set terminationGracePeriodSeconds to less than {}", limit.as_secs()));
    report.add_unknown(
        format!("grace-period/{title}"),
        source.controller.line,
        finding,
    );
}
