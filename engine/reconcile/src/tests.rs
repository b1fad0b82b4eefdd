//! Manifests, observations and plans that the tests of several modules share.

use crate::engine::Preview;
use crate::plan::{Plan, Reversibility, Step};
use crate::quorum::Policy;
use quorate_manifest::manifest::{self, Kubernetes, Manifest};
use quorate_manifest::time::Span;
use quorate_model::call::{
    AdapterId, ApiError, ClusterView, ErrorClass, MachineReport, MachineState, NodeView,
    ProviderResource, Verb,
};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::{Topology, TopologyInputs};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The id of a resource of the cluster `shop`.
pub(crate) fn id(path: &str) -> ResourceId {
    ResourceId::new(format!("shop/{path}"))
}

pub(crate) fn three_clouds() -> Manifest {
    let text = include_bytes!("../../../scenarios/manifests/three-clouds.yaml");
    let loaded = manifest::load(text, None);
    let diagnostics = loaded.diagnostics;
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{diagnostics:#?}"))
}

/// A cluster with the node pools `cp` and `w` at the provider `a`.
pub(crate) fn small_cluster(control_planes: u32, workers: u32) -> Manifest {
    Arc::unwrap_or_clone(quorate_fixtures::manifest(&[
        ("cp", "a", control_planes, &["control-plane"]),
        ("w", "a", workers, &["worker"]),
    ]))
}

pub(crate) fn kubernetes(manifest: &mut Manifest) -> &mut Kubernetes {
    manifest.spec.kubernetes.as_mut().unwrap()
}

pub(crate) fn with_version(manifest: &Manifest, version: &str) -> Manifest {
    let mut new = manifest.clone();
    kubernetes(&mut new).version = version.to_owned();
    new
}

pub(crate) fn desired(manifest: &Manifest) -> Desired {
    let topology = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default());
    Desired::of(Arc::new(topology.unwrap()))
}

/// The observation of a cluster that is in its desired state.
pub(crate) fn built(manifest: &Manifest) -> Observation {
    Observation::as_desired(&desired(manifest))
}

/// The state of the cluster, which must be reachable.
pub(crate) fn view(observed: &mut Observation) -> &mut ClusterView {
    observed.cluster.as_mut().unwrap().as_mut().unwrap()
}

/// The report of a machine, which must be reachable.
pub(crate) fn report_of<'a>(
    observed: &'a mut Observation,
    id: &ResourceId,
) -> &'a mut MachineReport {
    observed.machines.get_mut(id).unwrap().as_mut().unwrap()
}

/// The resources that a provider lists. The provider must be reachable.
pub(crate) fn resources_at<'a>(
    observed: &'a mut Observation,
    provider: &str,
) -> &'a mut Vec<ProviderResource> {
    let list = observed.providers.get_mut(provider).unwrap();
    list.as_mut().unwrap()
}

pub(crate) fn retryable(detail: &str) -> ApiError {
    ApiError::new(ErrorClass::Retryable, detail)
}

/// Makes a provider's API respond with the status 503.
pub(crate) fn break_provider(observed: &mut Observation, provider: &str) {
    let error = retryable("503");
    observed.providers.insert(provider.to_owned(), Err(error));
}

/// A running resource without an address.
pub(crate) fn provider_resource(id: ResourceId, kind: Kind) -> ProviderResource {
    ProviderResource {
        id,
        kind,
        provider_id: String::new(),
        fingerprint: 0,
        state: MachineState::Running,
        address: None,
        private: None,
        powered_off: false,
        partly_deleted: false,
        host_key: None,
        fields: BTreeMap::new(),
    }
}

/// A worker node that is ready and has no pods.
pub(crate) fn ready_node(machine: ResourceId) -> NodeView {
    NodeView {
        machine,
        ready: true,
        schedulable: true,
        drained: false,
        control_plane: false,
        version: String::new(),
        pods: 0,
        load_permille: 0,
        budgets: Vec::new(),
        missing: Default::default(),
        evicting_taints: Vec::new(),
    }
}

/// The quorum policy for this number of declared members, without a scale-down or force.
pub(crate) const fn policy(declared: u32) -> Policy {
    Policy {
        declared,
        scale_down: false,
        force: false,
    }
}

pub(crate) fn step(resource: ResourceId, verb: Verb, adapter: AdapterId, after: &[u32]) -> Step {
    Step {
        resource,
        kind: Kind::Machine,
        verb,
        adapter,
        desired: None,
        reason: "absent".to_owned(),
        deviation: None,
        after: after.to_vec(),
        settled: Vec::new(),
        reversible: Reversibility::Reversible,
        expected: Span::from_secs(10),
        deadline: Span::from_secs(1_800),
        change: None,
        tolerance: None,
        until: None,
        budgets: Vec::new(),
        data: None,
    }
}

/// Plans from an observation to a manifest, and asserts that the plan passes the check.
pub(crate) fn planned(manifest: &Manifest, observed: &Observation) -> Plan {
    let preview = Preview::of(&Arc::new(manifest.clone()), observed).unwrap();
    assert_eq!(preview.problems, []);
    preview.plan
}

pub(crate) fn titles(plan: &Plan) -> Vec<String> {
    plan.steps.iter().map(Step::title).collect()
}

/// The index of the first step with this title.
pub(crate) fn at(plan: &Plan, title: &str) -> usize {
    let found = plan.steps.iter().position(|step| step.title() == title);
    found.unwrap_or_else(|| panic!("{title}: {:#?}", titles(plan)))
}

/// Asserts that the plan blocks some resource with a reason that contains these words.
#[track_caller]
pub(crate) fn assert_blocks_with(plan: &Plan, words: &str) {
    let found = plan.blocked.iter().any(|it| it.reason.contains(words));
    assert!(found, "{words}: {:#?}", plan.blocked);
}

pub(crate) fn block_reason<'a>(plan: &'a Plan, resource: &str) -> &'a str {
    let mut blocked = plan.blocked.iter();
    match blocked.find(|it| it.resource.as_str() == resource) {
        Some(blocked) => &blocked.reason,
        None => panic!("{resource}: {:#?}", plan.blocked),
    }
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in `{text}`");
}
