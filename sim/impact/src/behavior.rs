//! Translates how the controllers and volumes of a dump's pods behave after a loss into the evaluator's types.

use crate::domain::{LossDomain, LossKind};
use crate::evaluator::{Behavior, CauseKind, PodOutcome, Replacement, VolumeMove};
use crate::model::{Model, ModelPod};
use crate::needs::budget_demand;
use quorate_kubernetes::software::{recognize, replaces_like_stateful_set};
use quorate_kubernetes::{JobRetry, OwnerKind};
use quorate_manifest::time::Span;
use quorate_placement::{Pod, Protection};
use quorate_rules::Timers;
use std::collections::BTreeMap;

/// The assumed time until Fargate has a node for a pod.
pub(crate) const FARGATE_START: Span = Span::from_secs(90);

/// Returns the behavior of each pod template. `drivers` has the CSI driver of each attacher.
pub(crate) fn behaviors(model: &Model<'_>, timers: &Timers, drivers: &[&str]) -> Vec<Behavior> {
    let blind_spot = model.blind_spot();
    let flag = model.objects.flag("disable-force-detach-on-timeout");
    let disk_move = match flag {
        None | Some("false") => VolumeMove::ForceDetach,
        Some(_) => VolumeMove::Stuck,
    };
    let behavior_of = |id: &usize| {
        let (pod, spec) = (&model.pods[*id], model.spec(*id));
        let disk = model.volumes(*id).find(|(_, volume)| !volume.is_shared);
        let disk = disk.map(|it| it.0).or(spec.inline_disk.as_ref());
        let attachers = model.volumes(*id).filter_map(|(_, volume)| {
            drivers
                .iter()
                .position(|it| Some(*it) == volume.driver.as_deref())
        });
        let rule = spec.unknown_rules.first().map(String::as_str);
        Behavior {
            toleration: timers.toleration_time(&spec.template.tolerations),
            evicted_early: None,
            replacement: replacement(pod),
            volume: disk.cloned().map_or(VolumeMove::Immediate, disk_move),
            attachers: attachers.collect(),
            grace: spec.grace,
            min_ready: pod.controller.map_or(Span::ZERO, |it| it.min_ready),
            start: model.workloads[pod.workload].start,
            unknown_rule: rule
                .or_else(|| pod.controller?.unknown_rule())
                .map(str::to_owned),
            uncertainty: uncertainty(model, *id).or(blind_spot.map(str::to_owned)),
            own_node_start: model.nodes[pod.node].is_fargate().then_some(FARGATE_START),
        }
    };
    model.first_pods.iter().map(behavior_of).collect()
}

fn replacement(pod: &ModelPod<'_>) -> Replacement {
    let never = |why: &str| Replacement::Never(why.to_owned());
    let on_deletion = |who: &str| {
        Replacement::OnDeletion(format!(
            "{who} replaces no pod until the lost Node is deleted"
        ))
    };
    match pod.owner_kind() {
        None if recognize(None, &pod.object.spec).any(|it| it.is_recreated) => {
            Replacement::OnEviction
        }
        None => never("no controller creates it again"),
        Some(OwnerKind::DaemonSet | OwnerKind::Node) => {
            never("such a pod can run only on its own node")
        }
        _ if pod
            .controller
            .is_some_and(|it| it.pod.pinned_node.is_some()) =>
        {
            never("its template names the node")
        }
        Some(kind) if kind.is_like_replica_set() => Replacement::OnEviction,
        Some(OwnerKind::StatefulSet) => on_deletion("a StatefulSet"),
        Some(OwnerKind::Job) => match pod.controller.map(|job| job.retry) {
            Some(JobRetry::Within(_)) => Replacement::OnEviction,
            Some(JobRetry::AfterTermination) => on_deletion("the Job"),
            None => Replacement::Unknown("the dump lacks its Job".to_owned()),
        },
        Some(kind) if replaces_like_stateful_set(kind) => on_deletion("its operator"),
        Some(kind) => Replacement::Unknown(format!(
            "only the controller of {kind} determines whether the pod is replaced"
        )),
    }
}

