//! The consequences of a plan for its cluster, as far as they can be derived from the cluster's state.

use quorate_manifest::manifest::Manifest;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_reconcile::engine::earlier_states;
use quorate_reconcile::plan::{Plan, PlanOverview, name_differences};
use std::sync::Arc;

/// The information that is shown before the steps of a plan.
#[derive(Debug, Default)]
pub(super) struct Consequences {
    pub(super) overview: PlanOverview,
    /// The monthly price before and after the plan, if machines are created or deleted.
    pub(super) price: Option<String>,
    /// The egress cost of volume moves, as a sentence and as JSON.
    pub(super) egress: Option<(String, serde_json::Value)>,
}

impl Consequences {
    /// Derives the consequences of `plan`, and adds the changed fields to its update steps.
    /// `former` contains the manifests of earlier runs, newest first.
    pub(super) fn explain(
        plan: &mut Plan,
        manifest: &Arc<Manifest>,
        former: &[Arc<Manifest>],
        observed: &Observation,
    ) -> Self {
        if plan.is_empty() {
            return Self::default();
        }
        let earlier = earlier_states(former, observed);
        name_differences(plan, &earlier, observed);
        let overview = PlanOverview::of(plan, &earlier, observed);
        let changes_machines = !(overview.created.is_empty() && overview.deleted.is_empty());
        // A plan that destroys the cluster has no desired resource.
        let keeps_cluster = plan.steps.iter().any(|step| step.desired.is_some());
        let before = earlier
            .first()
            .filter(|_| !observed.history.prepared.is_empty());
        // Existing hosts are not created, but the first plan shows their price if the manifest states it.
        let mut pools = manifest.spec.node_pools.iter();
        let adds_hosts = before.is_none() && pools.any(|it| it.monthly_price.is_some());
        Self {
            price: price(before, keeps_cluster.then_some(manifest))
                .filter(|_| changes_machines || adds_hosts),
            egress: egress(plan, manifest, &earlier, observed),
            overview,
        }
    }

    pub(super) fn sentences(&self) -> impl Iterator<Item = String> {
        self.overview
            .sentences()
            .into_iter()
            .chain(self.egress.iter().map(|(sentence, _)| sentence.clone()))
            .chain(self.price.clone())
    }
}

#[cfg(feature = "reports")]
pub(crate) fn price(before: Option<&Desired>, after: Option<&Arc<Manifest>>) -> Option<String> {
    let before = before.map(|state| &state.topology.manifest);
    let data = quorate_planning::data::PlanningData::built_in();
    quorate_planning::change::price_sentence(before, after?, &data)
}

/// A build without reports has no prices.
#[cfg(not(feature = "reports"))]
pub(crate) fn price(_: Option<&Desired>, _: Option<&Arc<Manifest>>) -> Option<String> {
    None
}

#[cfg(feature = "reports")]
fn egress(
    plan: &Plan,
    manifest: &Arc<Manifest>,
    earlier: &[Desired],
    observed: &Observation,
) -> Option<(String, serde_json::Value)> {
    plan.volume_moves.first()?;
    let desired = earlier_states(std::slice::from_ref(manifest), observed);
    let topologies: Vec<_> = desired
        .iter()
        .chain(earlier)
        .map(|it| &*it.topology)
        .collect();
    let data = quorate_planning::data::PlanningData::built_in();
    let egress = quorate_planning::change::MoveEgress::of(&plan.volume_moves, &topologies, &data)?;
    Some((egress.sentence(), serde_json::json!(egress)))
}

#[cfg(not(feature = "reports"))]
fn egress(
    _: &Plan,
    _: &Arc<Manifest>,
    _: &[Desired],
    _: &Observation,
) -> Option<(String, serde_json::Value)> {
    None
}
