//! What the replicas of a StatefulSet need in the new cluster, and which StatefulSets are databases.

use super::workload::MovingWorkload;
use quorate_kubernetes::software::{Needed, Software, is_data_store};
use quorate_kubernetes::{OwnerKind, Unknown, UnknownReason};

const MAKE_DEPLOYMENT: &str =
    "Make them Deployments, because a StatefulSet keeps its pod on a lost node";
const ADD_REPLICA: &str =
    "Add a second replica, because a StatefulSet keeps its pod on a lost node";

/// Changes a StatefulSet with one pod and no volume so that it recovers by itself, and returns the change.
///
/// In a cloud, such a pod is replaced because the cloud controller deletes the lost Node. The new cluster has no such
/// controller, and cannot tell whether the machines of an unreachable provider still run.
pub(super) fn survive_node_loss(workload: &mut MovingWorkload<'_>) -> Option<&'static str> {
    if workload.kind != Some(OwnerKind::StatefulSet)
        || workload.replicas != 1
        || workload.has_claims()
        || !workload.spec.host_paths.is_empty()
    {
        return None;
    }
    let has_operator = workload.controller.is_some_and(|it| it.owner.is_some());
    match workload.software().as_slice() {
        [] if !has_operator && !is_data_store(workload.spec) => {
            workload.becomes_deployment = true;
            Some(MAKE_DEPLOYMENT)
        }
        // The pods of this software work independently of each other.
        [only] if only.needs == Some(Needed::Pods(1)) && only.failover.is_none() => {
            workload.replicas = 2;
            Some(ADD_REPLICA)
        }
        _ => None,
    }
}

/// Returns the software of a workload in which each pod stores all data, and a lost primary is replaced.
pub(super) fn database_software(workload: &MovingWorkload<'_>) -> Option<&'static Software> {
    let has_replicas =
        workload.new_kind() == "StatefulSet" && workload.replicas > 1 && workload.has_claims();
    let mut rows = workload.software().into_iter();
    rows.find(|it| has_replicas && it.failover.is_some() && !it.role_labels.is_empty())
}

/// Returns the index of the workload that promotes the replicas of a database, if its software needs an operator.
///
/// # Errors
/// The operator is missing from the dump, and therefore from the new cluster.
pub(super) fn operator(
    database: &MovingWorkload<'_>,
    software: &Software,
    workloads: &[MovingWorkload<'_>],
) -> Result<Option<usize>, Unknown> {
    let found = workloads.iter().position(|it| {
        it.new_kind() == "Deployment"
            && !it.is_task()
            && software.is_operator(&it.name.name, it.spec)
    });
    if found.is_none() && !software.operator.is_empty() {
        let subject = format!(
            "the operator that replaces the primary of {}",
            database.name
        );
        return Err(Unknown::new(UnknownReason::Missing, &subject, ""));
    }
    Ok(found)
}
