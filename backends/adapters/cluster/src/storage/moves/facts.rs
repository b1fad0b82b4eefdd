//! Reads the facts from which the procedure decides the next action of a move.

use super::pods::{
    self, is_scheduled, reason_not_to_evict, stops_workload, unready_sibling, users,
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

/// Returns the facts without the result of the copy, and the pods that use the volumes on a node. None if something
/// else, such as a restore, has bound a volume elsewhere, which the move must not undo.
pub(super) async fn read(
    requests: &ApiRequests,
    record: &MoveRecord,
    candidates: &[ResourceId],
    consent: &VolumeConsent,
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
    // Pods are read after volumes, so the list has every pod that could have started before the fence.
    let all = match pods::namespace(&record.claims) {
        Some(namespace) => {
            let params = ListParams::default().fields(&format!("metadata.namespace={namespace}"));
            Pages::pods(&requests.client, params).await?
        }
        None => Vec::new(),
    };
    let own = users(&all, &record.claims);
    let scheduled = Vec::from_iter(own.iter().copied().filter(|it| is_scheduled(it)).cloned());
    let has_claims = record.claims.is_empty() || states.iter().all(|it| it.claim.is_some());
    let mut facts = MoveFacts {
        source,
        target,
        source_stays: candidates.contains(&record.source.machine),
        is_feasible: has_claims && candidates.contains(&record.target.machine),
        may_lose_target: names_machine(&consent.may_lose, &record.target.machine),
        binding: binding(record, &states),
        has_scheduled_pods: !scheduled.is_empty(),
        eviction_obstacle: None,
        not_ready: None,
        copy: None,
    };
    if record.state.phase >= MovePhase::Binding {
        facts.not_ready =
            pods::not_ready(requests, &record.claims, &record.controllers, &all).await?;
    } else if scheduled.iter().any(|pod| !is_terminating(pod)) {
        facts.eviction_obstacle = eviction_obstacle(requests, record, (&own, &all), consent).await;
    }
    Ok(Some((facts, scheduled)))
}

fn is_superseded(record: &MoveRecord, states: &[BindingState]) -> bool {
    let known = [
        VolumeBinding::Source,
        VolumeBinding::Fenced,
        VolumeBinding::Target,
    ]
    .map(|it| record.volumes_for(it));
    states.iter().enumerate().any(|(at, state)| {
        state
            .volume
            .as_ref()
            .is_some_and(|it| it.metadata.deletion_timestamp.is_none())
            && !known.iter().any(|volumes| state.matches(&volumes[at]))
    })
}

/// A fence is effective even before the claim is bound again.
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
            pairs.all(|(state, wanted)| {
                state.matches(&wanted) && (*binding == VolumeBinding::Fenced || state.is_settled())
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
    (own, all): (&[&Pod], &[Pod]),
    consent: &VolumeConsent,
) -> Option<String> {
    let group = record.view();
    if let Some(why) = own
        .iter()
        .find_map(|pod| reason_not_to_evict(pod, &record.claims))
    {
        return Some(why);
    }
    if !record.state.is_return && stops_workload(own, all) && !group.may_interrupt(consent) {
        return Some(group.consent_request());
    }
    if let Some(pod) = unready_sibling(own, all) {
        return Some(format!(
            "the pod {} of the same workload has to be Ready first",
            pod.name_any()
        ));
    }
    for pod in own {
        if !is_exempt_from_budgets(record, pod)
            && let Err(error) = try_eviction(&requests.client, pod).await
        {
            return Some(error.detail);
        }
    }
    None
}

/// A PodDisruptionBudget can refuse to evict a pod that is not Ready, which would block the way back for good.
pub(super) fn is_exempt_from_budgets(record: &MoveRecord, pod: &Pod) -> bool {
    record.state.is_return && !crate::api::is_ready(pod)
}
