//! Describes a manifest's cluster to the evaluator of `quorate_impact`, which also evaluates dumps. The failure table
//! (the planning report's prediction) and simulated runs both use this description, each with its own placement of the
//! pods.

use quorate_impact::evaluator::{Behavior, BlockingWebhook, Evaluator, Replacement, VolumeMove};
use quorate_manifest::manifest::{Cluster, Manifest, Workload};
use quorate_placement::{self as placement, NodeId, NodeState, Pod, TemplateId, label};
use quorate_rules::ZoneHealth;
use quorate_world::kube::KubeSettings;
use std::collections::BTreeMap;

/// Returns an evaluator that models how the cluster reacts without an orchestrator: no Node is deleted, and no pool
/// grows. Failures may include the first `node_count` nodes, even deleted ones. `workload_of` returns the index of a
/// pod template's workload, and `running_pods` returns the pods of the workload at an index.
pub fn evaluator(
    manifest: &Manifest,
    cluster: &placement::Cluster,
    node_count: usize,
    workload_of: impl Fn(TemplateId) -> Option<usize>,
    running_pods: impl Fn(usize) -> Vec<Pod>,
) -> Evaluator {
    let (spec, settings) = (&manifest.spec, KubeSettings::of(manifest));
    let (mut zone_ids, mut zones) = (BTreeMap::new(), Vec::new());
    // Zones are identified by their labels, whatever their provider.
    let zone_of = (0..node_count).map(NodeId).map(|node| {
        (cluster.state(node) != NodeState::Deleted).then(|| {
            let location =
                [label::REGION, label::ZONE].map(|key| cluster.node(node).labels.get(key));
            let zone = *zone_ids.entry(location).or_insert(zones.len());
            zones.resize(zone_ids.len(), ZoneHealth::default());
            zones[zone].nodes += 1;
            zone
        })
    });
    let timers = settings.timers;
    let owners: Vec<Option<&Workload>> = (0..cluster.templates().count())
        .map(|at| spec.workloads.get(workload_of(TemplateId(at))?))
        .collect();
    let behaviors = cluster.templates().zip(&owners).map(|(template, owner)| {
        let Some(workload) = owner else {
            return Behavior::default();
        };
        let is_evicted_early = spec.evicts_early() && workload.is_evicted_early();
        Behavior {
            toleration: (workload.own_toleration())
                .or(timers.toleration_time(&template.tolerations)),
            evicted_early: is_evicted_early.then_some(timers.detection_time()),
            replacement: replacement(spec, workload),
            volume: volume_move(spec, workload, &settings),
            grace: settings.pod_stop,
            start: settings.pod_start + workload.ready_delay(),
            ..Behavior::default()
        }
    });
    Evaluator {
        timers,
        zone_of: zone_of.collect(),
        zones,
        behaviors: behaviors.collect(),
        webhooks: blocking_webhooks(&spec.workloads, &owners, running_pods),
        ..Evaluator::default()
    }
}

/// Whether the pods of a workload stay on a lost node. Kubernetes does not replace a StatefulSet's pod that may still
/// be running; only Longhorn deletes such pods itself.
#[must_use]
pub fn pods_stay(spec: &Cluster, workload: &Workload) -> bool {
    let moves_volumes_by_force = spec.moves_volumes_by_force() && !spec.has_local_volumes(workload);
    workload.is_stateful_set_without_data() || (workload.is_stateful() && !moves_volumes_by_force)
}

fn replacement(spec: &Cluster, workload: &Workload) -> Replacement {
    if workload.is_daemon_set() {
        Replacement::Never("such a pod can run only on its own node".to_owned())
    } else if pods_stay(spec, workload) && !workload.is_object("Deployment") {
        let why = "a StatefulSet replaces no pod until the lost Node is deleted";
        Replacement::OnDeletion(why.to_owned())
    } else {
        Replacement::OnEviction
    }
}

fn volume_move(spec: &Cluster, workload: &Workload, settings: &KubeSettings) -> VolumeMove {
    if !workload.is_stateful() {
        VolumeMove::Immediate
    } else if spec.has_local_volumes(workload) {
        VolumeMove::Local
    } else if spec.moves_volumes_by_force() {
        VolumeMove::After(settings.timers.force_detach + settings.attach)
    } else {
        VolumeMove::ForceDetach(workload.name.clone())
    }
}

/// The webhooks that can block the creation of pods. `owners` has the workload of each template.
fn blocking_webhooks(
    workloads: &[Workload],
    owners: &[Option<&Workload>],
    running_pods: impl Fn(usize) -> Vec<Pod>,
) -> Vec<BlockingWebhook> {
    let mut templates_by_webhook = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (at, owner) in owners.iter().enumerate() {
        for webhook in owner.iter().flat_map(|it| it.webhooks()) {
            let templates = templates_by_webhook.entry((&webhook.name, &webhook.backends));
            templates.or_default().insert(TemplateId(at), true);
        }
    }
    let webhooks = templates_by_webhook
        .into_iter()
        .map(|((name, backends), templates)| {
            let backend_workloads =
                (0..workloads.len()).filter(|at| backends.contains(&workloads[*at].name));
            BlockingWebhook {
                title: format!("webhook {name}"),
                pods: Some(backend_workloads.flat_map(&running_pods).collect()),
                templates,
                ..BlockingWebhook::default()
            }
        });
    webhooks.collect()
}
