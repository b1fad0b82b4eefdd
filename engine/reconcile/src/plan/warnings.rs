//! The losses and outages that a plan can cause although no guard blocks it.

use super::{Plan, Step};
use quorate_manifest::manifest::Role;
use quorate_manifest::text::list_names;
use quorate_model::call::{ClusterView, PodLoss, ProviderResource, Verb};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{ForwardedPort, Kind, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};

/// The warnings that follow from the steps and the observation.
pub(super) fn collect(plan: &Plan, desired: &Desired, observed: &Observation) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(cluster) = observed.cluster() {
        warnings.extend(pod_losses(plan, cluster));
        warnings.extend(last_worker(plan, desired, cluster));
    }
    warnings.extend(moved_zones(plan, observed));
    warnings
}

fn pod_losses(plan: &Plan, cluster: &ClusterView) -> impl Iterator<Item = String> {
    let mut pods = BTreeMap::<PodLoss, BTreeSet<String>>::new();
    let steps = plan.steps.iter();
    for step in steps.filter(|step| step.verb == Verb::Drain || step.removes_machine()) {
        let on_machine = cluster.pod_risks.losses.get(&step.resource.machine());
        for (loss, pod) in on_machine.into_iter().flatten() {
            pods.entry(*loss).or_default().insert(pod.clone());
        }
    }
    pods.into_iter().map(|(loss, pods)| {
        let (effect, advice) = match loss {
            PodLoss::HostPath => (
                "Data in `hostPath` volumes does not move with an evicted pod, and is deleted with its machine",
                "Move the data to a PersistentVolume first",
            ),
            PodLoss::Pod => (
                "Evicted pods without a controller are not recreated",
                "Create them again afterward",
            ),
            PodLoss::EmptyDir => (
                "Evicted pods lose the data in their `emptyDir` volumes",
                "Copy any data that you need first",
            ),
            PodLoss::Job => (
                "A drain does not wait for the pods of running Jobs",
                "Let them finish first if they cannot start over",
            ),
        };
        format!("{effect}: {}. {advice}.", list_names(&pods))
    })
}

/// Warns if the plan drains the last worker. If the manifest has another worker, the drain waits for it instead.
fn last_worker(plan: &Plan, desired: &Desired, cluster: &ClusterView) -> Option<String> {
    let mut workers = desired.topology.with_role(Role::Worker);
    let (sole, None) = (workers.next(), workers.next()) else {
        return None;
    };
    let has_pods = |step: &&Step| {
        let (machine, mut nodes) = (step.resource.machine(), cluster.nodes.iter());
        nodes.any(|node| node.machine == machine && node.ready && node.pods > 0)
    };
    let drains = plan.steps.iter().filter(|step| step.verb == Verb::Drain);
    let mut drains = drains.filter(has_pods);
    match sole {
        Some(node) => drains.any(|it| it.resource.machine() == node.id).then(|| {
            format!(
                "{} is the only worker node, so its pods are down while it is drained. To keep them running, add a \
                 worker node first.",
                node.id
            )
        }),
        None => drains.any(|it| it.kind == Kind::Worker).then(|| {
            "The plan removes all worker nodes, so their pods stay down until you add one.".to_owned()
        }),
    }
}

/// Warns about DNS zones that move to another provider: Quorate cannot see how long resolvers cache the old delegation.
fn moved_zones(plan: &Plan, observed: &Observation) -> Option<String> {
    let mut zones = BTreeSet::new();
    for (_, old) in observed.listed() {
        let delegated = old.fields.get(ProviderResource::DELEGATED);
        if delegated.is_some_and(|it| it == "true")
            && plan.blocked.iter().any(|it| it.resource == old.id)
        {
            zones.extend(old.fields.get("zone").cloned());
        }
    }
    (!zones.is_empty()).then(|| {
        format!(
            "The old DNS records of {} are deleted soon after you change the delegation, but resolvers can use the \
             old name servers for two more days. To avoid failed lookups, keep the `dns` entries of both providers \
             for that long.",
            list_names(&zones)
        )
    })
}

/// The warnings for the ports of a load balancer that an update hands over to Services.
pub(super) fn unclaimed_ports(old: &ResourceSpec, new: &ResourceSpec) -> Vec<String> {
    let (ResourceSpec::LoadBalancer { forwards: old }, ResourceSpec::LoadBalancer { forwards }) =
        (old, new)
    else {
        return Vec::new();
    };
    let was_open = |new: &ForwardedPort| {
        let mut old = old.iter();
        old.any(|old| !old.service && (old.port, old.protocol) == (new.port, new.protocol))
    };
    let warning = |listener: &ForwardedPort| {
        format!(
            "Port {} of the listener {} closes until a Service of type LoadBalancer claims it. Make sure that the \
             Service exists first.",
            listener.port, listener.listener
        )
    };
    let closing = forwards.iter().filter(|it| it.service && was_open(it));
    closing.map(warning).collect()
}
