//! Where pods keep their data.

use crate::model::Model;
use quorate_kubernetes::OwnerKind;
use quorate_kubernetes::software::{self, ShardDomain, Shards};
use std::collections::BTreeMap;

#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Storage {
    /// The data outlives the pods, or there is no data that matters.
    #[default]
    Persistent,
    /// The data is lost with the pods, and each pod may have different data.
    InPods,
    /// The data is lost with the last of the pods.
    InReplicas,
}

impl Storage {
    /// Classifies the storage of these pods. `data_matters` is the user's declaration about the data, if any.
    pub(super) fn of(
        model: &Model<'_>,
        pods: &[usize],
        data_matters: Option<bool>,
        is_replicated: bool,
    ) -> Self {
        let is_at_risk = !pods
            .iter()
            .any(|it| software::has_persistent_volume(model.spec(*it)))
            && data_matters.unwrap_or_else(|| is_database_server(model, pods[0]));
        match (is_at_risk, is_replicated) {
            (false, _) => Self::Persistent,
            (true, false) => Self::InPods,
            (true, true) => Self::InReplicas,
        }
    }
}

/// Whether a pod serves a database. Clients and backup tasks use the same image, but no Service selects them.
fn is_database_server(model: &Model<'_>, id: usize) -> bool {
    let (pod, spec) = (&model.pods[id], model.spec(id));
    let is_selected = || {
        let services = model.objects.services.range(pod.name.sibling("")..);
        services
            .take_while(|it| it.0.namespace == pod.name.namespace)
            .filter_map(|it| it.1.selector.as_ref())
            .any(|it| it.matches(&spec.template.labels))
    };
    software::is_database(spec)
        && !spec.runs_once
        && (pod.owner_kind() == Some(&OwnerKind::StatefulSet) || is_selected())
}

/// Whether a pod may have data that its sibling pods do not have.
pub(super) fn may_have_data(model: &Model<'_>, id: usize) -> bool {
    let spec = model.spec(id);
    model.pods[id]
        .owner_kind()
        .is_some_and(software::is_stateful)
        || software::has_persistent_volume(spec)
        || software::is_data_store(spec)
}

/// The locations across which software spreads the replicas of each shard.
pub(super) struct ShardLocations {
    /// The ready pods of each location. A location counts as lost if one of its pods is lost.
    pub(super) locations: Vec<Vec<usize>>,
    /// The number of locations that must stay up for every shard to be available.
    pub(super) needed: usize,
    /// The desired number of pods.
    pub(super) members: usize,
}

impl ShardLocations {
    /// Returns `None` if all pods are in one location.
    pub(super) fn of(
        model: &Model<'_>,
        pods: &[usize],
        members: usize,
        shards: Shards,
    ) -> Option<Self> {
        let mut locations = BTreeMap::<usize, Vec<usize>>::new();
        for id in pods {
            let location = match shards.across {
                ShardDomain::Pod => *id,
                ShardDomain::Node => model.pods[*id].node,
                ShardDomain::Workload => model.pods[*id].workload,
            };
            locations.entry(location).or_default().push(*id);
        }
        // A pod that is not ready may already have used up the spare replica.
        let has_spare = locations.len() >= shards.redundant_from && pods.len() >= members;
        (locations.len() > 1).then(|| Self {
            needed: locations.len() - usize::from(has_spare),
            locations: locations.into_values().collect(),
            members,
        })
    }
}
