//! Where pods keep their data.

use crate::model::Model;
use quorate_kubernetes::OwnerKind;
use quorate_kubernetes::software::{self, ShardPlace, Shards};
use std::collections::BTreeMap;

#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Storage {
    /// The data outlasts the pods, or there is none that matters.
    #[default]
    Lasting,
    /// It ends with the pods, and each may have its own.
    InPods,
    /// It ends with the last of the pods.
    InReplicas,
}

impl Storage {
    /// `is_required` is what the user says about the data.
    pub(super) fn of(
        model: &Model<'_>,
        pods: &[usize],
        is_required: Option<bool>,
        is_replicated: bool,
    ) -> Self {
        let is_at_risk = !pods
            .iter()
            .any(|it| software::has_lasting_volume(model.spec(*it)))
            && is_required.unwrap_or_else(|| is_database_server(model, pods[0]));
        match (is_at_risk, is_replicated) {
            (false, _) => Self::Lasting,
            (true, false) => Self::InPods,
            (true, true) => Self::InReplicas,
        }
    }
}

/// Clients and backup tasks use the image of a database too, but nothing connects to them.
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

/// Whether a pod may have data that the pods beside it lack.
pub(super) fn may_have_data(model: &Model<'_>, id: usize) -> bool {
    let spec = model.spec(id);
    model.pods[id]
        .owner_kind()
        .is_some_and(software::is_stateful)
        || software::has_lasting_volume(spec)
        || software::is_data_store(spec)
}

/// The places over which software spreads the replicas of each shard.
pub(super) struct Replicas {
    /// The ready pods of each. It counts as lost if one of them is.
    pub(super) places: Vec<Vec<usize>>,
    /// With so many places, every shard serves.
    pub(super) needed: usize,
    /// The pods that it should have.
    pub(super) members: usize,
}

impl Replicas {
    /// `None` if all pods are in one place.
    pub(super) fn of(
        model: &Model<'_>,
        pods: &[usize],
        members: usize,
        shards: Shards,
    ) -> Option<Self> {
        let mut places = BTreeMap::<usize, Vec<usize>>::new();
        for id in pods {
            let place = match shards.across {
                ShardPlace::Pod => *id,
                ShardPlace::Node => model.pods[*id].node,
                ShardPlace::Workload => model.pods[*id].workload,
            };
            places.entry(place).or_default().push(*id);
        }
        // A pod that is not ready may already have used up the spare replica.
        let has_spare = places.len() >= shards.redundant_from && pods.len() >= members;
        (places.len() > 1).then(|| Self {
            needed: places.len() - usize::from(has_spare),
            places: places.into_values().collect(),
            members,
        })
    }
}
