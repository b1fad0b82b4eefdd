//! Reads the `MoveFacts` from which `MoveState::next_action` decides the next action of a move.

use super::pods::{
    self, is_scheduled, pods_using, reason_not_to_evict, stops_workload, unready_sibling,
};
use super::record::{MoveEnd, MoveRecord};
use crate::api::{Pages, is_terminating, node_ready, try_eviction};
use crate::storage::binding::BindingState;
use crate::storage::requests::ApiRequests;
use futures_util::future::try_join_all;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use kube::api::ListParams;
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{ApiError, MovePhase, names_machine};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveFacts, MoveNode, VolumeBinding, node_name};

/// Returns the facts, except the result of the copy, and the scheduled pods that use the volumes. Returns `None` if
/// another operation, such as a restore, has bound a volume elsewhere, which the move must not undo.
pub(super) async fn read(
    requests: &ApiRequests,
    record: &MoveRecord,
    candidates: &[ResourceId],
    permissions: &VolumeConsent,
) -> Result<Option<(MoveFacts, Vec<Pod>)>, ApiError> {
    let states = Vec::from_iter(
        record
            .volumes
            .iter()
            .map(|it| BindingState::read(requests, it)),
    );
    let (states, source, target) = tokio::try_join!(
        try_join_all(states),
        node_state(requests, &record.source),
        node_state(requests, &record.target),
    )?;
    if is_superseded(record, &states) {
        return Ok(None);
    }
    // Read pods after volumes, so that the list has every pod that could have started before the volumes were fenced.
    let all_pods = match pods::namespace(&record.claims) {
        Some(namespace) => {
            let params = ListParams::default().fields(&format!("metadata.namespace={namespace}"));
            Pages::pods(&requests.client, params).await?
        }
        None => Vec::new(),
    };
    let own_pods = pods_using(&all_pods, &record.claims);
    let scheduled = Vec::from_iter(
        own_pods
            .iter()
            .copied()
            .filter(|it| is_scheduled(it))
            .cloned(),
    );
    let has_claims = record.claims.is_empty() || states.iter().all(|it| it.claim.is_some());
    let mut facts = MoveFacts {
        source,
        target,
        source_stays: candidates.contains(&record.source.machine),
        is_feasible: has_claims && candidates.contains(&record.target.machine),
        may_lose_target: names_machine(&permissions.may_lose, &record.target.machine),
        binding: binding(record, &states),
        has_scheduled_pods: !scheduled.is_empty(),
        eviction_obstacle: None,
        not_ready: None,
        copy: None,
    };
    if record.state.phase >= MovePhase::Binding {
        facts.not_ready =
            pods::why_not_ready(requests, &record.claims, &record.controllers, &all_pods).await?;
    } else if scheduled.iter().any(|pod| !is_terminating(pod)) {
        facts.eviction_obstacle =
            eviction_obstacle(requests, record, (&own_pods, &all_pods), permissions).await;
    }
    Ok(Some((facts, scheduled)))
}

fn is_superseded(record: &MoveRecord, states: &[BindingState]) -> bool {
    let expected = [
        VolumeBinding::Source,
        VolumeBinding::Fenced,
        VolumeBinding::Target,
    ]
    .map(|it| record.volumes_for(it));
    states.iter().enumerate().any(|(index, state)| {
        state
            .volume
            .as_ref()
            .is_some_and(|it| it.metadata.deletion_timestamp.is_none())
            && !expected
                .iter()
                .any(|volumes| state.matches(&volumes[index]))
    })
}

/// Returns the volumes' current binding. A fenced volume already blocks new pods before its claim is bound again.
fn binding(record: &MoveRecord, states: &[BindingState]) -> Option<VolumeBinding> {
    let unfenced = if record.state.phase >= MovePhase::Binding {
        VolumeBinding::Target
    } else {
        VolumeBinding::Source
    };
    [unfenced, VolumeBinding::Fenced]
        .into_iter()
        .find(|binding| {
            let mut pairs = states.iter().zip(record.volumes_for(*binding));
            pairs.all(|(state, desired)| {
                state.matches(&desired) && (*binding == VolumeBinding::Fenced || state.is_settled())
            })
        })
}

async fn node_state(requests: &ApiRequests, end: &MoveEnd) -> Result<MoveNode, ApiError> {
    let node: Option<Node> = requests
        .find("/api/v1/nodes", &node_name(&end.machine))
        .await?;
    Ok(match node.filter(|it| it.uid() == end.node_uid) {
        None => MoveNode::Gone,
        Some(node) if node_ready(&node) == Some(true) => MoveNode::Ready,
        Some(_) => MoveNode::NotReady,
    })
}

async fn eviction_obstacle(
    requests: &ApiRequests,
    record: &MoveRecord,
    (group_pods, all_pods): (&[&Pod], &[Pod]),
    permissions: &VolumeConsent,
) -> Option<String> {
    let group = record.view();
    if let Some(why) = group_pods
        .iter()
        .find_map(|pod| reason_not_to_evict(pod, &record.claims))
    {
        return Some(why);
    }
    if !record.state.is_return
        && stops_workload(group_pods, all_pods)
        && !group.may_interrupt(permissions)
    {
        return Some(group.permission_request());
    }
    if let Some(pod) = unready_sibling(group_pods, all_pods) {
        return Some(format!(
            "the pod {} of the same workload has to be Ready first",
            pod.name_any()
        ));
    }
    for pod in group_pods {
        if !is_exempt_from_budgets(record, pod)
            && let Err(error) = try_eviction(&requests.client, pod).await
        {
            return Some(error.detail);
        }
    }
    None
}

/// Whether a pod is deleted instead of evicted. A PodDisruptionBudget can refuse the eviction of a pod that is not
/// Ready, which would block a move back to the source forever.
pub(super) fn is_exempt_from_budgets(record: &MoveRecord, pod: &Pod) -> bool {
    record.state.is_return && !crate::api::is_ready(pod)
}