/// Returns the reason why a replacement pod may not work although it has a node.
fn uncertainty(model: &Model<'_>, id: usize) -> Option<String> {
    let pod = &model.pods[id];
    let claim = model
        .volumes(id)
        .find(|it| it.1.is_host_path && it.1.affinity.is_none());
    let spec = model.spec(id);
    let has_only_logs = || recognize(pod.owner_kind(), spec).any(|it| it.logs_to_node);
    let path = spec.host_paths.first().filter(|_| !has_only_logs());
    if let Some(name) = claim.map(|it| it.0).or(path) {
        return Some(format!(
            "the data of its hostPath volume {name} stays on the lost node"
        ));
    }
    let job = pod
        .controller
        .filter(|_| pod.owner_kind() == Some(&OwnerKind::Job))?;
    (job.retry == JobRetry::AfterTermination)
        .then(|| "the lost pod may make the Job fail".to_owned())
}

/// Returns the ordinal of a pod, if its StatefulSet creates pods in order, which is the default.
fn ordinal(pod: &ModelPod<'_>) -> Option<u32> {
    pod.owner_kind()
        .filter(|it| **it == OwnerKind::StatefulSet)?;
    let name_suffix = pod.name.name.rsplit('-').next()?.parse().ok();
    name_suffix.filter(|_| pod.controller.is_none_or(|it| it.is_ordered))
}

/// Returns the workload index and the ordinal of each pod of an ordered StatefulSet.
pub(crate) fn ordinals(model: &Model<'_>) -> BTreeMap<Pod, (usize, u32)> {
    let pods = model.pods.iter().enumerate();
    pods.filter_map(|(id, pod)| Some((model.scheduler_pod(id), (pod.workload, ordinal(pod)?))))
        .collect()
}

/// Returns what the scheduler considers when it picks pods to preempt: each pod's start time and budget.
pub(crate) fn protections(model: &Model<'_>) -> BTreeMap<Pod, Protection> {
    let mut budgets = vec![None; model.pods.len()];
    for (budget_index, (name, budget)) in model.objects.budgets.iter().enumerate() {
        let (pods, needed) = budget_demand(model, name, budget);
        let allowed = model.serving_pods(&pods).len().saturating_sub(needed);
        for pod in pods {
            budgets[pod] = Some((budget_index, allowed));
        }
    }
    let all = budgets.into_iter().enumerate().map(|(id, budget)| {
        let started = model.pods[id].object.started_at.unwrap_or(0);
        (model.scheduler_pod(id), Protection { started, budget })
    });
    all.collect()
}

/// Returns the best outcome that a lost pod can have if its Job's `backoffLimit`, an earlier pod of its StatefulSet, or
/// a lack of Fargate nodes may prevent its recovery. Otherwise returns `None`.
pub(crate) fn obstacle(
    model: &Model<'_>,
    domain: &LossDomain<'_>,
    id: usize,
) -> Option<PodOutcome> {
    let pod = &model.pods[id];
    let siblings = || {
        model.workloads[pod.workload]
            .pods
            .iter()
            .map(|it| &model.pods[*it])
    };
    if pod.owner_kind() == Some(&OwnerKind::Job)
        && let Some(JobRetry::Within(limit)) = pod.controller.map(|job| job.retry)
        && siblings().filter(|it| domain.has(it.node)).count() > limit as usize
    {
        let why = "the Job fails because it reaches its `backoffLimit`";
        return Some(PodOutcome::Never(CauseKind::NotReplaced, why.to_owned()));
    }
    if let Some(own_ordinal) = ordinal(pod) {
        let first = pod.controller.map_or(0, |it| it.first_ordinal);
        let ready =
            siblings().filter(|it| it.serves && ordinal(it).is_some_and(|it| it < own_ordinal));
        if ready.count() < own_ordinal.saturating_sub(first) as usize {
            let why = "its StatefulSet first waits for an earlier pod, which is not ready";
            return Some(PodOutcome::Likely(Span::ZERO, why.to_owned()));
        }
    }
    let is_fargate = |node: usize| model.nodes[node].is_fargate();
    if domain.kind < LossKind::Zone
        || !is_fargate(pod.node)
        || (0..model.nodes.len()).any(|it| !domain.has(it) && is_fargate(it))
    {
        return None;
    }
    Some(match domain.kind {
        LossKind::Region | LossKind::Provider => {
            PodOutcome::Never(CauseKind::Unschedulable, "no node is left".to_owned())
        }
        _ => PodOutcome::Likely(
            Span::ZERO,
            "the dump shows no Fargate node in another zone".to_owned(),
        ),
    })
}
