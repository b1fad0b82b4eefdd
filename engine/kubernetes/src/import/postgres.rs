//! Models a CloudNativePG Cluster as a database: its replication, its failover time, and how many pods it needs.

mod reading;
mod spec;

use super::source::ImportSource;
use crate::metadata::{Name, OwnerKind};
use crate::software::{Declared, recognize, requirements_of};
use quorate_manifest::manifest::{
    BudgetRule, Manifest, PodAmount, PodsNeeded, Replication, Workload, WorkloadBudget,
};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::call::FAST_FAILOVER;
use quorate_rules::Timers;
use spec::{ClusterSpec, Commit};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The lag of asynchronous standbys, unless the manifest specifies it. No object shows the lag.
const ASSUMED_LAG: Span = Span::from_secs(1);
/// With fast failover: the time until the witnesses mark a lost primary as not ready.
const FAST_DETECTION: Span = Span::from_secs(3);
/// With fast failover: the time from marking the primary as not ready until writes resume.
const FAST_PROMOTION: Span = Span::from_secs(14);

/// The specs of the Clusters in the files.
#[derive(Default)]
pub(super) struct PostgresClusters(BTreeMap<Name, ClusterSpec>);

impl PostgresClusters {
    /// Adds a Cluster's settings other than its pods and claims to `workload`. Does nothing if `source` is no Cluster.
    pub(super) fn complete(
        &self,
        workload: &mut Workload,
        manifest: &Manifest,
        source: &ImportSource<'_>,
        sources: &[ImportSource<'_>],
    ) {
        let Some(spec) = self.0.get(source.name).filter(|_| source.is_postgres()) else {
            return;
        };
        let (instances, needed) = (workload.replicas, workload.needed_pods(&[]));
        if let Some(data) = workload.data.as_mut().filter(|_| instances > 1) {
            let entry = source.entry.map(|at| &manifest.spec.workloads[at]);
            let entry_operator = entry.and_then(|it| it.operator.clone());
            workload.operator = entry_operator.or_else(|| operator_of(source, sources));
            let declared = entry.and_then(|it| it.data?.replication);
            let has_operator = workload.operator.is_some();
            data.replication = Some(replication(manifest, source, spec, declared, has_operator));
        }
        let Some(object) = workload.object.as_mut().map(Arc::make_mut) else {
            return;
        };
        match spec.commit() {
            Commit::Standbys(standbys) if standbys >= instances => {
                let rule = "its commits wait for more standbys than it has";
                object.unknown_rule.get_or_insert_with(|| rule.to_owned());
            }
            Commit::Standbys(standbys) if standbys >= needed => {
                object.needs = Some(PodsNeeded::Count(standbys + 1));
            }
            Commit::Standbys(_) | Commit::ReadyStandbys | Commit::Asynchronous => {}
        }
        if spec.enable_pdb != Some(false) {
            object.budget = instances.saturating_sub(1).max(1);
            object.budgets = vec![budget(source.name, instances)];
        }
    }
}

/// The workload of CloudNativePG's operator, if it is in the files.
fn operator_of(source: &ImportSource<'_>, sources: &[ImportSource<'_>]) -> Option<String> {
    let software = recognize(Some(source.kind), &source.controller.pod).next()?;
    let mut deployments = sources
        .iter()
        .filter(|it| *it.kind == OwnerKind::Deployment && it.is_running());
    let operator = deployments.find(|it| software.is_operator(&it.name.name, &it.controller.pod));
    operator.map(|it| it.workload.clone())
}

/// The replication of a Cluster. `declared` is the replication in its `workloads` entry, from which only the values
/// that the object does not determine are taken.
fn replication(
    manifest: &Manifest,
    source: &ImportSource<'_>,
    spec: &ClusterSpec,
    declared: Option<Replication>,
    has_operator: bool,
) -> Replication {
    let labels = &source.controller.pod.template.labels;
    let has_label = labels.get(FAST_FAILOVER).is_some_and(|it| it == "true");
    let declares_fast_failover = declared.is_some_and(|it| it.fast_failover);
    let delay = Span::from_secs(spec.failover_delay.into());
    let failover = match declared.filter(|_| has_label || !declares_fast_failover) {
        Some(declared) => declared.failover.0.max(delay),
        None => default_failover(manifest, source, has_label, has_operator) + delay,
    };
    let lag = declared.map(|it| it.lag.0).filter(|it| *it > Span::ZERO);
    Replication {
        lag: Duration(match spec.commit() {
            Commit::Asynchronous => lag.unwrap_or(ASSUMED_LAG),
            Commit::ReadyStandbys | Commit::Standbys(_) => Span::ZERO,
        }),
        failover: Duration(failover),
        fast_failover: has_label && (has_operator || declares_fast_failover),
        operator_lease: declared.and_then(|it| it.operator_lease),
    }
}

/// The failover time if the entry declares none. If the operator is a workload, the simulation detects the lost primary
/// itself. Otherwise, the detection time is included here.
fn default_failover(
    manifest: &Manifest,
    source: &ImportSource<'_>,
    has_label: bool,
    has_operator: bool,
) -> Span {
    let controller = source.controller;
    let is_fast = has_label && manifest.spec.failover.is_some_and(|it| it.endpoints);
    let annotated =
        Declared::of(&controller.annotations).or(&Declared::of(&controller.pod.annotations));
    let promotion = if is_fast {
        annotated.failover.unwrap_or(FAST_PROMOTION)
    } else {
        requirements_of(source.kind, controller)
            .failover
            .unwrap_or(Span::ZERO)
    };
    let timers = manifest.spec.kubernetes.as_ref().map(Timers::of);
    match (has_operator, is_fast) {
        (true, _) => promotion,
        (false, true) => FAST_DETECTION + promotion,
        (false, false) => timers.unwrap_or_default().detection_time() + promotion,
    }
}

/// The effect of the operator's budgets: one instance is evicted at a time, and a primary only after a switchover.
fn budget(name: &Name, instances: u32) -> WorkloadBudget {
    let (name, rule) = match instances {
        0 | 1 => (
            format!("{name}-primary"),
            BudgetRule::MinAvailable(PodAmount::Count(1)),
        ),
        _ => (
            name.to_string(),
            BudgetRule::MaxUnavailable(PodAmount::Count(1)),
        ),
    };
    WorkloadBudget {
        name,
        rule,
        always_evicts_unhealthy: false,
    }
}
