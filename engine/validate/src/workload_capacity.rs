//! Checks that the scheduler finds a node for each pod: with only the pod's own workload, with all workloads, and after
//! the loss of a provider. Every pool is at its maximum size.

use super::largest_cluster::LargestCluster;
use super::view::{ManifestView, error_or_warning, provider_names};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, Resources, Role, Workload};
use quorate_model::scheduling::pod_template;
use quorate_placement::{NodeState, ResourceList, TemplateId};
use std::cmp::Reverse;

pub(super) fn validate(
    view: ManifestView<'_>,
    mut largest: LargestCluster<'_>,
    found: &mut Vec<Finding>,
) {
    let mut workloads = Vec::new();
    for (path, workload) in view.workloads() {
        let template = largest.add_workload(workload, 0);
        let has_capacity = |(node, _)| largest.cluster.capacity_for(template, node) > 0;
        if largest.eligible(template).any(has_capacity) {
            match too_few_nodes(view, &largest, &path, workload) {
                Some(finding) => found.push(finding),
                None => workloads.push((workload, template)),
            }
        } else {
            found.push(fits_nowhere(view, &largest, &path, workload, template));
        }
    }
    if workloads.len() < view.spec.workloads.len() {
        return;
    }
    // Pods with the fewest eligible nodes come first; among those, the largest.
    workloads.sort_by_cached_key(|(workload, template)| {
        let Resources { cpu, memory } = workload.requests;
        (largest.eligible(*template).count(), Reverse((cpu, memory)))
    });
    let path = view.spec_path("workloads");
    if let Some(why) = first_pending(largest.clone(), &workloads, |it| it.0.replicas) {
        let message = "the workloads request more than the total capacity of the worker nodes";
        found.push(
            Finding::warning("workloads-exceed-capacity", &path, message)
                .why(format!("even with every pool at its maximum, {why}"))
                .fix("raise count or autoscale.max of a worker pool, or lower requests"),
        );
    } else if view.must_survive(Domain::Provider) {
        let providers = provider_names(view.pools_with_role(Role::Worker));
        let mut shortfalls = providers.into_iter().filter_map(|provider| {
            let mut remaining = largest.clone();
            for (node, _) in largest
                .nodes()
                .filter(|(_, pool)| pool.provider == provider)
            {
                remaining.cluster.set_state(node, NodeState::Deleted);
            }
            let why = first_pending(remaining, &workloads, |it| {
                pods_after_loss(view, &largest, it, provider)
            });
            Some((provider, why?))
        });
        found.extend(shortfalls.next().map(|(provider, why)| {
            let message =
                format!("without {provider} the remaining worker nodes cannot run all workloads");
            Finding::warning("capacity-short-after-loss", &path, message)
                .why(format!("the cluster keeps its quorum, but {why}"))
                .fix("raise count or autoscale.max of worker pools at the other providers")
        }));
    }
}

/// Reports pods whose anti-affinity or host ports need more nodes than exist, regardless of their requests.
fn too_few_nodes(
    view: ManifestView<'_>,
    largest: &LargestCluster<'_>,
    path: &Path,
    workload: &Workload,
) -> Option<Finding> {
    let mut pod = pod_template(view.manifest, workload);
    let rule = match (
        pod.pod_anti_affinity.required.as_slice(),
        pod.host_ports.as_slice(),
    ) {
        ([], []) => return None,
        ([], _) => "host ports",
        _ => "required anti-affinity",
    };
    pod.spread.clear();
    pod.pod_affinity.required.clear();
    pod.requests = ResourceList::default();
    let (scheduled, why) = largest.shortfall_alone(pod, workload.replicas)?;
    let (name, replicas) = (&workload.name, workload.replicas);
    let message = format!(
        "only {scheduled} of {replicas} pods of `{name}` can be scheduled with their {rule}"
    );
    Some(
        Finding::warning("workloads-exceed-capacity", path, message)
            .why(format!("the other pods stay pending: {why}"))
            .fix(format!(
                "lower replicas to {scheduled}, or add worker nodes where no such pod runs"
            )),
    )
}

/// The number of pods that need a node after the loss of a provider. Pods with local volumes stay on their lost nodes,
/// and are assumed to be spread evenly over the providers that can run them.
fn pods_after_loss(
    view: ManifestView<'_>,
    largest: &LargestCluster<'_>,
    (workload, template): (&Workload, TemplateId),
    lost: &str,
) -> u32 {
    let providers = provider_names(largest.eligible(template).map(|it| it.1));
    if view.spec.has_local_volumes(workload) && providers.contains(&lost) {
        workload.replicas - workload.replicas / providers.len() as u32
    } else {
        workload.replicas
    }
}

/// Binds `count` pods of each workload, and explains why the first unschedulable pod is pending.
fn first_pending(
    mut largest: LargestCluster<'_>,
    workloads: &[(&Workload, TemplateId)],
    count: impl Fn((&Workload, TemplateId)) -> u32,
) -> Option<String> {
    let mut workloads = workloads.iter();
    let (workload, template) = workloads.find(|it| largest.bind(it.1, count(**it)).is_err())?;
    let why = largest.cluster.explain(*template);
    Some(format!("pods of `{}` stay pending: {why}", workload.name))
}

/// The finding for a pod that fits on no node. It is an error only if the pod is larger than every machine, because the
/// system's reservation is an estimate, and nodes can get labels and resources that the manifest does not list.
fn fits_nowhere(
    view: ManifestView<'_>,
    largest: &LargestCluster<'_>,
    path: &Path,
    workload: &Workload,
    template: TemplateId,
) -> Finding {
    let Resources { cpu, memory } = workload.requests;
    let workers = view.pools_with_role(Role::Worker);
    let mut sizes = workers.filter_map(|pool| view.node_capacity(pool));
    let is_too_large = sizes.all(|node| cpu > node.cpu || memory > node.memory);
    let name = &workload.name;
    let (path, message, fix) = if is_too_large {
        (
            path.field("requests"),
            format!("no node is large enough for a pod of `{name}`: {cpu} CPU, {memory}"),
            "lower the requests, or use a larger machine type for a worker pool",
        )
    } else {
        (
            path.clone(),
            format!("the pods of `{name}` cannot be scheduled on any node"),
            "compare its requests, nodeSelector and tolerations with the pools",
        )
    };
    let why = largest.cluster.explain(template);
    error_or_warning(is_too_large, "workload-fits-nowhere", &path, message)
        .why(format!("its pods would stay pending: {why}"))
        .fix(fix)
}
