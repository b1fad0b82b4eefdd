//! The pod templates of workloads: pods run near their data if possible, and never all in one failure domain.

use crate::location_labels::{NAME, PROVIDER, spread_key};
use quorate_manifest::manifest::{
    self, Domain, Kubernetes, Manifest, Spread, TolerationOperator, WhenUnsatisfiable, Workload,
};
use quorate_placement::{
    self as placement, InclusionPolicy, LabelSelector, Labels, NodeSelectorTerm, PodTemplate,
    ResourceList, SpreadConstraint, Toleration, Weighted,
};

/// The first minor release of Kubernetes that honours `nodeTaintsPolicy`.
pub const TAINTS_POLICY: u32 = 26;

/// An even spread over providers, if possible.
pub const EVENLY: Spread = Spread {
    across: Domain::Provider,
    max_skew: 1,
    when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
};

/// The skew of kube-scheduler's default spread over nodes, which has less weight than a preferred provider.
const DEFAULT_NODE_SKEW: u32 = 3;

/// No pool scales up for a pod with a lower priority than this (Cluster Autoscaler's default).
pub const LOWEST_PRIORITY_TO_GROW: i32 = -10;

/// Returns the template of a workload's pods: that of its Kubernetes object, or else one with the fields that `quorate
/// objects` writes.
#[must_use]
pub fn pod_template(manifest: &Manifest, workload: &Workload) -> PodTemplate {
    if let Some(object) = &workload.object {
        let mut pod = PodTemplate::clone(&object.pod);
        let added_spread = workload.spread.filter(|it| Some(*it) != object.spread);
        let own_labels = LabelSelector::of(pod.labels.clone());
        pod.spread
            .extend(added_spread.map(|it| constraint(manifest, it, &own_labels)));
        return pod;
    }
    let labels = Labels::from([(NAME.to_owned(), workload.name.clone())]);
    let selector = LabelSelector::of(labels.clone());
    let mut requests = ResourceList::new(workload.requests.cpu.0, workload.requests.memory.0);
    requests.0.extend(workload.extended_resources.clone());
    let preferred = workload.prefer.iter().map(|preference| Weighted {
        weight: 100,
        term: NodeSelectorTerm::label(PROVIDER, &preference.provider),
    });
    let spreads = spreads(manifest, workload).into_iter();
    let constraints = spreads.map(|spread| constraint(manifest, spread, &selector));
    PodTemplate {
        namespace: "default".to_owned(),
        labels,
        requests,
        node_selector: workload.node_selector.clone(),
        preferred_nodes: preferred.collect(),
        tolerations: workload.tolerations.iter().map(toleration).collect(),
        spread: constraints.collect(),
        owner_selector: Some(selector),
        priority: workload.priority.unwrap_or(0),
        ..PodTemplate::default()
    }
}

/// Returns a workload's own spread constraint, followed by defaults for the levels that it does not cover. With a
/// preferred provider, one pod runs elsewhere; otherwise pods are spread evenly over providers if possible. Any
/// constraint disables the scheduler's default spread over nodes, so a constraint over nodes is added.
#[must_use]
pub fn spreads(manifest: &Manifest, workload: &Workload) -> Vec<Spread> {
    if workload.object.is_some() {
        return workload.spread.into_iter().collect();
    }
    let mut providers = workload.preference_spread().unwrap_or(EVENLY);
    if !has_minor(manifest, TAINTS_POLICY) {
        // Without `nodeTaintsPolicy`, the nodes of a lost provider still count for the skew, so `DoNotSchedule` would
        // leave pods pending. With `ScheduleAnyway`, the scheduler still prefers the spread.
        providers.when_unsatisfiable = WhenUnsatisfiable::ScheduleAnyway;
    }
    let nodes = Spread {
        across: Domain::Node,
        max_skew: workload.prefer.as_ref().map_or(1, |_| DEFAULT_NODE_SKEW),
        ..EVENLY
    };
    let own_level = workload.spread.map(|spread| spread.across);
    let defaults = [providers, nodes].into_iter();
    let defaults =
        defaults.filter(|spread| workload.replicas > 1 && own_level != Some(spread.across));
    workload.spread.into_iter().chain(defaults).collect()
}

/// Whether the cluster has this minor release of Kubernetes or a later one.
#[must_use]
pub fn has_minor(manifest: &Manifest, oldest: u32) -> bool {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor);
    minor.is_none_or(|minor| minor >= oldest)
}

fn constraint(manifest: &Manifest, spread: Spread, selector: &LabelSelector) -> SpreadConstraint {
    SpreadConstraint {
        max_skew: spread.max_skew,
        topology_key: spread_key(manifest, spread.across).to_owned(),
        when_unsatisfiable: match spread.when_unsatisfiable {
            WhenUnsatisfiable::DoNotSchedule => placement::WhenUnsatisfiable::DoNotSchedule,
            WhenUnsatisfiable::ScheduleAnyway => placement::WhenUnsatisfiable::ScheduleAnyway,
        },
        selector: Some(selector.clone()),
        node_taints_policy: if has_minor(manifest, TAINTS_POLICY) {
            InclusionPolicy::Honor
        } else {
            InclusionPolicy::Ignore
        },
        ..SpreadConstraint::default()
    }
}

fn toleration(toleration: &manifest::Toleration) -> Toleration {
    Toleration {
        key: Some(toleration.key.clone()),
        value: match toleration.operator {
            TolerationOperator::Equal => Some(toleration.value.clone()),
            TolerationOperator::Exists => None,
        },
        effect: toleration.effect.map(taint_effect),
        seconds: None,
    }
}

pub(super) fn taint_effect(effect: manifest::TaintEffect) -> placement::TaintEffect {
    match effect {
        manifest::TaintEffect::NoSchedule => placement::TaintEffect::NoSchedule,
        manifest::TaintEffect::PreferNoSchedule => placement::TaintEffect::PreferNoSchedule,
        manifest::TaintEffect::NoExecute => placement::TaintEffect::NoExecute,
    }
}
