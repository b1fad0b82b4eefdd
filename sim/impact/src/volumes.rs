//! The volumes of a dump that a loss makes, or may make, unreachable.

use crate::domain::{LossDomain, LossKind};
use crate::evaluator::{CauseKind, LossOutcome, PodOutcome};
use crate::model::Model;
use quorate_placement::{Cluster, NodeState, Pod};
use std::collections::{BTreeMap, BTreeSet};

/// The pods that mount a file store in a lost zone, wherever they run.
pub(crate) fn without_file_store(
    model: &Model<'_>,
    domain: &LossDomain<'_>,
) -> Vec<(Pod, PodOutcome)> {
    if domain.kind < LossKind::Zone {
        return Vec::new();
    }
    let regions: BTreeSet<&str> = domain
        .nodes
        .iter()
        .filter_map(|it| model.nodes[*it].region())
        .collect();
    let is_lost = |zone: &str| match domain.kind {
        LossKind::Region | LossKind::Provider => zone
            .rsplit_once('-')
            .is_some_and(|it| regions.contains(it.0)),
        _ => zone == domain.label,
    };
    let pods = (0..model.pods.len()).filter_map(|id| {
        let (claim, _) = model
            .volumes(id)
            .find(|it| it.1.zone.as_deref().is_some_and(is_lost))?;
        let why = format!("the file store of its volume {claim} is in the lost zone");
        Some((
            model.scheduler_pod(id),
            PodOutcome::Never(CauseKind::VolumeLost, why),
        ))
    });
    pods.collect()
}

/// Returns the claims of lost pods that no remaining node can reach, and records them as the cause in `outcome`.
pub(crate) fn mark_stranded_claims(
    model: &Model<'_>,
    cluster: &Cluster,
    outcome: &mut LossOutcome,
) -> BTreeSet<String> {
    let (mut stranded, mut reachable) = (BTreeSet::new(), BTreeMap::new());
    for (pod, pod_outcome) in outcome
        .pod_outcomes
        .iter_mut()
        .filter(|it| it.1.time().is_none())
    {
        for (claim, volume) in model.volumes(pod.id) {
            let Some(affinity) = &volume.affinity else {
                continue;
            };
            let is_reachable = *reachable.entry(affinity).or_insert_with(|| {
                let remaining = cluster
                    .nodes()
                    .filter(|it| cluster.state(*it) == NodeState::Present);
                remaining
                    .map(|it| cluster.node(it))
                    .any(|node| affinity.matches(&node.name, &node.labels))
            });
            if is_reachable {
                continue;
            }
            stranded.insert(model.pods[pod.id].name.sibling(claim).to_string());
            if !matches!(pod_outcome, PodOutcome::Never(CauseKind::ControlPlane, _)) {
                let why = format!("no other node can reach its volume {claim}");
                *pod_outcome = PodOutcome::Never(CauseKind::VolumeLost, why);
            }
        }
    }
    stranded
}

/// Among the volumes of `pods` that are stored on the cluster's own nodes, finds the one with the fewest replicas.
/// Returns its driver and replica count.
pub(crate) fn fewest_replicas<'a>(
    model: &Model<'a>,
    pods: &[usize],
) -> Option<&'a (String, usize)> {
    let volumes = pods.iter().flat_map(|pod| model.volumes(*pod));
    volumes
        .filter_map(|it| it.1.replicas_on_nodes.as_ref())
        .min_by_key(|it| it.1)
}

/// Maps each CSI driver to the ready pods that attach its volumes. No object links the two, so a workload with an
/// attacher belongs to the driver whose name appears in the workload's name or images.
pub(crate) fn attachers<'a>(model: &Model<'a>) -> BTreeMap<&'a str, Vec<Pod>> {
    let drivers = model
        .objects
        .volumes
        .values()
        .filter_map(|it| it.driver.as_deref());
    let drivers: BTreeSet<&str> = drivers.collect();
    let mut by_driver = BTreeMap::<&str, Vec<Pod>>::new();
    for workload in &model.workloads {
        let first = workload.pods.first().map(|it| model.spec(*it));
        let spec = first.or(workload.object.map(|it| &*it.pod));
        let images = || {
            spec.iter()
                .flat_map(|it| &it.containers)
                .map(|it| &it.image)
        };
        if !images().any(|it| it.contains("attacher")) {
            continue;
        }
        for driver in &drivers {
            let name = short_name(driver);
            if images()
                .chain([&workload.title])
                .any(|it| it.contains(name))
            {
                let pods = model.serving_pods(&workload.pods).into_iter();
                by_driver
                    .entry(driver)
                    .or_default()
                    .extend(pods.map(|it| model.scheduler_pod(it)));
            }
        }
    }
    by_driver
}

/// Returns the distinctive word of a driver's name: `ebs` for `ebs.csi.aws.com`, `rbd` for
/// `rook-ceph.rbd.csi.ceph.com`, `hetzner` for `csi.hetzner.cloud`.
fn short_name(driver: &str) -> &str {
    let name = match driver.split_once(".csi.") {
        Some((before, _)) => before.rsplit('.').next(),
        None => driver
            .split('.')
            .find(|it| !matches!(*it, "csi" | "driver" | "io" | "com" | "org")),
    };
    name.unwrap_or(driver)
}
